//! Finds all errors in a file at once, each with its position.
//!
//! Parsing continues after an error, and everything that could be parsed is checked against the schema, so
//! that people correct a file once and not ten times.

use std::collections::BTreeSet;
use std::ops::Range;

use engine::base::{duration, size, text_decode};
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use crate::schema::diagnostic::{DIAGNOSTICS_MAX, Diagnostic, UNCLOSED_PREFIXES, locate_and_sort};
use crate::schema::values::{integer, items, number};
use crate::schema::{SchemaField, ValueKind, join_alternatives, lints};

pub type TomlKey<'i> = Spanned<DeString<'i>>;
pub type TomlValue<'i> = Spanned<DeValue<'i>>;

/// Parses as much of the file as possible, and reports the errors and warnings that the schema alone can detect.
pub fn parse<'s>(source: &'s str, fields: &[SchemaField]) -> (Spanned<DeTable<'s>>, Vec<Diagnostic>) {
    let (document, errors) = DeTable::parse_recoverable(source);
    if let Some(diagnostic) = find_unclosed_bracket(&errors) {
        return (document, vec![diagnostic]);
    }
    let diagnostics = errors
        .iter()
        .take(DIAGNOSTICS_MAX + 1)
        .map(|error| explain(from_parse_error(error), source))
        .collect();
    let mut checker = SchemaChecker { file: document.get_ref(), errors: diagnostics, warnings: Vec::new() };
    checker.check_table(document.get_ref(), fields, "the file", 0..0);
    let diagnostics = [checker.errors, checker.warnings].concat();
    (document, diagnostics)
}

/// Deserialises the file if it has no errors; otherwise returns them all in line order.
pub fn finish<T: DeserializeOwned>(
    source: &str,
    mut diagnostics: Vec<Diagnostic>,
) -> Result<T, Vec<Diagnostic>> {
    diagnostics.retain(|diagnostic| !diagnostic.is_warning);
    if diagnostics.is_empty() {
        match toml::from_str(source) {
            Ok(values) => return Ok(values),
            Err(error) => diagnostics.push(from_parse_error(&error)),
        }
    }
    Err(locate_and_sort(source, dedup_by_position(diagnostics)))
}

/// Keeps one error per position, because the schema check also fails wherever the parser did.
fn dedup_by_position(mut diagnostics: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let mut seen = BTreeSet::new();
    diagnostics.retain(|diagnostic| seen.insert(diagnostic.span.start));
    diagnostics
}

/// Finds an unclosed bracket, which makes the parser's later errors meaningless.
fn find_unclosed_bracket(errors: &[toml::de::Error]) -> Option<Diagnostic> {
    let mut unclosed =
        from_parse_error(errors.iter().find(|error| {
            UNCLOSED_PREFIXES.iter().any(|beginning| error.message().starts_with(beginning))
        })?);
    let is_inside = |error: &&toml::de::Error| {
        ["array", "inline table", "key-value"].iter().any(|word| error.message().contains(word))
    };
    if let Some(first) = errors.iter().find(is_inside).and_then(toml::de::Error::span) {
        unclosed.span = first;
    }
    Some(unclosed)
}

fn from_parse_error(error: &toml::de::Error) -> Diagnostic {
    Diagnostic::at(error.span().unwrap_or(0..0), error.message().lines().next().unwrap_or("not TOML"))
}

/// Explains an error caused by a typographic quote or an invisible space from a word processor, since these look
/// correct on screen.
fn explain(diagnostic: Diagnostic, source: &str) -> Diagnostic {
    let why = match source.get(diagnostic.span.start..).and_then(|rest| rest.chars().next()) {
        Some('“' | '”' | '„' | '‘' | '’') => "this is a typographic quote; use \" or '",
        Some(c) if !c.is_ascii() && text_decode::is_whitespace_or_invisible(c) => {
            "this is a non-breaking or invisible space; use a regular space"
        }
        _ => return diagnostic,
    };
    Diagnostic::at(diagnostic.span, why)
}

