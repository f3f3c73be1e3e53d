//! A store as it was: a view that ignores every delete and every write after a point in time.
//!
//! In a versioned bucket, deleted and replaced objects remain as versions. This view shows each object's
//! newest version at the given time, and reads it by version id. An attacker who can write, but cannot delete
//! versions, therefore cannot hide anything. The view is read-only, so it cannot record sessions, deletions
//! or repairs.
//!
//! Each folder is listed once, on first use: anything written after that is too new for the view anyway.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use tokio::sync::OnceCell;

use crate::base::time::Timestamp;
use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, check_prefix};
use crate::store::vault::{ObjectVersion, with_vault};
use crate::store::{ObjectMeta, Store, StoreFuture};

type FolderVersions = BTreeMap<ObjectKey, StoredVersion>;

/// One version of an object, and the store that has it. An unversioned store has just one.
#[derive(Clone, Debug)]
pub(crate) struct StoredVersion {
    pub store: Arc<dyn Store>,
    pub version: ObjectVersion,
}

/// A read-only view of a store at a past time, or of chosen versions.
#[derive(Clone, Debug)]
pub(crate) struct AsOfStore {
    inner: Arc<dyn Store>,
    /// `None` if the versions were chosen explicitly; they are then all cached under the empty prefix.
    time: Option<Timestamp>,
    time_text: String,
    folders: Arc<Mutex<HashMap<String, Arc<OnceCell<FolderVersions>>>>>,
}

impl AsOfStore {
    /// A view of `inner` at `time` (`time_text` in messages); `Unsupported` if `inner` keeps no versions.
    pub(crate) fn new(inner: Arc<dyn Store>, time: Timestamp, time_text: String) -> Result<Self, StoreError> {
        if inner.vault().is_none() {
            return Err(StoreError::Unsupported {
                location: inner.location(),
                why: "`--as-of` requires an S3 bucket with versioning".into(),
            });
        }
        Ok(Self { inner, time: Some(time), time_text, folders: Arc::default() })
    }

    /// A view of the `chosen` versions, under the location of `inner`.
    pub(crate) fn from_versions(inner: Arc<dyn Store>, chosen: impl Iterator<Item = StoredVersion>) -> Self {
        let versions: FolderVersions = chosen.map(|held| (held.version.key.clone(), held)).collect();
        let folders = HashMap::from([(String::new(), Arc::new(OnceCell::from(versions)))]);
        Self {
            inner,
            time: None,
            time_text: "an earlier time".into(),
            folders: Arc::new(Mutex::new(folders)),
        }
    }

    /// The cached listing of `folder`, which is empty (everything), a top-level folder or a single key.
    async fn cached_listing(&self, folder: &str) -> Result<Arc<OnceCell<FolderVersions>>, StoreError> {
        let (folder, time) = self.time.map_or(("", Timestamp::default()), |time| (folder, time));
        let cell = {
            let mut folders = self.folders.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(folders.entry(folder.to_owned()).or_default())
        };
        let load = || async {
            let versions = with_vault(&*self.inner, |vault| vault.versions(folder)).await?;
            let visible_versions = group_by_key(&versions).filter_map(|of_key| version_at(of_key, time));
            let to_stored_version = |version: &ObjectVersion| StoredVersion {
                store: Arc::clone(&self.inner),
                version: version.clone(),
            };
            Ok::<_, StoreError>(
                visible_versions
                    .map(|version| (version.key.clone(), to_stored_version(version)))
                    .collect::<FolderVersions>(),
            )
        };
        cell.get_or_try_init(load).await?;
        Ok(cell)
    }

    async fn find_version(&self, key: &ObjectKey) -> Result<StoredVersion, StoreError> {
        let cell = self.cached_listing(top_level_prefix(key.as_str())).await?;
        let stored = cell.get().and_then(|folder| folder.get(key)).cloned();
        stored.ok_or_else(|| StoreError::NotFound { location: self.location(), key: key.to_string() })
    }

    fn read_only_error<'a, T: Send + 'a>(&'a self) -> StoreFuture<'a, T> {
        let why = format!(
            "the repository is shown as it was at {}, which is read-only; omit --as-of, or restore that \
             state with `lifeboat recover`",
            self.time_text
        );
        let error = StoreError::Unsupported { location: self.location(), why };
        Box::pin(std::future::ready(Err(error)))
    }
}

/// The first folder of `text`, with its slash; `text` itself if it has none.
fn top_level_prefix(text: &str) -> &str {
    text.find('/').map_or(text, |slash| &text[..=slash])
}

/// Groups a listing that is sorted by key into the versions of each key.
pub(crate) fn group_by_key(versions: &[ObjectVersion]) -> impl Iterator<Item = &[ObjectVersion]> {
    versions.chunk_by(|left, right| left.key == right.key)
}

/// The newest of `versions` (newest first) that is not later than `time`; `None` for a delete marker.
///
/// Some stores record times in whole seconds. An object that was written and deleted within the requested
/// second counts as existing, because the caller looks for what can still be restored.
pub fn version_at(versions: &[ObjectVersion], time: Timestamp) -> Option<&ObjectVersion> {
    let mut earlier = versions.iter().filter(|version| version.modified <= time);
    let newest = earlier.next()?;
    if !newest.is_delete_marker {
        return Some(newest);
    }
    let is_same_second = newest.modified.seconds == time.seconds;
    earlier.next().filter(|next| is_same_second && !next.is_delete_marker && next.modified == newest.modified)
}

fn meta(version: ObjectVersion) -> ObjectMeta {
    ObjectMeta { key: version.key, size: version.size, modified: Some(version.modified) }
}

impl Store for AsOfStore {
    /// The live store's location, so that the fingerprint remembered for it also applies to this view.
    fn location(&self) -> String {
        self.inner.location()
    }

