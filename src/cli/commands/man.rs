//! `lifeboat man`: prints a manual page, or writes all of them.

use std::path::{Path, PathBuf};

use context::Context;
use context::exit::{CommandOutcome, CommandResult, Failure};
use engine::base::error_kind::ErrorKind;
use engine::text::escape;
use recovery::drill::tool_less::RESTORE_SCRIPT;
use support::schema::diagnostic::closest_match;

use crate::cli::guides::{GUIDES, overview};
use crate::cli::manual::{self, ManPage};
use crate::cli::plain_manual::to_plain_text;

/// The specification of the repository format. It is printed verbatim, for authors of other readers.
const FORMAT_SPEC: &str = include_str!("../../../docs/FORMAT.md");

/// Print a manual page, or write all of them
///
/// Prints a manual page or a guide as text, or writes all pages to a directory. It needs no other program:
/// in a disaster there may be neither `man` nor the internet.
///
/// `format` is the specification of the repository format, in Markdown.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat man disaster": "Read what to do first when everything is lost.",
    "lifeboat man backup --roff | man -l -": "Read the page of one command with man(1).",
    "lifeboat man --directory /usr/local/share/man": "Install all pages, each into its section.",
    "lifeboat man restore.py > restore.py": "Keep the script that restores without Lifeboat.",
})]
pub struct Args {
    /// A guide such as `disaster`, a command such as `backup` or `key add`, or a file such as `lifeboat.toml`
    #[arg(value_name = "PAGE", long_help = format!("A command such as `key add`, a file such as `lifeboat.toml`, or a guide\n\n{}", overview()))]
    pub page: Vec<String>,

    /// Print the page in the format of man(1)
    #[arg(long, conflicts_with = "directory")]
    pub roff: bool,

    /// Write all pages below this directory, as man1/lifeboat.1 and so on
    #[arg(long, short, value_name = "DIR", conflicts_with = "page")]
    pub directory: Option<PathBuf>,
}

/// `root` is the top-level clap command.
pub(crate) fn run(args: &Args, context: &Context, root: clap::Command) -> CommandResult {
    let pages = manual::pages(root);
    match &args.directory {
        Some(directory) => install(directory, &pages),
        None => print(&args.page, args.roff, &pages, context),
    }
}

fn print(words: &[String], wants_roff: bool, pages: &[ManPage], context: &Context) -> CommandResult {
    let page_name = words.join("-");
    if page_name == "restore.py" {
        return context.output.text(RESTORE_SCRIPT);
    }
    let page_name = page_name.strip_prefix("lifeboat-").unwrap_or(&page_name);
    if page_name.trim_end_matches(".md").eq_ignore_ascii_case("format") {
        return if wants_roff {
            Err(Failure::usage("the specification of the format is Markdown").hint("omit --roff"))
        } else {
            context.output.text(FORMAT_SPEC)
        };
    }
    let page = pages.iter().find(|page| {
        let name = page.name.as_str();
        name == page_name
            || name.strip_prefix("lifeboat-") == Some(page_name)
            || (page_name.is_empty() && name == "lifeboat")
    });
    let Some(page) = page else {
        let names = pages.iter().map(|page| page.name.trim_start_matches("lifeboat-")).chain(["format"]);
        let failure = Failure::usage(format!("there is no manual page `{page_name}`"));
        return Err(failure.hint(match closest_match(page_name, names) {
            Some(name) => format!("did you mean `{name}`?"),
            None => {
                let guides: Vec<&str> = GUIDES.iter().map(|guide| guide.name).collect();
                format!("`lifeboat help` lists the commands; the guides are {}", guides.join(", "))
            }
        }));
    };
    if wants_roff {
        context.output.text(&page.roff)?;
    } else {
        let width = context.output.width.unwrap_or(100).min(100);
        context.output.text(&to_plain_text(&page.roff, width))?;
    }
    Ok(CommandOutcome::Done)
}

fn install(directory: &Path, pages: &[ManPage]) -> CommandResult {
    for page in pages {
        let section = directory.join(format!("man{}", page.section));
        let path = section.join(page.file_name());
        let written = std::fs::create_dir_all(&section).and_then(|()| std::fs::write(&path, &page.roff));
        written.map_err(|error| {
            Failure::new(ErrorKind::Failed, format!("cannot write {}: {error}", escape::path(&path)))
        })?;
    }
    Ok(CommandOutcome::Done)
}
