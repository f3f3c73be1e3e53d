//! Turns the `files` steps of a plan into restores.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use engine::base::budget::MemoryBudget;
use engine::base::limits;
use engine::base::monitor::{Interrupt, NullMonitor};
use engine::browse::browse_context::BrowseContext;
use engine::browse::browse_context::root_of;
use engine::browse::path::SnapPath;
use engine::browse::walk::look_up;
use engine::repo::read::IndexedRepository;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::TreeEntry;
use engine::restore::databases::in_use::is_database;
use engine::restore::options::{OverwriteMode, OwnerMode, OwnerPolicy, RestoreOptions, RestoreSelection};
use engine::restore::plan::RestorePlan;
use engine::restore::plan::owners::has_accounts;
use engine::restore::source::{RestoreSource, SnapshotToRestore};
use engine::sys::error::SysResult;
use engine::sys::exact_path::{ExactPath, bytes_of, path_of};
use engine::sys::rooted::RootedDir;
use engine::sys::target::TargetRoot;
use engine::text::format;
use machine::rebuild::bare_metal::NEVER_RESTORED;

use crate::plan::artefact::{FilesStep, PackUse, WorkSize};
use crate::plan::init::CONVERGE_EXCLUDES;

/// Threads for decrypting and decompressing one stream.
const THREADS: usize = 2;
const OVERWRITTEN_NAMED_MAX: usize = 1000;

/// The context for reading contents from a repository.
pub fn new_browse_context<'a>(indexed: &'a IndexedRepository, interrupt: &'a Interrupt) -> BrowseContext<'a> {
    BrowseContext { repository: indexed, monitor: &NullMonitor, interrupt, threads: THREADS }
}

/// What `snapshot` has at `path`, if that can be read.
pub(crate) fn entry_at(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    path: &Path,
) -> Option<TreeEntry> {
    look_up(browse_context, &root_of(snapshot).ok()?, &SnapPath::parse(bytes_of(path)).ok()?).ok()?
}

/// The directory below `root` to which `files` are restored.
pub(crate) fn directory(root: &str, files: &FilesStep) -> PathBuf {
    path_under_root(root, &files.to)
}

/// Converts `path`, absolute within `root`, to a path on this machine.
pub(crate) fn path_under_root(root: &str, path: impl AsRef<Path>) -> PathBuf {
    let names = bytes_of(path.as_ref()).split(|byte| *byte == b'/');
    let names: Vec<&[u8]> = names.filter(|name| !name.is_empty() && *name != b".").collect();
    Path::new(root).join(path_of(names.join(&b'/')))
}

