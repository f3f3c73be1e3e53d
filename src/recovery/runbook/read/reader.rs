//! Reads values from TOML tables, each with its position.
//!
//! The schema check has already reported values of the wrong type. Here they are treated as missing, so that
//! the rest of the runbook can still be checked.

use std::ops::Range;
use std::time::Duration;

use engine::base::duration;
use support::schema::check::{TomlKey, TomlValue, spanned_strings};
use support::schema::values::{integer, items, number};
use toml::de::{DeTable, DeValue};

use crate::runbook::expr::{BoolExpression, TextTemplate};
use crate::runbook::model::NamedValue;

#[cfg(test)]
thread_local! {
    /// Keys that were read, to be compared with the schema.
    pub(crate) static KEYS_READ: std::cell::RefCell<std::collections::BTreeSet<&'static str>> = Default::default();
}

/// A TOML table, with its position and a label for messages.
#[derive(Clone)]
pub(crate) struct TableReader<'t, 'i> {
    pub table: &'t DeTable<'i>,
    /// The position of the table, or of its name.
    pub span: Range<usize>,
    /// The table's label in messages, such as "step restore_db".
    pub label: String,
}

impl<'t, 'i> TableReader<'t, 'i> {
    pub(crate) fn get(&self, key: &'static str) -> Option<&'t TomlValue<'i>> {
        #[cfg(test)]
        KEYS_READ.with_borrow_mut(|asked| asked.insert(key));
        self.table.get(key)
    }

    /// A string with its position.
    pub(crate) fn spanned_string(&self, key: &'static str) -> Option<NamedValue<()>> {
        self.spanned_strings(key).into_iter().next()
    }

    /// A string without its position.
    pub(crate) fn string(&self, key: &'static str) -> Option<String> {
        self.spanned_string(key).map(|text| text.name)
    }

    /// A list of strings with their positions.
    pub(crate) fn spanned_strings(&self, key: &'static str) -> Vec<NamedValue<()>> {
        let texts = spanned_strings(self.get(key)).into_iter();
        texts.map(|(name, span)| NamedValue { name: name.to_owned(), span, value: () }).collect()
    }

    pub(crate) fn template(&self, key: &'static str) -> Option<TextTemplate> {
        self.templates(key).into_iter().next()
    }

    pub(crate) fn templates(&self, key: &'static str) -> Vec<TextTemplate> {
        self.spanned_strings(key)
            .into_iter()
            .map(|text| TextTemplate { text: text.name, span: text.span })
            .collect()
    }

    pub(crate) fn expression(&self, key: &'static str) -> Option<BoolExpression> {
        self.spanned_string(key).map(|text| BoolExpression { text: text.name, span: text.span })
    }

    pub(crate) fn bool(&self, key: &'static str) -> Option<bool> {
        self.get(key)?.get_ref().as_bool()
    }

    pub(crate) fn duration(&self, key: &'static str) -> Option<Duration> {
        duration::parse(&self.string(key)?).ok()
    }

    /// A list of integers, skipping any that are out of range for `T`.
    pub(crate) fn integers<T: TryFrom<i64>>(&self, key: &'static str) -> Vec<T> {
        let items = self.get(key).map(items).unwrap_or_default();
        items.iter().filter_map(|item| T::try_from(integer(item.get_ref())?).ok()).collect()
    }

    pub(crate) fn number(&self, key: &'static str) -> Option<f64> {
        number(self.get(key)?.get_ref())
    }

    /// A nested table.
    pub(crate) fn table(&self, key: &'static str) -> Option<TableReader<'t, 'i>> {
        let value = self.get(key)?;
        let label = format!("`{key}` of {}", self.label);
        Some(TableReader { table: value.get_ref().as_table()?, span: value.span(), label })
    }

    /// The entries of a table with user-defined keys. They are returned in file order, which is the order in
    /// which a question shows its options.
    pub(crate) fn entries(&self, key: &'static str) -> Vec<(&'t TomlKey<'i>, &'t TomlValue<'i>)> {
        let table = self.get(key).and_then(|value| value.get_ref().as_table());
        let mut entries: Vec<_> = table.into_iter().flat_map(|table| table.iter()).collect();
        entries.sort_by_key(|(key, _)| key.span().start);
        entries
    }
}

/// An entry's value as a template, if it is a string.
pub(crate) fn entry_template(value: &TomlValue<'_>) -> Option<TextTemplate> {
    match value.get_ref() {
        DeValue::String(text) => Some(TextTemplate { text: text.to_string(), span: value.span() }),
        _ => None,
    }
}
