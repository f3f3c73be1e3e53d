//! `lifeboat setup`: from an empty machine to scheduled backups.

use std::path::PathBuf;

use config::environment::command_line_args;
use config::excludes::ExcludeArgs;
use config::retention::RetentionSettings;
use config::values::parse_duration;
use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use engine::base::error_kind::ErrorKind;
use engine::sys::terminal;
use operations::kit::key::KitKeyArgs;
use operations::setup::{SetupOptions, SetupOutcome, recipients, set_up};

/// Set this machine up, or change that: folders, stores, recipients, schedule and kit
///
/// Finds everything that contains data: file systems, unmounted volumes, database servers, compose projects and
/// other volumes. It proposes jobs for them, and shows what is not covered. As root without paths, it backs up the
/// whole machine. With paths and --yes, it includes the servers and projects located in those paths.
///
/// Prompts for everything that is not passed as an option, shows what it will do, and writes nothing until you
/// confirm. It creates the key, the repository, the configuration, the schedule and the kit, backs up, restores some
/// files, and runs the scheduled backups in the scheduler's environment. After a failure, run it again to resume.
///
/// Run it again to change something, by its menu or by options. It shows the difference, keeps your own edits and
/// comments, tries the change, and renews the schedule and the kit. It also adds what is new, such as a project.
///
/// On a recovered machine, it replaces the lost key and resumes the backups. It then prompts for a repository
/// passphrase, unless the kit is still unpacked or an option provides a key.
/// It refuses to back up while the data has not been restored.
///
/// With --join, or with a writer's key, the machine only backs up. Restores, checks, retention, alarms and
/// the kit are left to the machine that maintains the repository; see lifeboat-fleet(7).
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat setup": "Ask what to back up, where to, and who is notified; then do the rest.",
    "lifeboat setup /etc /home --repo s3://bucket/web1 --notify https://hooks.slack.com/services/…":
        "Prompt only for the schedule, the kit's passphrase, and confirmation.",
    "lifeboat setup /srv --repo /backup/repo --notify nobody --new-passphrase-file kit.pass --yes":
        "Run without prompts, for provisioning tools.",
    "lifeboat setup /var/www --exclude '*.iso' --notify https://ntfy.sh/TOPIC": "Later: add a folder, an exclusion and a recipient.",
    "lifeboat setup --mirror /mnt/usb/lifeboat": "Keep a second copy of everything on a USB disk.",
    "lifeboat setup --move-to s3://bucket/web1": "Move the repository with its whole history, and prove the copy.",
    "lifeboat setup --from-restic sftp:backup@nas:restic --exclude-file /etc/restic/excludes --keep-daily 7":
        "Migrate from restic: import its snapshots, and back up the same paths.",
    "lifeboat setup --whole-machine --repo sftp://nas/backups": "Back up everything needed to rebuild on an empty disk.",
    "lifeboat setup --join web1.join /etc /srv --yes": "Join a fleet, with a key that can only add backups.",
})]
pub struct Args {
    /// Files and directories to back up; --repo specifies the destination
    #[arg(value_name = "PATH")]
    pub sources: Vec<PathBuf>,

    /// Back up the whole machine: every local file system, its state and its databases
    ///
    /// From such a backup, `rescue --to-disk` rebuilds the machine, and `drill --boot` boots it. Requires root.
    #[arg(long, conflicts_with = "sources")]
    pub whole_machine: bool,

    /// Migrate from restic: import its snapshots, and back up the paths that it recently saved on this machine
    ///
    /// restic's --exclude patterns are imported. Its snapshots record no other options, so specify exclude files
    /// and the retention policy again; patterns are then interpreted as in restic. The new repository is created
    /// next to restic's, unless --repo specifies a location.
    #[arg(long, value_name = "REPOSITORY", conflicts_with = "join")]
    pub from_restic: Option<String>,

    /// Read restic's password from a file (default: from restic's environment variables, or prompt)
    #[arg(long, value_name = "FILE")]
    pub restic_password_file: Option<PathBuf>,

    /// Join a repository with the file that `lifeboat host add` wrote
    ///
    /// Without a terminal, this implies --yes.
    #[arg(long, value_name = "FILE", conflicts_with = "kit")]
    pub join: Option<PathBuf>,

    /// Notify this mail address or URL of failures, or `nobody`; may be given several times
    ///
    /// A URL may be that of ntfy (https://ntfy.sh/TOPIC, or https://:TOKEN@HOST/TOPIC), Uptime Kuma, Healthchecks, Slack,
    /// Discord, Teams or a webhook.
    #[arg(long, alias = "tell", value_name = "ADDRESS|URL")]
    pub notify: Vec<String>,

    /// The type of the --notify URL, if it cannot be detected
    #[arg(long, alias = "tell-as", value_name = "TYPE", requires = "notify", value_parser = recipients::WEBHOOK_TYPES)]
    pub notify_as: Option<String>,

    /// The mail server for --notify, as HOST or HOST:PORT
    #[arg(long, value_name = "HOST")]
    pub mail_server: Option<String>,

    /// The login at the mail server
    #[arg(long, value_name = "USER", requires = "mail_server")]
    pub mail_user: Option<String>,

