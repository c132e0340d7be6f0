//! Parses the output of a derived `Debug` implementation.

use super::Tree;
use super::encode::{DEPTH_MAX, ITEMS_MAX};

impl Tree {
    /// Parses text in the style of `{:?}` or `{:#?}`. Any part in another style becomes a leaf.
    #[must_use]
    pub fn from_debug(text: &str) -> Self {
        parse(text, DEPTH_MAX)
    }
}

fn parse(text: &str, depth: usize) -> Tree {
    compound(text.trim(), depth).unwrap_or_else(|| Tree::leaf(text.trim()))
}

fn compound(text: &str, depth: usize) -> Option<Tree> {
    let depth = depth.checked_sub(1)?;
    let (name, rest) = text.split_at(text.find(|c: char| !c.is_alphanumeric() && c != '_')?);
    let inside = |[open, close]: [char; 2]| Some((open, rest.trim_start().strip_prefix(open)?.strip_suffix(close)?));
    let (open, inside) = [['{', '}'], ['(', ')'], ['[', ']']].into_iter().find_map(inside)?;
    let mut items = split(inside, ",")?;
    items.retain(|item| !matches!(item.trim(), "" | ".."));
    let more = items.len().saturating_sub(ITEMS_MAX) as u64;
    items.truncate(ITEMS_MAX);
    let values = items.iter().map(|item| parse(item, depth));
    let pairs = items.iter().map(|item| item.split_at_checked(split(item, ": ")?[0].len() + 1));
    let entries = pairs.collect::<Option<Vec<_>>>().filter(|_| open == '{').map(|pairs| {
        let key = |key: &str| parse(key.trim_end_matches(':'), depth).to_string();
        pairs.into_iter().map(|(name, value)| (key(name), parse(value, depth))).collect()
    });
    Some(match (open, name, entries) {
        ('(', ..) if !items.is_empty() => {
            Tree::Struct { name: name.into(), fields: (0..).map(|index: u32| index.to_string()).zip(values).collect() }
        }
        (_, "", Some(entries)) => Tree::Map { entries, more },
        (_, _, Some(fields)) => Tree::Struct { name: name.into(), fields },
        ('[' | '{', "", None) => Tree::List { items: values.collect(), more },
        _ => return None,
    })
}

/// Splits at the separators outside of brackets and quotes. Returns `None` if those are unbalanced.
fn split<'a>(text: &'a str, separator: &str) -> Option<Vec<&'a str>> {
    let (mut parts, mut start, mut depth, mut is_quoted) = (Vec::new(), 0, 0_usize, false);
    let mut letters = text.char_indices();
    while let Some((index, letter)) = letters.next() {
        match letter {
            '\\' => _ = letters.next(),
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            '\'' if text[index..].chars().nth(2) == Some('\'') => _ = letters.nth(1),
            '{' | '(' | '[' => depth += 1,
            '}' | ')' | ']' => depth = depth.checked_sub(1)?,
            _ if depth == 0 && text[index..].starts_with(separator) => {
                parts.push(&text[std::mem::replace(&mut start, index + separator.len())..index]);
            }
            _ => {}
        }
    }
    parts.push(&text[start..]);
    (depth == 0 && !is_quoted).then_some(parts)
}
