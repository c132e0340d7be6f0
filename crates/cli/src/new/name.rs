//! Validates the name of a new crate.

/// The maximum length of a name. Longer names make paths and the web UI hard to read.
const LENGTH_MAX: usize = 40;

/// Names that Cargo rejects, or that would shadow a dependency of the new crate.
const TAKEN: [&str; 12] = [
    "alloc",
    "build",
    "core",
    "crate",
    "deps",
    "examples",
    "incremental",
    "proc-macro",
    "rumormill",
    "serde",
    "std",
    "test",
];

/// Rust's lower-case keywords in all editions. Code could not refer to a crate with such a name.
const KEYWORDS: [&str; 51] = [
    "abstract", "as", "async", "await", "become", "box", "break", "const", "continue", "do", "dyn", "else", "enum",
    "extern", "false", "final", "fn", "for", "gen", "if", "impl", "in", "let", "loop", "macro", "match", "mod", "move",
    "mut", "override", "priv", "pub", "ref", "return", "self", "static", "struct", "super", "trait", "true", "try",
    "type", "typeof", "unsafe", "unsized", "use", "virtual", "where", "while", "yield", "raw",
];

/// Returns why the name is invalid, or `None` if it is valid.
pub(super) fn validation_error(name: &str) -> Option<String> {
    if name.is_empty() {
        return Some("it is empty".into());
    }
    if !name.starts_with(|first: char| first.is_ascii_lowercase()) {
        return Some("it must begin with a lower-case letter from a to z".into());
    }
    if let Some(wrong) = name.chars().find(|letter| !matches!(letter, 'a'..='z' | '0'..='9' | '-' | '_')) {
        return Some(format!("{wrong:?} is not a lower-case letter, a digit, - or _"));
    }
    if name.len() > LENGTH_MAX {
        return Some(format!("it has {} characters, and the limit is {LENGTH_MAX}", name.len()));
    }
    if KEYWORDS.contains(&name) {
        return Some("it is a Rust keyword".into());
    }
    if TAKEN.contains(&name.replace('_', "-").as_str()) {
        return Some("it is reserved by Cargo or by a dependency".into());
    }
    None
}

#[cfg(test)]
mod tests {
    use super::validation_error;

    #[test]
    fn valid_crate_names_are_accepted() {
        for name in ["gossip", "my-protocol", "ring2", "a", "two_phase_commit"] {
            assert_eq!(validation_error(name), None, "{name}");
        }
    }

    #[test]
    fn invalid_names_are_rejected() {
        for name in [
            "",
            "2pc",
            "Gossip",
            "my protocol",
            "../up",
            "a/b",
            "gössip",
            "async",
            "rumormill",
            "proc_macro",
            "-x",
            ".",
        ] {
            assert!(validation_error(name).is_some(), "{name}");
        }
        assert!(validation_error(&"a".repeat(41)).is_some());
    }
}
