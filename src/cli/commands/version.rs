//! `lifeboat version`: prints the version, and the repository formats that it reads.

use context::Context;
use context::exit::CommandResult;

/// Print the version and the formats it reads
///
/// Prints the version, and the versions of the repository format that it reads and writes.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat version": "Print the version.",
    "lifeboat version --json": "The same for scripts, with the formats it reads and writes.",
})]
pub struct Args {}

/// The repository formats that this build reads; it writes the last.
const FORMATS: [u32; 1] = [1];

pub(crate) fn run(_: &Args, context: &Context) -> CommandResult {
    let document = object! {
        schema: "lifeboat.version/1",
        version: env!("CARGO_PKG_VERSION"),
        formats_read: FORMATS,
        format_written: FORMATS[FORMATS.len() - 1],
        system: std::env::consts::OS,
        machine: std::env::consts::ARCH,
    };
    if context.output.json {
        return context.output.document(&document);
    }
    context.output.text(&format!(
        "lifeboat {} ({} {}), repository format {}\n",
        document.version, document.system, document.machine, document.format_written
    ))
}