/// `paths` on one line, for a message.
pub(crate) fn join_paths(paths: &[ExactPath]) -> String {
    paths.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

/// Like [`join_paths`], for a title: a long list is abbreviated with a count.
pub(crate) fn abbreviate_paths(paths: &[ExactPath]) -> String {
    format::paths(&paths.iter().map(ToString::to_string).collect::<Vec<_>>())
}

/// False if the file system at `root`, or the isolation of this process, does not allow device nodes.
pub(crate) fn supports_devices(root: &Path) -> SysResult<bool> {
    Ok(TargetRoot::create(root)?.dir(&[])?.supports_devices())
}

/// Creates the directory below `root` to which `files` are restored, refusing links in its path.
pub(crate) fn create_destination_dir(root: &str, files: &FilesStep) -> SysResult<()> {
    let names: Vec<&[u8]> =
        files.to.split('/').filter(|name| !name.is_empty() && *name != ".").map(str::as_bytes).collect();
    TargetRoot::create(Path::new(root))?.make_dirs(&names).map(drop)
}

/// The options for restoring `files` from `indexed`.
pub(crate) fn restore_options(
    root: &str,
    files: &FilesStep,
    state_dir: &Path,
    indexed: &IndexedRepository,
) -> RestoreOptions {
    let options = RestoreOptions {
        selection: RestoreSelection {
            subpath: files.from.as_ref().map(|path| bytes_of(path).to_vec()),
            paths: files.paths.iter().map(|path| bytes_of(path).to_vec()).collect(),
            include: files.include.clone(),
            exclude: files.exclude.clone(),
            sample: files.sample,
        },
        overwrite: match files.overwrite.as_str() {
            "never" => OverwriteMode::Never,
            "always" => OverwriteMode::Always,
            _ => OverwriteMode::IfChanged,
        },
        delete: files.delete,
        verify: files.read_back,
        owners: OwnerPolicy {
            mode: match files.owners.as_str() {
                "numeric" => OwnerMode::Numeric,
                "none" => OwnerMode::None,
                _ => OwnerMode::ByName,
            },
            ..OwnerPolicy::default()
        },
        // A sample is deleted after the comparison, so there is no point in syncing it.
        sync: files.sample.is_none(),
        ..RestoreOptions::new(directory(root, files), state_dir)
    };
    match indexed.repository().client().store().as_blocking() {
        Some(_) => options,
        None => options.for_remote_store(MemoryBudget::current()),
    }
}

/// The exclude patterns of `files` that a person wrote, as opposed to those that Lifeboat adds to plans.
pub(crate) fn user_excludes(files: &FilesStep) -> Vec<String> {
    let is_builtin =
        |pattern: &str| NEVER_RESTORED.contains(&pattern) || CONVERGE_EXCLUDES.contains(&pattern);
    files.exclude.iter().filter(|pattern| !is_builtin(pattern)).cloned().collect()
}

/// Sets the owner policy in `options` to suit the system installed at `root`.
pub(crate) fn configure_owners(
    root: &str,
    source: &dyn RestoreSource,
    origin: &SnapshotToRestore,
    options: &mut RestoreOptions,
) -> SysResult<()> {
    let path = options.selection.subpath.as_deref();
    map_owners(root, &mut options.owners, || has_accounts(source, origin, path))
}

/// Maps owners for a system installed at `root` other than the running one. Files go to the accounts with the
/// same names *in that system*, whose ids may differ. If it has no accounts, the running system's are used,
/// unless the snapshot contains its own (`restores_accounts`).
fn map_owners(
    root: &str,
    policy: &mut OwnerPolicy,
    restores_accounts: impl FnOnce() -> bool,
) -> SysResult<()> {
    if root == "/" || policy.mode != OwnerMode::ByName {
        return Ok(());
    }
    let system = RootedDir::open(Path::new(root))?;
    let rows = |path: &str| -> SysResult<Vec<(String, String)>> {
        match system.read(path, limits::SYSTEM_FILE_MAX_BYTES, false) {
            Ok(read) => {
                Ok(String::from_utf8_lossy(&read.bytes).lines().filter_map(parse_name_and_id).collect())
            }
            Err(error) if error.io_kind() == ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    };
    let (users, groups) = (rows("/etc/passwd")?, rows("/etc/group")?);
    let is_other_system = !restores_accounts();
    if users.is_empty() && is_other_system {
        return Ok(());
    }
    // Names unknown to the target system must not be looked up in the running system.
    *policy = OwnerPolicy { mode: OwnerMode::Numeric, users, groups, is_other_system };
    Ok(())
}

/// The name and numeric id from a line of `passwd` or `group`.
fn parse_name_and_id(line: &str) -> Option<(String, String)> {
    let mut fields = line.split(':');
    let (name, number) = (fields.next()?, fields.nth(1)?);
    (!name.is_empty() && number.parse::<u32>().is_ok()).then(|| (name.to_owned(), number.to_owned()))
}

/// The files that `plan` overwrites: the first `OVERWRITTEN_NAMED_MAX`, plus all databases.
pub(crate) fn overwritten(plan: &RestorePlan, target: &Path) -> Vec<ExactPath> {
    let under_target =
        |path: Vec<u8>| ExactPath(target.join(path_of(path.strip_prefix(b"/").unwrap_or(&path))));
    let paths = plan.overwritten().map(under_target).enumerate();
    let named = paths.filter(|(index, path)| *index < OVERWRITTEN_NAMED_MAX || is_database(path));
    named.map(|(_, path)| path).collect()
}

/// The first `OVERWRITTEN_NAMED_MAX` files and directories that `plan` deletes.
pub(crate) fn deleted(plan: &RestorePlan) -> Vec<ExactPath> {
    plan.deleted().take(OVERWRITTEN_NAMED_MAX).map(ExactPath).collect()
}

/// The amount of work in `plan`, and the packs that it reads.
pub(crate) fn work_size(plan: &RestorePlan) -> (WorkSize, Vec<PackUse>) {
    let counts = plan.counts();
    let amount = WorkSize {
        files: counts.files,
        entries: counts.create + counts.update,
        replaced: plan.overwritten().count() as u64,
        bytes: counts.restore_bytes,
        fetch_bytes: counts.fetch_bytes,
        requests: counts.requests,
    };
    let packs = plan.pack_reads();
    let packs = packs
        .into_iter()
        .map(|reads| PackUse { pack: reads.pack, requests: reads.requests, bytes: reads.bytes })
        .collect();
    (amount, packs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_another_root_belong_to_those_that_it_knows_by_the_name() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("etc")).unwrap();
        std::fs::write(root.path().join("etc/passwd"), "root:x:0:0::/:/bin/sh\napp:x:77:7:::\nbad\n")
            .unwrap();
        let mut policy = OwnerPolicy::default();
        map_owners(root.path().to_str().unwrap(), &mut policy, || false).unwrap();
        let row = |name: &str, number: &str| (name.to_owned(), number.to_owned());
        assert_eq!(policy.users, [row("root", "0"), row("app", "77")]);
        assert_eq!((policy.groups.len(), policy.mode), (0, OwnerMode::Numeric));
        assert!(policy.is_other_system);
        let mut own = OwnerPolicy::default();
        map_owners("/", &mut own, || true).unwrap();
        assert_eq!(own, OwnerPolicy::default());
        let empty = tempfile::tempdir().unwrap();
        for (brings_accounts, mode) in [(false, OwnerMode::ByName), (true, OwnerMode::Numeric)] {
            map_owners(empty.path().to_str().unwrap(), &mut own, || brings_accounts).unwrap();
            assert_eq!(own.mode, mode);
        }
    }
}
