//! The passphrase, recipients and label of a key that is about to be created.

use std::path::{Path, PathBuf};

use engine::base::error_kind::ErrorKind;
use engine::base::secret::SecretText;
use engine::base::text_decode;
use engine::crypto::recipients::{SlotRecipient, WORK_FACTOR_DEFAULT};
use engine::repo::keys::slots::name::is_label;
use engine::sys::file::read_text;

use crate::exit::Failure;
use crate::secrets::{PassphraseSource, prompt_new};

const RECIPIENTS_MAX_BYTES: u64 = 1 << 20;

/// The source of a new passphrase.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct NewPassphraseArgs {
    /// Prompt for the new passphrase on the terminal
    #[arg(long, conflicts_with_all = ["new_passphrase_file", "new_passphrase_command"])]
    pub new_passphrase: bool,

    /// Read the new passphrase from the first line of a file
    #[arg(long, value_name = "FILE", conflicts_with = "new_passphrase_command")]
    pub new_passphrase_file: Option<PathBuf>,

    /// Read the new passphrase from the first line that a command prints
    #[arg(long, value_name = "COMMAND")]
    pub new_passphrase_command: Option<String>,
}

impl NewPassphraseArgs {
    /// The new passphrase; `None` if no flag gives a source for it.
    pub fn read(&self) -> Result<Option<SecretText>, Failure> {
        let file = self.new_passphrase_file.clone().map(PassphraseSource::File);
        let source = file.or_else(|| self.new_passphrase_command.clone().map(PassphraseSource::Command));
        match source {
            Some(source) => source.read("New passphrase: ").map(Some),
            None if self.new_passphrase => prompt_new("New passphrase: ").map(Some),
            None => Ok(None),
        }
    }

    pub fn recipient(&self) -> Result<Option<SlotRecipient>, Failure> {
        let recipient = |passphrase| SlotRecipient::passphrase(passphrase, WORK_FACTOR_DEFAULT);
        Ok(self.read()?.map(recipient).transpose()?)
    }
}

/// The recipients given by `--recipient`: keys, or files with one per line.
pub fn read_recipients(texts: &[String]) -> Result<Vec<SlotRecipient>, Failure> {
    let mut recipients = Vec::new();
    for text in texts {
        let trimmed = text.trim_start_matches(text_decode::is_whitespace_or_invisible);
        let is_key = ["age1", "ssh-", "AGE-", "ecdsa-", "sk-"].iter().any(|start| trimmed.starts_with(start));
        let lines = if is_key {
            text.clone()
        } else {
            read_text(Path::new(text), RECIPIENTS_MAX_BYTES).map_err(|error| {
                Failure::from_error(ErrorKind::Usage, &error)
                    .hint("--recipient takes age1…, ssh-ed25519 …, ssh-rsa …, or a file with such lines")
            })?
        };
        let previous_count = recipients.len();
        for (_, key) in text_decode::entries(&lines) {
            let recipient =
                SlotRecipient::parse(key).map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
            recipients.push(recipient);
        }
        if recipients.len() == previous_count {
            return Err(Failure::usage(format!("there is no public key in {text}")));
        }
    }
    Ok(recipients)
}

/// A slot's label: `given`, which must be valid, or else a sanitised `fallback`.
pub fn slot_label(given: Option<&str>, fallback: &str) -> Result<String, Failure> {
    match given {
        Some(label) if is_label(label) => Ok(label.to_owned()),
        Some(label) => Err(Failure::usage(format!(
            "{label:?} is not a valid label: use up to 64 letters, digits and . _ @ + -"
        ))),
        None => {
            let sanitize = |c: char| if c.is_ascii_alphanumeric() || "._@+-".contains(c) { c } else { '-' };
            let text: String = fallback.chars().take(64).map(sanitize).collect();
            Ok(if is_label(&text) { text } else { "owner".to_owned() })
        }
    }
}
