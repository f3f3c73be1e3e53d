//! `lifeboat restore`: restores files.
//!
//! The library plans first; this file turns options into a plan, and shows or executes it.

mod device;
mod report;
mod resume;
mod single_file;
mod unsaved;

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use clap::builder::{OsStringValueParser, TypedValueParser};
use config::values::SnapshotPath;
use context::Context;
use context::browsing::save_new_damage;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::missing_path::expect_path;
use context::selection::{self, FilterArgs};
use context::unambiguous::{RestoredPart, qualify, refuse_guessed_host};
use context::{opening, replicas, safeguards};
use engine::base::budget::MemoryBudget;
use engine::base::monitor::NullMonitor;
use engine::base::role::Role;
use engine::browse::browse_context::BrowseContext;
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::DIRECTORY;
use engine::restore::execute::execute;
use engine::restore::guard::trust::{AuthorTrust, TrustOverrides};
use engine::restore::guard::{RestoreGuards, describe_unmatched_excludes};
use engine::restore::options::{OverwriteMode, OwnerMode, OwnerPolicy, RestoreOptions, RestoreSelection};
use engine::restore::plan::owners::{OwnerResolver, has_accounts};
use engine::restore::plan::{plan, prefetch_trees};
use engine::restore::repository::{RepositorySource, origin_of};
use engine::sys::block::is_block_device;
use engine::sys::file::absolute;
use engine::sys::process;
use engine::text::escape;
use machine::container::record;
use operations::notify::{self, Activity};
use recovery::rescue::components::name_of;

use crate::cli::values::{Choices, one_of, parse_owner_map, parse_snapshot_path};
use crate::cli::warm_up;
use crate::cli::warm_up::ColdStorageArgs;

/// Restore files
///
/// Restores a snapshot, or a part of it. The restore is planned first; --dry-run shows the plan.
///
/// Nothing is ever written outside the target, whatever the repository contains. If a file already exists,
/// only the differences are fetched. To continue an interrupted restore, run the same command again: it
/// completes the same snapshot, even if `latest` now refers to a newer one.
///
/// Before it overwrites contents that no snapshot has, it lists those files and asks. Without a terminal, or if you
/// decline, nothing is changed, and the exit status is 13. --yes and --overwrite give consent in advance.
///
/// Hard links are preserved among the restored paths. Links outside the restore keep their existing file, so
/// restoring only one name of a hard-linked file separates it from the others.
///
/// A SQLite file is restored with its log (`-wal`, `-journal`), which may contain its newest changes. Database
/// files that a program is using are not replaced: the program is reported, and must be stopped first.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat restore latest --target /mnt/new": "Restore everything below a directory.",
    "lifeboat restore latest:/etc/nginx --in-place --dry-run":
        "Show what restoring one directory would change.",
    "lifeboat restore yesterday:/etc/fstab --to-file fstab.old": "Restore one file under another name.",
    "lifeboat restore latest --target /srv --include '*.conf' --verify":
        "Restore some files, then read them back and compare them.",
    "lifeboat restore latest@db1:/home --target /home --delete --overwrite if-changed":
        "Restore a directory to its old state, and delete everything else in it.",
    "lifeboat restore latest:/dev/vg0/web --to-device /dev/vg0/web":
        "Restore a saved disk; only what differs is fetched and written.",
    "lifeboat restore latest --target /mnt/new --plan":
        "Show what it would do, and which packs would have to be warmed up first.",
    "lifeboat restore latest --target /mnt/new --warm-up=bulk":
        "Warm them up at the lowest price, wait, and restore.",
})]
#[command(group = clap::ArgGroup::new("place").required(true).args(["target", "in_place", "to_file", "to_device"]))]
pub struct Args {
    /// The snapshot, and a path in it
    #[arg(value_name = "SNAP[:PATH]", value_parser = OsStringValueParser::new().try_map(parse_snapshot_path))]
    pub snapshot: SnapshotPath,

    /// For runbooks: fail if the snapshot's name could mean several hosts or jobs
    #[arg(long, hide = true)]
    pub unambiguous: bool,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// Write below this directory, which is created if necessary
    ///
    /// The mode and owner of every restored directory are restored too. With SNAP:PATH, the target corresponds to
    /// PATH, and gets its mode and owner if it is created; an existing target keeps its own. If PATH is a file, it is
    /// restored into that directory; --to-file gives it another name. What a private directory above PATH has
    /// protected is closed to other accounts.
    #[arg(long, short, value_name = "DIR")]
    pub target: Option<PathBuf>,

