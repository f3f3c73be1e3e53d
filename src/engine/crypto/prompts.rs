//! The interface for prompting the user about keys. The library never prints or reads a terminal.

use std::sync::Arc;

use age::secrecy::SecretString;

use crate::base::secret::SecretText;

/// Handles prompts from ssh keys, identity files and age plugins. `None` means no user is present.
pub trait KeyPrompts: Send + Sync {
    /// Shows a message, such as "touch the token".
    fn show_message(&self, text: &str);
    /// Asks a question; `true` for `yes`.
    fn confirm(&self, text: &str, yes: &str, no: Option<&str>) -> Option<bool>;
    /// Asks for input that is not secret.
    fn text(&self, description: &str) -> Option<String>;
    /// Asks for a passphrase or PIN.
    fn prompt_passphrase(&self, description: &str) -> Option<SecretText>;
}

/// Adapts our prompts to age's interface.
#[derive(Clone)]
pub(crate) struct PromptAdapter(pub(crate) Arc<dyn KeyPrompts>);

impl age::Callbacks for PromptAdapter {
    fn display_message(&self, message: &str) {
        self.0.show_message(message);
    }

    fn confirm(&self, message: &str, yes: &str, no: Option<&str>) -> Option<bool> {
        self.0.confirm(message, yes, no)
    }

    fn request_public_string(&self, description: &str) -> Option<String> {
        self.0.text(description)
    }

    fn request_passphrase(&self, description: &str) -> Option<SecretString> {
        self.0.prompt_passphrase(description).map(|passphrase| secret_string(&passphrase))
    }
}

/// Converts a secret to age's type.
pub(crate) fn secret_string(text: &SecretText) -> SecretString {
    SecretString::from(text.expose().to_owned())
}

/// For unattended runs: shows nothing, answers nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPrompts;

impl KeyPrompts for NoPrompts {
    fn show_message(&self, _text: &str) {}

    fn confirm(&self, _text: &str, _yes: &str, _no: Option<&str>) -> Option<bool> {
        None
    }

    fn text(&self, _description: &str) -> Option<String> {
        None
    }

    fn prompt_passphrase(&self, _description: &str) -> Option<SecretText> {
        None
    }
}
