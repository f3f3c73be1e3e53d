//! Parses a runbook, and finds every syntax error.
//!
//! Parsing continues after an error, so that all of them are reported at once. `lint` finds other errors, such as
//! missing names, cycles and unencrypted secrets.

mod migrate;
mod reader;
mod step;

use std::collections::BTreeMap;

use engine::base::duration;
use monitoring::notify::model::SecretSource;
use serde_json::Value as Json;
use support::schema::check::{TomlKey, TomlValue, listed_tables, parse};
use support::schema::diagnostic::Diagnostic;
use support::schema::values::integer;
use toml::de::DeValue;

use crate::runbook::expr::{TextTemplate, is_name};
use crate::runbook::model::{InputKind, NamedValue, Phase, Runbook, RunbookInput};
use crate::runbook::read::reader::{TableReader, entry_template};
use crate::runbook::schema::{FILE, SCHEMA_1};

/// Maximum size of a runbook file, in bytes.
pub const FILE_MAX_BYTES: u64 = 1 << 20;
/// Maximum steps in one runbook, including those inside `parallel` steps.
const STEPS_MAX: usize = 1000;

/// Parses every runbook in `texts`, keyed by name, ignoring errors.
pub fn read_all(texts: &BTreeMap<String, String>) -> BTreeMap<String, Runbook> {
    texts.iter().map(|(name, text)| (name.clone(), read(name, text).0)).collect()
}

/// Parses as much of `source` as possible, and returns the runbook with its diagnostics.
pub fn read(name: &str, source: &str) -> (Runbook, Vec<Diagnostic>) {
    let (document, mut diagnostics) = parse(source, FILE);
    let file = TableReader { table: document.get_ref(), span: 0..0, label: "the runbook".into() };
    let mut runbook = Runbook {
        name: name.to_owned(),
        title: file.string("title").unwrap_or_default(),
        description: file.string("description").unwrap_or_default(),
        owner: file.string("owner"),
        rto: file.duration("rto"),
        rpo: file.duration("rpo"),
        variables: templates(&file, "variables", &mut diagnostics),
        outputs: templates(&file, "outputs", &mut diagnostics),
        ..Runbook::default()
    };
    for (key, value) in file.entries("inputs") {
        runbook.inputs.extend(read_input(key, value, &mut diagnostics));
    }
    for (key, value) in file.entries("secrets") {
        runbook.secrets.extend(read_secret(key, value, &mut diagnostics));
    }
    runbook.steps = step::read_steps(&file, Phase::Activation, 0, &mut diagnostics);
    let excess_span = runbook.all_steps().get(STEPS_MAX).map(|step| step.span.clone());
    if let Some(span) = excess_span {
        diagnostics = vec![Diagnostic::at(span, format!("a runbook may have at most {STEPS_MAX} steps"))];
        runbook.steps.clear();
    }
    if listed_tables(file.get("step")).is_empty() {
        diagnostics.push(Diagnostic::at(0..0, "the runbook has no steps").expected("at least one [[step]]"));
    }
    if file.string("schema").as_deref() == Some(SCHEMA_1) {
        migrate::migrate_schema_1(&mut runbook);
    }
    (runbook, diagnostics)
}

fn templates(
    table: &TableReader<'_, '_>,
    key: &'static str,
    diagnostics: &mut Vec<Diagnostic>,
) -> Vec<NamedValue<TextTemplate>> {
    let entries = table.entries(key).into_iter();
    entries.filter_map(|(key, value)| named(key, entry_template(value)?, diagnostics)).collect()
}

/// Pairs `value` with the name `key`, or reports an error if expressions cannot use that name.
fn named<T>(key: &TomlKey<'_>, value: T, diagnostics: &mut Vec<Diagnostic>) -> Option<NamedValue<T>> {
    let name = key.get_ref().to_string();
    if is_name(&name) {
        return Some(NamedValue { name, span: key.span(), value });
    }
    let diagnostic =
        Diagnostic::at(key.span(), format!("the name `{name}` cannot be used in templates or conditions"));
    diagnostics.push(diagnostic.expected("letters a-z, digits and _, beginning with a letter"));
    None
}

