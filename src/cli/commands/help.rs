//! `lifeboat help`: the help of a command, or the global options.

use clap::Args as _;
use config::global::GlobalArgs;
use context::Context;
use context::exit::{CommandResult, Failure};
use engine::text::style::Style;
use support::schema::diagnostic::closest_match;

use crate::cli::other_tools;

/// Show the help of a command, or the options that every command has
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat help": "List the commands.",
    "lifeboat help key add": "Show the options of one command, as `lifeboat key add --help` does.",
    "lifeboat help options": "Show the options that every command takes.",
})]
pub struct Args {
    /// The command, or `options`
    #[arg(value_name = "COMMAND")]
    pub command: Vec<String>,
}

pub(crate) fn run(args: &Args, context: &Context, parser: clap::Command) -> CommandResult {
    let mut command = match args.command.as_slice() {
        [word] if word == "options" => global_options_command(),
        words => find(words, parser)?,
    };
    let help = command.render_long_help();
    let is_plain = context.output.style == Style::default();
    let help = if is_plain { help.to_string() } else { help.ansi().to_string() };
    context.output.text(&help)
}

/// A pseudo-command that has only the global options.
fn global_options_command() -> clap::Command {
    GlobalArgs::augment_args(clap::Command::new("lifeboat"))
        .about("Options that every command takes, before or after its name")
        .override_usage("lifeboat [OPTIONS] COMMAND")
        .disable_help_flag(true)
        .max_term_width(100)
}

fn find(words: &[String], mut command: clap::Command) -> Result<clap::Command, Failure> {
    command.build();
    for word in words {
        let Some(next) = command.find_subcommand(word) else {
            let names = command.get_subcommands().map(clap::Command::get_name);
            let suggestion = closest_match(word, names).map(|name| format!("did you mean `{name}`? "));
            let default_hint = format!("{}`lifeboat help` lists them", suggestion.unwrap_or_default());
            let input = words.join(" ");
            let hint = other_tools::suggestion(&input).map_or(default_hint, str::to_owned);
            return Err(Failure::usage(format!("there is no command `{input}`")).hint(hint));
        };
        command = next.clone();
    }
    Ok(command)
}
