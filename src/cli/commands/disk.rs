//! `lifeboat disk`: manages the disks that are rotated at a repository's location.

use context::exit::{CommandOutcome, CommandResult, Failure};
use context::opening::{self, Credentials};
use context::{Context, RepositoryChoice};
use context::{disks, replicas, rotation};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::repo::config::ConfigError;
use engine::repo::open::check_fingerprint;
use engine::store::directory_of;
use engine::store::replicas::spec::name_error;
use engine::store::scheme::Scheme;
use engine::text::escape;
use monitoring::health::report::DiskHealth;
use monitoring::health::rotation::RotationStatus;
use monitoring::health::screen;
use operations::setup::point_in_time;
use operations::status::rotation::{add_cloned_disk, add_empty_disk, sync_keys_and_config};

use crate::cli::commands::replica::{self, ReplicaSyncArgs};

/// Commands for rotating disks.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum DiskCommand {
    /// Add the empty disk that is mounted at the repository's location to the rotation
    ///
    /// The disk gets the repository's keys and this machine's configuration, so the same kit opens it. The next backup
    /// stores everything on it. From then on, you can swap disks without running a command. Requires a restorer's key.
    ///
    /// A disk that already has the repository only gets the name. If the rotating disks are a replica, the empty disk
    /// is filled.
    #[command(after_help = examples! {
        "lifeboat disk add": "Add the new disk, as an extra disk or to replace a broken one.",
        "lifeboat disk add blue": "The same, with the name written on the disk.",
    })]
    Add(DiskAddArgs),
    /// Show the age of each disk's last backup, and which disk is due next
    #[command(after_help = examples! { "lifeboat disk list": "Which disk is this, and which one should I fetch?", })]
    List,
    /// Remove a lost, broken or retired disk from the rotation
    ///
    /// The disk is not modified, and you can still restore from it. This machine no longer asks for it.
    #[command(after_help = examples! { "lifeboat disk remove disk-2": "Stop expecting disk-2.", })]
    Remove {
        /// The disk's name, as `disk list` shows it
        #[arg(value_name = "NAME")]
        name: String,
    },
}

#[derive(Clone, Debug, clap::Args)]
pub struct DiskAddArgs {
    /// A name for the disk (default: disk-2, disk-3, …)
    #[arg(value_name = "NAME", value_parser = |name: &str| name_error(name).map_or(Ok(name.to_owned()), Err))]
    pub name: Option<String>,

    /// The disk is a clone of another disk; treat them as separate disks from now on
    #[arg(long)]
    pub copy: bool,
}

pub(crate) fn run(command: &DiskCommand, context: &Context) -> CommandResult {
    let choice = context.repository(None)?;
    context.expects_all_replicas.set(true);
    match command {
        DiskCommand::Add(args) if choice.replicas.is_empty() => add(args, choice.clone(), context)?,
        DiskCommand::Add(args) => return fill_replica(args, &choice, context),
        DiskCommand::Remove { name } => remove(name, &choice, context)?,
        DiskCommand::List => match opening::store_and_config(context, &choice)
            .and_then(|(client, config)| Ok((client, config?)))
        {
            Ok((client, config)) => {
                check_fingerprint(&client, &config, choice.fingerprint.as_deref(), &context.local_paths()?)?;
                rotation::update_disk(context, (&client, &config), |_| ());
                rotation::record_replicas(context, (&client, &config), |_| false);
                replicas::warn_of_gaps(context, &client);
            }
            Err(failure) => {
                context.output.warning(&format!("none of these disks is connected: {}", failure.message()))
            }
        },
    }
    let disks: Vec<DiskHealth> = rotation::rotations(context, &choice)
        .iter()
        .filter(|at| !at.is_required || at.is_rotating())
        .flat_map(RotationStatus::rows)
        .collect();
    if context.output.json {
        return context.output.document(&object! { schema: "lifeboat.disk-list/1", disks });
    }
    context.output.table(&screen::disks_table(&disks, context.clock.now()))
}

