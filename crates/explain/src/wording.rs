//! Puts operations, replies, steps and whole failures into plain words.

use rumormill_check::plain_words;
use rumormill_check::workload::{RECOVERS, success_of};
use rumormill_core::Outcome;
use rumormill_core::explanation::{Change, Names, Step};
use rumormill_core::facts::quotation::without_output;
use rumormill_core::facts::{FileChange, Symptom};
use rumormill_sim::Report;
use serde_json::{Map, Value};

use super::abridge::{abridge, split};
use super::details::{VIEW_PREFIX, WriteKind};
use super::narrate::{MARK, shorten_to};

/// The maximum number of characters of a message that a step quotes.
const INPUT_MAX: usize = 90;

/// The maximum number of changes that follow a step's input. The same limit applies to its effects.
const RESULTS_MAX: usize = 4;

/// The fewest characters to which a message is abridged.
const MESSAGE_MIN: usize = 40;

/// A longer key in a path or on a disk is a hash or an identifier.
const KEY_MAX: usize = 16;

/// The start of the key by which the Python SDK names a value's class.
const PYTHON_TAG: &str = "py:";

/// What a machine does if its program gets no input.
pub(super) const WAKES_UP: &str = "wakes up";

/// The time of a log line is among this many first words.
const STAMP_WORDS_MAX: usize = 5;

const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// Returns the sentence that announces a failure. `system` is the name of what has served the clients.
pub(super) fn headline(report: &Report, names: &Names, system: &str) -> String {
    let text = without_output(report.failure_text());
    let first_line = names.in_violation(text.trim().lines().next().unwrap_or_default());
    let first_line = first_line.trim_end_matches([':', '.']);
    let Some(violation) = report.violations.first() else {
        return match report.outcome {
            Outcome::TimeLimit => "the run did not finish within its time limit".into(),
            _ => first_line.into(),
        };
    };
    let peer = violation.peer;

    if peer > 0
        && violation.property == "no_panic"
        && let Some(exception) = exception_in(&text)
    {
        return format!("{} raised {exception}", names.of(peer));
    }
    if let Symptom::Anomaly { kind, .. } = report.symptom()
        && let Some(words) = plain_words(kind)
    {
        return format!("{system} {words}");
    }
    if let Symptom::Unrecovered { service, .. } = report.symptom() {
        return format!("{service} never recovered from the faults");
    }
    if violation.property == RECOVERS {
        return format!("{system} stopped answering, and never recovered");
    }
    if first_line.is_empty() {
        return format!("{} does not hold", violation.property);
    }
    if peer == 0 || first_line.contains(&names.of(peer)) || first_line.contains(&format!("peer {peer}")) {
        return first_line.into();
    }
    format!("at {}, {first_line}", names.of(peer))
}

/// Returns the line of Python's last traceback that follows its frames.
fn exception_in(text: &str) -> Option<&str> {
    let lines: Vec<&str> = text.lines().collect();
    let start = lines.iter().rposition(|line| line.trim_start().starts_with("Traceback"))?;
    let exception = lines[start + 1..].iter().find(|line| indentation(line) <= indentation(lines[start]))?;
    Some(exception.trim())
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Formats a JSON value without needless quotes, and a Python object with the name of its class.
fn plain_value(json: &Value) -> String {
    match json {
        Value::String(text) if !text.is_empty() && !text.contains(char::is_whitespace) => text.clone(),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(plain_value).collect();
            format!("[{}]", items.join(", "))
        }
        Value::Object(fields) => plain_object(fields),
        other => other.to_string(),
    }
}

fn plain_object(fields: &Map<String, Value>) -> String {
    // The Python SDK encodes an object as one field, whose key names its class.
    if let Some((key, content)) = only_field(fields)
        && let Some(class) = key.strip_prefix(PYTHON_TAG)
    {
        let text = plain_value(content);
        if content.is_object() {
            return format!("{class} {text}").trim_end_matches(" {}").into();
        }
        return format!("{class}({text})");
    }
    let fields: Vec<String> = fields.iter().map(|(name, field)| format!("{name}: {}", plain_value(field))).collect();
    format!("{{{}}}", fields.join(", "))
}

/// Returns the field of an object that has exactly one.
fn only_field(fields: &Map<String, Value>) -> Option<(&String, &Value)> {
    if fields.len() == 1 { fields.iter().next() } else { None }
}

