//! Finds all errors in a file at once, each with its position.
//!
//! Parsing continues after an error, and everything that could be parsed is checked against the schema, so
//! that people correct a file once and not ten times.

use std::collections::BTreeSet;
use std::ops::Range;

use engine::base::{duration, saved, size};
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use crate::schema::mistake::{MISTAKES_MAX, Mistake, UNCLOSED, in_order};
use crate::schema::values::{integer, items, number};
use crate::schema::{Field, Kind, doubts, either};

pub type Key<'i> = Spanned<DeString<'i>>;
pub type Value<'i> = Spanned<DeValue<'i>>;

/// Parses as much of the file as possible, and finds the errors and warnings that the schema alone can.
pub fn parse<'s>(source: &'s str, fields: &[Field]) -> (Spanned<DeTable<'s>>, Vec<Mistake>) {
    let (document, errors) = DeTable::parse_recoverable(source);
    if let Some(mistake) = unclosed(&errors) {
        return (document, vec![mistake]);
    }
    let mistakes =
        errors.iter().take(MISTAKES_MAX + 1).map(|error| explain(of_parser(error), source)).collect();
    let mut walk = Walk { file: document.get_ref(), mistakes, warnings: Vec::new() };
    walk.table(document.get_ref(), fields, "the file", 0..0);
    let mistakes = [walk.mistakes, walk.warnings].concat();
    (document, mistakes)
}

/// Deserialises the file if it has no errors; otherwise returns them all in line order.
pub fn finish<T: DeserializeOwned>(source: &str, mut mistakes: Vec<Mistake>) -> Result<T, Vec<Mistake>> {
    mistakes.retain(|mistake| !mistake.is_warning);
    if mistakes.is_empty() {
        match toml::from_str(source) {
            Ok(values) => return Ok(values),
            Err(error) => mistakes.push(of_parser(&error)),
        }
    }
    Err(in_order(source, only_first(mistakes)))
}

/// Keeps one error per position, because the schema check also fails wherever the parser did.
fn only_first(mut mistakes: Vec<Mistake>) -> Vec<Mistake> {
    let mut seen = BTreeSet::new();
    mistakes.retain(|mistake| seen.insert(mistake.span.start));
    mistakes
}

/// Finds an unclosed bracket, which makes the parser's later errors meaningless.
fn unclosed(errors: &[toml::de::Error]) -> Option<Mistake> {
    let mut unclosed = of_parser(
        errors
            .iter()
            .find(|error| UNCLOSED.iter().any(|beginning| error.message().starts_with(beginning)))?,
    );
    let is_inside = |error: &&toml::de::Error| {
        ["array", "inline table", "key-value"].iter().any(|word| error.message().contains(word))
    };
    if let Some(first) = errors.iter().find(is_inside).and_then(toml::de::Error::span) {
        unclosed.span = first;
    }
    Some(unclosed)
}

fn of_parser(error: &toml::de::Error) -> Mistake {
    Mistake::at(error.span().unwrap_or(0..0), error.message().lines().next().unwrap_or("not TOML"))
}

/// Explains an error caused by a typographic quote or an invisible space from a word processor, since these look
/// correct on screen.
fn explain(mistake: Mistake, source: &str) -> Mistake {
    let why = match source.get(mistake.span.start..).and_then(|rest| rest.chars().next()) {
        Some('“' | '”' | '„' | '‘' | '’') => "this is a typographic quote; write \" or '",
        Some(c) if !c.is_ascii() && saved::is_blank(c) => {
            "this is a non-breaking or invisible space; write a plain one"
        }
        _ => return mistake,
    };
    Mistake::at(mistake.span, why)
}

/// The named tables of one kind, such as all `[job.NAME]` tables.
pub fn named<'t, 'i>(file: &'t DeTable<'i>, sort: &str) -> Vec<(&'t Key<'i>, &'t DeTable<'i>)> {
    let all = file.get(sort).and_then(|value| value.get_ref().as_table());
    let items = all.into_iter().flat_map(|all| all.iter());
    items.filter_map(|(key, value)| Some((key, value.get_ref().as_table()?))).collect()
}

/// The tables in `value` (one table or a list), each with its position.
pub fn listed<'t, 'i>(value: Option<&'t Value<'i>>) -> Vec<(&'t DeTable<'i>, Range<usize>)> {
    let items = value.map(items).unwrap_or_default();
    items.iter().filter_map(|item| Some((item.get_ref().as_table()?, item.span()))).collect()
}

/// The strings in `value` (one string or a list), each with its position.
pub fn texts<'t, 'i>(value: Option<&'t Value<'i>>) -> Vec<(&'t str, Range<usize>)> {
    let items = value.map(items).unwrap_or_default();
    items.iter().filter_map(|item| Some((item.get_ref().as_str()?, item.span()))).collect()
}

struct Walk<'a, 'i> {
    file: &'a DeTable<'i>,
    mistakes: Vec<Mistake>,
    warnings: Vec<Mistake>,
}

