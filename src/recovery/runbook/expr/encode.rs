//! Encodes the values of a template for their position in a URL or a request's body, so that they arrive unchanged.
//!
//! The template is rendered with a marker in place of each value. The text before a marker then shows its position,
//! whatever branches and loops led there. The filters `safe`, `urlencode` and `tojson` yield text that is inserted as it is.

use std::sync::{Arc, Mutex};

use engine::base::hex::percent_encode_except;
use engine::crypto::derive::random_bytes;
use engine::sys::parallel::lock;
use engine::text::html;
use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind};
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::runbook::expr::{TextTemplate, environment, error_message, tokens};

/// The characters besides letters and digits that never need percent-encoding (RFC 3986, section 2.3).
const UNRESERVED: &[u8] = b"-._~";

/// The syntax of the text that a template produces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TextSyntax {
    Plain,
    Url,
    /// A URL whose values are inserted as they are until its query or fragment begins.
    UrlQuery,
    Json,
    /// `application/x-www-form-urlencoded`.
    Form,
    Xml,
}

/// Where in its text a value stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ValuePosition {
    /// In plain text, or at the very start, where the value is a whole URL or document.
    Verbatim,
    UrlHost,
    UrlComponent,
    JsonString,
    JsonValue,
    XmlText,
}

impl TextSyntax {
    /// The syntax of a request's body. Without a Content-Type, a body that begins like JSON is JSON.
    pub(crate) fn of_body(content_type: Option<&str>, body: &str) -> Self {
        let start = body.trim_start();
        let is_like_json = start.starts_with(['{', '['])
            && !start.starts_with("{{")
            && start.trim_start_matches(['{', '[', ' ', '\r', '\n', '\t']).starts_with('"');
        match content_type.map(str::to_lowercase) {
            Some(name) if name.contains("json") => Self::Json,
            Some(name) if name.contains("x-www-form-urlencoded") => Self::Form,
            Some(name) if name.contains("xml") || name.contains("html") => Self::Xml,
            None if is_like_json => Self::Json,
            _ => Self::Plain,
        }
    }

    fn position_after(self, text: &str) -> ValuePosition {
        match self {
            Self::Plain => ValuePosition::Verbatim,
            _ if text.trim().is_empty() => ValuePosition::Verbatim,
            Self::Url if text.split_once("://").map_or(text, |(_, rest)| rest).contains(['/', '?', '#']) => {
                ValuePosition::UrlComponent
            }
            Self::Url => ValuePosition::UrlHost,
            Self::UrlQuery if !text.contains(['?', '#']) => ValuePosition::Verbatim,
            Self::UrlQuery | Self::Form => ValuePosition::UrlComponent,
            Self::Json if ends_inside_string(text) => ValuePosition::JsonString,
            Self::Json => ValuePosition::JsonValue,
            Self::Xml => ValuePosition::XmlText,
        }
    }
}

fn ends_inside_string(json: &str) -> bool {
    let (mut is_inside, mut chars) = (false, json.chars());
    while let Some(c) = chars.next() {
        match c {
            '\\' => _ = chars.next(),
            '"' => is_inside = !is_inside,
            _ => {}
        }
    }
    is_inside
}

/// Percent-encodes text, or a table as a query.
pub(super) fn urlencode(value: &minijinja::Value) -> Result<minijinja::Value, Error> {
    let encode = |value: &minijinja::Value| percent_encode_except(value.to_string().as_bytes(), UNRESERVED);
    let text = match defined(value)?.kind() {
        ValueKind::Map => {
            let pair = |key| Ok(format!("{}={}", encode(&key), encode(&value.get_item(&key)?)));
            value.try_iter()?.map(pair).collect::<Result<Vec<String>, Error>>()?.join("&")
        }
        _ => encode(value),
    };
    Ok(minijinja::Value::from_safe_string(text))
}

