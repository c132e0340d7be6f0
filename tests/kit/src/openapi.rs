//! Checks a generated OpenAPI document.

use std::collections::BTreeSet;

use serde_json::Value;

/// Asserts that a document has exactly the `expected` operations, given as paths with space-separated methods. Each
/// operation must have a summary and a unique id and declare its path parameters, and every `$ref` must resolve.
#[track_caller]
pub fn assert_openapi(document: &Value, expected: &[(&str, &str)]) {
    let (mut found, mut ids) = (BTreeSet::new(), BTreeSet::new());
    for (path, item) in document["paths"].as_object().unwrap() {
        let wanted: BTreeSet<_> =
            path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')).collect();
        for (method, operation) in item.as_object().unwrap() {
            found.insert((path.as_str(), method.as_str()));
            assert!(operation["summary"].is_string(), "{method} {path} has no summary");
            assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{method} {path} repeats an id");
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            let declared = parameters.filter(|it| it["in"] == "path").map(|it| it["name"].as_str().unwrap());
            assert_eq!(declared.collect::<BTreeSet<_>>(), wanted, "path parameters of {method} {path}");
        }
    }
    let expected = expected.iter().flat_map(|&(path, methods)| methods.split(' ').map(move |method| (path, method)));
    assert_eq!(found, expected.collect());

    let mut unvisited = vec![document];
    while let Some(value) = unvisited.pop() {
        if let Some(target) = value["$ref"].as_str() {
            assert!(document.pointer(target.trim_start_matches('#')).is_some(), "{target} does not resolve");
        }
        unvisited.extend(value.as_array().into_iter().flatten());
        unvisited.extend(value.as_object().into_iter().flat_map(|object| object.values()));
    }
}
