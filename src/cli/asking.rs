//! Terminal prompts for non-secret input.

use crate::base::error_kind::ErrorKind;
use crate::cli::exit::Failure;
use crate::sys::terminal;

/// A line typed at the terminal, trimmed. Without a terminal, the error says what to do `instead`.
pub fn answer(prompt: &str, instead: &str) -> Result<String, Failure> {
    let typed = terminal::read_answer(prompt).map_err(|error| match error.kind() {
        ErrorKind::Interrupted => Failure::new(ErrorKind::Interrupted, "interrupted"),
        _ => Failure::of(ErrorKind::Usage, &error).hint(instead),
    })?;
    Ok(typed.trim().to_owned())
}