pub(super) fn tojson(value: &minijinja::Value) -> Result<minijinja::Value, Error> {
    let json = serde_json::to_string(defined(value)?);
    json.map(minijinja::Value::from_safe_string)
        .map_err(|error| Error::new(ErrorKind::InvalidOperation, error.to_string()))
}

fn defined(value: &minijinja::Value) -> Result<&minijinja::Value, Error> {
    if value.is_undefined() { Err(ErrorKind::UndefinedError.into()) } else { Ok(value) }
}

fn encode(value: &minijinja::Value, position: ValuePosition) -> Result<String, String> {
    let text = value.to_string();
    let json = || tojson(value).map(|json| json.to_string()).map_err(|error| error.to_string());
    match position {
        _ if value.is_safe() || value.is_undefined() => Ok(text),
        ValuePosition::Verbatim if value.as_str().is_none() && value.kind() != ValueKind::Bool => json(),
        ValuePosition::Verbatim => Ok(text),
        ValuePosition::UrlHost if text.chars().all(|c| c.is_alphanumeric() || "-._:[]".contains(c)) => {
            Ok(text)
        }
        ValuePosition::UrlHost => {
            Err(format!("puts {text:?} into the host name; `| safe` inserts it as it is"))
        }
        ValuePosition::UrlComponent => Ok(percent_encode_except(text.as_bytes(), UNRESERVED)),
        ValuePosition::JsonString => {
            let quoted = Value::from(text).to_string();
            Ok(quoted[1..quoted.len() - 1].to_owned())
        }
        ValuePosition::JsonValue => json(),
        ValuePosition::XmlText => Ok(html::escape(&text)),
    }
}

impl TextTemplate {
    /// Fills in all placeholders from `scope`, each encoded for its position in `syntax`.
    pub(crate) fn render_as(&self, syntax: TextSyntax, scope: &Value) -> Result<String, String> {
        if syntax == TextSyntax::Plain || self.is_literal() {
            return self.render(scope);
        }
        // Random, so that no value can contain it.
        let marker = format!("\0{}\0", u128::from_le_bytes(random_bytes()));
        let values: Arc<Mutex<Vec<minijinja::Value>>> = Arc::default();
        let (mut environment, seen, own_marker) = (environment(), Arc::clone(&values), marker.clone());
        environment.set_formatter(move |output, _, value| {
            // A `set` or `filter` block yields text that has its markers already.
            if let Some(block) = value.as_str().filter(|text| text.contains(&own_marker)) {
                return Ok(output.write_str(block)?);
            }
            let mut seen = lock(&seen);
            seen.push(value.clone());
            Ok(write!(output, "{own_marker}{}{own_marker}", seen.len() - 1)?)
        });
        let (marked, values) = (self.render_in(&environment, scope)?, lock(&values));
        let mut text = String::new();
        for (at, part) in marked.split(&marker).enumerate() {
            let value = part.parse().ok().filter(|_| at % 2 == 1).and_then(|index: usize| values.get(index));
            match value {
                Some(value) => {
                    let encoded = encode(value, syntax.position_after(&text));
                    text += &encoded.map_err(|why| error_message(&self.text, why))?;
                }
                None => text += part,
            }
        }
        // Some services take one document on each line.
        let mut documents = serde_json::Deserializer::from_str(&text).into_iter::<IgnoredAny>();
        match documents.find_map(Result::err).filter(|_| syntax == TextSyntax::Json) {
            Some(error) => Err(error_message(&self.text, format!("does not yield valid JSON: {error}"))),
            None => Ok(text),
        }
    }

