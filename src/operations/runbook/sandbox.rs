//! The directories into which a rehearsal restores. Its files stay for its later steps, and are removed when the run ends.
//!
//! A step's own target is used if it is missing or empty, so that checks find the files where they would be in a live run.
//! Other programs may write there too, so each step restores into a private directory inside it, and `DisposableCopy` moves
//! the files out of that and later removes exactly those. A real recovery may also find them in place and rely on them,
//! perhaps while a forgotten rehearsal is still open. It revokes the claim on the target, which is then left alone.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Component, Path, PathBuf};

use context::Context;
use engine::base::error_kind::chain;
use engine::restore::claim::TargetClaim;
use engine::restore::disposable::DisposableCopy;
use engine::sys::error::{SysError, SysResult};
use engine::sys::file::{read_json, remove_if_present, write_json};
use engine::sys::mounts::MountTable;
use engine::sys::space::free;
use engine::sys::target::TargetRoot;
use engine::text::escape;
use recovery::runbook::engine::is_occupied;
use recovery::runbook::runs::RunStore;
use serde::{Deserialize, Serialize};

const LIST_FILE: &str = "sandboxes.json";
const LIST_MAX_BYTES: u64 = 1 << 20;
/// What stands for the sandbox in a step's private directory.
const STAGED_ROOT: &str = "files";

#[derive(Serialize, Deserialize)]
struct Sandbox {
    dir: PathBuf,
    is_temporary: bool,
    /// The directories that did not exist, innermost first.
    created: Vec<PathBuf>,
    claim: Option<TargetClaim>,
    /// The target of each step, relative to `dir`.
    #[serde(default)]
    targets: BTreeMap<String, PathBuf>,
}

impl Sandbox {
    fn create(dir: &Path, is_temporary: bool) -> SysResult<Self> {
        let created = dir.ancestors().take_while(|dir| !dir.exists()).map(Path::to_owned).collect();
        let mut builder = DirBuilder::new();
        // In a shared directory, a name that exists may be somebody else's.
        builder.recursive(!is_temporary).mode(if is_temporary { 0o700 } else { 0o777 });
        builder.create(dir).map_err(|error| SysError::at("make", dir, error))?;
        let claim = if is_temporary { None } else { TargetClaim::create(dir) };
        Ok(Self { dir: dir.to_owned(), is_temporary, created, claim, targets: BTreeMap::new() })
    }

    fn is_revoked(&self) -> bool {
        self.claim.as_ref().is_some_and(TargetClaim::is_revoked)
    }

    /// Creates the directory that only `step` writes to. Everybody may pass it, so that the restore itself closes what must
    /// be closed at the real target. For the same reason, it finds its root in place unless the sandbox is new.
    fn create_staging(&self, run_dir: &Path, step: &str, is_new: bool) -> SysResult<()> {
        let name = staging_name(run_dir, step);
        let names = [name.as_bytes(), STAGED_ROOT.as_bytes()];
        let names = if is_new { &names[..1] } else { &names[..] };
        let root = TargetRoot::open(&self.dir)?;
        if root.dir(names).is_ok() {
            return Ok(());
        }
        root.make_dirs(names)?;
        let dirs = [self.dir.join(&name), self.staged_root(run_dir, step)];
        dirs[..names.len()].iter().try_for_each(|dir| {
            let opened = fs::set_permissions(dir, Permissions::from_mode(0o755));
            opened.map_err(|error| SysError::at("set the permissions of", dir, error))
        })
    }

    /// Whether the drill has created the step's own target, and has not moved anything into it yet.
    fn is_new(&self, copy_file: &Path) -> bool {
        !self.is_temporary && !self.created.is_empty() && !copy_file.exists()
    }

    /// Removes the private directory of `step`, with what is left in it.
    fn remove_staging(&self, run_dir: &Path, step: &str) -> SysResult<()> {
        TargetRoot::open(&self.dir)?.root().remove_tree(staging_name(run_dir, step).as_bytes())
    }

    fn staged_root(&self, run_dir: &Path, step: &str) -> PathBuf {
        self.dir.join(staging_name(run_dir, step)).join(STAGED_ROOT)
    }

    /// The target of `step`, if `root` stands for the sandbox.
    fn target_below(&self, root: &Path, step: &str) -> PathBuf {
        root.components()
            .chain(self.targets.get(step).into_iter().flat_map(|below| below.components()))
            .collect()
    }
}

/// `$TMPDIR` or /var/tmp, whichever has more free space.
pub(crate) fn temporary_dir(context: &Context) -> PathBuf {
    let candidates = [context.environment.path("TMPDIR").unwrap_or_else(|| "/tmp".into()), "/var/tmp".into()];
    candidates.into_iter().max_by_key(|dir| free(dir).map_or(0, |free| free.free_bytes)).unwrap_or_default()
}

fn read_list(run_dir: &Path) -> Vec<Sandbox> {
    read_json(&run_dir.join(LIST_FILE), LIST_MAX_BYTES).unwrap_or_default()
}

/// Where the `DisposableCopy` of the sandbox with that `number` is saved.
fn copy_file(run_dir: &Path, number: usize) -> PathBuf {
    run_dir.join(format!("sandbox-{number}.marks"))
}

/// The same for each attempt, so that an interrupted restore continues.
fn staging_name(run_dir: &Path, step: &str) -> String {
    let hash = blake3::hash(run_dir.join(step).as_os_str().as_encoded_bytes());
    format!(".lifeboat-rehearsal-{}", &hash.to_hex()[..16])
}