/// The named tables of one kind, such as all `[job.NAME]` tables.
pub fn named_tables<'t, 'i>(file: &'t DeTable<'i>, kind: &str) -> Vec<(&'t TomlKey<'i>, &'t DeTable<'i>)> {
    let parent = file.get(kind).and_then(|value| value.get_ref().as_table());
    let items = parent.into_iter().flat_map(|all| all.iter());
    items.filter_map(|(key, value)| Some((key, value.get_ref().as_table()?))).collect()
}

/// The tables in `value` (one table or a list), each with its position.
pub fn listed_tables<'t, 'i>(value: Option<&'t TomlValue<'i>>) -> Vec<(&'t DeTable<'i>, Range<usize>)> {
    let items = value.map(items).unwrap_or_default();
    items.iter().filter_map(|item| Some((item.get_ref().as_table()?, item.span()))).collect()
}

/// The strings in `value` (one string or a list), each with its position.
pub fn spanned_strings<'t, 'i>(value: Option<&'t TomlValue<'i>>) -> Vec<(&'t str, Range<usize>)> {
    let items = value.map(items).unwrap_or_default();
    items.iter().filter_map(|item| Some((item.get_ref().as_str()?, item.span()))).collect()
}

struct SchemaChecker<'a, 'i> {
    file: &'a DeTable<'i>,
    errors: Vec<Diagnostic>,
    warnings: Vec<Diagnostic>,
}

impl SchemaChecker<'_, '_> {
    /// True if no further error would be shown.
    fn is_full(&self) -> bool {
        self.errors.len() > DIAGNOSTICS_MAX
    }

    /// Checks a table against its fields. Missing keys are reported at `span`.
    fn check_table(&mut self, table: &DeTable<'_>, fields: &[SchemaField], label: &str, span: Range<usize>) {
        let (allowed_fields, label) = known_fields(table, fields, label);
        for (key, value) in table {
            if self.is_full() {
                return;
            }
            let name = key.get_ref().as_ref();
            match allowed_fields.iter().find(|field| field.name == name) {
                Some(field) => self.check_value(value, field.kind, name, fields),
                None => {
                    let current = allowed_fields.iter().filter(|field| !field.is_deprecated);
                    let names: Vec<&str> = current.map(|field| field.name).collect();
                    let diagnostic = Diagnostic::at(key.span(), format!("{label} has no key `{name}`"));
                    let expected = format!("one of {}", names.join(", "));
                    self.errors.push(diagnostic.expected(expected).suggest(name, names));
                }
            }
        }
        for field in
            allowed_fields.iter().filter(|field| field.is_required && !table.contains_key(field.name))
        {
            let diagnostic = Diagnostic::at(span.clone(), format!("{label} lacks the key `{}`", field.name));
            self.errors.push(diagnostic.expected(field.kind.expected()));
        }
    }

    fn check_value(&mut self, value: &TomlValue<'_>, kind: ValueKind, name: &str, siblings: &[SchemaField]) {
        let (inner, label) = (value.get_ref(), format!("`{name}`"));
        match (kind, inner) {
            (ValueKind::Table(fields) | ValueKind::Rules(fields), DeValue::Table(table)) => {
                self.check_table(table, fields, &label, value.span());
            }
            (ValueKind::List(fields) | ValueKind::Rules(fields), DeValue::Array(items)) => {
                items.iter().for_each(|item| self.check_item(item, kind, fields, name));
            }
            (ValueKind::Nested, DeValue::Array(items)) => {
                items.iter().for_each(|item| self.check_item(item, kind, siblings, name));
            }
            (ValueKind::Named(fields), DeValue::Table(tables)) => {
                tables.iter().for_each(|(key, value)| self.check_named_table(key, value, fields, name));
            }
            (ValueKind::Map, DeValue::Table(texts)) => {
                for value in texts.values().filter(|value| !value.get_ref().is_str()) {
                    self.type_error(value, kind, name);
                }
            }
            (
                ValueKind::Texts
                | ValueKind::Paths
                | ValueKind::CheckedList(..)
                | ValueKind::Words(_)
                | ValueKind::Names(_)
                | ValueKind::Integers(..),
                DeValue::Array(items),
            ) => items.iter().for_each(|item| self.check_scalar(item, kind, name)),
            _ => self.check_scalar(value, kind, name),
        }
    }

