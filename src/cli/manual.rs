//! The manual: one page per command, and one per file format, rendered from the definitions.
//!
//! Nothing is written twice: options and descriptions come from clap, EXIT STATUS from the kinds of errors,
//! ENVIRONMENT from the list of variables, and the pages about files from the tables that check them. Pages
//! have no date, so that the same source always gives the same bytes.

use std::io;

use clap_mangen::Man;
use clap_mangen::roff::{Roff, bold, italic, roman};
use config::SYSTEM_FILE;
use config::environment::VARIABLES;
use config::global::GLOBAL_HEADING;
use engine::base::error_kind::ErrorKind;

use crate::cli::guides::{GUIDES, roff};
use crate::cli::manual_files;

#[derive(Clone, Debug)]
pub struct ManPage {
    /// The page's name, such as `lifeboat-backup`.
    pub name: String,
    pub section: u8,
    pub roff: String,
}

impl ManPage {
    pub fn file_name(&self) -> String {
        format!("{}.{}", self.name, self.section)
    }
}

/// Every page; those of section 1 are about `root` and its commands.
pub fn pages(mut root: clap::Command) -> Vec<ManPage> {
    root.build();
    let mut pages = Vec::new();
    collect(&root, &mut pages);
    pages.extend(manual_files::pages().map(|(name, body)| page(name, 5, &body)));
    pages.extend(
        GUIDES.iter().map(|guide| page(&format!("lifeboat-{}", guide.name), 7, &roff(guide.markdown))),
    );
    pages
}

fn collect(command: &clap::Command, pages: &mut Vec<ManPage>) {
    let name = command.get_display_name().unwrap_or(command.get_name());
    // Writing to memory cannot fail, and the test of the generated pages would catch an incomplete page.
    pages.push(page(name, 1, &render(command, name).unwrap_or_default()));
    visible_subcommands(command).for_each(|command| collect(command, pages));
}

/// The subcommands that are not hidden.
fn visible_subcommands(command: &clap::Command) -> impl Iterator<Item = &clap::Command> {
    command.get_subcommands().filter(|command| !command.is_hide_set())
}

fn render(command: &clap::Command, name: &str) -> io::Result<String> {
    let is_root = name == "lifeboat";
    let has_commands = command.get_subcommands().next().is_some();
    // The global options are described once, on the main page.
    let shown = command.clone().mut_args(|arg| if is_root { arg } else { without_global(arg) });
    let usage = shown.clone().render_usage().to_string();
    let man = Man::new(shown).section("1");
    let mut body = Vec::new();
    man.render_name_section(&mut body)?;
    synopsis(&usage).to_writer(&mut body)?;
    man.render_description_section(&mut body)?;
    man.render_options_section(&mut body)?;
    if has_commands {
        man.render_subcommands_section(&mut body)?;
    }
    let mut roff = Roff::new();
    if !is_root {
        roff.control("SH", ["GLOBAL OPTIONS"]);
        roff.text([roman("Every command also takes the options of "), bold("lifeboat"), roman("(1).")]);
    }
    if let Some(examples) = command.get_after_help() {
        examples_section(&examples.to_string(), &mut roff);
    }
    exit_status_section(&mut roff);
    environment_section(&mut roff);
    files_section(&mut roff);
    see_also(command, is_root, name, &mut roff);
    roff.to_writer(&mut body)?;
    Ok(String::from_utf8_lossy(&body).into_owned())
}

/// Adds the title, and emits the preamble once instead of in every section.
///
/// The title is written here because the library omits an empty date, which moves the following fields.
fn page(name: &str, section: u8, body: &str) -> ManPage {
    const PREAMBLE: &str = ".ie \\n(.g .ds Aq \\(aq\n.el .ds Aq '\n";
    let title = name.to_uppercase();
    let source = concat!("lifeboat ", env!("CARGO_PKG_VERSION"));
    let head = format!("{PREAMBLE}.TH \"{title}\" \"{section}\" \"\" \"{source}\" \"Lifeboat\"\n");
    // Roff is ASCII, so other characters are written as groff code point escapes.
    let escape_char =
        |c: char| if c.is_ascii() { c.to_string() } else { format!("\\[u{:04X}]", u32::from(c)) };
    let roff = head + &body.replace(PREAMBLE, "").chars().map(escape_char).collect::<String>();
    ManPage { name: name.to_owned(), section, roff }
}

