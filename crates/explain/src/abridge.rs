//! Shortens the text of a value by dropping whole fields. Half of a number or of a key would be read as another one.

/// What stands for the fields that are dropped.
const ELLIPSIS: &str = "…";

/// A field that is too long is only abridged in its turn if there is this much room for it.
const NESTED_ROOM_MIN: usize = 20;

/// Returns a text of at most `limit` characters, with an ellipsis in place of the fields or words that do not fit.
pub(super) fn abridge(text: &str, limit: usize) -> String {
    if length(text) <= limit {
        return text.into();
    }
    let mut parts = split(text, ", ");
    if parts.len() == 1 {
        parts = split(text, " ");
        if let Some(abridged) = abridge_brackets(text, limit) {
            return abridged;
        }
        return leading(&parts, " ", limit);
    }
    leading(&parts, ", ", limit)
}

/// Drops fields within the brackets at the end of a text, such as `Vote { term: 2 }`. Returns `None` if the text ends
/// otherwise, or if there is no room for what precedes the brackets.
fn abridge_brackets(text: &str, limit: usize) -> Option<String> {
    let open = last_opening_bracket(text)?;
    let inside = text[open + 1..text.len() - 1].trim();
    let padding = if text[open + 1..].starts_with(' ') { " " } else { "" };
    let (head, close) = (&text[..=open], &text[text.len() - 1..]);
    let room = limit.checked_sub(length(head) + 2 * padding.len() + close.len()).filter(|&room| room > 0)?;

    let fields = split(inside, ", ");
    // The items of a list are alike, so its first ones say most.
    let kept = if close == "]" { leading(&fields, ", ", room) } else { shortest(&fields, room) };
    Some(format!("{head}{padding}{kept}{padding}{close}"))
}

/// Joins as many of the first `parts` as fit. If not even one does, that one is abridged.
fn leading(parts: &[&str], separator: &str, limit: usize) -> String {
    let mut text = String::new();
    for part in parts {
        if length(&text) + length(part) + separator.len() + length(ELLIPSIS) > limit {
            break;
        }
        text += part;
        text += separator;
    }
    if text.is_empty() {
        let rest = if parts.len() > 1 { format!("{separator}{ELLIPSIS}") } else { String::new() };
        if let Some(first) = abridge_brackets(parts[0], limit.saturating_sub(length(&rest))) {
            return first + &rest;
        }
    }
    text + ELLIPSIS
}

/// Joins as many `fields` as fit, in their order. The shortest that are not blank are kept, and the next one gets
/// the room that is left.
fn shortest(fields: &[&str], limit: usize) -> String {
    let mut by_length = Vec::from_iter(0..fields.len());
    by_length.sort_by_key(|&index| (is_blank(fields[index]), length(fields[index])));
    let mut room = limit.saturating_sub(length(ELLIPSIS));
    let mut kept = vec![None; fields.len()];
    for index in by_length {
        let field = fields[index];
        let own_room = room.saturating_sub(", ".len());
        if length(field) <= own_room {
            kept[index] = Some(field.to_string());
        } else if own_room >= NESTED_ROOM_MIN {
            kept[index] = abridge_brackets(field, own_room);
        }
        if let Some(text) = &kept[index] {
            room = own_room - length(text);
        }
    }
    let mut texts: Vec<String> = kept.into_iter().flatten().collect();
    if texts.len() < fields.len() {
        texts.push(ELLIPSIS.into());
    }
    texts.join(", ")
}

fn is_blank(field: &str) -> bool {
    [": false", ": None", ": 0"].iter().any(|value| field.ends_with(value))
}

fn length(text: &str) -> usize {
    text.chars().count()
}

/// Returns the positions of the characters that are outside of all quotes and brackets, and of the outermost brackets.
fn outermost(text: &str) -> Vec<usize> {
    let mut positions = Vec::new();
    let mut depth = 0_usize;
    let mut is_quoted = false;
    let mut letters = text.char_indices();
    while let Some((position, letter)) = letters.next() {
        if depth == 0 && !is_quoted {
            positions.push(position);
        }
        match letter {
            '\\' => _ = letters.next(),
            '"' => is_quoted = !is_quoted,
            '(' | '[' | '{' | '⟨' if !is_quoted => depth += 1,
            ')' | ']' | '}' | '⟩' if !is_quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    positions
}

/// Returns the position of the bracket that a text's last character closes.
fn last_opening_bracket(text: &str) -> Option<usize> {
    let open = *outermost(text).last()?;
    let rest = &text[open..];
    if rest.starts_with(['(', '[', '{']) && rest.ends_with([')', ']', '}']) { Some(open) } else { None }
}

/// Splits a text at the separators that are outside of quotes and brackets.
pub(super) fn split<'a>(text: &'a str, separator: &str) -> Vec<&'a str> {
    let mut parts = Vec::new();
    let mut start = 0;
    for position in outermost(text) {
        if position >= start && text[position..].starts_with(separator) {
            parts.push(&text[start..position]);
            start = position + separator.len();
        }
    }
    parts.push(&text[start..]);
    parts
}

#[test]
fn a_long_value_loses_whole_fields() {
    let append = "Append { round: 1, entries: [Entry { term: 1, payload: Nothing }, Entry { term: 2 }], commit: 1 }";
    assert_eq!(abridge(append, 200), append);
    assert_eq!(abridge(append, 70), "Append { round: 1, entries: [Entry { term: 1, … }, …], commit: 1 }");
    assert_eq!(abridge(append, 40), "Append { round: 1, commit: 1, … }");
    assert_eq!(abridge(append, 12), "Append { … }");
    assert_eq!(abridge(r#"Put("a, long) key", 7)"#, 16), "Put(7, …)");
    assert_eq!(abridge("[100, 200, 300, 400]", 14), "[100, 200, …]");
    assert_eq!(abridge("refused: no replica knows it", 20), "refused: no …");
    assert_eq!(abridge("123456789", 5), "…");
    for limit in 1..append.len() {
        assert!(length(&abridge(append, limit)) <= limit, "{limit}");
    }
}
