//! The captured state as an attachment: `/.lifeboat/system`.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::base::monitor::{Interrupt, NullMonitor};
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::{
    AttachedFile, Attachment, AttachmentSink, ContributeError, Contributor, KIND_SYSTEM, Necessity,
};
use engine::sys::quote::for_display;
use serde::{Deserialize, Serialize};

use crate::capture::{CaptureOptions, capture};
use crate::coverage::{BackupScope, EMPTY_MOUNTS_KEY, MountCoverage, has_only_stores};
use crate::model::storage::StorageLayout;
use crate::model::{CollectorOutcome, DIRECTORY, FILE_NAME, SCHEMA};
use crate::rebuild::bare_metal::rebuild_blocker;
use crate::rebuild::error::RebuildError;

/// Files that only a container has.
const CONTAINER_MARKERS: [&str; 2] = ["run/systemd/container", "run/.containerenv"];
/// The attachment detail key for the job's `BootTestSpec`, stored as JSON.
const BOOT_TEST_KEY: &str = "boot";
/// The attachment detail key for `SystemContributor::not_covered`.
pub const NOT_COVERED_KEY: &str = "not_covered";

/// The job's checks for a machine that a drill has booted. Stored in the snapshot, so that drills on other machines can
/// use them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BootTestSpec {
    /// Scripts that must exit with status 0.
    pub checks: Vec<String>,
    /// Units that are allowed to fail.
    pub may_fail: Vec<String>,
}

impl BootTestSpec {
    pub fn from_snapshot(snapshot: &Snapshot) -> Self {
        let state = snapshot.attachments.iter().find(|one| one.kind == KIND_SYSTEM);
        state.and_then(|one| serde_json::from_str(one.details.get(BOOT_TEST_KEY)?).ok()).unwrap_or_default()
    }
}

/// Captures the system when it is called, and writes the document and the files to the snapshot.
pub struct SystemContributor {
    options: CaptureOptions,
    scope: BackupScope,
    /// The directories of repositories.
    stores: Vec<PathBuf>,
    boot_test: BootTestSpec,
    /// One line for each data source on the machine that no job backs up.
    pub not_covered: Vec<String>,
    interrupt: Interrupt,
}

impl SystemContributor {
    pub fn new(
        options: CaptureOptions,
        scope: BackupScope,
        stores: Vec<PathBuf>,
        boot_test: BootTestSpec,
        interrupt: Interrupt,
    ) -> Self {
        let stores = stores.iter().filter_map(|store| store.canonicalize().ok()).collect();
        Self { options, scope, stores, boot_test, not_covered: Vec::new(), interrupt }
    }

    /// Reports the file systems that a backup of the whole machine omits, and returns those that have nothing to save.
    fn report_coverage(&self, storage: &StorageLayout, sink: &mut dyn AttachmentSink) -> Vec<String> {
        let mut empty_mounts = Vec::new();
        for (point, coverage) in self.scope.mount_coverage(storage) {
            let (path, quoted) = (Path::new(&point), for_display(&point));
            let is_empty = || path.read_dir().is_ok_and(|mut entries| entries.next().is_none());
            // Reading the directory triggers the automounter, if there is one.
            let device = |path: &Path| path.metadata().map(|found| found.dev()).ok();
            let is_unmounted = || is_empty() && device(path) == device(&path.join(".."));
            let (why, remedy) = match if coverage == MountCoverage::NotCrossed && is_unmounted() {
                MountCoverage::Unmounted
            } else {
                coverage
            } {
                MountCoverage::Saved | MountCoverage::Excluded => continue,
                // A bind-mounted file is saved with its directory.
                MountCoverage::NotCrossed
                    if path.is_file() || is_empty() || has_only_stores(path, &self.stores) =>
                {
                    empty_mounts.push(point.clone());
                    continue;
                }
                MountCoverage::NotCrossed => ("it is a separate file system", "add it to the sources"),
                MountCoverage::Unmounted => ("it is listed in fstab, but not mounted", "mount it"),
            };
            sink.report_omission(&format!(
                "{quoted} is not saved, so a rebuilt machine would lack it: {why}; {remedy}, or skip it with --exclude {quoted}"
            ));
        }
        for path in self.scope.hidden_paths(storage) {
            let what = if path.starts_with("/UUID=") { "the top directory of" } else { "the subvolume" };
            let quoted = for_display(&path);
            sink.report_omission(&format!(
                "{what} {quoted} is not saved, because it is not visible under any mount; mount it, or skip it with --exclude {quoted}"
            ));
        }
        empty_mounts
    }
}

