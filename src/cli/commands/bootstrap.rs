//! `lifeboat bootstrap`: restores a lost machine's configuration onto an empty machine.

use config::values::parse_host;
use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use operations::bootstrap::{BootstrapReport, BootstrapRequest, restore_configuration};

/// Start on an empty machine: restore configuration, runbooks and plans
///
/// Needs the repository's address and a restorer's key or passphrase. Brings back what `lifeboat config
/// publish` put there, names the secrets that must be given again, and shows the command that brings the data
/// back. Exit status 3: something could not be brought back, or a job has no backup.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat bootstrap s3://bucket/prefix":
        "Ask for the passphrase, restore the configuration, and show the next commands.",
    "lifeboat bootstrap /mnt/backup/repo --identity /media/key/lifeboat.key --host web1":
        "Let this machine replace web1.",
})]
pub struct Args {
    /// The repository: a directory, or an s3://, sftp:// or ssh:// address (default: as with --repo)
    #[arg(value_name = "URL")]
    pub url: Option<String>,

    /// The lost host, if several have published a configuration (default: this machine's name, or ask)
    #[arg(long, value_name = "NAME", value_parser = parse_host)]
    pub host: Option<String>,

    /// Refuse a repository with a different fingerprint; `lifeboat init` showed the right one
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
        text.push_str(&list("Not everything is here:", &document.problems));
        text.push_str(&list("Missing on this machine, and to be entered again:", &document.missing));
        text.push_str(&list("Type next:", &document.next));
        text.push_str(&list("Or, so that this machine takes its place:", document.take_over.as_slice()));
        if !document.next.is_empty() {
            text.push_str(
                "\nIt first shows the restore plan. Without --take-over, `lifeboat setup` resumes the backups afterwards.\n",
            );
        }
        text.push_str(&list(
            "The repository also has backups of these hosts; name them after `rescue` to bring them back:",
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
