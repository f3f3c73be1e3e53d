//! `lifeboat kit`: an archive and a printed page for recovering data on an empty machine.

mod create;
mod gaps;
mod key;
mod open;
mod page;
mod programs;
mod test;
mod ways;

use std::path::PathBuf;

use crate::app::context::Context;
use crate::app::exit::CommandResult;
use crate::app::new_keys::NewPassphraseArgs;
use crate::crypto::shares::SHARES_MAX;
use crate::kit::Sharing;
use crate::settings::values::parse_host;

/// Commands for recovery kits.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum Command {
    /// Make a kit: this program, the repository's address, the configuration, and a key
    ///
    /// Writes an archive with which an empty Linux machine can restore its data; only a passphrase or shares
    /// of it are needed in addition. The configuration, contacts, runbooks and plans are also published, so
    /// that the address and the key alone are enough.
    ///
    /// Run it again when `lifeboat status` says that they have changed: an existing archive is updated, and
    /// keeps its key. Otherwise the key is the passphrase that opens the repository, or a new one that is
    /// asked for.
    #[command(after_help = examples! {
        "lifeboat kit create --print":
            "Ask for a passphrase, and make the archive and a page to print.",
        "lifeboat kit create --shares 2/3":
            "Print three shares for three people, any two of whom open the repository.",
        "lifeboat kit create --output /media/usb/kit.tar":
            "Renew the kit there, with the key that it has.",
    })]
    Create(CreateArgs),

    /// Start from a kit: open the repository, restore the configuration, and show what to type next
    ///
    /// The passphrase, and the access key of a bucket, are written to files that only you can read, so that
    /// the next commands do not ask for them. The rest is done by `lifeboat bootstrap`.
    #[command(after_help = examples! {
        "lifeboat-kit/lifeboat kit open":
            "On the new machine: ask for the passphrase or the shares, and show the next commands.",
        "lifeboat kit open --repo /mnt/usb/repo":
            "If the repository's disk is mounted elsewhere on this machine.",
    })]
    Open(OpenArgs),

    /// Prove that a kit is sufficient: open it in an empty environment, and read a file of each job
    ///
    /// Unpacks the archive into a temporary directory, and lets the program in it open the repository, with
    /// an empty home directory and no variables. Exit status 0 only if a file of every job could be read.
    /// A kit opens one repository: if there are several, `--repo NAME` asks only for the jobs in that one.
    ///
    /// It also names what a new machine cannot do with the kit alone, such as notify people through a channel
    /// whose secret is not in it. `lifeboat status` shows the result.
    #[command(after_help = examples! {
        "lifeboat kit test":
            "Ask for the passphrase or the shares, and try the last kit of this machine.",
        "lifeboat kit test /media/usb/kit.tar --passphrase-file kit.pass":
            "Try the one on the stick.",
    })]
    Test(TestArgs),
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct CreateArgs {
    /// The archive (default: lifeboat-kit-HOST.tar, here; with -NAME for a repository besides the default)
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,

    /// Write a page beside it, for printing and keeping where a disaster cannot reach it
    #[arg(long)]
    pub print: bool,

    /// Add Lifeboat's program for another processor; later renewals keep it
    #[arg(long, value_name = "FILE")]
    pub program: Vec<PathBuf>,

    #[command(flatten)]
    pub key: KeyArgs,
}

/// The key of a new kit.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "The kit's key")]
pub struct KeyArgs {
    /// Print N shares of a new key, any M of which open the repository; each on its own sheet
    #[arg(long, value_name = "M/N", value_parser = parse_sharing, conflicts_with = "key_inside")]
    pub shares: Option<Sharing>,

    /// Put a new key into the archive: whoever has the archive can read every backup
    #[arg(long)]
    pub key_inside: bool,

    #[command(flatten)]
    pub passphrase: NewPassphraseArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct OpenArgs {
    /// The unpacked kit (default: the program's directory, or ./lifeboat-kit)
    #[arg(value_name = "DIR")]
    pub dir: Option<PathBuf>,

    #[command(flatten)]
    pub key: SharesArgs,

    /// The lost host, if it is not the one that made the kit
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Option<String>,

    /// Replace existing files that differ
    #[arg(long)]
    pub force: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct TestArgs {
    /// The archive (default: the last that this machine made)
    #[arg(value_name = "FILE")]
    pub archive: Option<PathBuf>,

    #[command(flatten)]
    pub key: SharesArgs,
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct SharesArgs {
    /// Read the shares from a file, instead of asking
    #[arg(long = "shares-file", value_name = "FILE")]
    pub file: Option<PathBuf>,
}

fn parse_sharing(text: &str) -> Result<Sharing, String> {
    let wrong =
        || format!("expected M/N, such as 2/3: N shares (2 to {SHARES_MAX}), any M of which are enough");
    let (needed, total) = text.split_once('/').ok_or_else(wrong)?;
    let (needed, total) = (needed.parse().map_err(|_| wrong())?, total.parse().map_err(|_| wrong())?);
    ((2..=total).contains(&needed) && total <= SHARES_MAX)
        .then_some(Sharing { needed, total })
        .ok_or_else(wrong)
}

pub fn run(command: &Command, context: &Context) -> CommandResult {
    match command {
        Command::Create(args) => create::run(args, context),
        Command::Open(args) => open::run(args, context),
        Command::Test(args) => test::run(args, context),
    }
}
