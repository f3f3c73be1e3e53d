//! Validators and serde deserialisers for values that occur in several kinds of file.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use engine::base::{duration as lengths, size as sizes};
use engine::filter;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Error, IntoDeserializer as _, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use toml::Spanned;
use toml::de::DeValue;

pub fn integer(value: &DeValue<'_>) -> Option<i64> {
    let number = value.as_integer()?;
    i64::from_str_radix(number.as_str(), number.radix()).ok()
}

/// The value of a float or an integer; `None` for other types.
pub fn number(value: &DeValue<'_>) -> Option<f64> {
    let float = value.as_float().and_then(|float| float.as_str().parse().ok());
    float.or_else(|| integer(value).map(|number| number as f64))
}

/// The items of a list. A bare value is treated as a single-item list.
pub fn items<'t, 'i>(value: &'t Spanned<DeValue<'i>>) -> &'t [Spanned<DeValue<'i>>] {
    match value.get_ref().as_array() {
        Some(items) => items,
        None => std::slice::from_ref(value),
    }
}

/// Checks a pattern for files to include or exclude.
pub fn validate_pattern(text: &str) -> Result<(), String> {
    filter::check_pattern(text).map_err(|error| error.to_string())
}

/// Checks a command: either a string, or a list of a program and its arguments.
pub fn validate_command(value: &DeValue<'_>) -> Result<(), String> {
    let text = |word: &DeValue<'_>| word.as_str().map(str::to_owned);
    let is_command = match value {
        DeValue::Array(words) => {
            let words: Option<Vec<String>> = words.iter().map(|word| text(word.get_ref())).collect();
            words.is_some_and(|words| {
                words.first().is_some_and(|program| !program.is_empty())
                    && !words.iter().any(|word| word.contains('\0'))
            })
        }
        value => value.as_str().is_some_and(|text| !text.trim().is_empty()),
    };
    // An empty error gives the default message, which describes the expected value.
    if is_command { Ok(()) } else { Err(String::new()) }
}

/// Deserialises a list, or a single item written without brackets.
pub fn list<'de, T: Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    struct OneOrMany<T>(PhantomData<T>);
    impl<'de, T: Deserialize<'de>> Visitor<'de> for OneOrMany<T> {
        type Value = Vec<T>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a list")
        }

        // An `untagged` enum would hide errors inside the items.
        fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Vec<T>, A::Error> {
            Vec::deserialize(SeqAccessDeserializer::new(items))
        }

        fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<Vec<T>, A::Error> {
            T::deserialize(MapAccessDeserializer::new(table)).map(|one| vec![one])
        }

        fn visit_str<E: Error>(self, text: &str) -> Result<Vec<T>, E> {
            T::deserialize(text.into_deserializer()).map(|one| vec![one])
        }

        fn visit_i64<E: Error>(self, number: i64) -> Result<Vec<T>, E> {
            T::deserialize(number.into_deserializer()).map(|one| vec![one])
        }
    }
    deserializer.deserialize_any(OneOrMany(PhantomData))
}

/// Deserialises a size in bytes, from a number or a string such as `"100M"`.
pub fn size<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Size {
        Bytes(u64),
        Text(String),
    }
    match Size::deserialize(deserializer)? {
        Size::Bytes(bytes) => Ok(Some(bytes)),
        Size::Text(text) => sizes::parse(&text).map(Some).map_err(D::Error::custom),
    }
}

/// Deserialises a duration such as `"1h30m"`.
pub fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    let text = String::deserialize(deserializer)?;
    lengths::parse(&text).map(Some).map_err(D::Error::custom)
}

/// Parses a percentage such as `25%`.
pub fn parse_percent(text: &str) -> Result<f64, String> {
    const EXPECTED: &str = "expected a percentage such as 25%";
    let percent: f64 = text.strip_suffix('%').and_then(|text| text.trim().parse().ok()).ok_or(EXPECTED)?;
    if percent > 0.0 && percent <= 100.0 {
        Ok(percent)
    } else {
        Err("a percentage must be greater than 0 and at most 100".into())
    }
}