impl Walk<'_, '_> {
    /// True if no further error would be shown.
    fn is_full(&self) -> bool {
        self.mistakes.len() > MISTAKES_MAX
    }

    /// Checks a table against its fields. Missing keys are reported at `span`.
    fn table(&mut self, table: &DeTable<'_>, fields: &[Field], of: &str, span: Range<usize>) {
        let (known, of) = known_fields(table, fields, of);
        for (key, value) in table {
            if self.is_full() {
                return;
            }
            let name = key.get_ref().as_ref();
            match known.iter().find(|field| field.name == name) {
                Some(field) => self.value(value, field.kind, name, fields),
                None => {
                    let current = known.iter().filter(|field| !field.is_former);
                    let names: Vec<&str> = current.map(|field| field.name).collect();
                    let mistake = Mistake::at(key.span(), format!("{of} has no key `{name}`"));
                    let expected = format!("one of {}", names.join(", "));
                    self.mistakes.push(mistake.expected(expected).suggest(name, names));
                }
            }
        }
        for field in known.iter().filter(|field| field.is_required && !table.contains_key(field.name)) {
            let mistake = Mistake::at(span.clone(), format!("{of} lacks the key `{}`", field.name));
            self.mistakes.push(mistake.expected(field.kind.expected()));
        }
    }

    fn value(&mut self, value: &Value<'_>, kind: Kind, name: &str, siblings: &[Field]) {
        let (inner, of) = (value.get_ref(), format!("`{name}`"));
        match (kind, inner) {
            (Kind::Table(fields) | Kind::Rules(fields), DeValue::Table(table)) => {
                self.table(table, fields, &of, value.span());
            }
            (Kind::List(fields) | Kind::Rules(fields), DeValue::Array(items)) => {
                items.iter().for_each(|item| self.item(item, kind, fields, name));
            }
            (Kind::Nested, DeValue::Array(items)) => {
                items.iter().for_each(|item| self.item(item, kind, siblings, name));
            }
            (Kind::Named(fields), DeValue::Table(tables)) => {
                tables.iter().for_each(|(key, value)| self.named(key, value, fields, name));
            }
            (Kind::Map, DeValue::Table(texts)) => {
                for value in texts.values().filter(|value| !value.get_ref().is_str()) {
                    self.wrong(value, kind, name);
                }
            }
            (
                Kind::Texts
                | Kind::Paths
                | Kind::CheckedList(..)
                | Kind::Words(_)
                | Kind::Names(_)
                | Kind::Integers(..),
                DeValue::Array(items),
            ) => items.iter().for_each(|item| self.scalar(item, kind, name)),
            _ => self.scalar(value, kind, name),
        }
    }

    /// Checks one table in a list. Messages identify the table by its id or name, if it has either.
    fn item(&mut self, item: &Value<'_>, kind: Kind, fields: &[Field], name: &str) {
        let Some(table) = item.get_ref().as_table() else { return self.wrong(item, kind, name) };
        let own = ["id", "name"].iter().find_map(|key| texts(table.get(*key)).into_iter().next());
        match own {
            Some((own, span)) => self.table(table, fields, &format!("{name} {own}"), span),
            None => self.table(table, fields, &format!("`{name}`"), item.span()),
        }
    }

    fn named(&mut self, key: &Key<'_>, value: &Value<'_>, fields: &[Field], sort: &str) {
        let name = key.get_ref().as_ref();
        if name.is_empty() || name.contains('/') || name.starts_with(['.', '-']) {
            let mistake = Mistake::at(key.span(), format!("a {sort} cannot be called `{name}`"));
            let expected = "a name without a slash that begins neither with a dot nor with a dash";
            self.mistakes.push(mistake.expected(expected));
        }
        match value.get_ref().as_table() {
            Some(table) => self.table(table, fields, &format!("[{sort}.{name}]"), key.span()),
            None => {
                let mistake = Mistake::at(value.span(), format!("`{sort}.{name}` must be a table"));
                let expected = format!("[{sort}.NAME] with its keys on lines of their own");
                self.mistakes.push(mistake.expected(expected));
            }
        }
    }