    /// Restore a single file under this name
    #[arg(long, value_name = "FILE", conflicts_with_all = ["delete", "include", "exclude", "confirm"])]
    pub to_file: Option<PathBuf>,

    /// Restore to the original location
    ///
    /// With this option, a name without a host, such as `latest`, matches only this host's snapshots. Two
    /// machines with the same name count as one host: set `host` in the configuration of one of them.
    /// Directories above the restored ones are not changed, and links in them are followed.
    #[arg(long)]
    pub in_place: bool,

    /// Overwrite contents that no snapshot has, and reopen what was closed since the backup, without asking
    #[arg(long, short, conflicts_with = "to_device")]
    pub yes: bool,

    /// Write a saved disk, or an image file, onto this block device
    ///
    /// The device must be unused and at least as large as the image; data beyond the image is not changed. The
    /// device is read first, and only the differences are fetched and written, including zeros. You are asked to
    /// type its name, unless you pass --confirm. See `lifeboat man disks`.
    #[arg(long, value_name = "DEVICE", conflicts_with_all = [
        "delete", "overwrite", "no_resume", "include", "exclude", "untrusted", "no_owner", "numeric_owner",
        "map_user", "map_group", "no_xattrs",
    ])]
    pub to_device: Option<PathBuf>,

    /// Confirm that the device may be overwritten, by `serial:…`, `wwn:…` or /dev/…
    #[arg(long, value_name = "NAME", conflicts_with_all = ["target", "in_place"])]
    pub confirm: Option<String>,

    /// Show the plan, and restore nothing
    #[arg(long, short = 'n', visible_alias = "plan")]
    pub dry_run: bool,

    /// Read every restored file and compare it with the repository's checksums
    ///
    /// Existing files are read as well, even if size and times are unchanged, and restored if they differ.
    /// This also finds bit rot, which does not change a file's times. A file that is named singly is always read.
    #[arg(long)]
    pub verify: bool,

    /// How to treat files that already exist, without asking
    ///
    /// The default is `if-changed`, after a question if no snapshot has a file's contents.
    #[arg(long, value_name = "WHEN", value_parser = one_of(OVERWRITE_MODES))]
    pub overwrite: Option<OverwriteMode>,

    /// Delete entries at the target that are not in the snapshot
    ///
    /// Deletes only inside directories that are restored and were backed up. Files that no backup would contain
    /// are kept: everything that the backup's patterns, marker files and limits exclude, even if it was created
    /// since, what the job excludes today, and the `.lifeboatignore` files with such patterns. Entries that
    /// match an --exclude are kept too, and so is everything on other file systems mounted there: restore such a
    /// directory by its own path to include it. Repositories and Lifeboat's own keys, configuration, state and cache
    /// are never deleted.
    #[arg(long)]
    pub delete: bool,

    /// Discard the journal of an interrupted restore and start again
    #[arg(long)]
    pub no_resume: bool,

    #[command(flatten)]
    pub selection: SelectionArgs,

    #[command(flatten)]
    pub owners: OwnerArgs,

    #[command(flatten)]
    pub trust: RestoreTrustArgs,

    /// Like --trusted, for devices only
    #[arg(long, hide = true, conflicts_with = "untrusted")]
    pub allow_devices: bool,

    /// Like --trusted, for setuid and setgid bits and file capabilities only
    #[arg(long, hide = true, conflicts_with = "untrusted")]
    pub allow_setuid: bool,

    #[command(flatten)]
    pub cold: ColdStorageArgs,
}

const OVERWRITE_MODES: &Choices<OverwriteMode> = &[
    ("never", OverwriteMode::Never, "Keep them"),
    ("if-newer", OverwriteMode::IfNewer, "Replace them only if the snapshot's version is newer"),
    (
        "keep-both",
        OverwriteMode::KeepBoth,
        "Keep them, and restore each version that differs beside its file, as NAME.restored-DATE.EXT",
    ),
    (
        "if-changed",
        OverwriteMode::IfChanged,
        "Replace them unless they are identical: files not known to be unchanged since their backup \
         or restore are compared by content",
    ),
    (
        "by-time",
        OverwriteMode::ByTime,
        "Replace them unless size and modification time are the same; faster, but misses changes that preserve \
         both",
    ),
    ("always", OverwriteMode::Always, "Compare their contents, and write the differences"),
];

