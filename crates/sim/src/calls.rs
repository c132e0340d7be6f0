//! Reads the operations of clients' calls in the notations of their workloads, such as `{"f":"write","value":7}`.

use rumormill_core::facts::ClientCall;
use serde_json::Value;

/// The maximum number of characters in the name of an operation kind.
const KIND_CHARS_MAX: usize = 40;

/// The kind of an operation: `write` for `write 7`, `{"write":7}` and `{"f":"write","value":7}`.
pub fn kind_of(text: &str) -> String {
    fn tag(value: &Value) -> Option<&str> {
        match value {
            Value::String(name) => Some(name),
            Value::Array(items) => items.first()?.as_str(),
            Value::Object(fields) if fields.len() == 1 && !fields.contains_key("f") => {
                fields.keys().next().map(|it| &**it)
            }
            Value::Object(fields) => {
                let named = ["f", "type", "op"].into_iter().filter_map(|name| fields.get(name));
                named.chain(fields.values()).find_map(tag)
            }
            _ => None,
        }
    }
    let json = text.starts_with(['{', '[', '"']).then(|| serde_json::from_str::<Value>(text).ok()).flatten();
    let name = json.as_ref().map_or(text, |json| tag(json).unwrap_or_default());
    let word = name.chars().take_while(|letter| letter.is_alphabetic() || "-_.".contains(*letter));
    Some(word.take(KIND_CHARS_MAX).collect::<String>()).filter(|word| !word.is_empty()).unwrap_or("other".into())
}

/// Returns the operation of a call: `write 7` for `#3 write 7`. A text that is no call is returned unchanged.
pub fn operation_of(text: &str) -> &str {
    ClientCall::parse(text).map_or(text, |call| call.operation)
}

/// Returns the kind of an operation without the name of its model: `read` for `rows.read`.
pub fn verb_of(operation: &str) -> String {
    kind_of(operation).rsplit('.').next().unwrap_or_default().to_lowercase()
}

/// Returns whether the [verb](verb_of) of an operation is `read` or `get`.
pub fn is_read(operation: &str) -> bool {
    ["read", "get"].contains(&&*verb_of(operation))
}

#[cfg(test)]
mod tests {
    use rumormill_check::workload::success_of;

    use super::kind_of;

    #[test]
    fn the_operation_kind_is_parsed_from_text_and_json() {
        let forms = [
            "write 7",
            "Write(7)",
            r#""write""#,
            r#"{"write":7}"#,
            r#"["write",7]"#,
            r#"{"a":"x","f":"write"}"#,
            r#"{"key":1,"access":{"write":7}}"#,
        ];
        for text in forms {
            assert_eq!(kind_of(text).to_lowercase(), "write", "{text}");
        }
        assert_eq!(["", "7", "{", "{}"].map(kind_of), ["other"; 4]);
    }

    #[test]
    fn operation_outcome_is_parsed_from_json_result() {
        let results = ["null", r#"{"type":"ok","value":"fail"}"#, r#"{"type": "fail"}"#, r#"{"Err":"busy"}"#];
        assert_eq!(results.map(success_of), [Some(true), Some(true), Some(false), Some(false)]);
        assert_eq!(success_of(r#"{"type":"info"}"#), None);
    }
}
