//! One authorised request: what it may read, which snapshot and path it means, and why it may fail.

use std::cell::RefCell;
use std::sync::Arc;

use engine::base::error_kind::{ErrorKind, chain};
use engine::base::hex;
use engine::base::ids::SnapshotId;
use engine::base::role::Role;
use engine::browse::browse_context::{BrowseContext, root_of};
use engine::browse::error::BrowseError;
use engine::browse::path::SnapPath;
use engine::browse::walk::look_up;
use engine::repo::reloading::ReadFailure;
use engine::repo::tree::{ChunkList, EntryKind, TreeEntry};
use hyper::StatusCode;

use crate::catalogue::{SiteCatalogue, SiteSnapshot};
use crate::query::RequestParams;
use crate::site::PortalSite;

pub(crate) struct HtmlPage {
    pub status: StatusCode,
    pub title: String,
    /// HTML.
    pub body: String,
}

#[derive(Debug)]
pub(crate) enum PortalError {
    /// Returned both for paths that do not exist and for paths that are not shared.
    NotFound,
    /// With a sentence for the visitor.
    Message(StatusCode, &'static str),
    /// With the path on the site that cannot be read, if that is known.
    Unreadable(ReadFailure, Option<String>),
}

pub(crate) const BUSY: PortalError =
    PortalError::Message(StatusCode::SERVICE_UNAVAILABLE, "The server is busy. Try again in a minute.");
pub(crate) const NO_DOWNLOADS_MESSAGE: &str = "Files cannot be downloaded here: this site was started with a maintainer's key, which \
    reads names but not contents. Downloads need a restorer's key.";

impl From<BrowseError> for PortalError {
    fn from(error: BrowseError) -> Self {
        let path = match &error {
            BrowseError::Read { path, .. } | BrowseError::LengthMismatch { path, .. } => Some(path.clone()),
            _ => None,
        };
        match error.kind() {
            ErrorKind::Usage => Self::NotFound,
            kind => Self::Unreadable(ReadFailure::new(kind, chain(&error)), path),
        }
    }
}

/// A path in one snapshot.
#[derive(Clone)]
pub(crate) struct BrowseLocation<'a> {
    pub site_snapshot: &'a SiteSnapshot,
    pub path: SnapPath,
}

impl<'a> BrowseLocation<'a> {
    pub(crate) fn at(&self, path: SnapPath) -> Self {
        Self { site_snapshot: self.site_snapshot, path }
    }

    pub(crate) fn in_snapshot(&self, site_snapshot: &'a SiteSnapshot) -> Self {
        Self { site_snapshot, path: self.path.clone() }
    }

    /// The address of `page` for this location, escaped for an HTML attribute.
    pub(crate) fn href(&self, page: &str) -> String {
        format!(
            "{page}?s={}&amp;path={}",
            self.site_snapshot.snapshot.id,
            hex::percent_encode(&self.path.to_bytes())
        )
    }
}

/// What a path in a snapshot resolves to.
pub(crate) enum PathTarget {
    Folder { tree: ChunkList, fault: Option<String> },
    Other(Box<TreeEntry>),
    Missing,
}

pub(crate) struct PageRequest<'a> {
    pub site: &'a Arc<PortalSite>,
    pub catalogue: &'a SiteCatalogue,
    pub browse_context: BrowseContext<'a>,
    pub query: &'a RequestParams,
    /// Damage that was skipped while rendering the page.
    pub damage: RefCell<Option<String>>,
}

pub(crate) fn snapshot_id(query: &RequestParams) -> Option<SnapshotId> {
    hex::decode(query.text("s")).map(SnapshotId)
}

impl<'a> PageRequest<'a> {
    pub(crate) fn location(&self) -> Result<BrowseLocation<'a>, PortalError> {
        let site_snapshot =
            snapshot_id(self.query).and_then(|id| self.catalogue.get(id)).ok_or(PortalError::NotFound)?;
        Ok(BrowseLocation { site_snapshot, path: SnapPath::parse(self.query.bytes("path"))? })
    }

    pub(crate) fn resolve(&self, location: &BrowseLocation<'_>) -> Result<PathTarget, BrowseError> {
        let root = root_of(&location.site_snapshot.snapshot)?;
        Ok(match look_up(&self.browse_context, &root, &location.path) {
            Ok(None) => PathTarget::Folder { tree: root, fault: location.site_snapshot.fault.clone() },
            Ok(Some(TreeEntry { kind: EntryKind::Dir, chunks, fault, .. })) => {
                PathTarget::Folder { tree: chunks, fault }
            }
            Ok(Some(entry)) => PathTarget::Other(Box::new(entry)),
            Err(BrowseError::NotFound { .. } | BrowseError::NotDirectory { .. }) => PathTarget::Missing,
            Err(error) => return Err(error),
        })
    }

    /// The same path in the snapshots before and after.
    pub(crate) fn neighbours(&self, location: &BrowseLocation<'a>) -> [Option<BrowseLocation<'a>>; 2] {
        let timeline = self.catalogue.timeline(location.site_snapshot, &location.path);
        let index = timeline.iter().position(|one| one.snapshot.id == location.site_snapshot.snapshot.id);
        [-1, 1].map(|step| Some(location.in_snapshot(timeline.get(index?.checked_add_signed(step)?)?)))
    }

    /// The last component of the path on the host; for `/`, the host name.
    pub(crate) fn name_of(&self, location: &BrowseLocation<'_>) -> Vec<u8> {
        self.site
            .host_path(&location.path)
            .names()
            .last()
            .cloned()
            .unwrap_or_else(|| location.site_snapshot.host.clone().into())
    }

    pub(crate) fn can_download(&self) -> bool {
        self.browse_context.repository.repository().keyring().role() >= Role::Restorer
    }
}