/// Whether the system at `root` is on disks that `storage` does not list. A container has no disks of its own.
pub fn has_unlisted_disks(storage: &StorageLayout, root: &Path) -> bool {
    storage.devices.is_empty()
        && storage.mounts.iter().any(|one| one.target == "/" && one.source.starts_with("/dev/"))
        && !is_container(root)
}

pub fn is_container(root: &Path) -> bool {
    CONTAINER_MARKERS.iter().any(|mark| root.join(mark).exists())
}

impl Contributor for SystemContributor {
    fn attachment(&self) -> Attachment {
        Attachment {
            kind: KIND_SYSTEM.to_owned(),
            name: KIND_SYSTEM.to_owned(),
            path: DIRECTORY.to_owned(),
            version: Some(SCHEMA.to_owned()),
            time: Some(self.options.now),
            ..Attachment::default()
        }
    }

    fn necessity(&self) -> Necessity {
        Necessity::Optional
    }

    fn contribute(
        &mut self,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        let to_error = |what: String| ContributeError(what);
        let captured = capture(&self.options, &self.interrupt, &NullMonitor).map_err(|error| {
            to_error(format!("failed to capture the system state: {error}: {}", error.source))
        })?;
        let state = &captured.state;
        for report in &state.collectors {
            for warning in &report.warnings {
                sink.warn(&format!("system state, {}: {warning}", report.name));
            }
        }
        let is_unknown = state.collectors.iter().any(|one| {
            one.name == "storage"
                && matches!(one.outcome, CollectorOutcome::Failed | CollectorOutcome::TimedOut)
        });
        if is_unknown || has_unlisted_disks(&state.storage, &self.options.root) {
            sink.report_omission(
                "the disks were not captured, so the machine cannot be rebuilt from this snapshot",
            );
        }
        if self.scope.is_whole_machine() {
            let describe =
                |why: &RebuildError| format!("the machine cannot be rebuilt from this snapshot: {why}");
            match rebuild_blocker(state) {
                Some(why @ RebuildError::NotCaptured { .. }) => sink.report_omission(&describe(&why)),
                Some(RebuildError::RootType { .. }) if is_container(&self.options.root) => {}
                // Only a warning, because repeating the backup would not help.
                Some(why) => sink.warn(&describe(&why)),
                None => {}
            }
            let empty_mounts = self.report_coverage(&state.storage, sink);
            attachment.details.extend(
                (!empty_mounts.is_empty()).then(|| (EMPTY_MOUNTS_KEY.to_owned(), empty_mounts.join("\n"))),
            );
        }
        let document = state.to_json().map_err(|error| to_error(error.to_string()))?;
        attachment.details.insert("os".to_owned(), state.host.os.title.clone());
        attachment.details.insert("host".to_owned(), state.host.name.clone());
        let lines = self.not_covered.join("\n");
        attachment.details.extend((!lines.is_empty()).then(|| (NOT_COVERED_KEY.to_owned(), lines)));
        let boot_test =
            serde_json::to_string(&self.boot_test).ok().filter(|_| self.boot_test != BootTestSpec::default());
        attachment.details.extend(boot_test.map(|text| (BOOT_TEST_KEY.to_owned(), text)));
        let mut put = |path: &str, role: &str, mut bytes: &[u8]| {
            let file =
                AttachedFile { path: path.to_owned(), role: role.to_owned(), ..AttachedFile::default() };
            let result = sink.put(file, &mut bytes);
            result.map_err(|error| to_error(format!("cannot add {path} to the snapshot: {error}")))
        };
        put(FILE_NAME, "state", &document)?;
        for raw_file in &captured.files {
            put(&raw_file.file.path, "raw", &raw_file.bytes)?;
        }
        Ok(())
    }
}
