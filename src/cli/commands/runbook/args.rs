//! Arguments of the commands of `lifeboat runbook`.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use clap::ValueEnum;

use crate::cli::values::{Words, one_of};
use crate::runbook::record::Mode;
use crate::runbook::show::Format;

/// Option for the directory of the runbooks.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct DirArgs {
    /// The directory of the runbooks (default: `runbooks` beside lifeboat.toml)
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
}

/// Options that choose runbooks.
#[derive(Clone, Debug, clap::Args)]
pub struct NamesArgs {
    /// Names of runbooks (default: all)
    #[arg(value_name = "RUNBOOK")]
    pub names: Vec<String>,
    #[command(flatten)]
    pub place: DirArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct InitArgs {
    /// The examples to write: full-site-loss, one-host, database-corruption, ransomware, backup-overdue
    #[arg(value_name = "STARTER")]
    pub names: Vec<String>,
    #[command(flatten)]
    pub place: DirArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ShowArgs {
    /// The runbook
    #[arg(value_name = "RUNBOOK")]
    pub name: String,
    /// The format
    #[arg(long, value_name = "FORMAT", value_parser = one_of(FORMATS), default_value = "tree")]
    pub format: Format,
    /// Write it to a file
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    pub place: DirArgs,
}

const FORMATS: &Words<Format> = &[
    ("tree", Format::Tree, "A tree, for terminals"),
    ("markdown", Format::Markdown, "A checklist in Markdown"),
    ("html", Format::Html, "An HTML page"),
    ("mermaid", Format::Mermaid, "A Mermaid diagram"),
];

/// Options that `run` and `resume` share.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct GoingArgs {
    /// Do not wait for people: end with exit status 13 if only they can continue
    #[arg(long)]
    pub no_wait: bool,
    /// Do not use the repository for claims, copies of the journal, or answers
    #[arg(long)]
    pub no_repository: bool,
    /// Your name (default: your user name)
    #[arg(long = "as", value_name = "NAME")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct RunArgs {
    /// The runbook
    #[arg(value_name = "RUNBOOK")]
    pub runbook: String,
    /// Set an input; repeatable
    #[arg(long = "input", short = 'I', value_name = "NAME=VALUE")]
    pub inputs: Vec<String>,
    /// Run it for real, or as a drill
    #[arg(long, value_name = "MODE", value_parser = one_of(MODES), default_value = "live")]
    pub mode: Mode,
    /// Print every command, recipient, approval and wait, and do nothing
    #[arg(long, short = 'n')]
    pub dry_run: bool,
    /// Start even if another run of this runbook is open, here or in the repository
    #[arg(long)]
    pub another: bool,
    /// The reason for starting another run, for the journal and the report
    #[arg(long, value_name = "TEXT", requires = "another")]
    pub reason: Option<String>,
    #[command(flatten)]
    pub going: GoingArgs,
    #[command(flatten)]
    pub place: DirArgs,
}

const MODES: &Words<Mode> = &[
    ("live", Mode::Live, "A real run"),
    ("drill", Mode::Drill, "A drill: messages say so, and steps may be skipped"),
];

#[derive(Clone, Debug, clap::Args)]
pub struct ResumeArgs {
    /// The run: its id, the beginning of one, or `latest` (default: the only unfinished one)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// Treat a failed step, or one in doubt, as done, optionally with its output
    #[arg(long, value_name = "STEP[=OUTPUT]")]
    pub done: Vec<String>,
    /// Run a step in doubt again
    #[arg(long, value_name = "STEP")]
    pub repeat: Vec<String>,
    /// Take over the run from another host
    #[arg(long, requires = "run", conflicts_with = "no_repository")]
    pub take_over: bool,
    /// The reason for taking it over, for the journal and the report
    #[arg(long, value_name = "TEXT", requires = "take_over")]
    pub reason: Option<String>,
    #[command(flatten)]
    pub going: GoingArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct StatusArgs {
    /// The run: its id, the beginning of one, or `latest` (default: all open runs)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// Keep showing it until it ends
    #[arg(long, short, requires = "run")]
    pub watch: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ApproveArgs {
    /// The run (default: the only one that waits)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// The step (default: the only one that waits)
    #[arg(value_name = "STEP")]
    pub step: Option<String>,
    /// Refuse instead
    #[arg(long)]
    pub refuse: bool,
    /// A note for the journal
    #[arg(long, value_name = "TEXT")]
    pub note: Option<String>,
    /// Your name (default: your user name)
    #[arg(long = "as", value_name = "NAME")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct AckArgs {
    /// The run (default: the only one that waits)
    #[arg(value_name = "RUN")]
    pub run: Option<String>,
    /// The step (default: the only one that waits)
    #[arg(value_name = "STEP")]
    pub step: Option<String>,
    /// A note for the journal, such as what you saw
    #[arg(long, value_name = "TEXT")]
    pub note: Option<String>,
    /// A file as evidence; its name, length and hash are recorded
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// The option you choose
    #[arg(long, value_name = "VALUE", conflicts_with = "failed")]
    pub choose: Option<String>,
    /// Report that it could not be done
    #[arg(long)]
    pub failed: bool,
    /// Your name (default: your user name)
    #[arg(long = "as", value_name = "NAME")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct AbortArgs {
    /// The run
    #[arg(value_name = "RUN")]
    pub run: String,
    /// The reason
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Your name (default: your user name)
    #[arg(long = "as", value_name = "NAME")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct HistoryArgs {
    /// Only runs of this runbook
    #[arg(value_name = "RUNBOOK")]
    pub runbook: Option<String>,
    /// Include runs in the repository
    #[arg(long)]
    pub repository: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ReportArgs {
    /// The run
    #[arg(value_name = "RUN", default_value = "latest")]
    pub run: String,
    /// The format; --json gives a document
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "markdown")]
    pub format: ReportFormat,
    /// Write it to a file
    #[arg(long, short, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Compare with the copy in the repository as well
    #[arg(long)]
    pub repository: bool,
}

/// Formats for reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ReportFormat {
    /// Markdown
    Markdown,
    /// An HTML page
    Html,
    /// A JSON document
    Json,
}

#[derive(Clone, Debug, clap::Args)]
pub struct FetchArgs {
    /// Names of runbooks (default: all)
    #[arg(value_name = "RUNBOOK")]
    pub names: Vec<String>,
    /// An older version of one runbook
    #[arg(long, value_name = "N")]
    pub version: Option<u64>,
    /// Replace an existing file
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub place: DirArgs,
}

#[derive(Clone, Debug, clap::Args)]
pub struct LinkArgs {
    /// The run
    #[arg(value_name = "RUN")]
    pub run: String,
    /// The step that waits
    #[arg(value_name = "STEP")]
    pub step: String,
    /// The person who gets the links
    #[arg(long = "for", value_name = "NAME")]
    pub whose: String,
    /// How long they are valid
    #[arg(long, value_name = "DURATION", default_value = "8h",
          value_parser = crate::cli::values::parse_duration)]
    pub within: std::time::Duration,
    /// The URL of the server (default: that of the running server)
    #[arg(long, value_name = "URL", value_parser = parse_base_url)]
    pub public_url: Option<String>,
}