/// Chooses the sandbox for `step` of the run in `run_dir`: `wanted` if possible, or else a new one in `temporary_dir`.
/// Returns the private directory that the step restores into.
pub(super) fn stage(
    run_dir: &Path,
    step: &str,
    wanted: Option<&Path>,
    temporary_dir: &Path,
) -> SysResult<PathBuf> {
    let mut list = read_list(run_dir);
    let wanted = wanted.filter(|dir| dir.components().all(|part| part != Component::ParentDir));
    // Several steps may fill one target, but not one that a real restore has used since.
    let usable = list.iter().enumerate().filter(|(_, one)| !one.is_revoked()).find_map(|(number, one)| {
        let below =
            one.targets.get(step).map(PathBuf::as_path).or_else(|| wanted?.strip_prefix(&one.dir).ok())?;
        Some((number, below.to_owned()))
    });
    let (number, below) = match usable {
        Some(found) => found,
        None => {
            let is_free =
                |dir: &&Path| !list.iter().any(|one| dir.starts_with(&one.dir)) && !is_occupied(dir);
            let in_target = wanted.filter(is_free).and_then(|dir| Sandbox::create(dir, false).ok());
            let name = format!(
                "lifeboat-rehearsal-{}-{}",
                run_dir.file_name().unwrap_or_default().display(),
                list.len()
            );
            list.push(in_target.map_or_else(|| Sandbox::create(&temporary_dir.join(name), true), Ok)?);
            (list.len() - 1, PathBuf::new())
        }
    };
    list[number].targets.insert(step.to_owned(), below);
    write_json(&run_dir.join(LIST_FILE), &list)?;
    let sandbox = &list[number];
    sandbox.claim.iter().for_each(TargetClaim::renew);
    sandbox.create_staging(run_dir, step, sandbox.is_new(&copy_file(run_dir, number)))?;
    Ok(sandbox.target_below(&sandbox.staged_root(run_dir, step), step))
}

/// Moves what `step` has restored out of its private directory, and returns where it is now.
pub(super) fn unstage(run_dir: &Path, step: &str) -> Result<PathBuf, String> {
    let list = read_list(run_dir);
    let found = list.iter().enumerate().rfind(|(_, one)| one.targets.contains_key(step));
    let (number, sandbox) = found.ok_or("the drill's list of sandboxes is missing")?;
    let staged = sandbox.staged_root(run_dir, step);
    if sandbox.is_revoked() {
        return Ok(sandbox.target_below(&staged, step));
    }
    let move_files = || {
        let file = copy_file(run_dir, number);
        if sandbox.is_new(&file) {
            copy_permissions(&staged, &sandbox.dir)?;
        }
        let mut copy = DisposableCopy::read(&file);
        let moved = copy.move_in(&staged, &sandbox.dir);
        copy.save(&file).and(moved)?;
        sandbox.remove_staging(run_dir, step)
    };
    move_files().map_err(|error| chain(&error))?;
    Ok(sandbox.target_below(&sandbox.dir, step))
}

/// Gives a target that the drill has created the owner and mode that the restore chose for it, so that no more people can
/// read the files than after a live run. It stays writable for later steps.
fn copy_permissions(from: &Path, to: &Path) -> SysResult<()> {
    let copied = from.metadata().and_then(|found| {
        chown(to, Some(found.uid()), Some(found.gid()))?;
        fs::set_permissions(to, Permissions::from_mode(found.mode() | 0o700))
    });
    copied.map_err(|error| SysError::at("set the permissions of", to, error))
}

/// Removes what the rehearsal `run` has restored on this machine, and says what it leaves.
pub fn remove_sandboxes(context: &Context, runs: &RunStore, run: &str) {
    let run_dir = runs.dir(run);
    for (number, sandbox) in read_list(&run_dir).iter().enumerate().rev() {
        let dir = escape::path(&sandbox.dir);
        match remove(sandbox, &run_dir, &DisposableCopy::read(&copy_file(&run_dir, number))) {
            Ok(()) => context.output.note(&format!("removed what the drill had restored into {dir}")),
            Err(why) => context.output.warn(&format!("something is left in {dir}: {why}")),
        }
        sandbox.claim.iter().for_each(TargetClaim::release);
        // An outdated file does no harm, because an ended run is never cleaned up again.
        let _ = remove_if_present(&copy_file(&run_dir, number));
    }
    let _ = remove_if_present(&run_dir.join(LIST_FILE));
}

fn remove(sandbox: &Sandbox, run_dir: &Path, copy: &DisposableCopy) -> Result<(), String> {
    let Ok(dir) = sandbox.dir.canonicalize() else { return Ok(()) };
    let mounts = MountTable::read().map_err(|error| chain(&error))?;
    let mut entries = fs::read_dir(&dir).into_iter().flatten().flatten();
    if entries.any(|entry| !mounts.mounts_at_or_below(&entry.path()).is_empty()) {
        return Err("a file system is mounted there".into());
    }
    for step in sandbox.targets.keys() {
        sandbox.remove_staging(run_dir, step).map_err(|error| chain(&error))?;
    }
    if sandbox.is_revoked() {
        return Err("a real restore has used that directory since".into());
    }
    if let Some(foreign) = copy.remove(&dir).map_err(|error| chain(&error))? {
        let path = escape::path(sandbox.dir.join(foreign));
        return Err(format!(
            "the drill has removed its own files, but {path} was saved or changed by something else"
        ));
    }
    // These stay if something else has been put into them.
    sandbox.created.iter().for_each(|dir| _ = fs::remove_dir(dir));
    Ok(())
}