/// Options that select entries.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "What to restore")]
pub struct SelectionArgs {
    /// Only entries that match this pattern; may be given several times
    ///
    /// Patterns are those of `lifeboat backup`: `*.conf` and `app/uploads` match at any depth. A leading
    /// slash anchors a pattern to the root of the snapshot, as in /etc/ssh/*.pub, or to the path that is
    /// restored to --target. restic's -i is -I here; -i names a key.
    #[arg(long, short = 'I', value_name = "PATTERN")]
    pub include: Vec<String>,

    /// Skip entries that match this pattern, as with --include; may be given several times
    ///
    /// With --delete, a pattern that matches nothing aborts the restore before it deletes anything: it may be
    /// mistyped, and the files that it should protect would be deleted.
    #[arg(long, short, value_name = "PATTERN")]
    pub exclude: Vec<String>,
}

/// Options for the owners of restored files.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Owners and attributes")]
pub struct OwnerArgs {
    /// Make the current user the owner of everything
    #[arg(long, conflicts_with_all = ["map_user", "map_group", "numeric_owner"])]
    pub no_owner: bool,

    /// Use the numeric ids of owners and groups, not their names
    ///
    /// This is the default if a whole system, with /etc/passwd, is restored,
    /// because this machine may use other ids for the same names. Otherwise, a name that is missing here keeps its
    /// id, unless another account has that: then root gets the files, and the exit status is 3.
    #[arg(long)]
    pub numeric_owner: bool,

    /// Map user FROM to user TO, as owner and in ACLs, each a name or a number; may be given several times
    #[arg(long, value_name = "FROM:TO", value_parser = parse_owner_map)]
    pub map_user: Vec<(String, String)>,

    /// Map group FROM to group TO, each a name or a number; may be given several times
    #[arg(long, value_name = "FROM:TO", value_parser = parse_owner_map)]
    pub map_group: Vec<(String, String)>,

    /// Do not restore extended attributes, including ACLs
    #[arg(long)]
    pub no_xattrs: bool,
}

/// Options for devices, setuid files and capabilities.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Trust")]
pub struct RestoreTrustArgs {
    /// Do not restore devices, setuid and setgid bits and file capabilities
    ///
    /// For snapshots whose author might want to take over this machine. This is the default if the snapshot
    /// was signed with a key that has been removed from the repository; then the omitted parts are listed,
    /// and the exit status is 3.
    #[arg(long)]
    pub untrusted: bool,

    /// Restore devices, setuid and setgid bits and file capabilities even if the snapshot's signing key was removed
    #[arg(long, conflicts_with = "untrusted")]
    pub trusted: bool,
}

impl RestoreTrustArgs {
    /// Whether the user trusts the snapshot, if they have said so.
    fn is_trusted(&self) -> Option<bool> {
        (self.trusted || self.untrusted).then_some(self.trusted)
    }
}

/// Runs the command, and sends notifications about the result.
pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    if OwnerResolver::new(&owner_policy(&args.owners)).needs_root() {
        return Err(Failure::usage("only root can restore files for another user or group")
            .hint("run as root, or omit --map-user and --map-group"));
    }
    if let Some(device) = args.target.as_deref().filter(|target| is_block_device(target)) {
        return Err(Failure::usage("--target is a block device, not a directory")
            .hint(format!("to overwrite it with a saved disk, use --to-device {}", escape::path(device))));
    }
    if args.delete && args.overwrite == Some(OverwriteMode::KeepBoth) {
        return Err(Failure::usage("--delete would remove the copies that `--overwrite keep-both` makes"));
    }
    if args.dry_run {
        return restore(args, context);
    }
    let mut activity = Activity::of_repository("restore", &context.repository(None)?);
    activity.add_detail("snapshot", &args.snapshot.snapshot);
    if let Some(target) = args.target.as_ref().or(args.to_file.as_ref()).or(args.to_device.as_ref()) {
        activity.add_detail("target", target.display());
    }
    notify::run_and_report(context, activity, |_| restore(args, context))
}

