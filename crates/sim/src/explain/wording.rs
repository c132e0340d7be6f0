//! Puts operations, replies, steps and whole failures into plain words.

use rumormill_check::plain_words;
use rumormill_check::workload::{RECOVERS, success_of};
use rumormill_core::Outcome;
use rumormill_core::explanation::{Change, Names, Step};
use rumormill_core::facts::quotation::without_output;
use rumormill_core::facts::{FileChange, Symptom};
use rumormill_core::property::label;
use serde_json::{Map, Value};

use super::narrate::shorten_to;
use crate::Report;

/// How much of a message is quoted in a step, and how many changes and effects follow it.
const INPUT_MAX: usize = 90;
const RESULTS_MAX: usize = 4;

/// The start of the key by which the Python SDK names a value's class.
const PYTHON_TAG: &str = "py:";

/// What a machine does if its program gets no input.
pub(super) const WAKES_UP: &str = "wakes up";

/// A log line has its time among so many first words.
const STAMP_WORDS_MAX: usize = 5;
const MONTHS: &str = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec";

/// Returns the sentence that announces a failure. `system` is the name of what has served the clients.
pub(super) fn headline(report: &Report, names: &Names, system: &str) -> String {
    let text = without_output(report.failure_text());
    let own_words = names.in_violation(text.trim().lines().next().unwrap_or_default());
    let own_words = own_words.trim_end_matches([':', '.']);
    let Some(violation) = report.violations.first() else {
        return match report.outcome {
            Outcome::TimeLimit => "the run did not finish within its time limit".into(),
            _ => own_words.into(),
        };
    };
    let who = (violation.peer > 0).then(|| names.of(violation.peer));
    let exception = exception_in(&text).filter(|_| violation.property == "no_panic");
    match report.symptom() {
        _ if let Some((who, exception)) = who.as_ref().zip(exception) => format!("{who} raised {exception}"),
        Symptom::Anomaly { kind, .. } if let Some(words) = plain_words(kind) => format!("{system} {words}"),
        Symptom::Unrecovered { service, .. } => format!("{service} never recovered from the faults"),
        _ if violation.property == RECOVERS => format!("{system} stopped answering, and never recovered"),
        _ if own_words.is_empty() => format!("{} does not hold", label(&violation.property)),
        _ => match who
            .filter(|who| !own_words.contains(who) && !own_words.contains(&format!("peer {}", violation.peer)))
        {
            Some(who) => format!("at {who}, {own_words}"),
            None => own_words.into(),
        },
    }
}

/// Returns the line of Python's last traceback that follows its frames.
fn exception_in(text: &str) -> Option<&str> {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let start = text.lines().enumerate().filter(|(_, line)| line.trim_start().starts_with("Traceback")).last()?;
    text.lines().skip(start.0 + 1).find(|line| indent(line) <= indent(start.1)).map(str::trim)
}

fn value(json: &Value) -> String {
    match json {
        Value::String(text) if !text.is_empty() && !text.contains(char::is_whitespace) => text.clone(),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(value)).join(", ")),
        Value::Object(fields) if let Some((class, content)) = python_object(fields) => match value(content) {
            fields if content.is_object() => format!("{class} {fields}").trim_end_matches(" {}").into(),
            content => format!("{class}({content})"),
        },
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, field)| format!("{name}: {}", value(field)));
            format!("{{{}}}", Vec::from_iter(fields).join(", "))
        }
        other => other.to_string(),
    }
}

/// Returns the class and the content of a value that the Python SDK has encoded.
fn python_object(fields: &Map<String, Value>) -> Option<(&str, &Value)> {
    let (key, content) = fields.iter().next().filter(|_| fields.len() == 1)?;
    Some((key.strip_prefix(PYTHON_TAG)?, content))
}

/// Returns `sends Ping {n: 1}` for `sends {"py:Ping":{"n":1}}`.
fn decoded(mut text: &str) -> String {
    let opening = format!("{{\"{PYTHON_TAG}");
    let mut plain = String::new();
    while let Some(start) = text.find(&opening) {
        let mut values = serde_json::Deserializer::from_str(&text[start..]).into_iter::<Value>();
        let Some(Ok(json)) = values.next() else { break };
        plain += &text[..start];
        plain += &value(&json);
        text = &text[start + values.byte_offset()..];
    }
    unescaped(&(plain + text))
}

