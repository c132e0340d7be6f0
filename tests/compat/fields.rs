//! Flattens a JSON document into a set of fields, to check that later versions only add to it.
//!
//! A field is written as its space-separated path and its type: `runs[] seed:n`. The types are `b` (Boolean), `n`
//! (number) and `s` (string). The set also contains each path without its type.

use std::collections::BTreeSet;

use serde_json::Value;

pub type Fields = BTreeSet<String>;

/// Expands the nested notation of `json.txt` into a flat set. For example, `runs[]{ seed:n name:s }` yields two fields.
pub fn parse(words: &[String]) -> Fields {
    let (mut fields, mut parents) = (Fields::new(), Vec::new());
    for word in words {
        match word.strip_suffix('{') {
            Some(parent) => parents.push(parent),
            None if word == "}" => assert!(parents.pop().is_some(), "unbalanced braces in {words:?}"),
            None => _ = fields.insert([&parents[..], &[word]].concat().join(" ")),
        }
    }
    fields
}

fn insert(fields: &mut Fields, path: &str, suffix: &str) {
    fields.insert(format!("{}{suffix}", path.trim_start()));
}

/// Adds the fields of `value`. An array contributes the union of its elements' fields.
pub fn of_value(fields: &mut Fields, path: &str, value: &Value) {
    insert(fields, path, "");
    match value {
        Value::Null => {}
        Value::Bool(_) => insert(fields, path, ":b"),
        Value::Number(_) => insert(fields, path, ":n"),
        Value::String(_) => insert(fields, path, ":s"),
        Value::Array(items) => items.iter().for_each(|item| of_value(fields, &format!("{path}[]"), item)),
        Value::Object(object) => object.iter().for_each(|(name, it)| of_value(fields, &format!("{path} {name}"), it)),
    }
}

/// Adds each operation of an OpenAPI document, with its parameters, its request body and its successful responses.
pub fn of_openapi(fields: &mut Fields, document: &Value) {
    for (route, methods) in entries(&document["paths"]) {
        for (method, operation) in entries(methods) {
            let path = format!("{method}{route}");
            insert(fields, &path, "");
            for parameter in items(&operation["parameters"]).filter(|it| it["in"] != "path") {
                let [place, name] = ["in", "name"].map(|key| parameter[key].as_str().unwrap());
                of_schema(fields, &format!("{path} {place} {name}"), &parameter["schema"], document);
            }
            let successes = entries(&operation["responses"]).filter(|(status, _)| status.starts_with('2'));
            for (name, body) in successes.chain([("body", &operation["requestBody"])]) {
                if let Some(json) = body["content"].get("application/json") {
                    of_schema(fields, &format!("{path} {name}"), &json["schema"], document);
                }
            }
        }
    }
}

/// Adds the fields that a JSON schema allows, and each enumerated value as `name=value`.
fn of_schema(fields: &mut Fields, path: &str, schema: &Value, document: &Value) {
    insert(fields, path, "");
    for kind in items(&schema["type"]).chain([&schema["type"]]) {
        match kind.as_str() {
            Some("boolean") => insert(fields, path, ":b"),
            Some("integer" | "number") => insert(fields, path, ":n"),
            Some("string") => insert(fields, path, ":s"),
            _ => {}
        }
    }
    items(&schema["enum"]).filter_map(Value::as_str).for_each(|value| insert(fields, path, &format!("={value}")));
    let target = schema["$ref"].as_str().and_then(|target| document.pointer(&target[1..]));
    for part in ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|key| items(&schema[key])).chain(target) {
        of_schema(fields, path, part, document);
    }
    if let Some(element) = schema.get("items") {
        of_schema(fields, &format!("{path}[]"), element, document);
    }
    for (name, property) in entries(&schema["properties"]) {
        of_schema(fields, &format!("{path} {name}"), property, document);
    }
}

fn entries(object: &Value) -> impl Iterator<Item = (&str, &Value)> {
    object.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), value))
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

#[test]
fn fields_may_be_added_but_not_removed_or_retyped() {
    let frozen = parse(&["runs[]{", "seed:n", "error", "}"].map(String::from));
    let is_kept = |document: &str| {
        let mut found = Fields::new();
        of_value(&mut found, "", &serde_json::from_str(document).unwrap());
        frozen.is_subset(&found)
    };
    assert!(is_kept(r#"{"runs": [{"seed": 1, "error": null, "new": 1}], "new": 1}"#));
    assert!(!is_kept(r#"{"runs": [{"seed": 1}]}"#));
    assert!(!is_kept(r#"{"runs": [{"seed": "1", "error": null}]}"#));
    assert!(!is_kept(r#"{"runs": {"seed": 1, "error": null}}"#));
}
