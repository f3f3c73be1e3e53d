//! Reads JSON fields in the different forms that versions of a program write: `5`, `"5"`, `true`, `"1"`.

use serde_json::Value;

/// Parses JSON; `None` if it is invalid or nested too deeply.
pub(crate) fn read(text: &str) -> Option<Value> {
    // serde_json refuses more than 128 levels, which protects the stack.
    serde_json::from_str(text).ok()
}

/// Parses a JSON array with `item`, skipping the elements it rejects. `None` if `text` is not an array.
pub(crate) fn list<T>(text: &str, item: impl FnMut(&Value) -> Option<T>) -> Option<Vec<T>> {
    Some(read(text)?.as_array()?.iter().filter_map(item).collect())
}

/// A string, number or boolean field as trimmed text. `None` if it is missing, null or empty.
pub(crate) fn text(value: &Value, name: &str) -> Option<String> {
    let text = match value.get(name)? {
        Value::String(text) => text.trim().to_owned(),
        Value::Number(number) => number.to_string(),
        Value::Bool(flag) => flag.to_string(),
        _ => return None,
    };
    (!text.is_empty()).then_some(text)
}

pub(crate) fn number(value: &Value, name: &str) -> Option<u64> {
    match value.get(name)? {
        Value::Number(number) => number.as_u64(),
        Value::String(text) => text.trim().parse().ok(),
        _ => None,
    }
}

pub(crate) fn number_u32(value: &Value, name: &str) -> Option<u32> {
    number(value, name).and_then(|number| u32::try_from(number).ok())
}

/// A field as a boolean; false if it is missing.
pub(crate) fn flag(value: &Value, name: &str) -> bool {
    match value.get(name) {
        Some(Value::Bool(flag)) => *flag,
        Some(Value::Number(number)) => number.as_u64().is_some_and(|number| number != 0),
        Some(Value::String(text)) => matches!(text.trim(), "1" | "true" | "yes"),
        _ => false,
    }
}

/// The array in the field `name`, or in `value` itself if `name` is empty. Empty if there is no array.
pub(crate) fn items<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    let list = if name.is_empty() { Some(value) } else { value.get(name) };
    list.and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
}

pub(crate) fn texts(value: &Value, name: &str) -> Vec<String> {
    items(value, name).iter().filter_map(|item| item.as_str().map(str::to_owned)).collect()
}

/// The object in the field `name`, with its values converted to strings.
pub(crate) fn map(value: &Value, name: &str) -> std::collections::BTreeMap<String, String> {
    let Some(fields) = value.get(name).and_then(Value::as_object) else { return Default::default() };
    fields.iter().map(|(key, value)| (key.clone(), value_to_string(value))).collect()
}

/// Converts a value to text: strings unchanged, anything else as compact JSON.
pub(crate) fn value_to_string(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn old_and_new_spellings_mean_the_same() {
        let old = json!({"size": "512", "ro": "0", "rm": "1", "name": " sda ", "none": null});
        let new = json!({"size": 512, "ro": false, "rm": true, "name": "sda"});
        for value in [old, new] {
            assert_eq!(number(&value, "size"), Some(512));
            assert_eq!((flag(&value, "ro"), flag(&value, "rm")), (false, true));
            assert_eq!(text(&value, "name").as_deref(), Some("sda"));
            assert_eq!((text(&value, "none"), number(&value, "none")), (None, None));
        }
    }

    #[test]
    fn deep_json_is_refused_not_followed() {
        assert_eq!(read(&format!("{}{}", "[".repeat(50_000), "]".repeat(50_000))), None);
    }
}
