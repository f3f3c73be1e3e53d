//! The captured state as an attachment: `/.lifeboat/system`.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::base::monitor::{Interrupt, Silent};
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::{
    AttachedFile, Attachment, ContributeError, Contributor, KIND_SYSTEM, Necessity, Sink,
};
use engine::sys::quote::printed;
use serde::{Deserialize, Serialize};

use crate::capture::{Options, capture};
use crate::coverage::{Fate, SPARED, Scope, has_only_stores};
use crate::model::storage::Storage;
use crate::model::{DIRECTORY, FILE_NAME, Outcome, SCHEMA};
use crate::rebuild::bare_metal::obstacle;
use crate::rebuild::error::RebuildError;

/// Files that only a container has.
const CONTAINER_MARKS: [&str; 2] = ["run/systemd/container", "run/.containerenv"];
/// The attachment's detail with the job's `BootWishes`, as JSON.
const WISHES: &str = "boot";
/// The attachment's detail with `SystemContributor::not_covered`.
pub const NOT_COVERED: &str = "not_covered";

/// The job's checks for a machine that a drill has booted. Stored in the snapshot, so that drills on other machines can
/// use them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BootWishes {
    /// Scripts that must exit with status 0.
    pub checks: Vec<String>,
    /// Units that are allowed to fail.
    pub may_fail: Vec<String>,
}

impl BootWishes {
    pub fn of(snapshot: &Snapshot) -> Self {
        let state = snapshot.attachments.iter().find(|one| one.kind == KIND_SYSTEM);
        state.and_then(|one| serde_json::from_str(one.details.get(WISHES)?).ok()).unwrap_or_default()
    }
}

/// Captures the system when it is called, and writes the document and the files to the snapshot.
pub struct SystemContributor {
    options: Options,
    scope: Scope,
    /// The directories of repositories.
    stores: Vec<PathBuf>,
    wishes: BootWishes,
    /// A line for each thing on the machine that holds data, and that no job saves.
    pub not_covered: Vec<String>,
    interrupt: Interrupt,
}

impl SystemContributor {
    pub fn new(
        options: Options,
        scope: Scope,
        stores: Vec<PathBuf>,
        wishes: BootWishes,
        interrupt: Interrupt,
    ) -> Self {
        let stores = stores.iter().filter_map(|store| store.canonicalize().ok()).collect();
        Self { options, scope, stores, wishes, not_covered: Vec::new(), interrupt }
    }

    /// Reports the file systems that a backup of the whole machine omits, and returns those that have nothing to save.
    fn compare(&self, storage: &Storage, sink: &mut dyn Sink) -> Vec<String> {
        let mut spared = Vec::new();
        for (point, fate) in self.scope.fates(storage) {
            let (path, word) = (Path::new(&point), printed(&point));
            let is_empty = || path.read_dir().is_ok_and(|mut entries| entries.next().is_none());
            // Reading the directory wakes an automounter, if one runs.
            let device = |path: &Path| path.metadata().map(|found| found.dev()).ok();
            let is_bare = || is_empty() && device(path) == device(&path.join(".."));
            let (why, remedy) = match if fate == Fate::Passed && is_bare() { Fate::Unmounted } else { fate } {
                Fate::Saved | Fate::Excluded => continue,
                // A file that is mounted by itself is saved with its directory.
                Fate::Passed if path.is_file() || is_empty() || has_only_stores(path, &self.stores) => {
                    spared.push(point.clone());
                    continue;
                }
                Fate::Passed => ("it is a file system of its own", "add it to the sources"),
                Fate::Unmounted => ("fstab has it, but it is not mounted", "mount it"),
            };
            sink.lack(&format!(
                "{word} is not saved, so a rebuilt machine would lack it: {why}; {remedy}, or leave it out with --exclude {word}"
            ));
        }
        for path in self.scope.hidden(storage) {
            let what = if path.starts_with("/UUID=") { "the top directory of" } else { "the subvolume" };
            let word = printed(&path);
            sink.lack(&format!(
                "{what} {word} is not saved, for no mount shows it; mount it, or leave it out with --exclude {word}"
            ));
        }
        spared
    }
}

/// Whether the system at `root` lies on disks that `storage` does not show. A container has no disks of its own.
pub fn lacks_disks(storage: &Storage, root: &Path) -> bool {
    storage.devices.is_empty()
        && storage.mounts.iter().any(|one| one.target == "/" && one.source.starts_with("/dev/"))
        && !is_container(root)
}

pub fn is_container(root: &Path) -> bool {
    CONTAINER_MARKS.iter().any(|mark| root.join(mark).exists())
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
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        let failed = |what: String| ContributeError(what);
        let captured = capture(&self.options, &self.interrupt, &Silent).map_err(|error| {
            failed(format!("the system's state was not captured: {error}: {}", error.source))
        })?;
        let state = &captured.state;
        for report in &state.collectors {
            for warning in &report.warnings {
                sink.warn(&format!("system state, {}: {warning}", report.name));
            }
        }
        let is_unknown = state
            .collectors
            .iter()
            .any(|one| one.name == "storage" && matches!(one.outcome, Outcome::Failed | Outcome::TimedOut));
        if is_unknown || lacks_disks(&state.storage, &self.options.root) {
            sink.lack("the disks were not captured, so the machine cannot be rebuilt from this snapshot");
        }
        if self.scope.is_whole() {
            let told =
                |why: &RebuildError| format!("the machine cannot be rebuilt from this snapshot: {why}");
            match obstacle(state) {
                Some(why @ RebuildError::NotCaptured { .. }) => sink.lack(&told(&why)),
                Some(RebuildError::RootType { .. }) if is_container(&self.options.root) => {}
                // No later backup would be better.
                Some(why) => sink.warn(&told(&why)),
                None => {}
            }
            let spared = self.compare(&state.storage, sink);
            attachment.details.extend((!spared.is_empty()).then(|| (SPARED.to_owned(), spared.join("\n"))));
        }
        let document = state.to_json().map_err(|error| failed(error.to_string()))?;
        attachment.details.insert("os".to_owned(), state.host.os.title.clone());
        attachment.details.insert("host".to_owned(), state.host.name.clone());
        let lines = self.not_covered.join("\n");
        attachment.details.extend((!lines.is_empty()).then(|| (NOT_COVERED.to_owned(), lines)));
        let wishes =
            serde_json::to_string(&self.wishes).ok().filter(|_| self.wishes != BootWishes::default());
        attachment.details.extend(wishes.map(|text| (WISHES.to_owned(), text)));
        let mut put = |path: &str, role: &str, mut bytes: &[u8]| {
            let file =
                AttachedFile { path: path.to_owned(), role: role.to_owned(), ..AttachedFile::default() };
            let result = sink.put(file, &mut bytes);
            result.map_err(|error| failed(format!("{path} cannot be attached: {error}")))
        };
        put(FILE_NAME, "state", &document)?;
        for kept in &captured.files {
            put(&kept.file.path, "raw", &kept.bytes)?;
        }
        Ok(())
    }
}