fn read_input(
    key: &TomlKey<'_>,
    value: &TomlValue<'_>,
    diagnostics: &mut Vec<Diagnostic>,
) -> Option<NamedValue<RunbookInput>> {
    let label = format!("[inputs.{}]", key.get_ref());
    let table = TableReader { table: value.get_ref().as_table()?, span: key.span(), label };
    let choices = table.spanned_strings("choices").into_iter().map(|choice| choice.name).collect();
    let kind = match table.string("type").as_deref() {
        Some("integer") => InputKind::Integer,
        Some("boolean") => InputKind::Boolean,
        Some("path") => InputKind::Path,
        Some("duration") => InputKind::Duration,
        Some("choice") => InputKind::Choice(choices),
        _ => InputKind::Text,
    };
    if matches!(&kind, InputKind::Choice(choices) if choices.is_empty()) {
        diagnostics.push(Diagnostic::at(key.span(), format!("{} lacks the key `choices`", table.label)));
    }
    let default = table.get("default").and_then(|value| {
        let parsed = match value.get_ref() {
            DeValue::Boolean(flag) => Some(Json::from(*flag)),
            DeValue::String(text) => Some(Json::from(text.as_ref())),
            number => integer(number).map(Json::from),
        };
        let validated = parsed.ok_or("it has the wrong type".to_owned()).and_then(|read| kind.validate(read));
        validated
            .map_err(|why| {
                let message = format!("`default` of {}: {why}", table.label);
                diagnostics.push(Diagnostic::at(value.span(), message).expected(kind.expected()));
            })
            .ok()
    });
    let help = table.string("description").unwrap_or_default();
    named(key, RunbookInput { kind, default, help }, diagnostics)
}

fn read_secret(
    key: &TomlKey<'_>,
    value: &TomlValue<'_>,
    diagnostics: &mut Vec<Diagnostic>,
) -> Option<NamedValue<SecretSource>> {
    let table = TableReader { table: value.get_ref().as_table()?, span: key.span(), label: String::new() };
    let program: Vec<String> = table.spanned_strings("command").into_iter().map(|word| word.name).collect();
    let sources = [
        table.string("file").map(|path| SecretSource::File(path.into())),
        table.string("variable").map(SecretSource::Variable),
        table.string("credential").map(SecretSource::Credential),
        (!program.is_empty()).then_some(SecretSource::Program(program)),
    ];
    let mut sources = sources.into_iter().flatten();
    match (sources.next(), sources.next()) {
        (Some(source), None) => named(key, source, diagnostics),
        _ => {
            let message =
                format!("[secrets.{}] needs one of file, variable, command, credential", key.get_ref());
            diagnostics.push(Diagnostic::at(key.span(), message));
            None
        }
    }
}

impl InputKind {
    /// The names of all types.
    pub(crate) const NAMES: &'static [&'static str] =
        &["text", "integer", "boolean", "path", "duration", "choice"];

    /// A description of the type.
    pub fn expected(&self) -> String {
        match self {
            InputKind::Text => "a single line of text".into(),
            InputKind::Integer => "a whole number".into(),
            InputKind::Boolean => "true or false".into(),
            InputKind::Path => "an absolute path".into(),
            InputKind::Duration => "a duration such as 90s or 1h30m".into(),
            InputKind::Choice(choices) => format!("one of {}", choices.join(", ")),
        }
    }

    /// Parses user input as this type.
    pub fn parse(&self, text: &str) -> Result<Json, String> {
        let value = match self {
            InputKind::Integer => text.trim().parse::<i64>().map(Json::from).ok(),
            InputKind::Boolean => match text.trim() {
                "true" | "yes" => Some(Json::from(true)),
                "false" | "no" => Some(Json::from(false)),
                _ => None,
            },
            _ => Some(Json::from(text)),
        };
        value
            .ok_or_else(|| format!("\"{text}\" is not {}", self.expected()))
            .and_then(|value| self.validate(value))
    }

    /// Returns the value if it has this type.
    fn validate(&self, value: Json) -> Result<Json, String> {
        let is_valid = match (self, &value) {
            (InputKind::Integer, Json::Number(number)) => number.is_i64(),
            (InputKind::Boolean, Json::Bool(_)) => true,
            (InputKind::Text, Json::String(text)) => !text.chars().any(char::is_control),
            (InputKind::Path, Json::String(text)) => {
                text.starts_with('/') && !text.chars().any(char::is_control)
            }
            (InputKind::Duration, Json::String(text)) => duration::parse(text).is_ok(),
            (InputKind::Choice(choices), Json::String(text)) => choices.contains(text),
            _ => false,
        };
        if is_valid { Ok(value) } else { Err(format!("{value} is not {}", self.expected())) }
    }
}

#[cfg(test)]
mod tests;
