//! Every command and every kind of step either has a case, or is classed in `classes.toml` as needing none.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path};
use std::sync::LazyLock;

use clap::CommandFactory as _;
use lifeboat::cli::args::Cli;
use serde::Deserialize;
use support::schema::{SchemaField, ValueKind};

use super::cases::{self, Case, CaseFile};

/// A command with one of these options writes to a place that the user names, or destroys something.
const CHANGING_OPTIONS: [&str; 9] =
    ["output", "directory", "textfile", "save-record", "target", "force", "yes", "replace", "delete"];

static COMMAND_LINE: LazyLock<clap::Command> = LazyLock::new(Cli::command);

/// `classes.toml` explains the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Classes {
    reading: BTreeSet<String>,
    recording: BTreeSet<String>,
    changing_elsewhere: BTreeMap<String, String>,
    endless: BTreeSet<String>,
    confined_by: BTreeMap<String, Vec<String>>,
}

impl Classes {
    pub fn read() -> Self {
        toml::from_str(&fs::read_to_string(cases::directory().join("classes.toml")).unwrap()).unwrap()
    }

    pub fn only_reads(&self, words: &[String]) -> bool {
        command_name(words).is_some_and(|name| self.reading.contains(&name))
    }

    /// A hinted command, with the options that keep it in the scene. `None` if it is prose, has a placeholder, never ends,
    /// or would reach outside `root`.
    pub fn confine(&self, mut words: Vec<String>, root: &Path) -> Option<Vec<String>> {
        let name = command_name(&words)?;
        let is_placeholder =
            |word: &str| word.len() > 2 && word.bytes().all(|byte| byte.is_ascii_uppercase());
        let is_outside = |word: &str| {
            let path = Path::new(word.rsplit('=').next().unwrap_or(word));
            let climbs = path.components().any(|part| part == Component::ParentDir);
            climbs || word.contains("://") || (path.is_absolute() && !path.starts_with(root))
        };
        let is_excluded = self.endless.contains(&name) || self.changing_elsewhere.contains_key(&name);
        if is_excluded || words.iter().any(|word| is_placeholder(word) || is_outside(word)) {
            return None;
        }
        let options = self.confined_by.get(&name).filter(|options| !words.contains(&options[0]));
        words.extend(options.into_iter().flatten().cloned());
        Some(words)
    }
}

/// Such as `key add`; `None` if the parser refuses the arguments.
fn command_name(words: &[String]) -> Option<String> {
    let arguments = std::iter::once("lifeboat").chain(words.iter().map(String::as_str));
    let matches = COMMAND_LINE.clone().try_get_matches_from(arguments).ok()?;
    let levels = std::iter::successors(matches.subcommand(), |(_, below)| below.subcommand());
    Some(Vec::from_iter(levels.map(|(name, _)| name)).join(" "))
}

/// Collects each command below `parent` that can be run, also the hidden ones, with whether it has a changing option.
fn commands(parent: &clap::Command, prefix: &str, found: &mut BTreeMap<String, bool>) {
    for command in parent.get_subcommands() {
        let name = format!("{prefix}{}", command.get_name());
        commands(command, &format!("{name} "), found);
        if !command.is_subcommand_required_set() {
            let mut options = command.get_arguments().filter_map(clap::Arg::get_long);
            found.insert(name, options.any(|option| CHANGING_OPTIONS.contains(&option)));
        }
    }
}

/// The kinds that the tables called `table` can have, each as `TABLE KIND`.
fn kinds(file: &[SchemaField], table: &str) -> Vec<String> {
    let kind_of = |fields: &[SchemaField], name| fields.iter().find(|field| field.name == name).unwrap().kind;
    let (ValueKind::List(keys) | ValueKind::Named(keys) | ValueKind::Table(keys)) = kind_of(file, table)
    else {
        panic!("{table} is no table")
    };
    let ValueKind::Variant(variants) = kind_of(keys, "kind") else { panic!("{table} has no kinds") };
    variants.iter().map(|variant| format!("{table} {}", variant.word)).collect()
}

/// The command and the kinds that `case` runs.
fn exercised_by(case: &Case) -> Vec<String> {
    let command = command_name(&case.words(Path::new("/scene")));
    let mut names = vec![command.unwrap_or_else(|| panic!("{} is no valid command", case.name()))];
    let parse = |text: &String| toml::from_str::<serde_json::Value>(text).unwrap();
    let name = |table: &str, keys: &serde_json::Value| format!("{table} {}", keys["kind"].as_str().unwrap());
    names.extend(case.step.as_ref().map(|step| name("step", &parse(step))));
    if let Some(plan) = case.plan.as_ref().map(parse) {
        names.push(name("target", &plan["target"]));
        names.extend(plan["component"].as_object().unwrap().values().map(|keys| name("component", keys)));
    }
    names
}

#[test]
fn every_command_and_kind_of_step_is_classed_and_those_that_change_data_have_a_case() {
    let mut defined = BTreeMap::new();
    commands(&COMMAND_LINE, "", &mut defined);
    let (runbook, plan) = (recovery::runbook::schema::FILE, recovery::plan::file::schema::FILE);
    let kinds = [kinds(runbook, "step"), kinds(plan, "component"), kinds(plan, "target")];
    defined.extend(kinds.concat().into_iter().map(|name| (name, false)));

    let classes = Classes::read();
    let cases = cases::FILES.into_iter().flat_map(|name| CaseFile::read(name).cases);
    let changing: BTreeSet<String> = cases.flat_map(|case| exercised_by(&case)).collect();
    let elsewhere: BTreeSet<String> = classes.changing_elsewhere.keys().cloned().collect();
    let all = [&classes.reading, &classes.recording, &changing, &elsewhere];

    let mut complaints = Vec::new();
    for (name, has_changing_option) in &defined {
        match all.map(|class| class.contains(name)) {
            [false, false, false, false] => complaints.push(format!("{name} has neither a class nor a case")),
            [true, false, false, false] | [false, true, false, false] if *has_changing_option => {
                complaints.push(format!("{name} has an option that changes data, so it needs a case"));
            }
            found if found.iter().filter(|is_in| **is_in).count() > 1 => {
                complaints.push(format!("{name} is in several classes"));
            }
            _ => {}
        }
    }
    let listed = all.into_iter().flatten().chain(&classes.endless).chain(classes.confined_by.keys());
    complaints.extend(
        listed.filter(|name| !defined.contains_key(*name)).map(|name| format!("{name} does not exist")),
    );
    for module in classes.changing_elsewhere.values() {
        if !cases::directory().with_file_name(format!("{module}.rs")).exists() {
            complaints.push(format!("there are no tests called {module}"));
        }
    }
    assert!(complaints.is_empty(), "see tests/suite/only_copy/classes.toml: {complaints:#?}");
}
