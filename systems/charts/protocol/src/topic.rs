//! Matches dot-separated routing keys against wildcard patterns, as in AMQP 0-9-1, section 3.1.3.3.

/// Whether a routing key matches a pattern. `*` matches exactly one word, and `#` matches zero or more words.
///
/// ```
/// use rumormill_charts::topic_matches;
///
/// assert!(topic_matches("#.man", "heya.man") && topic_matches("#.man", "man") && topic_matches("a.*.c", "a.b.c"));
/// assert!(!topic_matches("a.*", "a") && !topic_matches("a", "a.b"));
/// ```
#[must_use]
pub fn topic_matches(pattern: &str, key: &str) -> bool {
    let key: Vec<&str> = words(key).collect();
    // Dynamic programming: `ends[i]` is whether the pattern so far matches the first `i` words of the key.
    let mut ends = vec![false; key.len() + 1];
    ends[0] = true;
    for part in words(pattern) {
        if part == "#" {
            let first = ends.iter().position(|end| *end).unwrap_or(ends.len());
            ends[first..].fill(true);
            continue;
        }
        for index in (1..ends.len()).rev() {
            ends[index] = ends[index - 1] && (part == "*" || part == key[index - 1]);
        }
        ends[0] = false;
    }
    ends[key.len()]
}

/// Splits a key or pattern into words. An empty one has none.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split('.').filter(move |_| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A reference implementation by backtracking.
    fn matches_by_backtracking(pattern: &[&str], key: &[&str]) -> bool {
        match (pattern, key) {
            ([], key) => key.is_empty(),
            (["#", rest @ ..], _) => (0..=key.len()).any(|skipped| matches_by_backtracking(rest, &key[skipped..])),
            ([part, rest @ ..], [word, more @ ..]) => {
                (*part == "*" || part == word) && matches_by_backtracking(rest, more)
            }
            _ => false,
        }
    }

    proptest! {
        #[test]
        fn matching_agrees_with_the_reference_implementation(
            pattern in prop::collection::vec(prop::sample::select(vec!["a", "b", "*", "#"]), 0..7),
            key in prop::collection::vec(prop::sample::select(vec!["a", "b"]), 0..7),
        ) {
            prop_assert_eq!(topic_matches(&pattern.join("."), &key.join(".")), matches_by_backtracking(&pattern, &key));
        }

        #[test]
        fn arbitrary_patterns_and_keys_do_not_panic(pattern: String, key: String) {
            let _ = topic_matches(&pattern, &key);
        }
    }

    #[test]
    fn many_wildcards_do_not_take_exponential_time() {
        assert!(!topic_matches(&"#.a.".repeat(2_000), &"a.".repeat(1_999)));
    }
}
