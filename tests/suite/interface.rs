//! Compatibility: the interface of every release (fixtures/releases/*/interface.txt) still exists. The lists may only
//! grow.
//!
//! The program's own list comes from the definitions that parse the command line and check the files. For
//! JSON it comes from the manual, which `generated` compares with real documents.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;

use clap::CommandFactory as _;
use config::deprecated::{DEPRECATED, SettingScope};
use config::environment::VARIABLES;
use config::model::Settings;
use engine::base::error_kind::ErrorKind;
use engine::store::s3::options::{OPTIONS, S3Options};
use lifeboat::cli::args::Cli;
use lifeboat::cli::manual;
use support::schema::{SchemaField, ValueKind};

use crate::generated::documents;
use crate::releases::releases;

type List = BTreeSet<String>;

fn commands(command: &clap::Command, path: &str, list: &mut List) {
    list.insert(format!("command {path}"));
    for arg in command.get_arguments() {
        let long = arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default());
        let short = arg.get_short().map(|letter| format!("-{letter}"));
        for flag in long.map(|name| format!("--{name}")).chain(short) {
            list.insert(format!("option {path} {flag}"));
            for value in arg.get_possible_values() {
                list.extend(
                    value.get_name_and_aliases().map(|word| format!("option {path} {flag} = {word}")),
                );
            }
        }
    }
    for below in command.get_subcommands() {
        for name in below.get_all_aliases().chain([below.get_name()]) {
            commands(below, &format!("{path} {name}"), list);
        }
    }
}

/// Lists the keys below `path`. Those of one kind of table are listed with and without the kind.
fn keys(fields: &[SchemaField], path: &str, list: &mut List) {
    for field in fields {
        let key = format!("{path}{}", field.name);
        list.insert(key.clone());
        match field.kind {
            ValueKind::Table(below)
            | ValueKind::List(below)
            | ValueKind::Rules(below)
            | ValueKind::Named(below) => {
                keys(below, &format!("{key}."), list);
            }
            ValueKind::Word(words) | ValueKind::Words(words) => {
                list.extend(words.iter().map(|word| format!("{key} = {word}")));
            }
            ValueKind::Variant(variants) => {
                let common: Vec<SchemaField> =
                    fields.iter().filter(|one| one.name != field.name).copied().collect();
                for variant in variants {
                    let words = variant.deprecated_word.into_iter().chain([variant.word]);
                    list.extend(words.map(|word| format!("{key} = {word}")));
                    keys(&variant.fields.concat(), path, list);
                    let path = format!("{}({}).", path.trim_end_matches('.'), variant.word);
                    keys(&[variant.fields.concat(), common.clone()].concat(), &path, list);
                }
            }
            _ => {}
        }
    }
}

/// The names in the metric tables. They are the only strings of that shape that are followed by a sentence.
fn metrics() -> impl Iterator<Item = String> {
    let parts: Vec<&str> =
        include_str!("../../src/monitoring/health/monitor/prometheus.rs").split('"').collect();
    let is_name = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_lowercase() || b == b'_');
    let named = parts
        .windows(3)
        .filter(|three| is_name(three[0]) && three[1].trim() == "," && three[2].ends_with('.'));
    named.map(|three| format!("metric lifeboat_{}", three[0])).collect::<Vec<_>>().into_iter()
}

fn interface() -> List {
    let mut list = List::new();
    let mut command = Cli::command();
    command.build();
    commands(&command, "lifeboat", &mut list);
    keys(Settings::KEYS, "configuration ", &mut list);
    keys(recovery::plan::file::schema::FILE, "plan ", &mut list);
    keys(recovery::runbook::schema::FILE, "runbook ", &mut list);
    list.extend(
        VARIABLES.iter().flat_map(|(names, _)| names.split(", ")).map(|name| format!("variable {name}")),
    );
    list.extend(
        ErrorKind::ALL.iter().map(|kind| kind.exit_status()).chain([0]).map(|code| format!("status {code}")),
    );
    for (schema, fields) in documents() {
        list.insert(format!("json {schema}"));
        list.extend(fields.iter().map(|field| format!("json {schema} {field}")));
    }
    list.extend(OPTIONS.iter().map(|(name, _)| format!("url {name}")));
    list.extend(metrics());
    list
}

/// Whether a URL may have this option, as in `sse` or `checksum = crc32c`.
fn takes_option(option: &str) -> bool {
    let (name, value) = option.split_once(" = ").map_or((option, None), |(name, value)| (name, Some(value)));
    let values = value
        .map_or(vec!["1m", "true", "http://host", "AES256", "off", "server", "governance"], |one| vec![one]);
    let needed = match name {
        "sse-kms-key" => "&sse=aws:kms",
        "lock-for" | "lock-renew" => "&lock=governance",
        _ => "",
    };
    let parses = |value: &str| S3Options::parse(&format!("bucket?{name}={value}{needed}")).is_ok();
    values.into_iter().chain(value.is_none().then_some("7d")).any(parses)
}

#[test]
fn the_interface_of_every_release_still_exists() {
    let offered = interface();
    if let Some(path) = std::env::var_os("LIFEBOAT_INTERFACE") {
        let mut file = fs::File::create_new(path).unwrap();
        offered.iter().for_each(|line| writeln!(file, "{line}").unwrap());
    }
    for release in releases() {
        let promised = fs::read_to_string(release.join("interface.txt")).unwrap();
        assert!(promised.lines().count() > 1000, "the list of {} is not whole", release.display());
        let is_kept =
            |line: &&str| line.strip_prefix("url ").map_or_else(|| offered.contains(*line), takes_option);
        let gone: Vec<&str> = promised.lines().filter(|line| !is_kept(line)).collect();
        assert!(gone.is_empty(), "gone since {}: {gone:#?}", release.display());
    }
}

#[test]
fn deprecated_spellings_are_accepted_and_hidden() {
    let (offered, pages) = (interface(), manual::pages(Cli::command()));
    let page = |name: &str| pages.iter().find(|page| page.file_name() == name);
    let has = |name: &str, word: &str| page(name).unwrap().roff.replace("\\-", "-").contains(word);
    for (place, spelling, _) in DEPRECATED {
        let key = |table: &str| {
            let shown = format!("\\fB{}{spelling}\\fR", table.split_once('.').map_or("", |(_, below)| below));
            // [objectives] has a key of the same name.
            let is_shown = has("lifeboat.toml.5", &shown) && *spelling != "check_every";
            (format!("configuration {table}{spelling}"), is_shown)
        };
        let (line, is_shown) = match (place, spelling.split_once(" --")) {
            (SettingScope::CommandLine, None) => {
                let name = format!("lifeboat-{}.1", spelling.replace(' ', "-"));
                (format!("command lifeboat {spelling}"), page(&name).is_some())
            }
            (SettingScope::CommandLine, Some((command, option))) => {
                let name = format!("lifeboat-{}.1", command.replace(' ', "-"));
                let line = format!("option lifeboat {command} --{}", option.replace(' ', " = "));
                (line, has(&name, option.split_once(' ').map_or(&format!("--{option}"), |(_, value)| value)))
            }
            (SettingScope::PlanFile, _) => (
                format!("plan {spelling}"),
                has("lifeboat-plan-file.5", spelling.rsplit(' ').next().unwrap()),
            ),
            (SettingScope::Job, _) => key("job."),
            (SettingScope::Repository, _) => key("repository."),
            (SettingScope::Bucket, _) => key("repository.s3."),
            (SettingScope::Notify, _) => key("notify."),
        };
        assert!(offered.contains(&line), "{line} is not accepted");
        assert!(!is_shown, "{line} is in the manual");
    }
}