fn add(args: &DiskAddArgs, mut choice: RepositoryChoice, context: &Context) -> Result<(), Failure> {
    let scheme = Scheme::of(&choice.url);
    if scheme.has_policy() || !scheme.is_on_disk() {
        return Err(Failure::usage("disk rotation requires a local directory or an sftp:// address")
            .hint("run this command on the machine where the disks are mounted"));
    }
    // A repository created by `setup` has no passphrase, so one in the environment is meant for something else.
    choice.identity_files.extend(context.setup_key_file(&choice.url).map(Into::into));
    let existing = match opening::store_and_config(context, &choice) {
        Ok((client, Ok(config))) => Some((client, config)),
        Ok((_, Err(ConfigError::NoRepository { .. } | ConfigError::Missing { .. }))) => None,
        Ok((_, Err(error))) => return Err(error.into()),
        Err(failure) if failure.kind() == ErrorKind::NoRepository => None,
        Err(failure) => return Err(failure),
    };
    let (name, is_known) = (args.name.as_ref(), existing.is_some() && !args.copy);
    rotation::rotations(context, &choice).iter().try_for_each(|at| ensure_name_unused(name, at, is_known))?;
    let repository = match existing {
        None => add_empty_disk(context, &choice, name)?,
        Some((client, config)) => {
            let (pinned, paths) = (choice.fingerprint.as_deref(), context.local_paths()?);
            check_fingerprint(&client, &config, pinned, &paths)?;
            let opened = opening::open_with(
                client,
                config,
                &Credentials::load(&choice)?,
                Role::Restorer,
                pinned,
                paths,
            )?;
            opened.keyring().require_role(Role::Restorer, "adding a disk")?;
            if args.copy {
                add_cloned_disk(context, &choice, &opened, name)?
            } else {
                sync_keys_and_config(context, &choice, &opened).map(|()| opened)?
            }
        }
    };
    let updated_rotation =
        rotation::update_disk(context, (repository.client(), repository.config()), |disk| {
            (disk.is_removed, disk.name) = (false, name.unwrap_or(&disk.name).clone());
        });
    let name = escape::text(updated_rotation.disks.last().map_or("", |disk| &disk.name));
    context.output.note(&if is_known {
        format!("This is {name}: it already has the repository, and accepts backups. If it is a clone of that disk, add --copy.")
    } else {
        format!("Added {name}: label the disk with that name. The next backup fills it. \
        To remove a lost disk, run `lifeboat disk remove NAME`.")
    });
    let settings = context.settings()?;
    let mut jobs = settings.job.values().filter(|job| settings.repository_of(job) == choice.name.as_deref());
    if jobs.any(|job| job.database.iter().any(point_in_time::needs_archiving)) {
        context.output.warning(
            "each swap leaves a gap in the WAL; make the disks a mirror instead: lifeboat man rotating-disks",
        );
    }
    Ok(())
}

/// Fails if another disk has `name`. With `is_last_disk`, the disk seen last is this one and does not count.
fn ensure_name_unused(
    name: Option<&String>,
    status: &RotationStatus,
    is_last_disk: bool,
) -> Result<(), Failure> {
    match name
        .and_then(|name| status.rotation.find_by_name(name))
        .filter(|disk| !is_last_disk || status.rotation.disks.last() != Some(disk))
    {
        Some(disk) => Err(Failure::usage(format!("there is already a disk {}", disk.name)).hint(format!(
            "choose another name; if that disk is no longer in use, first run `lifeboat disk remove {}`",
            disk.name
        ))),
        None => Ok(()),
    }
}

/// Syncs and names the replica that is on an empty disk or, if there is none, the only local mirror.
fn fill_replica(args: &DiskAddArgs, choice: &RepositoryChoice, context: &Context) -> CommandResult {
    let local = || choice.replicas.iter().filter_map(|spec| Some((spec, directory_of(&spec.url)?)));
    let empty: Vec<_> = local().filter(|(_, dir)| !disks::has_repository(dir)).collect();
    let mirrors: Vec<_> = local().filter(|(spec, _)| spec.role.as_str() == "mirror").collect();
    let (([(spec, dir)], _) | ([], [(spec, dir)])) = (&empty[..], &mirrors[..]) else {
        return Err(Failure::usage("cannot determine which replica this disk belongs to")
            .hint("fill it with `lifeboat replica sync NAME`"));
    };
    if args.copy || !empty.is_empty() {
        rotation::rotations(context, choice)
            .iter()
            .try_for_each(|at| ensure_name_unused(args.name.as_ref(), at, false))?;
    }
    if args.copy {
        rotation::remove_label(dir)?;
    }
    let outcome = replica::run(
        &replica::ReplicaCommand::Sync(ReplicaSyncArgs {
            delete_revoked: false,
            names: vec![spec.name.clone()],
            deep: false,
            from: None,
        }),
        context,
    )?;
    let rotations =
        rotation::rotations(context, choice).into_iter().filter(|_| outcome == CommandOutcome::Done);
    for status in rotations.filter(|at| at.replica.as_ref() == Some(&spec.name)) {
        rotation::rotations(context, choice)
            .iter()
            .try_for_each(|one| ensure_name_unused(args.name.as_ref(), one, one.replica == status.replica))?;
        let updated_rotation = rotation::update(context, &status.location, |all| {
            all.disks
                .last_mut()
                .into_iter()
                .zip(&args.name)
                .for_each(|(disk, name)| disk.name.clone_from(name));
        });
        updated_rotation.disks.last().inspect(|disk| {
            context
                .output
                .note(&format!("This is {}: label the disk with that name.", escape::text(&disk.name)))
        });
    }
    Ok(outcome)
}

fn remove(name: &str, choice: &RepositoryChoice, context: &Context) -> Result<(), Failure> {
    let rotations = rotation::rotations(context, choice);
    let Some(status) = rotations.iter().find(|at| at.rotation.find_by_name(name).is_some()) else {
        return Err(
            Failure::usage(format!("there is no disk {name}")).hint("`lifeboat disk list` lists the disks")
        );
    };
    let id = status.rotation.find_by_name(name).map(|disk| disk.id);
    if let Some(text) = status.describe_unacknowledged(|disk| disk == id) {
        context.output.warning(&escape::text(&format!(
            "{text}; if that disk still works, connect it before you erase it"
        )));
    }
    rotation::update(context, &status.location, |all| {
        all.disks.iter_mut().filter(|disk| disk.name == name).for_each(|disk| disk.is_removed = true);
    });
    Ok(())
}
