//! `lifeboat completions`: prints a shell's completions.

use clap::ValueEnum;
use clap_complete::Shell;
use context::Context;
use context::exit::CommandResult;

/// Print a shell's completions
///
/// Prints the completions of one shell; save them where that shell looks for them.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat completions bash > /etc/bash_completion.d/lifeboat": "Install bash completions for all users.",
    "lifeboat completions fish > ~/.config/fish/completions/lifeboat.fish": "Install fish completions.",
})]
pub struct Args {
    /// The shell
    #[arg(value_name = "SHELL", value_enum)]
    pub shell: Shell,
}

/// `root` is the top-level clap command.
pub(crate) fn run(args: &Args, context: &Context, mut root: clap::Command) -> CommandResult {
    let script = script(args.shell, &mut root);
    context.output.write(|out| out.write_all(&script))
}

/// The completion script for every shell, with the file name that shell expects.
pub fn files(mut root: clap::Command) -> Vec<(String, Vec<u8>)> {
    let name = |shell| match shell {
        Shell::Zsh => "_lifeboat".to_owned(),
        Shell::PowerShell => "_lifeboat.ps1".to_owned(),
        Shell::Elvish => "lifeboat.elv".to_owned(),
        other => format!("lifeboat.{other}"),
    };
    Shell::value_variants().iter().map(|shell| (name(*shell), script(*shell, &mut root))).collect()
}

fn script(shell: Shell, root: &mut clap::Command) -> Vec<u8> {
    let mut script = Vec::new();
    clap_complete::generate(shell, root, "lifeboat", &mut script);
    script
}
