//! The snapshots of a restic repository.

use serde::Deserialize;

use crate::base::time::Timestamp;
use crate::remake::import::error::ImportError;
use crate::remake::import::hash_identity;
use crate::remake::import::restic::files::{ResticId, ResticRepository};
use crate::remake::import::restic::node::parse_time;
use crate::repo::layout::host_for_key;
use crate::sys::parallel;

#[derive(Deserialize)]
struct RawResticSnapshot {
    time: String,
    tree: ResticId,
    paths: Option<Vec<String>>,
    hostname: Option<String>,
    username: Option<String>,
    #[serde(default)]
    uid: u32,
    #[serde(default)]
    gid: u32,
    tags: Option<Vec<String>>,
    excludes: Option<Vec<String>>,
}

#[derive(Clone, Debug)]
pub struct ResticSnapshot {
    pub id: ResticId,
    /// Stays the same when restic changes tags, or copies the snapshot to another repository.
    pub identity: String,
    /// With only the characters that a host's name may have here.
    pub host: String,
    pub time: Timestamp,
    pub paths: Vec<String>,
    pub tags: Vec<String>,
    /// The patterns of `--exclude`. restic records no other way of leaving files out.
    pub excludes: Vec<String>,
    pub(super) user: Option<String>,
    pub(super) owner: (u32, u32),
    pub(super) tree: ResticId,
}

#[derive(Default)]
pub struct ResticSnapshots {
    /// Oldest first.
    pub snapshots: Vec<ResticSnapshot>,
    pub unreadable: Vec<(ResticId, String)>,
}

impl ResticSnapshots {
    /// Call this before the index is read, so that the index has everything that the snapshots need.
    pub fn read(restic: &ResticRepository) -> Result<Self, ImportError> {
        let ids = restic.list("snapshots/")?;
        if ids.is_empty() && !restic.list("index/")?.is_empty() {
            let reason = "it has data, but snapshots/ is empty or missing".into();
            return Err(ImportError::Damaged { location: restic.location(), what: reason });
        }
        let raw_snapshots = parallel::try_map(restic.concurrency(), &ids, |id| {
            restic.read::<RawResticSnapshot>(&format!("snapshots/{id}"), Some(id))
        })?;
        let mut listing = Self::default();
        for (id, raw) in ids.into_iter().zip(raw_snapshots) {
            match raw.and_then(|raw| parse_snapshot(id, raw)) {
                Ok(snapshot) => listing.snapshots.push(snapshot),
                Err(why) => listing.unreadable.push((id, why)),
            }
        }
        listing.snapshots.sort_by_key(|snapshot| (snapshot.time, snapshot.id));
        Ok(listing)
    }
}

fn parse_snapshot(id: ResticId, raw: RawResticSnapshot) -> Result<ResticSnapshot, String> {
    let time = parse_time(&raw.time).ok_or("its timestamp is invalid")?;
    let (host, paths) = (raw.hostname.unwrap_or_default(), raw.paths.unwrap_or_default());
    Ok(ResticSnapshot {
        id,
        identity: hash_identity(&host, time, &[b"restic", &raw.tree.0, paths.join("\0").as_bytes()]),
        host: host_for_key(&host),
        time,
        paths,
        tags: raw.tags.unwrap_or_default(),
        excludes: raw.excludes.unwrap_or_default(),
        user: raw.username.filter(|name| !name.is_empty()),
        owner: (raw.uid, raw.gid),
        tree: raw.tree,
    })
}
