//! Stores attachments: each contributor in turn puts its files below `/.lifeboat`.
//!
//! They are stored before the walk, so that files in the snapshot are never older than the dumps that refer
//! to them. This module knows nothing about the kinds of attachment: see `repo::snapshot::attachment`.

mod cache;
mod dir;

use crate::backup::BackupContext;
use crate::backup::attach::dir::{AttachmentDir, DirTree};
use crate::backup::error::BackupError;
use crate::backup::feeder::StreamFeeder;
use crate::backup::options::BackupOptions;
use crate::backup::tracker::BackupTracker;
use crate::repo::open::Repository;
use crate::repo::snapshot::attachment::{Attachment, Contributor, DIRECTORY, Necessity, path_components};
use crate::repo::tree::TreeEntry;
use crate::repo::tree::sqlite::dumped_files;

#[derive(Debug, Default)]
pub(crate) struct StoredAttachments {
    /// The entry of `/.lifeboat`; `None` if nothing was attached.
    pub entry: Option<TreeEntry>,
    pub records: Vec<Attachment>,
}

/// The backup that attachments are stored for.
pub(crate) struct AttachContext<'a> {
    pub repository: &'a Repository,
    pub options: &'a BackupOptions,
    pub context: &'a BackupContext<'a>,
    pub tracker: &'a BackupTracker<'a>,
}

/// Checks that the contributors' paths are valid and do not overlap.
pub(crate) fn check(contributors: &[Box<dyn Contributor>]) -> Result<(), BackupError> {
    let attachments: Vec<Attachment> = contributors.iter().map(|one| one.attachment()).collect();
    for (index, attachment) in attachments.iter().enumerate() {
        let Attachment { kind, name, path, .. } = attachment;
        if path_components(path).is_none() {
            let message =
                format!("the {kind} {name:?} cannot be attached at {path:?}: not a path below /{DIRECTORY}");
            return Err(BackupError::Usage(message));
        }
        let is_below = |one: &str, two: &str| format!("{one}/").starts_with(&format!("{two}/"));
        let overlaps = |other: &&Attachment| is_below(path, &other.path) || is_below(&other.path, path);
        if let Some(other) = attachments[..index].iter().find(overlaps) {
            return Err(BackupError::Usage(format!(
                "{} {:?} and {kind} {name:?} would both be stored at {path}; rename one of them",
                other.kind, other.name
            )));
        }
    }
    Ok(())
}

/// Stores the files of all `contributors`.
pub(crate) fn store(
    feeder: &mut StreamFeeder<'_, '_>,
    contributors: &mut [Box<dyn Contributor>],
    backup: &AttachContext<'_>,
) -> Result<StoredAttachments, BackupError> {
    let (tracker, interrupt) = (backup.tracker, backup.context.interrupt);
    let mut root = DirTree::default();
    let mut records = Vec::new();
    for contributor in contributors {
        let mut attachment = contributor.attachment();
        let mut dir = AttachmentDir::new(feeder, backup, &attachment.path, &mut root);
        let result = contributor.contribute(&mut attachment, &mut dir);
        dir.finish(&mut attachment)?;
        if interrupt.is_set() {
            return Err(BackupError::Interrupted);
        }
        if let Err(error) = result {
            let message = format!("{} {}: {error}", attachment.kind, attachment.name);
            match contributor.necessity() {
                Necessity::Required => return Err(BackupError::Attachment { message }),
                Necessity::Expected => tracker.record_fault(attachment.path.as_bytes(), &message),
                Necessity::Optional => tracker.warn(&message),
            }
            attachment.fault = Some(error.to_string());
        }
        tracker.record_dumped(dumped_files(&attachment));
        records.push(attachment);
    }
    let entry = if records.is_empty() {
        None
    } else {
        Some(store_dir_tree(feeder, DIRECTORY.as_bytes(), b"", root)?)
    };
    Ok(StoredAttachments { entry, records })
}

fn store_dir_tree(
    feeder: &mut StreamFeeder<'_, '_>,
    name: &[u8],
    parent_path: &[u8],
    dir: DirTree,
) -> Result<TreeEntry, BackupError> {
    let path = [parent_path, b"/", name].concat();
    let mut entries: Vec<TreeEntry> = dir.files.into_values().collect();
    for (name, subdir) in dir.subdirs {
        entries.push(store_dir_tree(feeder, &name, &path, subdir)?);
    }
    let chunks = feeder.store_tree(&path, entries)?;
    Ok(feeder.dir_entry(name, dir.stat.as_deref(), chunks))
}