/// Decodes the Python objects in a text: `sends {"py:Ping":{"n":1}}` becomes `sends Ping {n: 1}`.
fn decoded(mut text: &str) -> String {
    let object_start = format!("{{\"{PYTHON_TAG}");
    let mut plain = String::new();
    while let Some(start) = text.find(&object_start) {
        let mut values = serde_json::Deserializer::from_str(&text[start..]).into_iter::<Value>();
        let Some(Ok(json)) = values.next() else { break };
        plain += &text[..start];
        plain += &plain_value(&json);
        text = &text[start + values.byte_offset()..];
    }
    unescaped(&(plain + text))
}

/// Returns `"clé"` for `"cl\u00e9"`, as Python writes it in JSON. What cannot be seen, or could pass for JSON's own
/// punctuation, keeps its escape.
pub(super) fn unescaped(mut text: &str) -> String {
    let mut plain = String::new();
    while let Some(start) = text.find('\\') {
        plain += &text[..start];
        text = &text[start..];
        if let Some((letter, rest)) = split_escaped_letter(text) {
            plain.push(letter);
            text = rest;
        } else {
            // The second backslash of a pair begins no escape.
            let (kept, rest) = text.split_at(if text.starts_with(r"\\") { 2 } else { 1 });
            plain += kept;
            text = rest;
        }
    }
    plain + text
}

/// If a text begins with the JSON escape of a visible letter beyond ASCII, returns that letter and the rest.
fn split_escaped_letter(text: &str) -> Option<(char, &str)> {
    const ESCAPE_LENGTH: usize = r"\u00e9".len();
    // Beyond U+FFFF, a character is a pair of surrogates (RFC 8259, section 7).
    for length in [ESCAPE_LENGTH, 2 * ESCAPE_LENGTH] {
        if let Some((escape, rest)) = text.split_at_checked(length)
            && let Ok(letter) = serde_json::from_str::<char>(&format!("\"{escape}\""))
            && !letter.is_ascii()
            && letter.escape_debug().len() == 1
        {
            return Some((letter, rest));
        }
    }
    None
}

/// Formats a call: both `{"f":"add","value":61}` and `{"add":61}` become `add 61`.
pub(super) fn operation(text: &str) -> String {
    let mut fields = match serde_json::from_str(text) {
        Ok(Value::Object(fields)) => fields,
        Ok(Value::String(name)) => return name,
        _ => return text.into(),
    };
    let Some(name) = fields.remove("f") else {
        return match only_field(&fields) {
            Some((name, argument)) => format!("{name} {}", plain_value(argument)),
            None => plain_object(&fields),
        };
    };
    let mut words = vec![plain_value(&name)];
    if let Some(argument) = fields.remove("value")
        && !argument.is_null()
    {
        words.push(plain_value(&argument));
    }
    for (name, field) in &fields {
        words.push(format!("{name}={}", plain_value(field)));
    }
    words.join(" ")
}

/// Formats the reply to a call: `ok` if it only repeats the call, and otherwise its value or its error.
pub(super) fn reply(call: &str, text: &str) -> String {
    let Ok(json) = serde_json::from_str::<Value>(text) else { return text.into() };
    match success_of(text) {
        Some(true) => successful_reply(call, &json),
        Some(false) => with_error("failed", &json),
        None => with_error("outcome unknown", &json),
    }
}

fn successful_reply(call: &str, reply: &Value) -> String {
    let result = if reply["type"] == "ok" { &reply["value"] } else { reply.get("Ok").unwrap_or(reply) };
    if rumormill_sim::calls::is_read(call) {
        return plain_value(result);
    }
    let call: Value = serde_json::from_str(call).unwrap_or_default();
    if result.is_null() || call.get("value") == Some(result) {
        return "ok".into();
    }
    format!("returns {}", plain_value(result))
}

/// Appends the error of a reply to its outcome, if it has one.
fn with_error(outcome: &str, reply: &Value) -> String {
    match reply.get("error").or(reply.get("Err")) {
        Some(error) => format!("{outcome} ({})", plain_value(error)),
        None => outcome.into(),
    }
}

/// Returns what a program does to a file, such as `writes 31 bytes to log`.
pub(super) fn file_change(change: &FileChange) -> String {
    let text = match change {
        FileChange::Write { path, bytes, .. } => format!("writes {bytes} bytes to {path}"),
        FileChange::Punch { path, .. } => format!("punches a hole in {path}"),
        // The first word is a verb, which gets the ending of the third person.
        other => other.to_string().replacen(' ', "s ", 1),
    };
    with_relative_paths(&text)
}

