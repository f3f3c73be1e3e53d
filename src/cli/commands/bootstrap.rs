//! `lifeboat bootstrap`: restores a lost machine's configuration onto an empty machine.

use config::values::parse_host;
use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use operations::bootstrap::{BootstrapReport, BootstrapRequest, restore_configuration};

/// Restore the configuration, runbooks and plans onto an empty machine
///
/// Requires the repository's address and a restorer's key or passphrase. Restores the files that `lifeboat
/// config publish` stored, lists the secrets that you must enter again, and shows the command that restores
/// the data. Exits with status 3 if something could not be restored, or a job has no backup.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat bootstrap s3://bucket/prefix":
        "Ask for the passphrase, restore the configuration, and show the next commands.",
    "lifeboat bootstrap /mnt/backup/repo --identity /media/key/lifeboat.key --host web1":
        "Prepare this machine to replace web1.",
})]
pub struct Args {
    /// The repository: a directory, or an s3://, sftp://, ssh:// or rclone: address (default: as with --repo)
    #[arg(value_name = "URL")]
    pub url: Option<String>,

    /// The lost host, if several have published a configuration (default: this machine's name, or ask)
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Option<String>,

    /// Refuse a repository with a different fingerprint; `lifeboat init` printed the expected fingerprint
    #[arg(long, value_name = "FINGERPRINT")]
    pub fingerprint: Option<String>,

    /// Replace existing files that differ
    #[arg(long)]
    pub force: bool,
}

pub(crate) fn run(args: &Args, context: &Context) -> CommandResult {
    show(
        &restore_configuration(
            &request!(args => BootstrapRequest { url, host, fingerprint, force }),
            None,
            context,
        )?,
        context,
    )
}

fn list(title: &str, lines: &[String]) -> String {
    let lines: String = lines.iter().map(|line| format!("  {}\n", escape::text(line))).collect();
    if lines.is_empty() { lines } else { format!("\n{title}\n{lines}") }
}

pub(crate) fn show(document: &BootstrapReport, context: &Context) -> CommandResult {
    if context.output.json {
        context.output.document(document)?;
    } else {
        let mut text = format!(
            "opened {}, fingerprint {}\n",
            escape::text(&document.location),
            document.shown_fingerprint
        );
        if let Some(host) = &document.host {
            text.push_str(&format!("the configuration comes from {}\n", escape::text(host)));
        }
        document.written.iter().for_each(|path| text.push_str(&format!("wrote {}\n", escape::path(path))));
        text.push_str(&list("Problems found:", &document.problems));
        text.push_str(&list("Missing on this machine; enter these again:", &document.missing));
        text.push_str(&list("Type next:", &document.next));
        text.push_str(&list(
            "Or, to replace the lost host with this machine:",
            document.take_over.as_slice(),
        ));
        if !document.next.is_empty() {
            text.push_str(
                "\nThe command first shows the restore plan. Without --take-over, `lifeboat setup` resumes the backups afterwards.\n",
            );
        }
        text.push_str(&list(
            "The repository also has backups of these hosts; pass their names to `rescue` to restore them:",
            &document.others,
        ));
        context.output.text(&text)?;
    }
    Ok(if document.problems.is_empty() {
        CommandOutcome::Done
    } else {
        CommandOutcome::Reported(ErrorKind::Partial)
    })
}
