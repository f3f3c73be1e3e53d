//! `lifeboat dump`: writes a directory from a snapshot as a tar archive.
use std::fs::OpenOptions;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;

use clap::builder::{OsStringValueParser, TypedValueParser};
use config::values::SnapshotPath;
use context::Context;
use context::browsing::BrowseSession;
use context::exit::{CommandOutcome, CommandResult, Failure};
use context::selection::FilterArgs;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::browse::dump;
use engine::browse::error::BrowseError;
use engine::sys::status_line::StatusAwareStdout;
use engine::sys::terminal;
use engine::text::{escape, format};

use crate::cli::values::parse_snapshot_path;

/// Write a directory from a snapshot as a tar archive
///
/// Writes a directory, or a whole snapshot, as a tar archive (POSIX.1-2001), without temporary files.
///
/// Owners by name and number, times, links, devices, ACLs and extended attributes are kept; GNU tar restores them
/// with `tar --acls --xattrs --xattrs-include='*' -xp`. Names are relative.
///
/// Sockets are skipped and listed on standard error. Files that were not backed up completely are listed
/// as well, and cause exit status 3.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat dump latest:/etc | tar -t": "Look at one directory as an archive.",
    "lifeboat dump latest:/srv --output srv.tar": "Write the archive to a file.",
})]
pub struct Args {
    /// The snapshot, and a path in it
    #[arg(value_name = "SNAP[:PATH]", value_parser = OsStringValueParser::new().try_map(parse_snapshot_path))]
    pub snapshot: SnapshotPath,

    #[command(flatten)]
    pub filter: FilterArgs,

    /// Write to this file instead of standard output; it must not exist
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    if args.output.is_none() && terminal::stdout_is_terminal() {
        return Err(Failure::usage("refusing to write an archive to a terminal")
            .hint("send it to a file or a program: lifeboat dump SNAP:PATH | tar t"));
    }
    let session = BrowseSession::new(context, Role::Restorer, "reading files")?;
    let (snapshot, path) = session.resolve_path(&args.snapshot, &args.filter)?;
    let browse_context = session.browse_context()?;
    let report = match &args.output {
        None => {
            let mut out = BufWriter::with_capacity(1 << 20, StatusAwareStdout::lock());
            dump::dump(&browse_context, &snapshot, &path, &mut out).and_then(|report| {
                out.flush().map_err(BrowseError::Output)?;
                Ok(report)
            })
        }
        Some(file) => {
            let write_error = |error: io::Error| {
                Failure::new(ErrorKind::Failed, format!("cannot write {}: {error}", escape::path(file)))
            };
            let created = OpenOptions::new().write(true).create_new(true).mode(0o600).open(file);
            let mut out = BufWriter::with_capacity(1 << 20, created.map_err(write_error)?);
            let report = dump::dump(&browse_context, &snapshot, &path, &mut out).and_then(|report| {
                out.flush().and_then(|()| out.get_ref().sync_all()).map_err(BrowseError::Output)?;
                Ok(report)
            });
            if report.is_err() {
                // An incomplete dump under the final name would be mistaken for a complete one.
                let _ = std::fs::remove_file(file);
            }
            report
        }
    };
    session.finish();
    let report = report?;
    session.finish_with_unreadable(&report.unreadable);
    if args.output.is_some() && context.output.json {
        context.output.document(&report)?;
    }
    match report.failure() {
        None => Ok(CommandOutcome::Done),
        // Each incomplete file was already reported in a warning.
        Some(ErrorKind::Partial) => Ok(CommandOutcome::Reported(ErrorKind::Partial)),
        Some(kind) => {
            let paths: Vec<&str> =
                report.damaged_files.iter().take(5).map(|(path, _)| path.as_str()).collect();
            Err(Failure::new(
                kind,
                format!(
                    "{} could not be read completely, and the missing data was replaced with zeros: {}",
                    format::pluralize(report.damaged, "file", "files"),
                    paths.join(", ")
                ),
            ))
        }
    }
}