    /// Checks one table in a list. Messages identify the table by its id or name, if it has either.
    fn check_item(&mut self, item: &TomlValue<'_>, kind: ValueKind, fields: &[SchemaField], name: &str) {
        let Some(table) = item.get_ref().as_table() else { return self.type_error(item, kind, name) };
        let own = ["id", "name"].iter().find_map(|key| spanned_strings(table.get(*key)).into_iter().next());
        match own {
            Some((own, span)) => self.check_table(table, fields, &format!("{name} {own}"), span),
            None => self.check_table(table, fields, &format!("`{name}`"), item.span()),
        }
    }

    fn check_named_table(
        &mut self,
        key: &TomlKey<'_>,
        value: &TomlValue<'_>,
        fields: &[SchemaField],
        kind: &str,
    ) {
        let name = key.get_ref().as_ref();
        if name.is_empty() || name.contains('/') || name.starts_with(['.', '-']) {
            let diagnostic = Diagnostic::at(key.span(), format!("a {kind} cannot be called `{name}`"));
            let expected = "a name that contains no slash and does not begin with a dot or a dash";
            self.errors.push(diagnostic.expected(expected));
        }
        match value.get_ref().as_table() {
            Some(table) => self.check_table(table, fields, &format!("[{kind}.{name}]"), key.span()),
            None => {
                let diagnostic = Diagnostic::at(value.span(), format!("`{kind}.{name}` must be a table"));
                let expected = format!("[{kind}.NAME] with its keys on separate lines");
                self.errors.push(diagnostic.expected(expected));
            }
        }
    }

    /// Checks a single value or list item.
    fn check_scalar(&mut self, value: &TomlValue<'_>, kind: ValueKind, name: &str) {
        if self.is_full() {
            return;
        }
        let inner = value.get_ref();
        let text = inner.as_str().filter(|text| !text.is_empty());
        let error = match kind {
            ValueKind::Bool => inner.as_bool().map(|_| Ok(())),
            ValueKind::Integer(low, high) | ValueKind::Integers(low, high) => {
                integer(inner).filter(|number| (low..=high).contains(number)).map(|_| Ok(()))
            }
            ValueKind::Number(low, high) => {
                number(inner).filter(|number| (low..=high).contains(number)).map(|_| Ok(()))
            }
            ValueKind::Size if integer(inner).is_some_and(|bytes| bytes >= 0) => Some(Ok(())),
            ValueKind::Size => text.map(|text| size::parse(text).map(drop)),
            ValueKind::Duration => text.map(|text| duration::parse(text).map(drop)),
            ValueKind::Checked(_, validate) | ValueKind::CheckedList(_, validate) => text.map(validate),
            ValueKind::Value(_, validate) => Some(validate(inner)),
            ValueKind::Text | ValueKind::Texts | ValueKind::Path | ValueKind::Paths => text.map(|_| Ok(())),
            ValueKind::Word(words) | ValueKind::Words(words) => {
                return self.check_word(value, words, kind, name);
            }
            ValueKind::Variant(variants) if variants.iter().any(|variant| variant.has_name(text)) => return,
            ValueKind::Variant(variants) => {
                let words: Vec<&str> = variants.iter().map(|variant| variant.word).collect();
                return self.check_word(value, &words, kind, name);
            }
            ValueKind::Name(sorts) | ValueKind::Names(sorts) => {
                return self.check_reference(value, sorts, kind, name);
            }
            _ => None,
        };
        match error {
            Some(Ok(())) => self.lint(value, kind, name),
            Some(Err(why)) if !why.is_empty() => {
                let diagnostic = Diagnostic::at(value.span(), format!("`{name}`: {why}"));
                self.errors.push(diagnostic.expected(kind.expected()));
            }
            _ => self.type_error(value, kind, name),
        }
    }

