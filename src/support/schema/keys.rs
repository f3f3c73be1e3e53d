//! Defines the tables of a file. A single struct drives parsing, validation and the manual.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use engine::maintain::retention::interval::KeepRule;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize as _, Deserializer};

use crate::schema::values::{integer, parse_percent};
use crate::schema::{ValueKind, values};

/// A type that can be read from a hand-written file.
pub trait SchemaValue: DeserializeOwned {
    /// The corresponding schema type; a key may restrict it further.
    const KIND: ValueKind;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::deserialize(deserializer)
    }
}

/// Deserialises any `SchemaValue` value.
pub fn read<'de, T: SchemaValue, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    T::read(deserializer)
}

macro_rules! plain {
    ($($type:ty: $kind:expr),* $(,)?) => {
        $(impl SchemaValue for $type { const KIND: ValueKind = $kind; })*
    };
}

plain! {
    String: ValueKind::Text,
    PathBuf: ValueKind::Path,
    bool: ValueKind::Bool,
    i32: ValueKind::Integer(i32::MIN as i64, i32::MAX as i64),
    u16: ValueKind::Integer(0, u16::MAX as i64),
    u32: ValueKind::Integer(0, u32::MAX as i64),
    usize: ValueKind::Integer(0, i64::MAX),
}

impl SchemaValue for Duration {
    const KIND: ValueKind = ValueKind::Duration;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        values::duration(deserializer).map(Option::unwrap_or_default)
    }
}

impl SchemaValue for u64 {
    const KIND: ValueKind = ValueKind::Size;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        values::size(deserializer).map(Option::unwrap_or_default)
    }
}

/// Fractions are written as percentages.
impl SchemaValue for f64 {
    const KIND: ValueKind =
        ValueKind::Checked("a percentage such as \"25%\"", |text| parse_percent(text).map(drop));

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse_percent(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl SchemaValue for KeepRule {
    const KIND: ValueKind =
        ValueKind::Value("a number of periods, or an interval such as \"30d\"", |value| {
            match (integer(value), value.as_str()) {
                (Some(count), _) if u32::try_from(count).is_ok() => Ok(()),
                (_, Some(text)) => KeepRule::parse(text).map(drop),
                // An empty reason selects the default message, which describes the value found.
                _ => Err(String::new()),
            }
        });
}

impl<T: SchemaValue> SchemaValue for Option<T> {
    const KIND: ValueKind = T::KIND;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::read(deserializer).map(Some)
    }
}

impl<T: SchemaValue> SchemaValue for Vec<T> {
    const KIND: ValueKind = match T::KIND {
        ValueKind::Text => ValueKind::Texts,
        ValueKind::Path => ValueKind::Paths,
        ValueKind::Table(keys) => ValueKind::List(keys),
        other => other,
    };

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        values::list(deserializer)
    }
}

impl<T: SchemaValue> SchemaValue for BTreeMap<String, T> {
    const KIND: ValueKind = match T::KIND {
        ValueKind::Table(keys) => ValueKind::Named(keys),
        other => other,
    };
}

/// Defines the struct and the schema keys of each table. A key's doc comment becomes its description in the
/// manual. Its Rust type determines the accepted values, unless a `ValueKind` restricts them, as in `port:
/// Option<u16> = Kind::Integer(1, 65_535)`. `[required]` after the type makes the key mandatory,
/// `[former]` hides it, and `=> #[arg(…)]` at the end also makes it a command-line option.
#[macro_export]
macro_rules! keys {
    ($($(#[$about:meta])* pub struct $table:ident {
        $(
            $(#[doc = $help:tt])+
            $key:ident: $type:ty $([$mark:ident])? $(= $kind:expr)? $(=> #[$attribute:meta])?,
        )*
    })+) => {
        $($(#[$about])*
        #[derive(Clone, Debug, Default, serde::Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub struct $table {
            $(
                $(#[doc = $help])+
                $(#[$attribute])?
                #[serde(deserialize_with = "support::schema::keys::read")]
                pub $key: $type,
            )*
        }

        impl $table {
            pub const KEYS: &'static [$crate::schema::SchemaField] = &[$($crate::schema::SchemaField {
                name: stringify!($key),
                kind: $crate::keys!(@kind $type $(, $kind)?),
                // Strip the doc comment's leading space.
                help: concat!($($help),+).split_at(1).1,
                is_required: matches!(stringify!($($mark)?).as_bytes(), b"required"),
                is_deprecated: matches!(stringify!($($mark)?).as_bytes(), b"former"),
            }),*];
        }

        impl $crate::schema::keys::SchemaValue for $table {
            const KIND: $crate::schema::ValueKind = $crate::schema::ValueKind::Table(Self::KEYS);
        })+
    };
    (@kind $type:ty) => { <$type as $crate::schema::keys::SchemaValue>::KIND };
    (@kind $type:ty, $kind:expr) => { $kind };
}
