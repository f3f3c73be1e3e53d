//! Manual pages for hand-written files: Markdown text plus the keys from the validation schemas.

use clap_mangen::roff::{Roff, bold, roman};
use config::model::Settings;
use recovery::plan::file::schema::FILE as PLAN_FILE;
use recovery::runbook::schema::FILE as RUNBOOK;
use support::schema::{SchemaField, ValueKind};

use crate::cli::guides;

/// Each page's name, Markdown text and schema.
const PAGES: [(&str, &str, &[SchemaField]); 3] = [
    ("lifeboat.toml", include_str!("../../docs/lifeboat.toml.md"), Settings::KEYS),
    ("lifeboat-plan-file", include_str!("../../docs/lifeboat-plan-file.md"), PLAN_FILE),
    ("lifeboat-runbook-file", include_str!("../../docs/lifeboat-runbook-file.md"), RUNBOOK),
];

/// Names and bodies of the pages.
pub(crate) fn pages() -> impl Iterator<Item = (&'static str, String)> {
    PAGES.iter().map(|(name, markdown, keys)| {
        (*name, guides::roff(markdown).replace(".PP\n{{keys}}\n", &all_keys(keys).render()))
    })
}

fn all_keys(keys: &[SchemaField]) -> Roff {
    let mut roff = Roff::new();
    let (tables, plain): (Vec<SchemaField>, Vec<SchemaField>) =
        keys.iter().copied().partition(|field| keys_of(field.kind).is_some());
    if !plain.is_empty() {
        write_section("THE FILE", "", &plain, &mut roff);
    }
    for field in tables {
        write_section(&header("", &field), field.help, keys_of(field.kind).unwrap_or_default(), &mut roff);
    }
    roff
}

fn keys_of(kind: ValueKind) -> Option<&'static [SchemaField]> {
    match kind {
        ValueKind::Table(fields)
        | ValueKind::List(fields)
        | ValueKind::Rules(fields)
        | ValueKind::Named(fields) => Some(fields),
        _ => None,
    }
}

fn header(path: &str, field: &SchemaField) -> String {
    match field.kind {
        ValueKind::Named(_) => format!("[{path}{}.NAME]", field.name),
        ValueKind::List(_) => format!("[[{path}{}]]", field.name),
        _ => format!("[{path}{}]", field.name),
    }
}

/// Writes a section listing every key. Tables whose keys depend on their type get their own sections.
fn write_section(title: &str, help: &str, fields: &[SchemaField], roff: &mut Roff) {
    roff.control("SH", [title]);
    if !help.is_empty() {
        roff.text([roman(help)]);
    }
    fields.iter().for_each(|field| write_entry(field, "", roff));
    for field in fields {
        if let ValueKind::Variant(variants) = field.kind {
            for variant in variants.iter().filter(|variant| !variant.fields.is_empty()) {
                let title = format!("{title}, {} {}", field.name, variant.word);
                write_section(&title, variant.help, &variant.fields.concat(), roff);
            }
        } else if let Some(keys) = keys_of(field.kind).filter(|keys| has_variants(keys)) {
            let path = format!("{}.", title.trim_matches(['[', ']']));
            write_section(&header(&path, field), field.help, keys, roff);
        }
    }
}

fn has_variants(fields: &[SchemaField]) -> bool {
    fields.iter().any(|field| matches!(field.kind, ValueKind::Variant(_)))
}

/// Writes one key and, if it is a table, its nested keys.
fn write_entry(field: &SchemaField, path: &str, roff: &mut Roff) {
    if field.is_deprecated {
        return;
    }
    let name = format!("{path}{}", field.name);
    let required = if field.is_required { " Required." } else { "" };
    let help = field.help;
    roff.control("TP", []).text([bold(name.as_str())]);
    match keys_of(field.kind) {
        Some(keys) => {
            roff.text([roman(format!("{help}{required}"))]);
            if !has_variants(keys) {
                keys.iter().for_each(|below| write_entry(below, &format!("{name}."), roff));
            }
        }
        None => {
            roff.text([roman(format!("{help} Takes {}.{required}", field.kind.expected()))]);
        }
    }
}

#[cfg(test)]
mod tests {
    use recovery::runbook::lint::{LintContext, lint};

    use super::PAGES;

    #[test]
    fn the_examples_have_no_mistakes() {
        let [configuration, plan, runbook] = PAGES.map(|(_, markdown, _)| {
            let (_, example) = markdown.split_once("```toml\n").unwrap();
            example.strip_suffix("```\n").unwrap()
        });
        let settings = config::check::check(configuration);
        assert_eq!(settings.unwrap_or_else(|mistakes| panic!("{mistakes:#?}")).job.len(), 2);
        let plan = recovery::plan::file::check::check(plan);
        plan.unwrap_or_else(|mistakes| panic!("{mistakes:#?}"));
        assert_eq!(lint("shop", runbook, &LintContext::default()).1, []);
    }
}
