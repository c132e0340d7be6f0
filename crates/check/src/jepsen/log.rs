//! Finds the events in Jepsen's log lines: `process :type :f value`, after any prefix.

use super::BadInput;
use super::events::{Event, Events, Type};
use super::syntax::Reader;

/// The operation names (`:f`) used by any model.
const FUNCTIONS: [&str; 12] =
    ["read", "write", "cas", "get", "put", "append", "acquire", "release", "add", "broadcast", "transfer", "txn"];

const DAMAGED: &str = "this looks like an event, but is not one `process :type :f value` with an integer process; \
                       correct or remove the line";

/// Parses the events in a log. A line that resembles an event but is malformed is an error; other lines are counted.
pub(super) fn read(text: &str, events: &mut Events) -> Result<(), BadInput> {
    for (text, line) in text.lines().flat_map(|line| line.split('\r')).zip(1..) {
        let wrong = |text: &str| BadInput { line, text: text.into() };
        let Some([process, kind, f]) = find(text) else {
            if text.starts_with('{') && text.contains("type") && text.contains("process") && is_map(text) {
                return Err(wrong("this event is a map, but the file begins with other text; remove that text"));
            }
            events.other_lines += usize::from(!text.trim().is_empty());
            continue;
        };
        let mut event = Event::new(line);
        if process.contains("nemesis") {
            events.set(&mut event, "process", process.into()).map_err(|text| wrong(&text))?;
        } else if is_integer(process) && kind.starts_with(':') && !f.is_empty() {
            let mut reader = Reader::new(&text[process.as_ptr().addr() - text.as_ptr().addr()..], false);
            for name in ["process", "type", "f", "value"] {
                reader.value(0).and_then(|value| events.set(&mut event, name, value)).map_err(|text| wrong(&text))?;
            }
            // Jepsen may log an `error` field after the value.
            let rest = reader.rest().trim();
            if find(rest).is_some() {
                return Err(wrong("this line has a second event; put each on a line of its own"));
            } else if !rest.is_empty() && matches!(kind, ":invoke" | ":ok") {
                events.trailing.add(line);
            }
        } else {
            return Err(wrong(DAMAGED));
        }
        events.push(event)?;
    }
    Ok(())
}

/// Finds the first three consecutive words that look like the `process`, `type` and `f` fields of an event.
fn find(line: &str) -> Option<[&str; 3]> {
    let (mut process, mut kind) = ("", "");
    for f in line.split_ascii_whitespace().chain([""]) {
        let is_type = Type::named(kind).is_some();
        let is_function = || FUNCTIONS.contains(&f.trim_start_matches(':'));
        let has_process = is_integer(process) || process == ":nemesis";
        let resembles = match (has_process, kind.starts_with(':')) {
            (true, true) => is_type || is_function(),
            (true, false) => is_function() && (is_type || f.starts_with(':')),
            (false, _) => is_type && f.starts_with(':') && is_function(),
        };
        // Jepsen also logs maps, such as `{:index 3 :f :read :value 1}`.
        if resembles && kind != ":f" {
            return Some([process, kind, f]);
        }
        (process, kind) = (kind, f);
    }
    None
}

fn is_integer(word: &str) -> bool {
    word.parse::<i64>().is_ok()
}

fn is_map(line: &str) -> bool {
    let is_json = line[1..].trim_start().starts_with('"');
    Reader::new(line, is_json).value(0).is_ok_and(|map| map.get("type").and(map.get("process")).is_some())
}
