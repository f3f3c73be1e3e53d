//! Suggests the Lifeboat equivalent when the user types a restic or borg command.
//!
//! These are hints, not aliases: the options and the effects differ too much to run the command instead.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue};

/// The words of each command, and what to use instead.
const COMMANDS: &[(&[&str], &str)] = &[
    (
        &["umount", "unmount"],
        "stop `lifeboat mount` with Ctrl-C or SIGTERM, or run `umount DIR` or `fusermount3 -u DIR`",
    ),
    (
        &["unlock", "break-lock"],
        "a repository has no locks, so a killed run leaves nothing to unlock; `lifeboat lock` is for \
         S3 Object Lock",
    ),
    (&["tag"], "`lifeboat rewrite SNAPSHOT --tag NAME` adds a tag, and `--untag NAME` removes one"),
    (
        &["list"],
        "`lifeboat snapshots` lists snapshots, `lifeboat ls` their files, `lifeboat key list` the keys",
    ),
    (&["rebuild-index", "repair index", "repair packs"], "`lifeboat repair` repairs the index and the packs"),
    (
        &["repair snapshots"],
        "`lifeboat repair --snapshots` replaces damaged snapshots with their intact remainder",
    ),
    (
        &["generate"],
        "`lifeboat completions` prints completions, and `lifeboat man --directory DIR` writes the manual",
    ),
    (
        &["options", "features"],
        "`lifeboat help options` lists the options, `lifeboat man lifeboat.toml` the settings",
    ),
    (&["cache"], "the cache (~/.cache/lifeboat, or `--cache-dir`) may be deleted at any time"),
    (
        &["migrate"],
        "`lifeboat copy` moves snapshots to another repository; `lifeboat version` shows the formats",
    ),
    (
        &["self-update"],
        "install the new version as you installed this one; `lifeboat version` shows the current version",
    ),
    (&["create"], "`lifeboat backup` takes a snapshot, and `lifeboat init` creates a repository"),
    (&["extract"], "`lifeboat restore` restores files"),
    (&["export-tar"], "`lifeboat dump` writes a tar archive"),
    (&["info"], "`lifeboat stats` shows sizes, and `lifeboat status` the state of all backups"),
    (&["delete", "compact"], "`lifeboat forget` removes snapshots, and `lifeboat prune` frees their space"),
];

/// What to use instead of `command`, such as `unlock` or `repair index`.
pub(crate) fn suggestion(command: &str) -> Option<&'static str> {
    COMMANDS.iter().find(|(names, _)| names.contains(&command)).map(|(_, pointer)| *pointer)
}

/// Replaces clap's suggestion with ours if the rejected argument is part of another tool's command.
pub(crate) fn add_suggestion(
    mut error: clap::Error,
    raw_args: &[OsString],
    root: &clap::Command,
) -> clap::Error {
    let rejected = error.get(ContextKind::InvalidSubcommand).or_else(|| error.get(ContextKind::InvalidArg));
    let Some(ContextValue::String(rejected)) = rejected else { return error };
    let preceding_args =
        raw_args.iter().skip(1).filter_map(|word| word.to_str()).take_while(|word| word != rejected);
    let mut words: Vec<&str> = preceding_args.filter(|word| root.find_subcommand(word).is_some()).collect();
    words.push(rejected);
    if let Some(hint) = suggestion(&words.join(" ")) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    }
    error
}