/// Makes the paths in a text relative to the folder in which a program starts.
pub(super) fn with_relative_paths(text: &str) -> String {
    text.replace(" /host/", " ")
}

/// Removes the escaped line break at the end of each quotation.
pub(super) fn without_line_ends(text: &str) -> String {
    text.replace("\\r\\n`", "`").replace("\\n`", "`")
}

/// Leaves out the stamp at the start of a log line: its time, with any date and process id.
pub(super) fn log_line(line: &str) -> String {
    // The last item is the rest of the line.
    let words: Vec<&str> = line.splitn(STAMP_WORDS_MAX + 1, ' ').collect();
    let Some(time) = words[..words.len() - 1].iter().position(|word| is_time(word)) else { return line.into() };
    // Only the first word may be something else, such as a level. Otherwise the time is part of the message.
    if words[..time].iter().skip(1).any(|word| !is_part_of_stamp(word)) {
        return line.into();
    }
    let mut kept: Vec<&str> = words[..time].iter().copied().filter(|word| !is_part_of_stamp(word)).collect();
    kept.extend(&words[time + 1..]);
    kept.join(" ")
}

/// Whether a word is like `00:00:06.676` or `2025-01-01T00:00:01Z`.
fn is_time(word: &str) -> bool {
    word.matches(':').count() >= 2 && word.matches(char::is_alphabetic).count() <= 2
}

fn is_part_of_stamp(word: &str) -> bool {
    word.contains(|letter: char| letter.is_ascii_digit()) || MONTHS.contains(&word)
}

/// Whether a change is that of a published view, and not of a field of the state.
pub(super) fn is_of_view(change: &Change) -> bool {
    change.path.starts_with(VIEW_PREFIX)
}

/// Whether a change takes items from a collection, as the truncation of a log does.
pub(super) fn is_removal(change: &Change) -> bool {
    let Some(before) = &change.before else { return false };
    let Some(after) = &change.after else { return true };
    before.starts_with('[') && (1..count_items(before)).contains(&count_items(after))
}

/// Counts the items of a list such as `[1 1 2], 2 committed`.
pub(super) fn count_items(text: &str) -> usize {
    let list = text.split(']').next().unwrap_or(text);
    list.split([' ', '[']).filter(|item| !item.is_empty()).count()
}

/// The numbers of characters that the sentence of a protocol's step may have.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Room {
    whole: usize,
    /// For the message, which gets less if the first clauses need that.
    message: usize,
    value: usize,
    /// How many clauses come before the message's fields.
    first_clauses: usize,
}

impl Room {
    pub const ONE_LINE: Self = Self { whole: 98, message: 56, value: 32, first_clauses: 1 };
    pub const TWO_LINES: Self = Self { whole: 184, message: 96, value: 44, first_clauses: 2 };
}

/// Describes a protocol's step without its peer's name: its input, and as many of its changes and effects as fit. The
/// most telling change must be the first.
pub(super) fn step_of_protocol(step: &Step, names: &Names, room: Room) -> String {
    // What a protocol publishes is meant for people, and its disk says the same again.
    let has_views = step.changes.iter().any(is_of_view);
    let mut changes = step.changes.iter().map(|change| abridged_change(change, room.value));
    let mut clauses = Vec::from_iter(changes.next());
    let mut lesser_effects = Vec::new();
    for effect in &step.effects {
        let effect = without_bytes(&decoded(effect.trim_start_matches(MARK).trim_start_matches("note: ")));
        match effect.split(' ').next().unwrap_or_default() {
            _ if effect.ends_with(" for the disk") => clauses.push(effect),
            "writes" | "deletes" | "becomes" if has_views => {}
            // A message that matters is told when it arrives.
            "sends" if !step.changes.is_empty() && !effect.contains("(lost") => {}
            "indicates" if has_views => lesser_effects.push(effect),
            "writes" | "deletes" | "becomes" | "sends" | "reaches" => lesser_effects.push(effect),
            _ if effect.starts_with('(') => {}
            _ => clauses.push(abridge(&effect, 2 * room.value)),
        }
    }
    let needed: usize = clauses.iter().take(room.first_clauses).map(|clause| clause.chars().count() + 2).sum();
    clauses.extend(changes.take(RESULTS_MAX - 1));
    clauses.extend(lesser_effects);
    clauses.dedup();

    let mut text = input_of(step, names, room, room.message);
    let excess = (text.chars().count() + needed).saturating_sub(room.whole);
    if excess > 0 {
        let message = room.message.min(step.input.chars().count()).saturating_sub(excess);
        text = input_of(step, names, room, message.max(MESSAGE_MIN));
    }
    for (place, clause) in clauses.into_iter().enumerate() {
        if place < room.first_clauses || text.chars().count() + "; ".len() + clause.chars().count() <= room.whole {
            text += &format!("; {clause}");
        }
    }
    text
}

