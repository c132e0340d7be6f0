//! Recognizes operators of other languages in expressions and experiment files.

/// Operators from other languages, each with a suggested replacement. Longer operators precede their prefixes.
const OPERATORS: [(&str, &str); 10] = [
    ("===", "write =="),
    ("!==", "write !="),
    ("&&", "write \"and\""),
    ("||", "write \"or\""),
    ("=>", "to compare, write >="),
    ("=<", "write <="),
    ("<>", "write !="),
    ("=", "to compare, write =="),
    ("!", "write \"not\""),
    ("?", "write: VALUE if CONDITION else OTHER"),
];

/// Returns the foreign operator at the start of `text`, and what to write instead.
pub(crate) fn operator(text: &str) -> Option<(&'static str, &'static str)> {
    let is_comparison = text.starts_with("==") || text.starts_with("!=");
    OPERATORS.into_iter().find(|(operator, _)| text.starts_with(operator) && !(is_comparison && operator.len() == 1))
}
