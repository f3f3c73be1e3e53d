//! Generates the `authorized_keys` lines that restrict a new host to the writer role on the repository's servers.

use std::path::Path;

use context::exit::Failure;
use engine::store::ssh::address::{SshAddress, SshProtocol};
use engine::sys::file::read_text;
use engine::sys::quote;

use crate::cli::commands::host::HostAddArgs;

const KEY_MAX_BYTES: u64 = 16 << 10;
/// Printed instead of the key if none was given.
const KEY_PLACEHOLDER: &str = "PUBLIC-KEY";

/// An `authorized_keys` line, and the server account that it is for.
#[derive(Debug, serde::Serialize)]
pub(crate) struct AuthorizedKeyLine {
    pub server: String,
    pub line: String,
}

/// One line for each of the host's `urls` that leads to `lifeboat serve`.
pub(crate) fn lines(
    args: &HostAddArgs,
    urls: impl Iterator<Item = String>,
) -> Result<Vec<AuthorizedKeyLine>, Failure> {
    let key = match &args.ssh_key {
        Some(text) => parse_public_key(text).ok_or_else(|| {
            Failure::usage(
                "--ssh-key takes one public SSH key, or a file that contains one, such as id_ed25519.pub",
            )
        })?,
        None => KEY_PLACEHOLDER.to_owned(),
    };
    let quota = args.quota.map(|bytes| format!(" --quota {bytes}")).unwrap_or_default();
    let authorization = |address: SshAddress| {
        let program = quote::for_script(address.remote_program.as_deref().unwrap_or("lifeboat"));
        let (host, directory) = (&args.host, quote::for_script(&address.path));
        let command = format!("{program} serve --role writer --host={host}{quota} -- {directory}");
        let line = format!("restrict,command=\"{}\" {key} {host}", command.replace('"', "\\\""));
        AuthorizedKeyLine { server: address.authority(), line }
    };
    let serve_addresses =
        urls.filter_map(|url| SshAddress::parse(&url)?.ok()).filter(|it| it.protocol == SshProtocol::Serve);
    let lines: Vec<AuthorizedKeyLine> = serve_addresses.map(authorization).collect();
    if lines.is_empty() && (args.ssh_key.is_some() || args.quota.is_some()) {
        return Err(Failure::usage("--ssh-key and --quota are for a repository behind `lifeboat serve`")
            .hint("pass the repository's ssh:// address with --url; see `lifeboat man ssh`"));
    }
    Ok(lines)
}

/// Extracts the key type and the key. Rejects input that could inject an option or a line.
fn parse_public_key(text: &str) -> Option<String> {
    let text = read_text(Path::new(text), KEY_MAX_BYTES).unwrap_or_else(|_| text.to_owned());
    let mut words = text.split_whitespace();
    let (kind, key) = (words.next()?, words.next()?);
    let is_plain = |word: &str| word.chars().all(|c| c.is_ascii_alphanumeric() || "+/=-@.".contains(c));
    let is_key =
        key.starts_with("AAAA") && is_plain(kind) && is_plain(key) && text.trim().lines().count() == 1;
    is_key.then(|| format!("{kind} {key}"))
}

/// The instructions for the person who adds the host.
pub(crate) fn instructions(lines: &[AuthorizedKeyLine]) -> String {
    let instruction = |AuthorizedKeyLine { server, line }: &AuthorizedKeyLine| {
        let placeholder_note = format!(", with the host's SSH key in place of {KEY_PLACEHOLDER}");
        let placeholder_note = if line.contains(KEY_PLACEHOLDER) { placeholder_note.as_str() } else { "" };
        format!("Add this line to ~/.ssh/authorized_keys of {server}{placeholder_note}:\n    {line}\n")
    };
    lines.iter().map(instruction).collect()
}
