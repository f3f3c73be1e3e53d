//! The options of every command.

use std::path::PathBuf;

use clap::{ArgAction, Args, ValueEnum};
use engine::base::time::Timestamp;
use engine::sys::quote::for_display;
use engine::text::format;

use crate::values::{parse_size, parse_unambiguous_time};

/// The heading in the help for options that every command has.
pub const GLOBAL_HEADING: &str = "Global options";

/// Options of every command.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = GLOBAL_HEADING)]
pub struct GlobalArgs {
    /// The repository: a directory, an s3://, sftp://, ssh:// or rclone: address, or a name from the configuration [$LIFEBOAT_REPO]
    ///
    /// If the configuration has a [repository.NAME] with this name, that repository is used; pass ./NAME for a
    /// directory of the same name. By default, the configuration's default repository is used, or its only
    /// one.
    #[arg(long, short, global = true, value_name = "URL")]
    pub repo: Option<String>,

    /// Read this configuration file instead of the default one [$LIFEBOAT_CONFIG]
    #[arg(long, global = true, value_name = "FILE")]
    pub config: Option<PathBuf>,

    /// Open the repository with an age identity file or an ssh key [$LIFEBOAT_IDENTITY_FILE]
    ///
    /// May be given several times. If the file is itself encrypted, its passphrase is prompted for. If this option or a
    /// passphrase option is given, keys from the environment and the configuration are not tried.
    #[arg(long, short, global = true, value_name = "FILE")]
    pub identity: Vec<PathBuf>,

    /// Read the repository's passphrase from the first line of a file [$LIFEBOAT_PASSPHRASE_FILE]
    #[arg(long, global = true, value_name = "FILE",
          conflicts_with_all = ["passphrase_command", "passphrase_fd"])]
    pub passphrase_file: Option<PathBuf>,

    /// Read the passphrase from the first line a command prints [$LIFEBOAT_PASSPHRASE_COMMAND]
    ///
    /// The command runs with `sh -c`.
    #[arg(long, global = true, value_name = "COMMAND", conflicts_with = "passphrase_fd")]
    pub passphrase_command: Option<String>,

    /// Read the passphrase from the first line of an open file descriptor
    #[arg(long, global = true, value_name = "N")]
    pub passphrase_fd: Option<u16>,

    /// Keep the local index and catalogue here [$LIFEBOAT_CACHE_DIR]
    ///
    /// This directory can be deleted at any time: its contents are rebuilt from the repository.
    #[arg(long, global = true, value_name = "DIR")]
    pub cache_dir: Option<PathBuf>,

    /// Keep pinned fingerprints and journals here [$LIFEBOAT_STATE_DIR]
    #[arg(long, global = true, value_name = "DIR")]
    pub state_dir: Option<PathBuf>,

    /// Limit memory use to this size, such as 128M
    ///
    /// Buffer sizes, cache sizes and the number of threads are derived from the limit, and a large restore keeps its plan
    /// in the cache directory. The default is a quarter of the machine's memory, or three quarters of the process's cgroup
    /// limit if that is less. `lifeboat man memory` explains what the limit does not cover.
    #[arg(long, global = true, value_name = "SIZE", value_parser = parse_size)]
    pub memory_limit: Option<u64>,

    /// Limit uploads to the repository to this many bytes per second, such as 5M; 0 for no limit
    #[arg(long, global = true, value_name = "SIZE", value_parser = parse_size)]
    pub limit_upload: Option<u64>,

    /// Limit downloads from the repository to this many bytes per second, such as 20M; 0 for no limit
    #[arg(long, global = true, value_name = "SIZE", value_parser = parse_size)]
    pub limit_download: Option<u64>,

    /// Send at most this many requests at once to a remote store
    ///
    /// Lifeboat starts with fewer, and reduces them when the store slows down or throttles requests.
    #[arg(long, global = true, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub connections: Option<u16>,

    /// Show the repository as it was at this time, ignoring later deletions and changes
    ///
    /// Applies to read-only commands on a versioned bucket. The time is compared with the store's own clock.
    #[arg(long, global = true, value_name = "TIME", value_parser = parse_unambiguous_time)]
    pub as_of: Option<Timestamp>,

    /// Print only a single JSON document on standard output
    #[arg(long, global = true)]
    pub json: bool,

    /// Print only warnings and errors
    #[arg(long, short, global = true, conflicts_with = "verbose")]
    pub quiet: bool,

    /// Print more detail; repeat to increase verbosity
    #[arg(long, short, global = true, action = ArgAction::Count)]
    pub verbose: u8,

    /// Show no progress, even on a terminal
    #[arg(long, global = true)]
    pub no_progress: bool,

    /// When to use colours; NO_COLOR in the environment means never
    #[arg(long, global = true, value_name = "WHEN", value_enum)]
    pub color: Option<ColorWhen>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ColorWhen {
    /// On a terminal that supports them
    Auto,
    /// Always, also in files and pipes
    Always,
    /// Never
    Never,
}

/// The options that opened the repository, for repeating in suggested commands. They are needed because the
/// configuration may name keys that are not on this machine yet.
pub fn opening_options(url: Option<&str>, global: &GlobalArgs) -> String {
    let options: [(&str, Vec<String>); 6] = [
        ("repo", url.or(global.repo.as_deref()).iter().map(for_display).collect()),
        ("identity", global.identity.iter().map(for_display).collect()),
        ("passphrase-file", global.passphrase_file.iter().map(for_display).collect()),
        ("passphrase-command", global.passphrase_command.iter().map(for_display).collect()),
        ("config", global.config.iter().map(for_display).collect()),
        ("as-of", global.as_of.map(format::rfc3339).into_iter().collect()),
    ];
    let words =
        options.iter().flat_map(|(name, all)| all.iter().map(move |value| format!(" --{name} {value}")));
    words.collect()
}
