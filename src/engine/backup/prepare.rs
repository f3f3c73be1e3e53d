//! Resolves sources and rules before anything is opened.

use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use crate::backup::attach;
use crate::backup::disk;
use crate::backup::error::BackupError;
use crate::backup::guard::QuiesceHook;
use crate::backup::options::{BackupOptions, BackupSource};
use crate::backup::roots::{ResolvedSources, resolve};
use crate::backup::stream;
use crate::filter::{ExcludeRules, Filter, FilterOptions};
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::{Contributor, DIRECTORY};
use crate::sources::files_cache::{FilesCache, FilesCacheWriter};
use crate::sources::root::RootNode;
use crate::sources::walk::Redirects;
use crate::sys::error::{SysError, show_path};
use crate::sys::mounts::MountTable;
use crate::sys::quote;
use crate::sys::stat::FileKind;

/// The files caches of the previous backup and of this one.
pub type FilesCachePair<'a> = (&'a FilesCache, &'a mut FilesCacheWriter);

/// Looks for destroyed contents, and marks the snapshot's statistics if it finds any.
pub type DamageDetector = Box<dyn FnOnce(&mut Snapshot, Option<FilesCachePair<'_>>) + Send + Sync>;

pub struct PreparedSources {
    /// Called before the snapshot is written; its result is stored in the snapshot.
    pub damage_detector: Option<DamageDetector>,
    /// Where the walk begins; `None` for a stream.
    pub roots: Option<RootNode>,
    /// The sources that exist, as the snapshot names them.
    pub source_names: Vec<String>,
    /// All sources that the user named, including missing ones. They are part of the job's key.
    pub(super) requested_names: Vec<String>,
    pub(super) filter: Filter,
    pub(super) contributors: Vec<Box<dyn Contributor>>,
    pub(super) quiesce_hook: Option<Box<dyn QuiesceHook>>,
    /// True if there is a guard, or was one before the run took it.
    pub(super) is_frozen: bool,
    /// True if the guard is only for the files that change while the others are read.
    pub(super) is_point_in_time: bool,
    pub(super) redirects: Redirects,
    /// Paths that are missing from the file system snapshot, with the reason.
    pub(super) missing: Vec<(PathBuf, String)>,
    /// Warnings about sources that do not exist.
    pub(super) faults: Vec<(PathBuf, String)>,
    /// Remarks about sources that are only links, devices or pipes.
    pub(super) notices: Vec<String>,
}

impl PreparedSources {
    /// The sources that are paths, as they are on this machine.
    pub fn source_paths(&self) -> Vec<PathBuf> {
        self.roots.as_ref().map(RootNode::sources).unwrap_or_default()
    }

    /// The rules, as they will be stored in the snapshot.
    pub fn rules(&self) -> ExcludeRules {
        self.filter.snapshot_rules().unwrap_or_default()
    }

    /// For each `(from, to)` in `redirects`, reads files from `to` but records them under `from`. `missing`
    /// lists source paths that are unavailable there, with the reason; each is a fault unless a pattern
    /// excludes it.
    pub fn redirected(self, redirects: Redirects, mut missing: Vec<(PathBuf, String)>) -> Self {
        let (rules, sources) = (self.filter.for_snapshot(), self.source_paths());
        let is_excluded =
            |path: &Path| rules.evaluate_path(path.as_os_str().as_bytes(), Some(FileKind::Dir)).is_some();
        missing.retain(|(path, _)| {
            let ancestors_in_source =
                path.ancestors().take_while(|above| !sources.iter().any(|source| source == above));
            !ancestors_in_source.into_iter().any(is_excluded)
        });
        Self { redirects, missing, ..self }
    }

    /// Excludes lifeboat's own directories, regardless of other rules.
    pub(super) fn excluding_own(mut self, own_dirs: [PathBuf; 2]) -> Self {
        // A backup of a mount of all snapshots would never end.
        let (mounts, sources) = (MountTable::read().unwrap_or_default(), self.source_paths());
        let mounts_in_sources =
            mounts.snapshot_mount_points().filter(|point| sources.iter().any(|one| point.starts_with(one)));
        self.filter =
            self.filter.excluding_own(own_dirs).excluding_own(mounts_in_sources.map(Path::to_owned));
        self
    }

    /// Calls `quiesce_hook` before and after files are read.
    pub fn with_quiesce_hook(self, quiesce_hook: Box<dyn QuiesceHook>) -> Self {
        Self { quiesce_hook: Some(quiesce_hook), is_frozen: true, ..self }
    }

    /// Reads the files first, and calls `quiesce_hook` only around a final pass over those that have changed since.
    pub fn point_in_time(self, quiesce_hook: Box<dyn QuiesceHook>) -> Self {
        Self { quiesce_hook: Some(quiesce_hook), is_point_in_time: true, ..self }
    }

    /// Attaches the files of `contributors`, which are stored first and in this order.
    pub fn attach(mut self, contributors: Vec<Box<dyn Contributor>>) -> Result<Self, BackupError> {
        if contributors.is_empty() {
            return Ok(self);
        }
        attach::check(&contributors)?;
        let has_attachments_dir = |roots: &RootNode| roots.children.contains_key(DIRECTORY.as_bytes());
        if self.roots.as_ref().is_some_and(has_attachments_dir)
            || self.source_names.iter().any(|name| name == DIRECTORY)
        {
            return Err(BackupError::Usage(format!(
                "/{DIRECTORY} cannot be a source in a backup with attachments, which are stored there"
            )));
        }
        if self.source_names.is_empty() {
            self.source_names = contributors.iter().map(|one| one.attachment().path).collect();
            self.requested_names = self.source_names.clone();
        }
        self.contributors.extend(contributors);
        Ok(self)
    }
}

/// A remark on a source without contents to back up: a character device, pipe or socket, or a link to one.
fn contentless_notice(path: &Path) -> Option<String> {
    let kind = std::fs::metadata(path).ok()?.file_type();
    let (kind_name, can_be_read) = if kind.is_fifo() {
        ("a pipe", true)
    } else if kind.is_char_device() {
        ("a device", false)
    } else if kind.is_socket() {
        ("a socket", false)
    } else {
        return None;
    };
    let (quoted_path, path) = (quote::for_display(path), show_path(path.as_os_str().as_bytes()));
    let mut text = format!("{path} is {kind_name}, and only its name is backed up, not its contents");
    if can_be_read {
        text.push_str(&format!(
            "; to back up its contents, run `lifeboat backup --stdin --stdin-name NAME < {quoted_path}`"
        ));
    }
    Some(text)
}

/// Resolves the sources and compiles the rules, before anything is opened.
pub fn prepare(options: &BackupOptions) -> Result<PreparedSources, BackupError> {
    let sources = if let BackupSource::Paths(paths) = &options.source { paths.clone() } else { Vec::new() };
    let filter = Filter::new(FilterOptions { sources, ..options.filter.clone() })
        .map_err(|error| BackupError::Usage(error.to_string()))?;
    let show = |path: &PathBuf| show_path(path.as_os_str().as_bytes());
    let mut resolved = ResolvedSources::default();
    let mut requested_names = Vec::new();
    let (roots, source_names) = match &options.source {
        BackupSource::Paths(paths) if paths.is_empty() => {
            return Err(BackupError::Usage("there is nothing to back up: specify a path or a job".into()));
        }
        BackupSource::Paths(paths) => {
            resolved = resolve(paths)?;
            let names: Vec<String> = resolved.paths.iter().map(show).collect();
            requested_names = names.clone();
            requested_names.extend(resolved.missing.iter().map(|(path, _)| show(path)));
            requested_names.sort();
            (Some(std::mem::take(&mut resolved.root)), names)
        }
        BackupSource::Stdin { name } | BackupSource::Command { name, .. } => {
            stream::check_name(name)?;
            (None, vec![name.clone()])
        }
        BackupSource::Attachments => (None, Vec::new()),
    };
    let fault = |(path, error): (PathBuf, SysError)| {
        (path, format!("this source cannot be found ({}); the others are backed up", error.source))
    };
    let link_notice = |path: &PathBuf| {
        let path = show(path);
        format!("{path} is a link, and only the link is backed up; write {path}/ to back up its target")
    };
    let contentless = resolved.paths.iter().filter_map(|path| contentless_notice(path));
    let missing_devices =
        resolved.paths.iter().filter_map(|path| Some((path.clone(), disk::missing_device_fault(path)?)));
    Ok(PreparedSources {
        damage_detector: None,
        roots,
        requested_names: if requested_names.is_empty() { source_names.clone() } else { requested_names },
        source_names,
        filter,
        contributors: Vec::new(),
        quiesce_hook: None,
        is_frozen: false,
        is_point_in_time: false,
        redirects: Vec::new(),
        missing: Vec::new(),
        notices: resolved.links.iter().map(link_notice).chain(contentless).collect(),
        faults: resolved.missing.into_iter().map(fault).chain(missing_devices).collect(),
    })
}
