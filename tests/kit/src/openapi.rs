//! Compares a router with its OpenAPI description.

use std::collections::BTreeSet;

use serde_json::Value;

/// The addresses of the router in the text of a file, as they are written.
fn served(file: &str) -> BTreeSet<(String, String)> {
    let (router, _) = file.split_once(".fallback(").unwrap();
    let methods = ["get(", "put(", "post(", "delete("];
    let mut all = BTreeSet::new();
    for route in router.split(".route(").skip(1) {
        let path = route.split('"').nth(1).unwrap();
        for method in methods.iter().filter(|method| route.contains(**method)) {
            all.insert((path.to_string(), method.trim_end_matches('(').to_string()));
        }
    }
    all
}

/// What a description in the form of OpenAPI has.
fn described(description: &str) -> BTreeSet<(String, String)> {
    let description: Value = serde_json::from_str(description).unwrap();
    let paths = description["paths"].as_object().unwrap();
    let methods = |methods: &Value| methods.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    paths.iter().flat_map(|(path, all)| methods(all).into_iter().map(|method| (path.clone(), method))).collect()
}

/// The router in the text of a file serves what is described, and nothing else.
#[track_caller]
pub fn is_described(file: &str, description: &str) {
    let described = described(description);
    assert!(!described.is_empty());
    assert_eq!(served(file), described);
}