fn restore(args: &Args, context: &Context) -> CommandResult {
    let interrupt = context.interrupt()?;
    let repository = opening::repository_for(context, None, OpenPurpose::Restore)?;
    repository.keyring().require_role(Role::Restorer, "restoring files")?;
    let indexed = repository.load_for_reading(OpenPurpose::Restore)?;
    let browse_context = BrowseContext { repository: &indexed, monitor: &NullMonitor, interrupt, threads: 1 };
    let snapshot = choose(args, context, &browse_context)?;
    if let Some(device) = &args.to_device {
        return device::run(args, context, &browse_context, &snapshot, device);
    }
    if args.delete && snapshot.imported.is_some() {
        let text = "an imported snapshot does not record what its backup excluded, so --delete keeps files that it lacks";
        context.output.warning(text);
    }
    let (snapshot, interrupted) = resume::snapshot_to_restore(args, context, &browse_context, snapshot)?;
    if args.snapshot.path.is_some() {
        expect_path(context, &browse_context, &snapshot, (&args.snapshot, &args.filter))?;
    }
    let file_note = single_file::check(args, &browse_context, &snapshot)?;
    let project = snapshot.attachments.iter().find(|one| one.kind == record::KIND).filter(|_| args.in_place);
    if let Some(volumes) = project.and_then(|project| project.details.get(record::CAVEAT_KEY)) {
        let (volumes, job) = (escape::text(volumes), escape::shell(&name_of(&snapshot)));
        context.output.warning(&format!(
            "a new container will not see the files of {volumes}; `lifeboat rescue {job} --target /` restores \
             volumes as volumes, and starts the project"
        ));
    }
    let mut options = options(args, indexed.repository().state_dir(), &snapshot);
    if indexed.repository().client().store().as_blocking().is_none() {
        options = options.for_remote_store(MemoryBudget::current());
    }
    let source = RepositorySource::new(&indexed)?;
    let origin = origin_of(&snapshot)?;
    prefetch_trees(&source, &options.selection);
    if options.owners.mode == OwnerMode::ByName
        && (options.target != Path::new("/") || replaces_accounts(args))
        && process::is_root()
        && has_accounts(&source, &origin, options.selection.subpath.as_deref())
    {
        options.owners.mode = OwnerMode::Numeric;
        context.output.note(
            "owners are restored by numeric id: the snapshot contains a whole system, with its own accounts",
        );
    }
    let progress = context.output.progress();
    let consent_for = |is_allowed: bool| args.trust.is_trusted().or(is_allowed.then_some(true));
    let consent = TrustOverrides {
        privileges: consent_for(args.allow_setuid),
        devices: consent_for(args.allow_devices),
    };
    let guards = RestoreGuards {
        protected: &safeguards::protected_paths(Some(&context.repository(None)?), context)?,
        trust: AuthorTrust::of(indexed.repository(), &snapshot, consent),
        user_excludes: &args.selection.exclude,
    };
    let mut restore_plan = plan(&source, &origin, &options, guards, &*progress, interrupt)?;
    if !restore_plan.unmatched_excludes().is_empty() {
        context.output.warn(&describe_unmatched_excludes(restore_plan.unmatched_excludes()));
    }
    if args.dry_run {
        progress.finish();
        report::show(context, &restore_plan)?;
        warm_up::show(context, &restore_plan);
        return Ok(CommandOutcome::Done);
    }
    let clearance = unsaved::clear(args, context, (&source, &snapshot), &restore_plan)?;
    if let Some(waiting) =
        warm_up::run(&args.cold, context, &source, &mut restore_plan, (&*progress, interrupt))?
    {
        progress.finish();
        return Ok(waiting);
    }
    let result = execute(&source, &restore_plan, &options, &clearance, &*progress, interrupt);
    progress.finish();
    result.iter().try_for_each(|summary| source.ensure_not_pruned(&snapshot, summary))?;
    save_new_damage(context, &indexed);
    let summary = result?;
    let client = indexed.repository().client();
    let state = client.replica_state();
    replicas::warn(context, client, state.as_ref());
    report::print_result(
        context,
        &summary,
        &snapshot,
        args.to_file.as_deref().filter(|_| summary.kept == 0),
        state.as_ref(),
    )?;
    file_note.inspect(|text| context.output.note(text));
    let mixed_snapshots_error = resume::discard_journals(&interrupted, args, context)?;
    Ok(summary.kind().or(mixed_snapshots_error).map_or(CommandOutcome::Done, CommandOutcome::Reported))
}

