//! One authorised request: what it may read, which snapshot and path it means, and why it may fail.

use std::cell::RefCell;
use std::sync::Arc;

use engine::base::error_kind::{ErrorKind, chain};
use engine::base::hex;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::browse::error::BrowseError;
use engine::browse::path::SnapPath;
use engine::browse::reading::{Reading, root_of};
use engine::browse::walk::look_up;
use engine::repo::following::Unread;
use engine::repo::tree::{ChunkList, Entry, EntryKind};
use hyper::StatusCode;

use crate::catalogue::{Catalogue, Shown};
use crate::query::Query;
use crate::site::Site;

pub struct Page {
    pub status: StatusCode,
    pub title: String,
    /// HTML.
    pub body: String,
}

#[derive(Debug)]
pub enum Refusal {
    /// The same for what does not exist and what is not shared.
    NotFound,
    /// With a sentence for the visitor.
    Told(StatusCode, &'static str),
    /// With the path on the site that cannot be read, if that is known.
    Unread(Unread, Option<String>),
}

pub const BUSY: Refusal =
    Refusal::Told(StatusCode::SERVICE_UNAVAILABLE, "The server is busy. Try again in a minute.");
pub const NO_CONTENTS: &str = "Files cannot be downloaded here: this site was started with a maintainer's key, which \
    reads names but not contents. Downloads need a restorer's key.";

impl From<BrowseError> for Refusal {
    fn from(error: BrowseError) -> Self {
        let path = match &error {
            BrowseError::Read { path, .. } | BrowseError::Length { path, .. } => Some(path.clone()),
            _ => None,
        };
        match error.kind() {
            ErrorKind::Usage => Self::NotFound,
            kind => Self::Unread(Unread::new(kind, chain(&error)), path),
        }
    }
}

/// A path in one snapshot.
#[derive(Clone)]
pub struct Spot<'a> {
    pub shown: &'a Shown,
    pub path: SnapPath,
}

impl<'a> Spot<'a> {
    pub fn at(&self, path: SnapPath) -> Self {
        Self { shown: self.shown, path }
    }

    pub fn within(&self, shown: &'a Shown) -> Self {
        Self { shown, path: self.path.clone() }
    }

    /// The address of `page` for this location, escaped for an HTML attribute.
    pub fn href(&self, page: &str) -> String {
        format!("{page}?s={}&amp;path={}", self.shown.snapshot.id, hex::percent_encode(&self.path.to_bytes()))
    }
}

/// What a path in a snapshot resolves to.
pub enum Occupant {
    Folder { tree: ChunkList, fault: Option<String> },
    Other(Box<Entry>),
    Nothing,
}

pub struct Visit<'a> {
    pub site: &'a Arc<Site>,
    pub catalogue: &'a Catalogue,
    pub reading: Reading<'a>,
    pub query: &'a Query,
    /// Damage that was skipped while rendering the page.
    pub damage: RefCell<Option<String>>,
}

pub fn snapshot_id(query: &Query) -> Option<SnapshotId> {
    hex::decode(query.text("s")).map(SnapshotId)
}

impl<'a> Visit<'a> {
    pub fn spot(&self) -> Result<Spot<'a>, Refusal> {
        let shown = snapshot_id(self.query).and_then(|id| self.catalogue.get(id)).ok_or(Refusal::NotFound)?;
        Ok(Spot { shown, path: SnapPath::parse(self.query.bytes("path"))? })
    }

    pub fn occupant(&self, spot: &Spot<'_>) -> Result<Occupant, BrowseError> {
        let root = root_of(&spot.shown.snapshot)?;
        Ok(match look_up(&self.reading, &root, &spot.path) {
            Ok(None) => Occupant::Folder { tree: root, fault: spot.shown.fault.clone() },
            Ok(Some(Entry { kind: EntryKind::Dir, chunks, fault, .. })) => {
                Occupant::Folder { tree: chunks, fault }
            }
            Ok(Some(entry)) => Occupant::Other(Box::new(entry)),
            Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => Occupant::Nothing,
            Err(error) => return Err(error),
        })
    }

    /// The same path in the snapshots before and after.
    pub fn neighbours(&self, spot: &Spot<'a>) -> [Option<Spot<'a>>; 2] {
        let line = self.catalogue.line(spot.shown, &spot.path);
        let own = line.iter().position(|one| one.snapshot.id == spot.shown.snapshot.id);
        [-1, 1].map(|step| Some(spot.within(line.get(own?.checked_add_signed(step)?)?)))
    }

    /// The last name of its path on the host; for `/`, the host's.
    pub fn name_of(&self, spot: &Spot<'_>) -> Vec<u8> {
        self.site
            .on_host(&spot.path)
            .names()
            .last()
            .cloned()
            .unwrap_or_else(|| spot.shown.host.clone().into())
    }

    pub fn can_download(&self) -> bool {
        self.reading.repository.repository().keyring().role() >= Role::Restorer
    }
}
