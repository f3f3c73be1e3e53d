//! Prompts for setup answers, and parses the notification target.

use context::Context;
use context::exit::Failure;
use context::secrets::ATTEMPTS_MAX;
use engine::text::escape;
use monitoring::notify::channel::url::{channel_type, is_ping_url};

/// The types of channel that need nothing but a URL.
pub const WEBHOOK_TYPES: [&str; 5] = ["webhook", "healthchecks", "slack", "discord", "teams"];

/// Who is notified of failures.
pub(crate) enum NotifyTarget {
    Nobody,
    Mail { address: String, server: String },
    Webhook { url: String, kind: &'static str },
}

impl NotifyTarget {
    pub(crate) fn parse(text: &str) -> Result<Self, Failure> {
        match text {
            "nobody" => Ok(NotifyTarget::Nobody),
            _ if text.starts_with("https://") || text.starts_with("http://") => {
                Ok(NotifyTarget::Webhook { url: text.into(), kind: "webhook" })
            }
            _ if text.contains('@') => Ok(NotifyTarget::Mail { address: text.into(), server: String::new() }),
            _ => Err(Failure::usage(format!("{text} is not an email address, a URL or `nobody`"))),
        }
    }
}

/// Prompts at the terminal, or uses the defaults with `--yes`.
pub(crate) struct SetupPrompter<'a> {
    pub uses_defaults: bool,
    pub context: &'a Context,
}

impl SetupPrompter<'_> {
    /// The type of channel for `url`. A wrong guess does harm: a heartbeat service treats any request as a success.
    pub(crate) fn webhook_type(
        &self,
        url: &str,
        explicit_type: Option<&str>,
    ) -> Result<&'static str, Failure> {
        let explicit_type = explicit_type.or(channel_type(url));
        if explicit_type.is_none() && url.contains("/api/push/") {
            return Err(Failure::usage(
                "that is an Uptime Kuma push URL, which would treat an alarm as a success",
            )
            .hint("specify an email address, a webhook, or a Healthchecks ping URL"));
        }
        let (guess, type_list) =
            (if is_ping_url(url) { "healthchecks" } else { "webhook" }, WEBHOOK_TYPES.join(", "));
        if explicit_type.is_none() && self.uses_defaults {
            self.context.output.warning(match guess {
"webhook" => "the --notify URL is assumed to be a webhook, which receives alarms as JSON. A heartbeat service \
                     would count those as successes; --notify-as sets the type",
_ => "the --notify URL is assumed to be a Healthchecks ping URL; --notify-as sets the type",
});
        }
        self.ask(explicit_type, &format!("What kind of address is that: {type_list}"), guess, |typed| {
            let known = WEBHOOK_TYPES.into_iter().find(|kind| kind.eq_ignore_ascii_case(typed));
            known.ok_or_else(|| Failure::usage(format!("{typed} is not one of {type_list}")))
        })
    }

    /// Parses the `option_value` option, or else asks until the answer is valid.
    pub(crate) fn ask<T>(
        &self,
        option_value: Option<&str>,
        question: &str,
        default: &str,
        parse: impl Fn(&str) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        if let Some(text) = option_value.or(self.uses_defaults.then_some(default)) {
            return parse(text);
        }
        let prompt =
            if default.is_empty() { format!("{question}: ") } else { format!("{question} [{default}]: ") };
        let mut attempts = 1..ATTEMPTS_MAX;
        loop {
            let input = self
                .context
                .output
                .prompt(&prompt, "`lifeboat setup --help` has an option for each answer")?;
            match parse(if input.is_empty() { default } else { &input }) {
                Err(failure) if attempts.next().is_some() => {
                    self.context.output.warn(&escape::lines(failure.message()))
                }
                parsed => return parsed,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use context::fixture::Scripted;

    use super::*;

    /// The kind that is settled for an unknown address, and how many lines the person has seen.
    fn kind_after(answers: &[&str], is_absent: bool) -> (Option<&'static str>, usize) {
        let console = Scripted::answering(answers);
        let person =
            SetupPrompter { uses_defaults: is_absent, context: &console.context(Default::default(), &[]) };
        (person.webhook_type("https://example.org/in", None).ok(), console.said().len())
    }

    #[test]
    fn a_mistaken_answer_is_asked_again_twice() {
        assert_eq!(kind_after(&[""], false), (Some("webhook"), 1));
        assert_eq!(kind_after(&["slak", " Slack "], false), (Some("slack"), 3));
        assert_eq!(kind_after(&["a", "b", "c", "slack"], false), (None, 5));
    }

    #[test]
    fn a_guess_is_taken_only_on_request_and_with_a_warning() {
        assert_eq!(kind_after(&[], false), (None, 1));
        assert_eq!(kind_after(&["slack"], true), (Some("webhook"), 1));
    }
}