    /// Warns if a valid value is probably unintended.
    fn lint(&mut self, value: &TomlValue<'_>, kind: ValueKind, name: &str) {
        let number = integer(value.get_ref()).map(|number| number.to_string());
        let Some(text) = value.get_ref().as_str().or(number.as_deref()) else { return };
        let is_path = matches!(kind, ValueKind::Path | ValueKind::Paths)
            || matches!(kind, ValueKind::Checked(..)) && name == "url";
        let lint =
            lints::lint_value(name, text).or_else(|| lints::lint_unexpanded_path(text).filter(|_| is_path));
        self.warnings.extend(lint.map(|lint| Diagnostic::warning(value.span(), format!("`{name}`: {lint}"))));
    }

    fn check_word(&mut self, value: &TomlValue<'_>, words: &[&str], kind: ValueKind, name: &str) {
        match value.get_ref().as_str().filter(|text| !text.is_empty()) {
            Some(text) if words.contains(&text) => {}
            Some(text) => {
                let diagnostic = Diagnostic::at(value.span(), format!("`{name}` cannot be `{text}`"));
                self.errors.push(diagnostic.expected(kind.expected()).suggest(text, words));
            }
            None => self.type_error(value, kind, name),
        }
    }

    fn check_reference(&mut self, value: &TomlValue<'_>, table_kinds: &[&str], kind: ValueKind, name: &str) {
        let Some(text) = value.get_ref().as_str() else { return self.type_error(value, kind, name) };
        let file = self.file;
        let tables = table_kinds.iter().filter_map(|sort| file.get(*sort)?.get_ref().as_table());
        if !tables.clone().any(|table| table.contains_key(text)) {
            let known_names = tables.flat_map(|table| table.keys()).map(|key| -> &str { key.get_ref() });
            let message =
                format!("there is no {} named `{text}` in this file", join_alternatives(table_kinds));
            self.errors.push(Diagnostic::at(value.span(), message).suggest(text, known_names));
        }
    }

    fn type_error(&mut self, value: &TomlValue<'_>, kind: ValueKind, name: &str) {
        let message = match (value.get_ref(), kind) {
            (DeValue::String(text), _) if text.trim().is_empty() => format!("`{name}` is empty"),
            (DeValue::Array(items), _) if items.is_empty() => format!("`{name}` is empty"),
            (
                DeValue::Integer(_),
                ValueKind::Integer(..) | ValueKind::Integers(..) | ValueKind::Number(..),
            )
            | (DeValue::Float(_), ValueKind::Number(..)) => format!("`{name}` is out of range"),
            (other, _) => {
                let type_name = other.type_str();
                let article = if type_name.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
                format!("`{name}` cannot be {article} {type_name}")
            }
        };
        self.errors.push(Diagnostic::at(value.span(), message).expected(kind.expected()));
    }
}

/// Returns the fields allowed in a table and the name that messages use for it. Fields of the table's variant
/// override the common fields. If the variant is unknown, the keys of all variants are allowed, but none is
/// required.
fn known_fields(table: &DeTable<'_>, fields: &[SchemaField], label: &str) -> (Vec<SchemaField>, String) {
    let tag = fields.iter().find_map(|field| match field.kind {
        ValueKind::Variant(variants) => Some((field.name, variants)),
        _ => None,
    });
    let Some((tag, variants)) = tag else { return (fields.to_vec(), label.to_owned()) };
    let word = table.get(tag).and_then(|value| value.get_ref().as_str());
    match variants.iter().find(|variant| variant.has_name(word)) {
        Some(variant) => {
            let variant_fields: Vec<SchemaField> = variant.fields.concat();
            let common =
                fields.iter().filter(|field| !variant_fields.iter().any(|own| own.name == field.name));
            let known = variant_fields.iter().chain(common).copied().collect();
            (known, format!("{label} of {tag} `{}`", variant.word))
        }
        None => {
            let all = variants.iter().flat_map(|variant| variant.fields.concat());
            let all = all.map(|field| SchemaField { is_required: false, ..field });
            (fields.iter().copied().chain(all).collect(), label.to_owned())
        }
    }
}