/// The snapshot that the arguments mean. Files go back to their own paths only from this host, unless the name says
/// otherwise, or this machine has no backups and only one host has those paths.
fn choose(args: &Args, context: &Context, browse_context: &BrowseContext<'_>) -> Result<Snapshot, Failure> {
    let (name, path) = (&args.snapshot.snapshot, args.snapshot.path.as_deref());
    let part = (RestoredPart::Files(path), args.in_place);
    let name = &if args.unambiguous { qualify(context, browse_context, name, part)? } else { name.clone() };
    if args.in_place {
        return selection::choose_own(context, browse_context, (name, path), &args.filter);
    }
    let snapshot = selection::choose_for(context, browse_context, (name, path), &args.filter)?;
    // This host's own files may be on a dead file server, where a look at their place never returns.
    let is_own = selection::own_hosts(context).is_ok_and(|hosts| hosts.contains(&snapshot.host));
    if !is_own && is_original_place(args) {
        refuse_guessed_host(context, browse_context, (name, path), &args.filter, &snapshot)?;
    }
    Ok(snapshot)
}

/// True if `--target` or `--to-file` names the place from which the files were saved.
fn is_original_place(args: &Args) -> bool {
    let origin = Path::new("/").join(args.snapshot.path.as_deref().unwrap_or(Path::new("/")));
    let is_same = |place: &Path, origin: &Path| {
        let [place, origin] =
            [place, origin].map(|path| path.canonicalize().unwrap_or_else(|_| absolute(path)));
        place == origin
    };
    let is_parent =
        |target: &Path| origin.is_file() && origin.parent().is_some_and(|parent| is_same(target, parent));
    args.target.iter().chain(&args.to_file).any(|place| is_same(place, &origin) || is_parent(place))
}

/// True if a restore to `/` replaces this machine's /etc/passwd with the snapshot's, if that has one.
fn replaces_accounts(args: &Args) -> bool {
    let SelectionArgs { include, exclude } = &args.selection;
    args.snapshot.path.as_ref().is_none_or(|path| Path::new("/etc/passwd").starts_with(path))
        && include.is_empty()
        && exclude.is_empty()
        && !args.overwrite.unwrap_or_default().may_keep()
}

fn owner_policy(owners: &OwnerArgs) -> OwnerPolicy {
    let mode = if owners.no_owner {
        OwnerMode::None
    } else if owners.numeric_owner {
        OwnerMode::Numeric
    } else {
        OwnerMode::ByName
    };
    OwnerPolicy {
        mode,
        users: owners.map_user.to_vec(),
        groups: owners.map_group.to_vec(),
        is_other_system: false,
    }
}

fn options(args: &Args, state_dir: PathBuf, snapshot: &Snapshot) -> RestoreOptions {
    // In place, a path is restored to its original location; otherwise it becomes the target.
    let path = args.snapshot.path.as_ref().map(|path| path.as_os_str().as_bytes().to_vec());
    let (subpath, paths) = if args.in_place { (None, path.into_iter().collect()) } else { (path, vec![]) };
    let SelectionArgs { include, mut exclude } = args.selection.clone();
    if args.in_place && !snapshot.attachments.is_empty() && !names_attachments(args) {
        // Attachments were never part of the system's own `/`.
        exclude.push(format!("/{DIRECTORY}"));
    }
    RestoreOptions {
        selection: RestoreSelection { subpath, paths, include, exclude, sample: None },
        overwrite: args.overwrite.unwrap_or_default(),
        file_name: args.to_file.as_deref().and_then(Path::file_name).map(|name| name.as_bytes().to_vec()),
        delete: args.delete,
        verify: args.verify,
        owners: owner_policy(&args.owners),
        xattrs: !args.owners.no_xattrs,
        resume: !args.no_resume,
        sync: true,
        ..RestoreOptions::new(single_file::target_dir(args), state_dir)
    }
}

/// True if the user asked for attachments, which are below their own directory.
fn names_attachments(args: &Args) -> bool {
    let path = args.snapshot.path.as_deref();
    path.is_some_and(|path| path.components().nth(1) == Some(Component::Normal(DIRECTORY.as_ref())))
}