    fn create<'a>(&'a self, _: &'a ObjectKey, _: Bytes) -> StoreFuture<'a, ()> {
        self.read_only_error()
    }

    fn put<'a>(&'a self, _: &'a ObjectKey, _: Bytes) -> StoreFuture<'a, ()> {
        self.read_only_error()
    }

    fn get_bounded<'a>(&'a self, key: &'a ObjectKey, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        Box::pin(async move {
            let StoredVersion { store, version } = self.find_version(key).await?;
            if version.size > max_bytes {
                let (location, key, size) = (self.location(), key.to_string(), version.size);
                return Err(StoreError::TooLarge { location, key, size, max: max_bytes });
            }
            match store.vault() {
                Some(vault) => vault.get_version(key, &version.id, max_bytes).await,
                None => store.get_bounded(key, max_bytes).await,
            }
        })
    }

    fn get_range<'a>(&'a self, key: &'a ObjectKey, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        Box::pin(async move {
            let StoredVersion { store, version } = self.find_version(key).await?;
            if range.start > range.end || range.end > version.size {
                let (location, key, size) = (self.location(), key.to_string(), version.size);
                return Err(StoreError::ShortRead { location, key, range, size });
            }
            if range.is_empty() {
                return Ok(Bytes::new());
            }
            match store.vault() {
                Some(vault) => vault.get_version_range(key, &version.id, range).await,
                None => store.get_range(key, range).await,
            }
        })
    }

    fn stat<'a>(&'a self, key: &'a ObjectKey) -> StoreFuture<'a, ObjectMeta> {
        Box::pin(async move { self.find_version(key).await.map(|held| meta(held.version)) })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        Box::pin(async move {
            check_prefix(prefix)?;
            let cell = self.cached_listing(top_level_prefix(prefix)).await?;
            let folder = cell.get().into_iter().flatten();
            let matching = folder.filter(|(key, _)| key.as_str().starts_with(prefix));
            Ok(matching.map(|(_, held)| meta(held.version.clone())).collect())
        })
    }

    fn delete<'a>(&'a self, _: &'a ObjectKey) -> StoreFuture<'a, ()> {
        self.read_only_error()
    }
}

#[cfg(test)]
mod tests {
    use super::version_at;
    use crate::base::time::Timestamp;
    use crate::store::key::ObjectKey;
    use crate::store::vault::{ObjectVersion, VersionId};

    fn time(seconds: i64) -> Timestamp {
        Timestamp { seconds, nanos: 0 }
    }

    /// Versions of one key, the newest first: when, and whether a marker.
    fn versions(of: &[(i64, bool)]) -> Vec<ObjectVersion> {
        let version = |(n, (seconds, is_marker)): (usize, &(i64, bool))| ObjectVersion {
            key: ObjectKey::new("config").unwrap(),
            id: VersionId(n.to_string()),
            size: 1,
            modified: time(*seconds),
            is_latest: n == 0,
            is_delete_marker: *is_marker,
            etag: None,
        };
        of.iter().enumerate().map(version).collect()
    }

    #[test]
    fn of_each_object_the_newest_version_that_is_not_later_is_shown() {
        let of = versions(&[(50, false), (40, true), (30, false), (20, false)]);
        for (seconds, expected) in
            [(19, None), (20, Some("3")), (29, Some("3")), (30, Some("2")), (45, None), (60, Some("0"))]
        {
            let found = version_at(&of, time(seconds)).map(|version| version.id.0.as_str());
            assert_eq!(found, expected, "{seconds}");
        }
    }

    #[test]
    fn what_was_written_and_deleted_in_the_second_asked_for_is_there_and_later_it_is_gone() {
        let of = versions(&[(30, true), (30, false)]);
        assert_eq!(version_at(&of, time(30)).map(|version| version.id.0.as_str()), Some("1"));
        assert!(version_at(&of, time(31)).is_none() && version_at(&of, time(29)).is_none());
        // A marker over an older object is no such case.
        assert!(version_at(&versions(&[(30, true), (20, false)]), time(30)).is_none());
    }
}
