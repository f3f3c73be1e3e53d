//! The fields of a request, as bytes: names in a snapshot need not be UTF-8.

use engine::base::hex::{percent_decode, percent_encode};

/// Browsers submit forms as text, and change line ends. So a field whose name ends with this is encoded twice.
const DOUBLE_ENCODED_SUFFIX: char = '_';

#[derive(Clone, Debug, Default)]
pub(crate) struct RequestParams(Vec<(String, Vec<u8>)>);

impl RequestParams {
    /// A value that is not properly encoded is used literally.
    pub(crate) fn parse(text: &str) -> Self {
        let decode = |value: &str| percent_decode(value).unwrap_or_else(|| value.into());
        let field = |field: &str| {
            let (name, value) = field.split_once('=')?;
            let value = decode(&value.replace('+', " "));
            Some(match name.strip_suffix(DOUBLE_ENCODED_SUFFIX) {
                Some(name) => (name.to_owned(), decode(&String::from_utf8_lossy(&value))),
                None => (name.to_owned(), value),
            })
        };
        Self(text.split('&').filter_map(field).collect())
    }

    pub(crate) fn all(&self, name: &'static str) -> impl Iterator<Item = &[u8]> {
        self.0.iter().filter(move |field| field.0 == name).map(|field| &field.1[..])
    }

    pub(crate) fn has(&self, name: &'static str) -> bool {
        self.all(name).next().is_some()
    }

    /// Empty if the field is missing.
    pub(crate) fn bytes(&self, name: &'static str) -> &[u8] {
        self.all(name).next().unwrap_or_default()
    }

    pub(crate) fn text(&self, name: &'static str) -> &str {
        std::str::from_utf8(self.bytes(name)).unwrap_or_default()
    }
}

/// The attributes of an input that submits these bytes.
pub(crate) fn input_attributes(name: &str, value: &[u8]) -> String {
    format!("name=\"{name}{DOUBLE_ENCODED_SUFFIX}\" value=\"{}\"", percent_encode(value))
}

pub(crate) fn hidden_input(name: &str, value: &[u8]) -> String {
    format!("<input type=\"hidden\" {}>", input_attributes(name, value))
}