fn abridged_change(change: &Change, limit: usize) -> String {
    let mut names = split(change.path.trim_start_matches(VIEW_PREFIX), ".");
    for name in &mut names {
        if name.len() > KEY_MAX {
            *name = "…";
        }
    }
    let limit = if change.before.is_some() && change.after.is_some() { limit } else { 2 * limit };
    let before = change.before.as_ref().map(|value| abridge(&decoded(value), limit));
    let after = change.after.as_ref().map(|value| abridge(&decoded(value), limit));
    Change { path: names.join("."), before, after }.to_string()
}

/// Leaves out the encoded values of writes to a disk, and the keys that are no text.
fn without_bytes(effect: &str) -> String {
    if effect.starts_with(WriteKind::Unawaited.verb()) {
        return "writes without waiting for the disk".into();
    }
    let mut parts = Vec::new();
    for part in split(effect, ", ") {
        let part = part.split_once(" = 0x").map_or(part, |(key, _)| key);
        let (verb, key) = part.rsplit_once(' ').unwrap_or(("", part));
        let is_binary = key.len() > KEY_MAX && key.bytes().all(|byte| byte.is_ascii_hexdigit());
        parts.push(if is_binary { format!("{verb} a record").trim_start().to_string() } else { part.into() });
    }
    parts.dedup();
    parts.join(", ")
}

/// Describes what a step of a protocol handles, without its peer's name. That input gets `limit` characters.
fn input_of(step: &Step, names: &Names, room: Room, limit: usize) -> String {
    let Some((from, sent, kind)) = &step.sent else {
        let summary = without_subject(&step.summary, &names.of(step.peer));
        if step.input.is_empty() {
            return summary;
        }
        return format!("{summary}: {}", abridge(&decoded(&step.input), limit)).replacen(
            "is asked: ",
            "is asked to ",
            1,
        );
    };
    let message = abridge(&with_kind(&decoded(&without_envelopes(&step.input)), kind), limit);
    let when = if room == Room::ONE_LINE { String::new() } else { format!(", sent at {:.3} s", sent.as_secs_f64()) };
    format!("gets {}{message} (from {}{when})", duplicate_or_not(step), names.of(*from))
}

fn duplicate_or_not(step: &Step) -> &'static str {
    if step.summary.contains(" a duplicate ") { "a duplicate of " } else { "" }
}

fn without_subject(sentence: &str, name: &str) -> String {
    sentence.strip_prefix(name).unwrap_or(sentence).trim_start_matches("'s").trim_start().into()
}

/// Calls a message by its kind, as diagrams and faults do, if its own text has another name.
fn with_kind(message: &str, kind: &str) -> String {
    let start: String = message.chars().take(INPUT_MAX).collect();
    if kind == "message" || letters_of(&start).contains(&letters_of(kind)) {
        return message.into();
    }
    match message.split_once(" { ") {
        Some((name, fields)) if name.chars().all(char::is_alphanumeric) => format!("{kind} {{ {fields}"),
        _ => format!("{kind} {message}"),
    }
}

fn letters_of(text: &str) -> String {
    text.to_lowercase().replace(['-', '_'], "")
}

/// Describes a machine's step without its name, and without the workings of TCP: its input, its first changes, and its
/// notes and other effects. Its data is text without fields, of which the start says most.
pub(super) fn step_of_machine(step: &Step, names: &Names) -> String {
    let name = names.of(step.peer);
    let mut text = match &step.sent {
        Some((from, sent, _)) => {
            let message = shorten_to(&decoded(&step.input), INPUT_MAX);
            let (again, from, sent) = (duplicate_or_not(step), names.of(*from), sent.as_secs_f64());
            format!("gets {again}{message} (from {from}, sent at {sent:.3} s)")
        }
        None => {
            let headline = shorten_to(&decoded(&step.headline()), INPUT_MAX + name.len());
            without_subject(&headline, &name).replacen("is asked: ", "is asked to ", 1)
        }
    };
    let has_views = step.changes.iter().any(is_of_view);
    for change in step.changes.iter().filter(|change| !has_views || is_of_view(change)).take(RESULTS_MAX) {
        text += &format!("; {}", decoded(change.to_string().trim_start_matches(VIEW_PREFIX)));
    }
    let mut effects = Vec::new();
    for effect in &step.effects {
        // A message that matters is told when it arrives.
        if !effect.starts_with("sends ") || step.changes.is_empty() || effect.contains("(lost") {
            effects.push(effect.trim_start_matches(MARK).trim_start_matches("note: "));
        }
    }
    effects.dedup();
    for effect in effects.into_iter().take(RESULTS_MAX) {
        text += &format!("; {}", decoded(effect));
    }

    text = text.replace("sends TCP data", "sends data");
    while let Some(start) = text.find(" (TCP ")
        && let Some(length) = text[start..].find(')')
    {
        text.replace_range(start..=start + length, "");
    }
    text
}