    /// The template with a leading `{{ vars.NAME }}` replaced by the template that `variable` returns for NAME. Such a
    /// variable is the start of a URL or a document, so the values inside it have positions too.
    pub(crate) fn with_leading_variable<'a>(
        &self,
        variable: impl Fn(&str) -> Option<&'a TextTemplate>,
    ) -> Self {
        let tags = tokens::of_template(&self.text).unwrap_or_default();
        let expanded = tags.first().filter(|tag| tag.span.start == 0).and_then(|tag| match tag.tokens[..] {
            ["vars", ".", name] => Some(format!("{}{}", variable(name)?.text, &self.text[tag.span.end..])),
            _ => None,
        });
        Self { text: expanded.unwrap_or_else(|| self.text.clone()), span: self.span.clone() }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::TextSyntax::{self, Form, Json, Plain, Url, UrlQuery, Xml};
    use crate::runbook::expr::TextTemplate;

    fn render(syntax: TextSyntax, text: &str) -> Result<String, String> {
        let scope =
            json!({"why": "R&D#2 \"a/b\"\\\n", "base": "http://h:1/v1", "host": "h:1", "n": 7, "yes": true});
        TextTemplate::of(text).render_as(syntax, &scope)
    }

    #[test]
    fn each_value_is_encoded_for_its_position_and_only_once() {
        let (percent, quoted) = ("R%26D%232%20%22a%2Fb%22%5C%0A", r#""R&D#2 \"a/b\"\\\n""#);
        for (syntax, text, expected) in [
            (Url, "{{ base }}/{{ why }}?q={{ why }}", format!("http://h:1/v1/{percent}?q={percent}")),
            (Url, "http://{{ host }}?q={{ why | urlencode }}", format!("http://h:1?q={percent}")),
            (
                Url,
                "http://h/{{ base | safe }}?{{ {'q': why} | urlencode }}",
                format!("http://h/http://h:1/v1?q={percent}"),
            ),
            (
                Url,
                "http://h/{% set q %}?q={{ why }}{% endset %}{{ q }}{{ n if not yes }}",
                format!("http://h/?q={percent}"),
            ),
            (
                UrlQuery,
                "http://{{ host }}/{{ base }}?q={{ why }}",
                format!("http://h:1/http://h:1/v1?q={percent}"),
            ),
            (Form, "q={{ why }}&n={{ n }}", format!("q={percent}&n=7")),
            (
                Json,
                r#"["\"", "{{ why }}", {{ why }}, {{ why | tojson }}]"#,
                format!(r#"["\"", {quoted}, {quoted}, {quoted}]"#),
            ),
            (
                Json,
                r#"{"n": {{ n }}, "y": {{ yes }}, "t": "{{ n }}"}"#,
                r#"{"n": 7, "y": true, "t": "7"}"#.to_owned(),
            ),
            (Json, "{{ {'n': n} }}", r#"{"n":7}"#.to_owned()),
            (Xml, "<a>{{ '<&' }}</a>", "<a>&lt;&amp;</a>".to_owned()),
            (Plain, "{{ why }}", "R&D#2 \"a/b\"\\\n".to_owned()),
        ] {
            assert_eq!(render(syntax, text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn a_request_that_would_mean_something_else_is_refused() {
        for (syntax, text, why) in [
            (Url, "http://{{ why }}.example.org/", "into the host name"),
            (Json, r#"{"why": "{{ why | tojson }}"}"#, "does not yield valid JSON"),
            (Url, "http://h/?q={{ nothing | urlencode }}", "does not exist"),
            (Json, r#"{"why": {{ nothing }}}"#, "does not exist"),
        ] {
            assert!(render(syntax, text).is_err_and(|error| error.contains(why)), "{text}");
        }
    }

    #[test]
    fn a_body_is_json_by_its_content_type_or_else_by_its_start() {
        for (content_type, body, expected) in [
            (Some("application/vnd.api+JSON; charset=utf-8"), "{{ a }}", Json),
            (Some("application/x-www-form-urlencoded"), "a={{ a }}", Form),
            (Some("text/plain"), r#"{"a": 1}"#, Plain),
            (None, "\n[{ \"a\": {{ a }} }]", Json),
            (None, "{{ a }} is down", Plain),
            (None, "[{{ a }}] is down", Plain),
            (None, "{{ \"a\" }}", Plain),
        ] {
            assert_eq!(TextSyntax::of_body(content_type, body), expected, "{body}");
        }
    }
}