#[derive(Clone, Debug, clap::Args)]
pub struct ServeArgs {
    /// The address to listen at
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8390")]
    pub listen: SocketAddr,
    /// The URL by which people reach the server, for links in messages
    #[arg(long, value_name = "URL", value_parser = parse_base_url)]
    pub public_url: Option<String>,
    /// Allow other addresses than loopback, because a TLS proxy stands in front
    #[arg(long, requires = "public_url")]
    pub behind_proxy: bool,
}

/// Why links need https, unless they lead to this machine.
const IN_THE_CLEAR: &str = "links would be sent unencrypted, and anybody who sees one can answer with it";

/// True if a URL's host, with its port if any, is this machine.
fn is_loopback(authority: &str) -> bool {
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    };
    let address = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    host == "localhost" || address.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
}

/// Parses the base URL for answer links.
fn parse_base_url(text: &str) -> Result<String, String> {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let is_fit = |rest: &str| {
        let host = rest.split('/').next().unwrap_or_default();
        !host.is_empty() && !rest.chars().any(|c| c.is_whitespace() || c.is_control() || "?#\"<>".contains(c))
    };
    let is_clear =
        |rest: &str| text.starts_with("http://") && !is_loopback(rest.split('/').next().unwrap_or_default());
    match rest.filter(|rest| is_fit(rest)) {
        // Anyone who intercepts a link could use it to answer.
        Some(rest) if is_clear(rest) => Err(format!("{IN_THE_CLEAR}; use https://")),
        Some(_) => Ok(text.trim_end_matches('/').to_owned()),
        None => Err("not the beginning of a URL such as https://ops.example.com/lifeboat".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::parse_base_url;

    #[test]
    fn links_go_in_the_clear_over_no_network() {
        for fit in [
            "https://ops.example.com/lifeboat/",
            "http://127.0.0.1:8390",
            "http://localhost",
            "http://[::1]:80/x",
        ] {
            assert_eq!(parse_base_url(fit).as_deref(), Ok(fit.trim_end_matches('/')));
        }
        for unfit in [
            "http://ops.example.com",
            "http://10.0.0.5:8390",
            "http://127.0.0.1@ops.example.com",
            "http://127.0.0.1:1@ops.example.com",
            "http://localhost.example.com",
            "http://[::1]x",
        ] {
            assert!(parse_base_url(unfit).unwrap_err().contains("unencrypted"), "{unfit}");
        }
        assert!(parse_base_url("ops.example.com").unwrap_err().contains("beginning of a URL"));
    }
}