/// Returns `"clé"` for `"cl\u00e9"`, as Python writes it in JSON. What cannot be seen, or could pass for JSON's own
/// punctuation, keeps its escape.
pub(super) fn unescaped(mut text: &str) -> String {
    let unit = r"\u00e9".len();
    let mut plain = String::new();
    while let Some(start) = text.find('\\') {
        plain += &text[..start];
        text = &text[start..];
        // Beyond U+FFFF, a character is a pair of surrogates (RFC 8259, section 7).
        let letter = [unit, 2 * unit].into_iter().find_map(|length| {
            let letter: char = serde_json::from_str(&format!("\"{}\"", text.get(..length)?)).ok()?;
            (!letter.is_ascii() && letter.escape_debug().len() == 1).then_some((letter, length))
        });
        let (shown, length) = match letter {
            Some((letter, length)) => (letter.to_string(), length),
            None if text.starts_with(r"\\") => (r"\\".into(), 2),
            None => (r"\".into(), 1),
        };
        plain += &shown;
        text = &text[length..];
    }
    plain + text
}

/// Returns `add 61` for `{"f":"add","value":61}` and for `{"add":61}`.
pub(super) fn operation(text: &str) -> String {
    let mut fields = match serde_json::from_str(text) {
        Ok(Value::Object(fields)) => fields,
        Ok(Value::String(name)) => return name,
        _ => return text.into(),
    };
    let (name, argument) = match fields.remove("f") {
        Some(name) => (value(&name), fields.remove("value")),
        None if let [(name, argument)] = Vec::from_iter(&fields)[..] => return format!("{name} {}", value(argument)),
        None => return value(&fields.into()),
    };
    let argument = argument.filter(|it| !it.is_null()).map(|it| value(&it));
    let others = fields.iter().map(|(name, field)| format!("{name}={}", value(field)));
    Vec::from_iter([name].into_iter().chain(argument).chain(others)).join(" ")
}

/// Returns `ok` for a reply that only repeats its call, and otherwise its value or its error.
pub(super) fn reply(call: &str, text: &str) -> String {
    let Ok(json) = serde_json::from_str::<Value>(text) else { return text.into() };
    let error = ["error", "Err"].iter().find_map(|name| json.get(name)).map(|error| format!(" ({})", value(error)));
    let is_write = !crate::calls::is_read(call);
    let argument = serde_json::from_str::<Value>(call).unwrap_or_default().get("value").cloned();
    let result = if json["type"] == "ok" { &json["value"] } else { json.get("Ok").unwrap_or(&json) };
    match success_of(text) {
        None => format!("outcome unknown{}", error.unwrap_or_default()),
        Some(false) => format!("failed{}", error.unwrap_or_default()),
        Some(true) if is_write && (result.is_null() || Some(result) == argument.as_ref()) => "ok".into(),
        Some(true) if is_write => format!("returns {}", value(result)),
        Some(true) => value(result),
    }
}

/// Returns what a program does to a file, such as `writes 31 bytes to log`.
pub(super) fn file_change(change: &FileChange) -> String {
    let text = match change {
        FileChange::Write { path, bytes, .. } => format!("writes {bytes} bytes to {path}"),
        FileChange::Punch { path, .. } => format!("punches a hole in {path}"),
        other => other.to_string().replacen(' ', "s ", 1),
    };
    // A program starts in this folder.
    text.replace(" /host/", " ")
}

/// The end of a quoted line says nothing.
pub(super) fn without_line_ends(text: &str) -> String {
    text.replace("\\r\\n`", "`").replace("\\n`", "`")
}

/// Leaves out the time at the start of a log line, with its date and process id.
pub(super) fn log_line(line: &str) -> String {
    let words = Vec::from_iter(line.splitn(STAMP_WORDS_MAX + 1, ' '));
    let is_time = |word: &&str| word.matches(':').count() >= 2 && word.matches(char::is_alphabetic).count() <= 2;
    let Some(time) = words[..words.len() - 1].iter().position(is_time) else { return line.into() };
    let is_of_stamp =
        |word: &str| word.contains(|it: char| it.is_ascii_digit()) || MONTHS.split(' ').any(|it| it == word);
    if words[..time].iter().skip(1).any(|word| !is_of_stamp(word)) {
        return line.into();
    }
    let levels = words[..time].iter().filter(|word| !is_of_stamp(word));
    Vec::from_iter(levels.chain(&words[time + 1..]).copied()).join(" ")
}

/// Whether a change takes items from a collection, as the truncation of a log does.
pub(super) fn is_removal(Change { before, after, .. }: &Change) -> bool {
    let items =
        |text: &str| text.split(']').next().unwrap_or(text).split([' ', '[']).filter(|it| !it.is_empty()).count();
    match (before, after) {
        (Some(before), Some(after)) => before.starts_with('[') && items(after) < items(before) && items(after) > 0,
        (before, _) => before.is_some(),
    }
}

/// Returns a step without its peer's name: its input, its notes, and its most visible changes.
pub(super) fn step(step: &Step, names: &Names) -> String {
    let name = names.of(step.peer);
    let mut text = match &step.sent {
        Some((from, sent, _)) => {
            let again = if step.summary.contains(" a duplicate ") { "a duplicate of " } else { "" };
            let message = shorten_to(&decoded(innermost(&step.input)), INPUT_MAX);
            format!("gets {again}{message} (from {}, sent at {:.3} s)", names.of(*from), sent.as_secs_f64())
        }
        None => {
            let headline = shorten_to(&decoded(&step.headline()), INPUT_MAX + name.len());
            let rest = headline.strip_prefix(&name).unwrap_or(&headline);
            rest.trim_start_matches("'s").trim_start().replacen("is asked: ", "is asked to ", 1)
        }
    };
    // What a protocol publishes is meant for people, and its fields and its disk say the same again.
    let has_views = step.changes.iter().any(|change| change.path.starts_with("view."));
    let mut changes = Vec::from_iter(step.changes.iter().filter(|it| !has_views || it.path.starts_with("view.")));
    changes.sort_by_key(|change| !is_removal(change));
    let changes = changes.iter().map(|change| change.to_string().trim_start_matches("view.").to_string());
    let is_told = |effect: &&String| match effect.split(' ').next() {
        Some("writes" | "deletes" | "becomes") => !has_views,
        // A message that matters is told when it arrives.
        Some("sends") => step.changes.is_empty() || effect.contains("(lost"),
        _ => true,
    };
    let effects = step.effects.iter().filter(is_told);
    let effects = effects.map(|effect| effect.trim_start_matches("! ").trim_start_matches("note: ").to_string());
    let mut effects = Vec::from_iter(effects);
    effects.dedup();
    for result in changes.take(RESULTS_MAX).chain(effects.into_iter().take(RESULTS_MAX)) {
        text += &format!("; {}", decoded(&result));
    }
    text
}

/// Like [`step`], without the workings of TCP. `is_kernels` says that the program knows nothing of the input, such as a
/// timer or an acknowledgement. What it prints has events of its own, unless the step `has_output`.
pub(super) fn step_of_machine(mut told: Step, is_kernels: bool, has_output: bool, names: &Names) -> String {
    told.effects.retain(|effect| has_output || !effect.trim_start_matches("! ").starts_with("note: "));
    if is_kernels {
        (told.sent, told.input, told.summary) = (None, String::new(), WAKES_UP.into());
    }
    let mut text = step(&told, names).replace("sends TCP data", "sends data");
    while let Some((start, length)) = text.find(" (TCP ").and_then(|at| Some((at, text[at..].find(')')?))) {
        text.replace_range(start..=start + length, "");
    }
    text
}

/// Leaves out the envelopes of a message: `Vote { term: 2 }` of `Raft(Message { id: 1, body: Vote { term: 2 } })`.
fn innermost(message: &str) -> &str {
    let in_variant = message
        .split_once('(')
        .filter(|(name, rest)| name.chars().all(char::is_alphabetic) && rest.starts_with(char::is_uppercase));
    let message =
        in_variant.and_then(|(_, rest)| rest.strip_suffix(')')).filter(|rest| rest.ends_with('}')).unwrap_or(message);
    let body = message.split_once(", body: ").and_then(|(_, body)| body.strip_suffix(" }"));
    body.filter(|body| body.starts_with(char::is_uppercase)).unwrap_or(message)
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