/// Replaces an input that only a machine's kernel knows of, such as a timer or an acknowledgement, with [`WAKES_UP`].
pub(super) fn hide_input(step: &mut Step) {
    step.sent = None;
    step.input.clear();
    step.summary = WAKES_UP.into();
}

/// Removes the lines that a step has printed.
pub(super) fn hide_output(step: &mut Step) {
    step.effects.retain(|effect| !effect.trim_start_matches(MARK).starts_with("note: "));
}

/// Returns the innermost message, with those fields of its envelope that are not 0: `Vote { term: 2, yes: true }` of
/// `Raft(Message { id: 0, term: 2, body: Vote { yes: true } })`.
fn without_envelopes(mut message: &str) -> String {
    if let Some((variant, rest)) = message.split_once('(')
        && variant.chars().all(char::is_alphabetic)
        && let Some(content) = rest.strip_suffix(')')
        && content.starts_with(char::is_uppercase)
        && content.ends_with('}')
    {
        message = content;
    }
    let Some((envelope, rest)) = message.split_once(", body: ") else { return message.into() };
    let (Some((_, fields)), Some(body)) = (envelope.split_once(" { "), rest.strip_suffix(" }")) else {
        return message.into();
    };
    if !body.starts_with(char::is_uppercase) {
        return message.into();
    }
    let mut fields = split(fields, ", ");
    fields.retain(|field| !field.ends_with(": 0"));
    match body.split_once(" { ") {
        _ if fields.is_empty() => body.into(),
        Some((name, own)) => format!("{name} {{ {}, {own}", fields.join(", ")),
        None => format!("{body} {{ {} }}", fields.join(", ")),
    }
}

#[test]
fn operations_and_replies_lose_their_json() {
    let add = r#"{"f":"add","value":61}"#;
    assert_eq!([add, r#"{"add":61}"#, "add 61"].map(operation), ["add 61"; 3]);
    assert_eq!(operation(r#"{"f":"cas","key":"a b","value":[3,7]}"#), r#"cas [3, 7] key="a b""#);
    assert_eq!(reply(add, r#"{"type":"ok","value":61}"#), "ok");
    assert_eq!(reply(add, r#"{"type":"info","error":"timeout"}"#), "outcome unknown (timeout)");
    assert_eq!(reply(r#"{"f":"read","value":null}"#, r#"{"type":"ok","value":null}"#), "null");
}

#[test]
fn python_messages_lose_their_encoding() {
    let sent = r#"sends {"py:Put":{"key":{"py:tuple":[1,2]},"n":null}} and {"py:Ping":{}} to peer 2"#;
    assert_eq!(decoded(sent), "sends Put {key: tuple([1, 2]), n: null} and Ping to peer 2");
    assert_eq!(decoded(r#"{"py:Cut":{"n…"#), r#"{"py:Cut":{"n…"#);
}

#[test]
fn only_visible_letters_lose_their_escapes() {
    assert_eq!(decoded(r#"writes ["cl\u00e9","\ud83d\ude00"]"#), r#"writes ["clé","😀"]"#);
    for kept in [r"\\u00e9", r"\u202e", r"\u0022", r"\udc80x", r"a\nb", r"\u00e…", r"é\"] {
        assert_eq!(decoded(kept), kept);
    }
}

#[test]
fn log_lines_lose_only_their_stamps() {
    assert_eq!(log_line("16000:S 01 Jan 2025 00:00:06.676 # Starting a failover"), "# Starting a failover");
    assert_eq!(log_line("WARN 2025-01-01T00:00:01Z no leader"), "WARN no leader");
    assert_eq!(log_line("lease ends at 00:00:09 for b"), "lease ends at 00:00:09 for b");
}
