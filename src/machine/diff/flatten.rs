//! A state as a list of paths with values: `accounts.users[root].shell` is `/bin/bash`.

use std::collections::BTreeMap;

use engine::text::format::truncate;
use serde_json::Value;

use crate::diff::keys;
use crate::model::SensitiveString;

/// Maximum length of a displayed value. Comparisons always use the whole value.
const SHOWN_MAX_CHARS: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FlatItem {
    /// A list item as a whole. Its fields also have their own entries below its path.
    ListItem(Value),
    /// A plain value, or a list of them.
    Leaf(Value),
    /// The hash of a sensitive value; `None` if the value was redacted.
    Sensitive(Option<[u8; 32]>),
}

impl FlatItem {
    pub(crate) fn to_display_string(&self) -> String {
        let text = match self {
            FlatItem::ListItem(value) => summary(value),
            FlatItem::Leaf(value) => text(value),
            FlatItem::Sensitive(_) => "(not shown)".to_owned(),
        };
        truncate(&text, SHOWN_MAX_CHARS)
    }
}

/// All items by path. The path of a list item ends with `]`; the paths of its fields start with it.
pub(crate) fn flatten(state: &Value) -> BTreeMap<String, FlatItem> {
    let mut items = BTreeMap::new();
    for (name, value) in state.as_object().into_iter().flatten() {
        add(name, name, value, &mut items);
    }
    items
}

/// Adds `value` at `path`; `schema_path` is the path without keys. The model has at most a dozen levels.
fn add(path: &str, schema_path: &str, value: &Value, items: &mut BTreeMap<String, FlatItem>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                // Names of settings may contain dots, so they are in brackets, like keys.
                let (path, schema_path) = if keys::is_map(schema_path) {
                    (format!("{path}[{name}]"), schema_path.to_owned())
                } else {
                    (format!("{path}.{name}"), format!("{schema_path}.{name}"))
                };
                add(&path, &schema_path, value, items);
            }
        }
        Value::Array(list) if list.iter().any(Value::is_object) => add_list(path, schema_path, list, items),
        Value::Array(list) if keys::is_set(schema_path) => {
            for member in list {
                let name = text(member).replace(['[', ']'], "_");
                items.insert(format!("{path}[{name}]"), FlatItem::ListItem(member.clone()));
            }
        }
        value if keys::is_sensitive(schema_path) => {
            let text = value.as_str().unwrap_or_default();
            let hash = (text != SensitiveString::REDACTED).then(|| *blake3::hash(text.as_bytes()).as_bytes());
            items.insert(path.to_owned(), FlatItem::Sensitive(hash));
        }
        value => {
            items.insert(path.to_owned(), FlatItem::Leaf(keys::normalize(schema_path, value)));
        }
    }
}

fn add_list(path: &str, schema_path: &str, list: &[Value], items: &mut BTreeMap<String, FlatItem>) {
    for (index, value) in list.iter().enumerate() {
        let key = keys::key(schema_path, value).unwrap_or_else(|| format!("#{index}"));
        let mut item_path = format!("{path}[{key}]");
        let mut count = 1;
        // Keys can repeat: several versions of a package, or several routes to a destination.
        while items.contains_key(&item_path) {
            count += 1;
            item_path = format!("{path}[{key} #{count}]");
        }
        items.insert(item_path.clone(), FlatItem::ListItem(value.clone()));
        add(&item_path, schema_path, value, items);
    }
}

/// A plain value, or a list of them, as one line.
fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

fn summary(value: &Value) -> String {
    const IDENTIFYING_FIELDS: [&str; 19] = [
        "version",
        "state",
        "source",
        "name",
        "image",
        "value",
        "uid",
        "gid",
        "home",
        "fs_type",
        "size_bytes",
        "file",
        "address",
        "addresses",
        "gateway",
        "interface",
        "command",
        "label",
        "hash",
    ];
    if !value.is_object() {
        return text(value);
    }
    let fields = IDENTIFYING_FIELDS.iter().filter_map(|name| {
        let value = value.get(name).filter(|value| !value.is_object())?;
        let is_list = value.as_array().is_some_and(|list| list.iter().any(Value::is_object));
        (!is_list).then(|| format!("{name} {}", text(value)))
    });
    fields.take(3).collect::<Vec<_>>().join(", ")
}