    /// Checks a single value or list item.
    fn scalar(&mut self, value: &Value<'_>, kind: Kind, name: &str) {
        if self.is_full() {
            return;
        }
        let inner = value.get_ref();
        let text = inner.as_str().filter(|text| !text.is_empty());
        let fault = match kind {
            Kind::Bool => inner.as_bool().map(|_| Ok(())),
            Kind::Integer(low, high) | Kind::Integers(low, high) => {
                integer(inner).filter(|number| (low..=high).contains(number)).map(|_| Ok(()))
            }
            Kind::Number(low, high) => {
                number(inner).filter(|number| (low..=high).contains(number)).map(|_| Ok(()))
            }
            Kind::Size if integer(inner).is_some_and(|bytes| bytes >= 0) => Some(Ok(())),
            Kind::Size => text.map(|text| size::parse(text).map(drop)),
            Kind::Duration => text.map(|text| duration::parse(text).map(drop)),
            Kind::Checked(_, judge) | Kind::CheckedList(_, judge) => text.map(judge),
            Kind::Value(_, judge) => Some(judge(inner)),
            Kind::Text | Kind::Texts | Kind::Path | Kind::Paths => text.map(|_| Ok(())),
            Kind::Word(words) | Kind::Words(words) => return self.word(value, words, kind, name),
            Kind::Variant(variants) if variants.iter().any(|variant| variant.is_called(text)) => return,
            Kind::Variant(variants) => {
                let words: Vec<&str> = variants.iter().map(|variant| variant.word).collect();
                return self.word(value, &words, kind, name);
            }
            Kind::Name(sorts) | Kind::Names(sorts) => return self.reference(value, sorts, kind, name),
            _ => None,
        };
        match fault {
            Some(Ok(())) => self.question(value, kind, name),
            Some(Err(why)) if !why.is_empty() => {
                let mistake = Mistake::at(value.span(), format!("`{name}`: {why}"));
                self.mistakes.push(mistake.expected(kind.expected()));
            }
            _ => self.wrong(value, kind, name),
        }
    }

    /// Warns if a valid value is probably unintended.
    fn question(&mut self, value: &Value<'_>, kind: Kind, name: &str) {
        let number = integer(value.get_ref()).map(|number| number.to_string());
        let Some(text) = value.get_ref().as_str().or(number.as_deref()) else { return };
        let is_path =
            matches!(kind, Kind::Path | Kind::Paths) || matches!(kind, Kind::Checked(..)) && name == "url";
        let doubt =
            doubts::of_value(name, text).or_else(|| doubts::of_written_path(text).filter(|_| is_path));
        self.warnings.extend(doubt.map(|doubt| Mistake::warning(value.span(), format!("`{name}`: {doubt}"))));
    }

    fn word(&mut self, value: &Value<'_>, words: &[&str], kind: Kind, name: &str) {
        match value.get_ref().as_str().filter(|text| !text.is_empty()) {
            Some(text) if words.contains(&text) => {}
            Some(text) => {
                let mistake = Mistake::at(value.span(), format!("`{name}` cannot be `{text}`"));
                self.mistakes.push(mistake.expected(kind.expected()).suggest(text, words));
            }
            None => self.wrong(value, kind, name),
        }
    }

    fn reference(&mut self, value: &Value<'_>, sorts: &[&str], kind: Kind, name: &str) {
        let Some(text) = value.get_ref().as_str() else { return self.wrong(value, kind, name) };
        let file = self.file;
        let tables = sorts.iter().filter_map(|sort| file.get(*sort)?.get_ref().as_table());
        if !tables.clone().any(|table| table.contains_key(text)) {
            let known = tables.flat_map(|table| table.keys()).map(|key| -> &str { key.get_ref() });
            let message = format!("there is no {} named `{text}` in this file", either(sorts));
            self.mistakes.push(Mistake::at(value.span(), message).suggest(text, known));
        }
    }

    fn wrong(&mut self, value: &Value<'_>, kind: Kind, name: &str) {
        let message = match (value.get_ref(), kind) {
            (DeValue::String(text), _) if text.trim().is_empty() => format!("`{name}` is empty"),
            (DeValue::Array(items), _) if items.is_empty() => format!("`{name}` is empty"),
            (DeValue::Integer(_), Kind::Integer(..) | Kind::Integers(..) | Kind::Number(..))
            | (DeValue::Float(_), Kind::Number(..)) => format!("`{name}` is out of range"),
            (other, _) => {
                let sort = other.type_str();
                let article = if sort.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
                format!("`{name}` cannot be {article} {sort}")
            }
        };
        self.mistakes.push(Mistake::at(value.span(), message).expected(kind.expected()));
    }
}

/// Returns the fields allowed in a table and the name that messages use for it. Fields of the table's variant
/// override the common fields. If the variant is unknown, the keys of all variants are allowed, but none is
/// required.
fn known_fields(table: &DeTable<'_>, fields: &[Field], of: &str) -> (Vec<Field>, String) {
    let tag = fields.iter().find_map(|field| match field.kind {
        Kind::Variant(variants) => Some((field.name, variants)),
        _ => None,
    });
    let Some((tag, variants)) = tag else { return (fields.to_vec(), of.to_owned()) };
    let word = table.get(tag).and_then(|value| value.get_ref().as_str());
    match variants.iter().find(|variant| variant.is_called(word)) {
        Some(variant) => {
            let own: Vec<Field> = variant.fields.concat();
            let common = fields.iter().filter(|field| !own.iter().any(|own| own.name == field.name));
            let known = own.iter().chain(common).copied().collect();
            (known, format!("{of} of {tag} `{}`", variant.word))
        }
        None => {
            let all = variants.iter().flat_map(|variant| variant.fields.concat());
            let all = all.map(|field| Field { is_required: false, ..field });
            (fields.iter().copied().chain(all).collect(), of.to_owned())
        }
    }
}
