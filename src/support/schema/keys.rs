//! Defines the tables of a file. A single struct drives parsing, validation and the manual.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use engine::maintain::retention::interval::Keep;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize as _, Deserializer};

use crate::schema::values::{integer, parse_percent};
use crate::schema::{Kind, values};

/// A type that can be read from a hand-written file.
pub trait Written: DeserializeOwned {
    /// The corresponding schema type; a key may restrict it further.
    const KIND: Kind;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::deserialize(deserializer)
    }
}

/// Deserialises any `Written` value.
pub fn read<'de, T: Written, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    T::read(deserializer)
}

macro_rules! plain {
    ($($type:ty: $kind:expr),* $(,)?) => {
        $(impl Written for $type { const KIND: Kind = $kind; })*
    };
}

plain! {
    String: Kind::Text,
    PathBuf: Kind::Path,
    bool: Kind::Bool,
    i32: Kind::Integer(i32::MIN as i64, i32::MAX as i64),
    u16: Kind::Integer(0, u16::MAX as i64),
    u32: Kind::Integer(0, u32::MAX as i64),
    usize: Kind::Integer(0, i64::MAX),
}

impl Written for Duration {
    const KIND: Kind = Kind::Duration;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        values::duration(deserializer).map(Option::unwrap_or_default)
    }
}

impl Written for u64 {
    const KIND: Kind = Kind::Size;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        values::size(deserializer).map(Option::unwrap_or_default)
    }
}

/// Fractions are written as percentages.
impl Written for f64 {
    const KIND: Kind = Kind::Checked("a percentage such as \"25%\"", |text| parse_percent(text).map(drop));

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse_percent(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl Written for Keep {
    const KIND: Kind = Kind::Value("a number of periods, or an interval such as \"30d\"", |value| {
        match (integer(value), value.as_str()) {
            (Some(count), _) if u32::try_from(count).is_ok() => Ok(()),
            (_, Some(text)) => Keep::parse(text).map(drop),
            // An empty reason selects the default message, which describes the value found.
            _ => Err(String::new()),
        }
    });
}

impl<T: Written> Written for Option<T> {
    const KIND: Kind = T::KIND;

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::read(deserializer).map(Some)
    }
}

impl<T: Written> Written for Vec<T> {
    const KIND: Kind = match T::KIND {
        Kind::Text => Kind::Texts,
        Kind::Path => Kind::Paths,
        Kind::Table(keys) => Kind::List(keys),
        other => other,
    };

    fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        values::list(deserializer)
    }
}

impl<T: Written> Written for BTreeMap<String, T> {
    const KIND: Kind = match T::KIND {
        Kind::Table(keys) => Kind::Named(keys),
        other => other,
    };
}

/// Defines the struct and the schema keys of each table. A key's doc comment becomes its description in the
/// manual. Its Rust type determines the accepted values, unless a `Kind` restricts them, as in `port:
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
            pub const KEYS: &'static [$crate::schema::Field] = &[$($crate::schema::Field {
                name: stringify!($key),
                kind: $crate::keys!(@kind $type $(, $kind)?),
                // Strip the doc comment's leading space.
                help: concat!($($help),+).split_at(1).1,
                is_required: matches!(stringify!($($mark)?).as_bytes(), b"required"),
                is_former: matches!(stringify!($($mark)?).as_bytes(), b"former"),
            }),*];
        }

        impl $crate::schema::keys::Written for $table {
            const KIND: $crate::schema::Kind = $crate::schema::Kind::Table(Self::KEYS);
        })+
    };
    (@kind $type:ty) => { <$type as $crate::schema::keys::Written>::KIND };
    (@kind $type:ty, $kind:expr) => { $kind };
}
