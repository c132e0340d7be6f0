//! Where a failure's text stops speaking, and begins to quote what the program has printed.

/// What precedes the output of a server.
pub const LAST_LINES: &str = ". Its last lines:";

/// The same if lines are left out.
pub const FIRST_ERROR: &str = ". Its first error, and its last lines:";

/// What precedes the output of a child process.
pub const OF_CHILD: &str = "; its last lines:";

/// What each line after one of these begins with.
const INDENT: &str = "    ";

/// What precedes the output of a handler, in an error of the lock-step protocol.
const OF_HANDLER: &str = "\nIt printed: ";

/// Returns a text without the output that it quotes. A parser of a released or stored form reads only this part.
#[must_use]
pub fn without_output(text: &str) -> String {
    let mut own = Vec::new();
    let mut is_quoting = false;
    for line in text.split(OF_HANDLER).next().unwrap_or_default().split('\n') {
        if is_quoting && line.starts_with(INDENT) {
            continue;
        }
        let before_quote = [LAST_LINES, FIRST_ERROR, OF_CHILD].into_iter().find_map(|lead| line.strip_suffix(lead));
        is_quoting = before_quote.is_some();
        own.push(before_quote.unwrap_or(line));
    }
    own.join("\n")
}

#[test]
fn quoted_output_changes_no_symptom() {
    use super::Symptom;

    for own in ["the program ended", "unanswered:\n#7 read", "File \"a.py\", line 3, in on_start"] {
        for lead in [LAST_LINES, FIRST_ERROR, OF_CHILD, OF_HANDLER] {
            assert_eq!(Symptom::parse(&format!("{own}{lead}\n    #1 panicked at b.rs:1:1: no")), Symptom::parse(own));
        }
    }
    assert_eq!(Symptom::parse("ended; its last lines:\n    #1 main\nin flight: #7").cited(), [7].into());
}