    /// Read the password of --mail-user from a file, instead of asking
    #[arg(long, value_name = "FILE", requires = "mail_user")]
    pub mail_password_file: Option<PathBuf>,

    /// Keep a copy of everything on a second store; may be given several times
    ///
    /// Backups go to both, and either restores alone. For disks that take turns at one mount point, repeat this with each.
    #[arg(long, value_name = "ADDRESS")]
    pub mirror: Vec<String>,

    /// Let a mirror's disk be unplugged for this long without an alarm, and ask for a swap after it
    #[arg(long, value_name = "DURATION", value_parser = parse_window)]
    pub swap_within: Option<String>,

    /// When to back up, such as `daily 02:17` or cron's `17 2 * * *`; `never` installs no schedule
    #[arg(long, value_name = "WHEN")]
    pub schedule: Option<String>,

    /// The kit's archive (default: lifeboat-kit-HOST.tar, in the current directory unless that is in a source)
    #[arg(long, value_name = "FILE", conflicts_with = "no_kit")]
    pub kit: Option<PathBuf>,

    /// Dump every running database server, even outside the paths, without asking about each
    #[arg(long)]
    pub dump_databases: bool,

    /// Archive the log of PostgreSQL, MySQL or MariaDB, to allow recovery to any second within this period
    ///
    /// A server that has never archived, or whose binary log is off, is restarted to enable that.
    #[arg(long, value_name = "DURATION", value_parser = parse_window)]
    pub point_in_time: Option<String>,

    /// This machine is often off or away, so allow 12 days without a backup (default: if it has a battery)
    #[arg(long)]
    pub laptop: bool,

    /// Do not create a kit
    #[arg(long)]
    pub no_kit: bool,

    /// Seal the secrets of channels and runbooks into the kit, so that a new machine can notify people
    #[arg(long, conflicts_with = "no_kit")]
    pub seal_secrets: bool,

    /// Ask no questions, and proceed
    #[arg(long, short)]
    pub yes: bool,

    #[command(flatten)]
    pub change: ChangeArgs,

    #[command(flatten)]
    pub key: KitKeyArgs,

    #[command(flatten)]
    pub excludes: ExcludeArgs,

    #[command(flatten)]
    pub retention: RetentionSettings,
}

/// Options that need an existing configuration.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Changing a setup")]
pub struct ChangeArgs {
    /// Stop backing up this folder; its snapshots stay until retention removes them
    #[arg(long, value_name = "PATH")]
    pub remove: Vec<PathBuf>,

    /// Back up again what this pattern excludes
    #[arg(long, value_name = "PATTERN")]
    pub remove_exclude: Vec<String>,

    /// Stop notifying this mail address, URL or name
    #[arg(long, value_name = "RECIPIENT")]
    pub remove_notify: Vec<String>,

    /// Stop using this mirror; its data is not deleted
    #[arg(long, value_name = "NAME|ADDRESS")]
    pub remove_mirror: Vec<String>,

    /// Stop backing up automatically
    #[arg(long, conflicts_with = "schedule")]
    pub remove_schedule: bool,

    /// Move the repository to this store, with its keys and its whole history
    ///
    /// Copies everything, reads it back from the new store alone, and only then changes the configuration, the schedule
    /// and the kit. The old store is not changed. If it is lost, a mirror is the source. An interrupted move continues.
    #[arg(long, value_name = "ADDRESS")]
    pub move_to: Option<String>,

    /// Move, or remove a mirror, although snapshots are left behind; alone, stop waiting for other hosts to move, or stay in a store that this host has left
    #[arg(long)]
    pub accept_loss: bool,

    /// The job whose folders, exclusions, schedule or retention change (default: `files`)
    #[arg(long, value_name = "NAME")]
    pub job: Option<String>,
}

fn parse_window(text: &str) -> Result<String, String> {
    parse_duration(text).map(|_| text.to_owned())
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    let change = &args.change;
    let is_bare = command_line_args().last().is_some_and(|word| word == "setup")
        && context.output.console.is_interactive()
        && !context.output.json;
    let mut request = request!(args => SetupOptions {
        sources, whole_machine, from_restic, restic_password_file, join, notify, notify_as, mail_server, schedule,
        kit, dump_databases, point_in_time, laptop, no_kit, seal_secrets, yes, key, excludes, retention, mail_user,
        mail_password_file, mirror, swap_within, job: change.job.clone(), remove: change.remove.clone(),
        remove_exclude: change.remove_exclude.clone(), remove_notify: change.remove_notify.clone(),
        remove_mirror: change.remove_mirror.clone(), remove_schedule: change.remove_schedule,
        move_to: change.move_to.clone(), accept_loss: change.accept_loss, shows_menu: is_bare
    });
    request.yes |= args.join.is_some() && !terminal::stderr_is_terminal();
    let SetupOutcome { config_path: configuration, completed_steps: done, is_complete } =
        set_up(&request, context)?;
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.setup/1", configuration, done })?;
    }
    Ok(if is_complete { CommandOutcome::Done } else { CommandOutcome::Reported(ErrorKind::Partial) })
}