fn synopsis(usage: &str) -> Roff {
    let mut roff = Roff::new();
    roff.control("SH", ["SYNOPSIS"]).control("na", []);
    for (index, line) in usage.trim_start_matches("Usage:").lines().enumerate() {
        let (words, rest): (Vec<&str>, Vec<&str>) =
            line.split_whitespace().partition(|word| word.starts_with(|c: char| c.is_ascii_lowercase()));
        if index > 0 {
            roff.control("br", []);
        }
        roff.text([bold(words.join(" ")), roman(" "), roman(rest.join(" "))]);
    }
    roff.control("ad", []);
    roff
}

fn without_global(arg: clap::Arg) -> clap::Arg {
    let is_global = arg.get_help_heading() == Some(GLOBAL_HEADING);
    if is_global { arg.hide(true) } else { arg }
}

/// Converts the help's examples into a list: commands are indented by two, remarks by six.
fn examples_section(examples: &str, roff: &mut Roff) {
    roff.control("SH", ["EXAMPLES"]);
    for line in examples.lines().skip(1) {
        match line.strip_prefix("      ") {
            Some(remark) => roff.text([roman(remark)]),
            None => roff.control("TP", []).text([bold(line.trim_start())]),
        };
    }
}

fn exit_status_section(roff: &mut Roff) {
    roff.control("SH", ["EXIT STATUS"]);
    let rows = ErrorKind::ALL.iter().map(|kind| (kind.exit_status(), kind.description()));
    for (status, meaning) in [(0, "done")].into_iter().chain(rows) {
        roff.control("TP", []).text([bold(status.to_string())]).text([roman(meaning)]);
    }
}

fn environment_section(roff: &mut Roff) {
    roff.control("SH", ["ENVIRONMENT"]);
    roff.text([roman(
        "Options override environment variables, which override the configuration. An empty variable counts as not set.",
    )]);
    for (name, help) in VARIABLES {
        roff.control("TP", []).text([bold(*name)]).text([roman(*help)]);
    }
}

fn files_section(roff: &mut Roff) {
    let rows = [
        ("~/.config/lifeboat/lifeboat.toml", "The configuration of one user."),
        (SYSTEM_FILE, "The system configuration, used if the user has none."),
        ("~/.cache/lifeboat/", "The local index and catalogue. It is rebuilt if it is lost."),
        ("~/.local/state/lifeboat/", "Pinned fingerprints, and journals of restores."),
    ];
    roff.control("SH", ["FILES"]);
    for (path, help) in rows {
        roff.control("TP", []).text([italic(path)]).text([roman(help)]);
    }
}

fn see_also(command: &clap::Command, is_root: bool, name: &str, roff: &mut Roff) {
    let parent = name.strip_suffix(&format!("-{}", command.get_name())).unwrap_or("lifeboat");
    let subcommand_names = visible_subcommands(command).filter_map(|command| command.get_display_name());
    let mut names: Vec<&str> = subcommand_names.collect();
    if !is_root {
        names.insert(0, parent);
    }
    if !names.contains(&"lifeboat") && !is_root {
        names.insert(0, "lifeboat");
    }
    roff.control("SH", ["SEE ALSO"]);
    let mut line = Vec::new();
    for name in names {
        line.extend([bold(name), roman("(1), ")]);
    }
    line.extend([bold("lifeboat.toml"), roman("(5), "), bold("lifeboat-json"), roman("(7)")]);
    roff.text(line);
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::pages;
    use crate::cli::args::Cli;

    #[test]
    fn every_page_has_the_sections_people_look_for() {
        for page in pages(Cli::command()).iter().filter(|page| page.section == 1) {
            let text = &page.roff;
            for section in ["NAME", "SYNOPSIS", "\"EXIT STATUS\"", "ENVIRONMENT", "FILES", "\"SEE ALSO\""] {
                assert!(text.contains(&format!(".SH {section}\n")), "{} lacks {section}", page.name);
            }
        }
    }

    #[test]
    fn see_also_names_pages_that_exist() {
        let pages = pages(Cli::command());
        for page in pages.iter().filter(|page| page.section == 1) {
            let (_, section) = page.roff.rsplit_once("SEE ALSO").unwrap();
            for rest in section.replace("\\-", "-").split("\\fB").skip(1) {
                let (name, _) = rest.split_once("\\fR").unwrap();
                assert!(pages.iter().any(|other| other.name == name), "{} names {name}", page.name);
            }
        }
    }
}
