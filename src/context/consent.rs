//! Asks before a command destroys the only copy of something.
//!
//! No terminal means no. The command then exits with status 13 before it has changed anything, and prints itself with
//! the option that gives consent.

use engine::base::error_kind::ErrorKind;
use engine::text::{escape, format};

use crate::Context;
use crate::exit::Failure;

/// The most items that a question lists.
pub const ITEMS_SHOWN: usize = 10;

pub struct Question<'a> {
    /// What would be lost, as a clause: "2 files have contents that no snapshot has".
    pub summary: String,
    /// The first of those things, not yet escaped.
    pub items: Vec<String>,
    /// How many there are in all.
    pub total: u64,
    /// "Overwrite them?"
    pub prompt: &'a str,
    /// The option that gives consent, such as `--yes`.
    pub option: &'a str,
}

impl Question<'_> {
    fn listing(&self) -> String {
        let shown = &self.items[..self.items.len().min(ITEMS_SHOWN)];
        let mut lines: Vec<String> = shown.iter().map(|item| escape::text(item).into_owned()).collect();
        let unlisted = self.total.saturating_sub(shown.len() as u64);
        lines.extend((unlisted > 0).then(|| format!("and {} more", format::count(unlisted))));
        let lines: String = lines.iter().map(|line| format!("\n  {line}")).collect();
        format!("{}{}{lines}", self.summary, if lines.is_empty() { "" } else { ":" })
    }
}

/// Succeeds only if a person at a terminal says yes. The caller has checked that no option gives consent.
pub fn require(context: &Context, question: &Question<'_>) -> Result<(), Failure> {
    let console = context.output.console;
    let message = if console.can_ask() && !context.output.json {
        match console.prompt(&format!("{}\n{} [y/N] ", question.listing(), question.prompt)) {
            Ok(answer) if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) => return Ok(()),
            Err(error) if error.kind() == ErrorKind::Interrupted => {
                return Err(Failure::new(ErrorKind::Interrupted, "interrupted; nothing was changed"));
            }
            _ => "nothing was changed".to_owned(),
        }
    } else {
        format!("nothing was changed: {}", question.listing())
    };
    let command = context.command_line.with(&[question.option]);
    Err(Failure::new(ErrorKind::Waiting, message).hint(format!("to go ahead, run `{command}`")))
}

#[cfg(test)]
mod tests {
    use config::global::GlobalArgs;

    use super::{Question, require};
    use crate::command_line::CommandLine;
    use crate::fixture::Scripted;

    #[test]
    fn only_a_yes_at_a_terminal_is_consent() {
        let ask = |answers: &[&str], json: bool| {
            let mut context =
                Scripted::answering(answers).context(GlobalArgs { json, ..GlobalArgs::default() }, &[]);
            context.command_line = CommandLine::new(["forget", "a b"]);
            let items = vec!["one".to_owned()];
            let question =
                Question { summary: "3 are lost".into(), items, total: 3, prompt: "Go?", option: "--yes" };
            require(&context, &question)
                .map_err(|failure| (failure.exit_status(), failure.message_with_hint()))
        };
        let hint = "hint: to go ahead, run `lifeboat forget 'a b' --yes`";
        let unasked = Err((13, format!("nothing was changed: 3 are lost:\n  one\n  and 2 more\n{hint}")));
        assert_eq!(ask(&["Y"], false), Ok(()));
        assert_eq!(ask(&[""], false), Err((13, format!("nothing was changed\n{hint}"))));
        assert_eq!(ask(&[], false), unasked);
        assert_eq!(ask(&["yes"], true), unasked);
    }
}
