//! `lifeboat key`: manages who can open the repository.

mod change;
mod show;

use std::path::PathBuf;

use config::values::parse_host;
use context::Context;
use context::exit::CommandResult;
use context::new_keys::NewPassphraseArgs;
use engine::base::role::Role;

use crate::cli::values::{Choices, one_of};

/// Commands for key slots. Each slot opens one role of the repository for one recipient; changing slots
/// never rewrites data.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum KeyCommand {
    /// List key slots: name, role, label, and what opens them
    ///
    /// Requires no key: it lists the store's public information, without verifying it. The slot that the current
    /// key or passphrase opens is marked.
    #[command(after_help = examples! {
        "lifeboat key list": "Who can open the repository, and what may they do?",
    })]
    List,

    /// Add a key or passphrase that opens the repository
    ///
    /// Adds nothing if the key already has a slot with the same role, host, label and group.
    #[command(after_help = examples! {
        "lifeboat key add --role writer --host web1 --recipient age1…":
            "Let a host back up; it cannot read old data.",
        "lifeboat key add --role writer --host web2 --group web --recipient age1…":
            "The same, and hosts of the group `web` share stored data.",
        "lifeboat key add --role restorer --recipient admin-keys.txt --label 'on-call'":
            "Grant full permissions to every key listed in a file.",
        "lifeboat key add --role maintainer --new-passphrase":
            "Ask for a passphrase for the maintainer role.",
    })]
    Add(KeyAddArgs),

    /// Remove a key: it cannot read new backups, and its future snapshots are invalid
    ///
    /// Its owner may have kept the repository's keys, so they are rotated, as by `lifeboat key rotate`: export them
    /// again afterwards. If the rotation fails, the key is still removed, the command exits with status 3, and
    /// `lifeboat status` shows a problem until `lifeboat key rotate` succeeds.
    ///
    /// Snapshots already signed with the key are kept; forget any that you do not trust. Backups no longer reuse
    /// data that the key stored, and store that data again, unless `lifeboat check --read-data` has verified it.
    /// The last restorer slot cannot be removed. Exits with status 6 if a replica was unreachable: it keeps the
    /// slot until this machine's next backup, or until `lifeboat replica sync` runs on any machine.
    #[command(after_help = examples! {
        "lifeboat key remove writer-web1-5d02a9f1": "Remove the slot with this name.",
        "lifeboat key remove web1": "Remove the slot with this label, if it is the only one.",
        "lifeboat key remove old-laptop --not-stolen":
            "Remove the slot of a replaced key, whose snapshots remain trusted.",
    })]
    Remove(KeyRemoveArgs),

    /// Give the repository new keys for everything that is stored from now on
    ///
    /// Every remaining key slot gets the new keys; nothing has to be done on the hosts. Data stored earlier can still
    /// be read with the old keys, even by somebody who has stolen them. Exported keys do not open new data:
    /// export them again. An interrupted run changes nothing, and can be repeated.
    #[command(after_help = examples! {
        "lifeboat key rotate": "Keep a lost export of the keys from reading new data.",
    })]
    Rotate,

    /// Change a passphrase
    ///
    /// Creates a slot for the new passphrase, and deletes the one that the old passphrase opens. Anyone who
    /// knows the old passphrase and has a copy of the old slot can still open that copy. Exits with status 6 if a
    /// replica was unreachable: it keeps the old slot until `lifeboat replica sync` runs on any machine.
    #[command(after_help = examples! {
        "lifeboat key passwd": "Ask for the old passphrase, and for a new one twice.",
        "lifeboat key passwd --passphrase-file old --new-passphrase-file new": "The same for scripts.",
    })]
    Passwd(PasswdArgs),

    /// Write the repository's own private keys to a file, for recovery with standard tools
    ///
    /// Anyone with this file can read everything, and removing a slot does not change that.
    #[command(after_help = examples! {
        "lifeboat key export --output lifeboat-export.txt":
            "Keep this file offline: the standard age tool can read the repository with it.",
    })]
    Export(ExportArgs),

    /// Accept a repository by its fingerprint
    ///
    /// A repository's fingerprint is remembered when it is first used; a different one at the same location is
    /// refused. This command accepts the current repository if it has the given fingerprint. Compare it with
    /// the output of `init`, not with the error message.
    #[command(after_help = examples! {
        "lifeboat key trust 5d02a9f1c0ffee5d02a9f1c0ffee5d02":
            "Accept the repository with this fingerprint from now on.",
    })]
    Trust(KeyTrustArgs),
}

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("whom").required(true).multiple(true)
    .args(["recipient", "new_passphrase", "new_passphrase_file", "new_passphrase_command"]))]
pub struct KeyAddArgs {
    /// The role of the new key
    #[arg(long, value_name = "ROLE", value_parser = one_of(ROLES))]
    pub role: Role,

    /// The host that a writer's key is for; its signing key is created and enrolled
    #[arg(long, value_name = "NAME", value_parser = parse_host, required_if_eq("role", "writer"))]
    pub host: Option<String>,

    /// A comment, shown by `key list`
    #[arg(long, value_name = "TEXT")]
    pub label: Option<String>,

    /// Reuse data stored by other keys in this group; keys outside the group store that data again until it has
    /// been verified
    ///
    /// A stolen key can damage the later backups of its whole group until it is removed.
    #[arg(long, value_name = "NAME")]
    pub group: Option<String>,

    /// An age or ssh public key, or a file with one per line; may be given several times
    #[arg(long, value_name = "KEY|FILE")]
    pub recipient: Vec<String>,

    #[command(flatten)]
    pub passphrase: NewPassphraseArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct KeyRemoveArgs {
    /// The slot's name, as `key list` shows it; its label, or the digits at its end
    #[arg(value_name = "SLOT", required = true)]
    pub slots: Vec<String>,

    /// Only remove the slot, and do not rotate: the key was replaced, and everything that it signed and stored remains valid
    #[arg(long)]
    pub not_stolen: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct PasswdArgs {
    #[command(flatten)]
    pub passphrase: NewPassphraseArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ExportArgs {
    /// The file to write, readable by its owner only; it must not exist. `-` is standard output
    ///
    /// On a terminal, `-` asks for confirmation first.
    #[arg(long, short, value_name = "FILE")]
    pub output: PathBuf,
}

#[derive(Clone, Debug, clap::Args)]
pub struct KeyTrustArgs {
    /// The fingerprint, as `init` and `key list` show it
    #[arg(value_name = "FINGERPRINT")]
    pub fingerprint: String,
}

pub(crate) const ROLES: &Choices<Role> = &[
    ("writer", Role::Writer, "Adds snapshots; cannot read old data, forget or prune"),
    ("maintainer", Role::Maintainer, "Sees names and structure, forgets and prunes; cannot read contents"),
    ("restorer", Role::Restorer, "Reads everything, manages keys"),
];

pub(crate) fn run(command: &KeyCommand, context: &Context) -> CommandResult {
    match command {
        KeyCommand::List => show::list(context),
        KeyCommand::Add(args) => change::add(args, context),
        KeyCommand::Remove(args) => change::remove(args, context),
        KeyCommand::Rotate => change::rotate(context),
        KeyCommand::Passwd(args) => change::passwd(args, context),
        KeyCommand::Export(args) => show::export(args, context),
        KeyCommand::Trust(args) => show::trust(args, context),
    }
}
