//! Schemas for hand-written files (the configuration, plan files, runbooks).
//!
//! A schema table lists every key with its type and purpose. Both the validation of a file (`check`) and its
//! manual page are derived from that table, so they always agree on the keys. Errors and "did you mean"
//! suggestions are in `diagnostic`. The types here are shared by all files; each file adds its own as functions.

pub mod check;
pub mod diagnostic;
pub mod keys;
pub mod lints;
pub mod values;

use toml::de::DeValue;

/// The description of a list of patterns.
pub const PATTERNS_DESCRIPTION: &str =
    "a list of patterns in gitignore syntax, such as [\"*.tmp\", \"/cache/\"]";

/// Validates a string; the error says why it cannot be used.
pub type Validator = fn(&str) -> Result<(), String>;

/// The type of a value.
#[derive(Clone, Copy, Debug)]
pub enum ValueKind {
    Text,
    /// A list of strings. As with all lists, a single item may be written without brackets.
    Texts,
    /// A path. `~` and `$HOME` are the home directory; relative paths start at the file's directory.
    Path,
    /// A list of such paths.
    Paths,
    /// A string that must pass a check, with a human-readable description of what is expected.
    Checked(&'static str, Validator),
    /// A list of `Checked` strings.
    CheckedList(&'static str, Validator),
    Word(&'static [&'static str]),
    /// A list of words chosen from a fixed set.
    Words(&'static [&'static str]),
    /// The name of a table of one of the given kinds in the same file, such as `[repository.NAME]`.
    Name(&'static [&'static str]),
    /// A list of such names.
    Names(&'static [&'static str]),
    /// `true` or `false`.
    Bool,
    /// An integer in an inclusive range.
    Integer(i64, i64),
    /// A list of such numbers.
    Integers(i64, i64),
    /// A number in an inclusive range.
    Number(f64, f64),
    /// A number of bytes, or text such as `"100M"`.
    Size,
    /// Text such as `"90s"`.
    Duration,
    /// A table with keys of its own.
    Table(&'static [SchemaField]),
    /// Tables in a list: `[[repository.main.replica]]`.
    List(&'static [SchemaField]),
    /// A table, or a list of tables: `notify = { to = "oncall" }`.
    Rules(&'static [SchemaField]),
    /// A list of tables that have the same keys as the enclosing table.
    Nested,
    /// Tables, each with a name of its own: `[job.home]`.
    Named(&'static [SchemaField]),
    /// A table of strings with arbitrary keys: `{ LANG = "C" }`.
    Map,
    /// A tag that selects the variant of the enclosing table, and so which other keys are allowed.
    Variant(&'static [TableVariant]),
    /// Any value that passes a check, with a human-readable description of what is expected.
    Value(&'static str, fn(&DeValue<'_>) -> Result<(), String>),
}

#[derive(Clone, Copy, Debug)]
pub struct SchemaField {
    pub name: &'static str,
    pub kind: ValueKind,
    /// The key's description in the manual.
    pub help: &'static str,
    pub is_required: bool,
    /// True for a key of an earlier release. It is accepted, but neither documented nor suggested.
    pub is_deprecated: bool,
}

/// A kind of table, with the keys that only this kind has.
#[derive(Clone, Copy, Debug)]
pub struct TableVariant {
    pub word: &'static str,
    /// The variant's name in an earlier release; accepted, but neither documented nor suggested.
    pub deprecated_word: Option<&'static str>,
    /// The variant's description in the manual.
    pub help: &'static str,
    /// The variant's keys, in groups that can be shared between variants.
    pub fields: &'static [&'static [SchemaField]],
}

/// An optional key.
pub const fn field(name: &'static str, kind: ValueKind, help: &'static str) -> SchemaField {
    SchemaField { name, kind, help, is_required: false, is_deprecated: false }
}

pub const fn required(name: &'static str, kind: ValueKind, help: &'static str) -> SchemaField {
    SchemaField { name, kind, help, is_required: true, is_deprecated: false }
}

/// A key of an earlier release.
pub const fn deprecated_field(name: &'static str, kind: ValueKind) -> SchemaField {
    SchemaField { name, kind, help: "", is_required: false, is_deprecated: true }
}

pub const fn variant(
    word: &'static str,
    help: &'static str,
    fields: &'static [&'static [SchemaField]],
) -> TableVariant {
    TableVariant { word, deprecated_word: None, help, fields }
}

impl TableVariant {
    pub const fn with_deprecated_name(self, word: &'static str) -> Self {
        Self { deprecated_word: Some(word), ..self }
    }

    fn has_name(&self, word: Option<&str>) -> bool {
        word.is_some_and(|word| word == self.word || Some(word) == self.deprecated_word)
    }
}

impl ValueKind {
    /// Describes the type for the manual and for error messages.
    pub fn expected(self) -> String {
        match self {
            ValueKind::Text => "a quoted string".into(),
            ValueKind::Texts => "a list of strings, such as [\"one\", \"two\"]".into(),
            ValueKind::Path => "a path in quotes".into(),
            ValueKind::Paths => "a list of paths, such as [\"/etc\", \"/home\"]".into(),
            ValueKind::Checked(expected, _)
            | ValueKind::CheckedList(expected, _)
            | ValueKind::Value(expected, _) => expected.into(),
            ValueKind::Word([only]) => format!("\"{only}\""),
            ValueKind::Word(words) => format!("one of {}", words.join(", ")),
            ValueKind::Words(words) => format!("a list of any of {}", words.join(", ")),
            ValueKind::Name(sorts) => format!("the name of a {} in this file", join_alternatives(sorts)),
            ValueKind::Names(sorts) => format!("a list of names of {}s in this file", sorts.join("s, ")),
            ValueKind::Bool => "true or false".into(),
            ValueKind::Integer(low, high) if high == i64::MAX => format!("a whole number, at least {low}"),
            ValueKind::Integer(low, high) => format!("a whole number from {low} to {high}"),
            ValueKind::Integers(low, high) => format!("a list of whole numbers from {low} to {high}"),
            ValueKind::Number(low, high) => format!("a number from {low} to {high}"),
            ValueKind::Size => "a size such as \"100M\", or a number of bytes".into(),
            ValueKind::Duration => "a duration such as \"90s\" or \"1h30m\"".into(),
            ValueKind::Table(_) => "a table".into(),
            ValueKind::List(_) | ValueKind::Nested => {
                "a list of tables, each with a header in double brackets".into()
            }
            ValueKind::Rules(_) => "a table, or a list of tables".into(),
            ValueKind::Named(_) => "tables, each with a unique name in its header".into(),
            ValueKind::Map => "a table of strings, such as { LANG = \"C\" }".into(),
            ValueKind::Variant(variants) => {
                format!("one of {}", variants.iter().map(|one| one.word).collect::<Vec<_>>().join(", "))
            }
        }
    }
}

/// Joins alternatives, as in `contact, group or channel`.
fn join_alternatives(words: &[&str]) -> String {
    match words {
        [first @ .., last] if !first.is_empty() => format!("{} or {last}", first.join(", ")),
        words => words.concat(),
    }
}

/// Joins groups of keys into one table. `N` is the total number of keys.
pub const fn join<const N: usize>(groups: &[&[SchemaField]]) -> [SchemaField; N] {
    let mut all = [groups[0][0]; N];
    let (mut at, mut group) = (0, 0);
    while group < groups.len() {
        let mut next = 0;
        while next < groups[group].len() {
            all[at] = groups[group][next];
            (at, next) = (at + 1, next + 1);
        }
        group += 1;
    }
    assert!(at == N, "N is the number of all fields"); // Can only fail at compile time.
    all
}
