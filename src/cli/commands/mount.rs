//! `lifeboat mount`: shows snapshots as a read-only file system.

use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::builder::{OsStringValueParser, TypedValueParser};
use config::values::SnapshotPath;
use context::Context;
use context::browsing::{resolve_entry, save_new_damage};
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::hints::DAMAGE_HINT;
use context::selection::{self, FilterArgs};
use context::{opening, safeguards};
use engine::base::error_kind::ErrorKind;
use engine::base::monitor::NullMonitor;
use engine::base::role::Role;
use engine::browse::browse_context::BrowseContext;
use engine::mount::{MountContents, MountError, MountOptions, mount};
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::read::IndexedRepository;
use engine::sys::error::SysError;
use engine::sys::file::absolute;
use engine::sys::quote;
use engine::text::escape;

use crate::cli::values::parse_snapshot_path;

/// Show snapshots as a read-only file system
///
/// Shows the repository's snapshots below DIR, as HOST/JOB/DATE_ID with a link `latest` on each level; new
/// snapshots appear automatically. With SNAP, DIR shows that snapshot alone, or one path in it.
///
/// The command runs until Ctrl-C, SIGTERM or `umount DIR`. Data is fetched on demand, and every byte is
/// verified. Reading damaged data returns an I/O error, is reported on standard error, and causes exit
/// status 4. Backups and `prune` can run at the same time.
///
/// Requires FUSE: /dev/fuse and, for users other than root, fusermount3. See `lifeboat man mounting`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat mount /mnt/backups": "Browse all snapshots.",
    "lifeboat mount /mnt/old yesterday:/home/anna": "Show one directory as it was.",
    "lifeboat mount /mnt/disk latest@kvm1:/dev/vg0/web": "Show a saved disk as the image file /mnt/disk/web.",
})]
pub struct Args {
    /// An empty directory; a missing one is created, and removed at the end
    #[arg(value_name = "DIR")]
    pub directory: PathBuf,

    /// Only this snapshot, or this path in it
    #[arg(value_name = "SNAP[:PATH]", value_parser = OsStringValueParser::new().try_map(parse_snapshot_path))]
    pub snapshot: Option<SnapshotPath>,

    /// Allow access by other users, subject to the owners, modes and ACLs in the snapshots
    ///
    /// Owners are matched by numeric id, which may belong to a different user on another host. Users other than root
    /// need `user_allow_other` in /etc/fuse.conf.
    #[arg(long)]
    pub allow_other: bool,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let interrupt = context.interrupt()?;
    let indexed = opening::with_role(context, None, Role::Restorer, "reading files")?
        .load_for_reading(OpenPurpose::Other)?;
    let contents = mount_contents(args, context, &indexed)?;
    let snapshot = match &contents {
        MountContents::All(_) => None,
        MountContents::One(snapshot, _) => Some(snapshot.id),
    };
    let mount_point = MountPoint::prepare(&absolute(&args.directory), context)?;
    let options = MountOptions { allows_others: args.allow_other };
    let mounted = mount(indexed, contents, &mount_point.path, options).map_err(mount_failure)?;
    let directory = escape::path(&mount_point.path);
    let document = object! { schema: "lifeboat.mount/1", directory: &directory, snapshot };
    context.output.report(&document, || {
        let description =
            snapshot.map_or("the snapshots are".to_owned(), |id| format!("snapshot {} is", id.short()));
        format!("{description} mounted at {directory}; Ctrl-C unmounts\n")
    })?;
    let summary = mounted.serve(interrupt).map_err(mount_failure)?;
    if summary.worst_problem == Some(ErrorKind::Damage) {
        save_new_damage(context, &summary.repository);
        return Err(
            Failure::new(ErrorKind::Damage, "some of the data that was read is damaged").hint(DAMAGE_HINT)
        );
    }
    Ok(summary.worst_problem.map_or(CommandOutcome::Done, CommandOutcome::Reported))
}

fn mount_contents(
    args: &Args,
    context: &Context,
    indexed: &IndexedRepository,
) -> Result<MountContents, Failure> {
    let Some(snapshot_path) = &args.snapshot else {
        let mut filter = args.filter.preferring_this_machine(context, indexed.repository());
        // The hosts are directories here, and the link above them leads to the newest snapshot of all.
        filter.own_hosts.clear();
        return Ok(MountContents::All(filter));
    };
    let browse_context = BrowseContext {
        repository: indexed,
        monitor: &NullMonitor,
        interrupt: context.interrupt()?,
        threads: 1,
    };
    let snapshot = selection::choose_for(
        context,
        &browse_context,
        (&snapshot_path.snapshot, snapshot_path.path.as_deref()),
        &args.filter,
    )?;
    let entry = snapshot_path
        .path
        .as_ref()
        .map(|path| resolve_entry(&browse_context, &snapshot, path))
        .transpose()?
        .flatten();
    Ok(MountContents::One(Box::new(snapshot), entry.map(Box::new)))
}

fn mount_failure(error: MountError) -> Failure {
    match &error {
        MountError::Unreadable { kind, .. } => Failure::from_error(*kind, &error),
        MountError::System(_) => Failure::from_error(ErrorKind::Failed, &error).hint(
            "mounting needs /dev/fuse, and root or the program fusermount3 (package fuse3); `lifeboat ls`, \
             `lifeboat cat` and `lifeboat restore` work without FUSE",
        ),
    }
}

/// An empty directory, which is removed again if it was made for the mount.
struct MountPoint {
    path: PathBuf,
    was_created: bool,
}

impl MountPoint {
    fn prepare(path: &Path, context: &Context) -> Result<Self, Failure> {
        let protected = safeguards::protected_paths(Some(&context.repository(None)?), context)?;
        let hint = "specify another, empty directory";
        protected.check_path(path).map_err(|refusal| Failure::usage(refusal.to_string()).hint(hint))?;
        let display_path = escape::path(path);
        let was_created = match fs::read_dir(path).map(|mut entries| entries.next().is_none()) {
            Ok(true) => false,
            // The mount would hide the directory's contents, which may include files that the mount needs.
            Ok(false) => return Err(Failure::usage(format!("{display_path} is not empty")).hint(hint)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let created = fs::DirBuilder::new().recursive(true).mode(0o755).create(path);
                created.map_err(|error| SysError::at("create", path, error))?;
                true
            }
            Err(error) if error.kind() == io::ErrorKind::NotConnected => {
                return Err(Failure::new(
                    ErrorKind::Failed,
                    format!("a killed process left a stale mount at {display_path}"),
                )
                .hint(format!(
                    "remove it with `fusermount3 -u {0}` or `umount {0}`",
                    quote::for_display(path)
                )));
            }
            Err(error) => {
                return Err(Failure::from_error(ErrorKind::Usage, &SysError::at("mount at", path, error)));
            }
        };
        Ok(Self { path: path.to_owned(), was_created })
    }
}

impl Drop for MountPoint {
    fn drop(&mut self) {
        if self.was_created {
            // This fails, as intended, if the directory is no longer empty.
            let _ = fs::remove_dir(&self.path);
        }
    }
}
