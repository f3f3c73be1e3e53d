//! `lifeboat ci`: generates CI pipelines that rehearse a restore and report it like any other test.
//!
//! Every CI system runs the same two scripts; only the surrounding template differs.

use clap::ValueEnum;
use context::Context;
use context::exit::CommandResult;

const FETCH_SCRIPT: &str = include_str!("ci/fetch.sh");
const DRILL_SCRIPT: &str = include_str!("ci/drill.sh");
const SETTINGS: &str = include_str!("ci/settings.txt");

/// Commands for pipelines.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum CiCommand {
    /// Print a pipeline that restores the newest snapshots and compares them
    ///
    /// The pipeline exits with the status of `lifeboat drill` and saves the report, also as test results if the CI
    /// system supports them. Its first lines list the variables and secrets it needs, and where to set them.
    /// The pipeline downloads Lifeboat from a URL that you provide: upload a copy of this binary there.
    #[command(after_help = examples! {
        "lifeboat ci init github > .github/workflows/drill.yml":
            "A workflow that rehearses a restore every Monday.",
        "lifeboat ci init jenkins > Jenkinsfile": "The same for Jenkins.",
    })]
    Init {
        #[arg(help = "The CI system")]
        system: CiSystem,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum CiSystem {
    Jenkins,
    Travis,
    Circleci,
    Github,
    Gitlab,
}

pub(crate) fn run(command: &CiCommand, context: &Context) -> CommandResult {
    let CiCommand::Init { system } = command;
    let template = match system {
        CiSystem::Jenkins => include_str!("ci/Jenkinsfile"),
        CiSystem::Travis => include_str!("ci/travis.yml"),
        CiSystem::Circleci => include_str!("ci/circleci.yml"),
        CiSystem::Github => include_str!("ci/github.yml"),
        CiSystem::Gitlab => include_str!("ci/gitlab.yml"),
    };
    let lines = template.lines().map(|line| {
        let substitutions = [("{settings}", SETTINGS), ("{fetch}", FETCH_SCRIPT), ("{drill}", DRILL_SCRIPT)];
        match substitutions.iter().find_map(|(mark, part)| Some((line.strip_suffix(mark)?, part))) {
            Some((indent, part)) => part.lines().map(|line| format!("{indent}{line}\n")).collect(),
            None => format!("{line}\n"),
        }
    });
    context.output.text(&lines.collect::<String>())
}
