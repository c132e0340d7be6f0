//! The SDK and the protocols must not print or use wall clocks, threads, unseeded randomness or platform-specific math.

use crate::code::{files, product_code, text};
use crate::dependencies::packages;

/// Banned identifiers, each with the reason.
const BANNED: [(&str, &str); 29] = [
    ("std::time::Instant", "reads the wall clock; use cx.now"),
    ("time::SystemTime", "reads the wall clock; use cx.now"),
    ("SystemTime::", "reads the wall clock; use cx.now"),
    ("std::thread", "depends on the scheduler"),
    ("thread::spawn", "depends on the scheduler"),
    ("thread_local!", "differs from thread to thread"),
    ("RandomState", "seeds itself; use a BTreeMap or a fixed hasher"),
    ("collections::HashMap", "is ordered at random; use a BTreeMap or hashbrown with a fixed hasher"),
    ("collections::HashSet", "is ordered at random; use a BTreeSet or hashbrown with a fixed hasher"),
    ("collections::hash_map", "is ordered at random; use a BTreeMap or hashbrown with a fixed hasher"),
    ("DefaultHasher", "may change between versions of Rust"),
    ("std::fs", "is I/O"),
    ("std::net", "is I/O"),
    ("std::env::var", "differs from machine to machine"),
    ("print!(", "prints"),
    ("println!(", "prints"),
    ("eprint!(", "prints"),
    ("eprintln!(", "prints"),
    ("dbg!(", "prints"),
    (".exp()", "differs between platforms; use libm"),
    (".ln()", "differs between platforms; use libm"),
    (".log2()", "differs between platforms; use libm"),
    (".log10()", "differs between platforms; use libm"),
    (".powf(", "differs between platforms; use libm"),
    (".powi(", "differs between platforms; multiply"),
    (".sin()", "differs between platforms; use libm"),
    (".cos()", "differs between platforms; use libm"),
    (".tan()", "differs between platforms; use libm"),
    ("as *const", "addresses differ from run to run"),
];

/// Permitted uses that cannot affect a run's determinism, as pairs of file and banned identifier.
const ALLOWED: [(&str, &str); 15] = [
    ("crates/sim/src/engine/threads.rs", "std::thread"),
    ("crates/sim/src/explore.rs", "std::thread"),
    ("crates/search/src/testing/check.rs", "println!("),
    ("crates/search/src/case.rs", "std::fs"),
    ("crates/search/src/counterexample.rs", "std::env::var"),
    ("crates/search/src/kept.rs", "std::fs"),
    ("crates/exhaustive/src/lib.rs", "std::time::Instant"),
    ("crates/exhaustive/src/breadth_first.rs", "std::thread"),
    ("crates/search/src/pipeline/remote.rs", "std::time::Instant"),
    ("crates/search/src/deadline.rs", "std::time::Instant"),
    ("crates/search/src/rounds.rs", "std::time::Instant"),
    ("crates/search/src/cargo_test.rs", "std::env::var"),
    ("crates/search/src/cargo_test.rs", "std::thread"),
    ("crates/sim/src/panics.rs", "thread_local!"),
    ("crates/sim/src/panics.rs", "std::env::var"),
];

/// Returns the line number, identifier and reason of each use of a banned identifier in a Rust file.
fn violations(text: &str) -> Vec<(usize, &'static str, &'static str)> {
    let mut found = Vec::new();
    let mut block = String::new(); // the open `use std::…::{`, when it spans lines
    for (number, line) in product_code(text) {
        let joined: String = format!("{block}{line}").split_whitespace().collect::<Vec<_>>().join(" ");
        block = if joined.matches('{').count() > joined.matches('}').count() && joined.starts_with("use ") {
            joined
        } else {
            let statement = expand(&joined);
            found.extend(
                BANNED.iter().filter(|(word, _)| mentions(&statement, word)).map(|(word, why)| (number, *word, *why)),
            );
            String::new()
        };
    }
    found
}

/// Whether `code` contains `word` at identifier boundaries.
fn mentions(code: &str, word: &str) -> bool {
    code.match_indices(word).any(|(at, _)| {
        let before = code[..at].chars().next_back();
        let open = word.starts_with('.') || !before.is_some_and(|c| c.is_alphanumeric() || c == '_');
        let after = code[at + word.len()..].chars().next();
        let closed = !word.ends_with(char::is_alphanumeric) || !after.is_some_and(|c| c.is_alphanumeric() || c == '_');
        open && closed
    })
}

/// Expands `use a::{b, c};` to `a::b a::c`, so that both paths can be matched.
fn expand(statement: &str) -> String {
    let Some(imported) = statement.trim_start_matches("pub ").strip_prefix("use ") else {
        return statement.to_string();
    };
    let Some((path, list)) = imported.split_once('{') else { return statement.to_string() };
    list.split(['{', '}', ',', ';']).map(|item| format!("{path}{} ", item.trim())).collect()
}

#[test]
fn the_sdk_and_the_protocols_are_deterministic() {
    let mut found = Vec::new();
    let protocols = packages().into_iter().map(|(folder, _)| folder).filter(|folder| folder.ends_with("/protocol"));
    let crates = protocols.chain(
        ["core", "check", "sim", "explain", "exhaustive", "search", "kernel"].map(|name| format!("crates/{name}")),
    );
    for folder in crates.map(|folder| format!("{folder}/src")).chain(["examples".into()]) {
        for file in files(&folder, &[".rs"]) {
            if file.ends_with("tests.rs") || file.components().any(|part| part.as_os_str() == "tests") {
                continue;
            }
            let name = file.to_string_lossy().into_owned();
            for (line, word, why) in violations(&text(&file)) {
                // A simulated host uses only the address types of `std::net`.
                let is_address = word == "std::net" && name.starts_with("crates/kernel/");
                if !is_address && !ALLOWED.contains(&(name.as_str(), word)) {
                    found.push(format!("{name}:{line}: {word} {why}"));
                }
            }
        }
    }
    assert!(found.is_empty(), "\n{}", found.join("\n"));
}

#[test]
fn every_banned_identifier_is_detected() {
    for (word, _) in BANNED {
        let text = format!("fn f() {{ let _ = {word}; }}");
        assert!(violations(&text).iter().any(|(_, found, _)| *found == word), "{word} in {text}");
    }
    for (import, word) in [
        ("use std::time::{Duration, Instant};", "std::time::Instant"),
        ("use std::collections::{\n    BTreeMap,\n    HashMap,\n};", "collections::HashMap"),
        ("pub use std::{collections::HashSet};", "collections::HashSet"),
    ] {
        assert!(violations(import).iter().any(|(_, found, _)| *found == word), "{word} in {import}");
    }
}

#[test]
fn banned_identifiers_are_allowed_in_comments_and_tests() {
    let text =
        "// std::thread\nuse crate::time::Instant; // println!(\n#[cfg(test)]\nmod tests {\n    use std::thread;\n}\n";
    assert_eq!(violations(text), []);
    assert_eq!(violations("fn sprint!() {}\nfn f() { std::threading(); }"), []);
}
