//! Where a program has failed. That tells two bugs apart and names their findings, and never decides a verdict.

use serde::{Deserialize, Serialize};

use super::source_location::in_go as go_message;

/// A name has at most this many words of a message.
const WORDS_MAX: usize = 6;

/// Where a program has failed. What is not known is empty or 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Place {
    /// What the host and its replicas are called, such as `db` for `db-2`.
    pub role: String,
    /// The names of those hosts.
    pub hosts: Vec<String>,
    /// The source file.
    pub file: String,
    /// The line in it, from 1.
    pub line: u32,
    /// The column in that, from 1.
    pub column: u32,
    /// The function.
    pub function: String,
    /// What has happened there, such as the class of an exception or the name of a signal.
    pub error: String,
    /// The text of the line.
    pub code: String,
    /// What else tells it from the rest of its function, such as the offset of an instruction.
    pub detail: String,
    /// The start of the error's message, which stands in for the code. It can differ between runs.
    pub message: String,
}

impl Place {
    /// Reads the report of Rust's panic, a failed `always!` or C's `assert`, or a stack of Python, Go, JavaScript or Java.
    #[must_use]
    pub fn parse(report: &str) -> Option<Self> {
        [in_rust, in_python, in_c, in_go, in_stack].iter().find_map(|parse| parse(report))
    }

    /// Returns the place of a location such as `src/db.rs:12:5`, with the message of its error.
    #[must_use]
    pub fn at(location: &str, message: &str) -> Self {
        let mut place = Self { file: location.into(), message: constant_start(message), ..Self::default() };
        for _ in ["column", "line"] {
            if let Some((file, number)) = place.file.rsplit_once(':')
                && let Ok(number) = number.parse()
            {
                (place.file, place.line, place.column) = (file.into(), number, place.line);
            }
        }
        place
    }

    /// Whether it is known where in the code it is.
    #[must_use]
    pub fn is_in_code(&self) -> bool {
        !self.file.is_empty() || !self.function.is_empty()
    }

    /// Returns a text that is equal for the failures of one bug, as long as the code does not change.
    #[must_use]
    pub fn key(&self) -> String {
        let Self { role, file, line, column, function, error, detail, .. } = self;
        format!("{role}/{file}:{line}:{column}:{function}:{error}:{detail}")
    }

    /// Returns a name such as `db/wal.py:replay:KeyError#3fa2c1`, which has no line number. The mark at its end is a hash
    /// of what tells it from the rest of its function.
    #[must_use]
    pub fn name(&self) -> String {
        // An absolute path differs between machines.
        let file =
            if self.file.starts_with('/') { self.file.rsplit('/').next().unwrap_or_default() } else { &self.file };
        let message = if self.code.is_empty() { &*self.message } else { "" };
        let mut name = joined(&[file, &self.function, &self.error, message], ":");
        if self.is_in_code() {
            name += &format!("#{:06x}", fnv(&format!("{}\n{}\n{}", self.code, self.column, self.detail)) >> 8);
        }
        joined(&[&self.role, &name], "/")
    }
}

fn joined(parts: &[&str], between: &str) -> String {
    Vec::from_iter(parts.iter().copied().filter(|part| !part.is_empty())).join(between)
}

/// FNV-1a. Users keep the names of findings, so this hash must never change.
fn fnv(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

/// Returns the words with which a message begins, up to the first that looks like a value.
fn constant_start(message: &str) -> String {
    let line = message.trim_start().lines().next().unwrap_or_default();
    let words = line.split(": ").next().unwrap_or_default().split_whitespace();
    let is_constant = |word: &&str| !word.contains(|it: char| it.is_ascii_digit() || "\"'{[=/".contains(it));
    Vec::from_iter(words.take_while(is_constant).take(WORDS_MAX)).join(" ").replace('`', "")
}

fn in_rust(report: &str) -> Option<Place> {
    let (_, rest) = report.split_once("panicked at ").or(report.split_once("always! failed at "))?;
    // Rust's own hook puts the message on the next line.
    let end = [": ", ":\n"].iter().filter_map(|end| rest.find(end)).min().unwrap_or(rest.len());
    Some(Place::at(&rest[..end], rest[end..].trim_start_matches(':'))).filter(|place| place.line > 0)
}

/// Returns the innermost frame of the last traceback that is not in a library.
fn in_python(report: &str) -> Option<Place> {
    let last = report.rsplit("Traceback (most recent call last):").next()?;
    let mut frames: Vec<Place> = Vec::new();
    let (mut frame_indent, mut error) = (0, "");
    for line in last.lines() {
        // The traceback of an exception in a group has a border.
        let text = line.trim_start_matches([' ', '|']);
        let indent = line.len() - text.len();
        if let Some(frame) = python_frame(text) {
            frames.push(frame);
            (frame_indent, error) = (indent, "");
        } else if let Some(frame) = frames.last_mut().filter(|_| error.is_empty()) {
            if indent < frame_indent {
                error = text;
            } else if indent > frame_indent && frame.code.is_empty() {
                frame.code = text.trim_end().into();
            }
        }
    }
    let is_own = |frame: &Place| !["/lib/python", "-packages/", "<"].iter().any(|part| frame.file.contains(part));
    let innermost = frames.last()?;
    let mut place = frames.iter().rfind(|frame| is_own(frame)).unwrap_or(innermost).clone();
    // The program itself may be installed as a package, and only its launcher seem to be its own.
    if place != *innermost && innermost.file.contains("-packages/") {
        place.detail = format!("{} {}", innermost.function, innermost.code);
    }
    let (class, message) = error.split_once(':').unwrap_or((error, ""));
    Some(Place { error: class.trim().into(), message: constant_start(message), ..place })
}

/// Reads `File "db.py", line 3, in replay`.
fn python_frame(text: &str) -> Option<Place> {
    let (file, rest) = text.strip_prefix("File \"")?.split_once("\", line ")?;
    let (line, function) = rest.split_once(", in ").unwrap_or((rest, ""));
    Some(Place {
        file: file.into(),
        line: line.trim().parse().ok()?,
        function: function.trim().into(),
        ..Place::default()
    })
}

/// glibc prints "program: file.c:12: function: Assertion `..' failed."
fn in_c(report: &str) -> Option<Place> {
    let (before, after) = report.split_once(": Assertion `")?;
    let mut parts = before.rsplit(": ");
    let (signature, location) = (parts.next()?, parts.next()?);
    let function = signature.split('(').next()?.rsplit(' ').next()?.into();
    let code = after.split("' failed").next()?.into();
    Some(Place { function, code, ..Place::at(location, "") })
}

/// A frame of Go is a line with a call, and then one such as `/src/db.go:12 +0x1d`.
fn in_go(report: &str) -> Option<Place> {
    let error = go_message(report)?.replace("panic: ", "");
    let lines = Vec::from_iter(report.lines().map(str::trim));
    for [call, location] in lines.array_windows() {
        let Some((function, _)) = call.rsplit_once('(') else { continue };
        let place = Place::at(location.split(" +0x").next().unwrap_or_default(), "");
        let is_runtime =
            function == "panic" || ["runtime.", "internal/", "log."].iter().any(|it| function.starts_with(it));
        if place.file.ends_with(".go") && !is_runtime {
            return Some(Place { function: function.rsplit('/').next()?.into(), error, ..place });
        }
    }
    Some(Place { error, ..Place::default() })
}

/// Reads the last stack of JavaScript or Java, whose innermost frame comes first.
fn in_stack(report: &str) -> Option<Place> {
    let lines = Vec::from_iter(report.lines().map(str::trim));
    let is_frame = |line: &&str| line.starts_with("at ");
    let end = lines.iter().rposition(is_frame)?;
    let heading = lines[..end].iter().rposition(|line| !is_frame(line))?;
    let is_class = |word: &&str| word.ends_with("Error") || word.ends_with("Exception");
    let class = lines[heading].split([' ', ':', '.']).rfind(is_class)?;
    let (_, message) = lines[heading].split_once(class)?;
    for frame in &lines[heading + 1..=end] {
        let frame = frame.trim_start_matches("at ").trim_end_matches([')', ' ', '{']);
        let (function, location) = frame.split_once('(').unwrap_or(("", frame));
        let place = Place::at(location.trim_start_matches("file://"), message.trim_start_matches(':'));
        if place.line > 0 && !location.starts_with("node:") && !function.starts_with("java.") {
            return Some(Place { function: function.trim().into(), error: class.into(), ..place });
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The reports of a failure in the line 12, each with its name up to the mark.
    const REPORTS: [(&str, &str); 7] = [
        ("panicked at src/db.rs:12:5: entry 7 is lost", "src/db.rs:entry"),
        ("thread 'main' (7) panicked at src/db.rs:12:5:\nno leader: 7\nnote: run with", "src/db.rs:no leader"),
        ("kv: kv.c:12: void Log::replay(int): Assertion `n > 0' failed.", "kv.c:Log::replay"),
        (
            "Traceback (most recent call last):\n  File \"/app/db.py\", line 12, in load\n    json.loads(text)\n    ~~^^\n  \
             File \"/usr/lib/python3/json/decoder.py\", line 3, in decode\n    raise error\nValueError: at 7",
            "db.py:load:ValueError",
        ),
        (
            "panic: no entry 7\n\ngoroutine 1 [running]:\npanic({0x4, 0x5})\n\t/go/src/runtime/panic.go:3 +0x1\n\
             a.io/db.(*Log).Replay(0x7)\n\t/src/db.go:12 +0x1d",
            "db.go:db.(*Log).Replay:no entry",
        ),
        (
            "TypeError: no id\n    at open (node:fs:3:1)\n    at load (/app/db.js:12:5)\n\nNode.js",
            "db.js:load:TypeError:no id",
        ),
        (
            "Exception in thread \"main\" java.io.IOException: torn\n\tat db.Log.replay(Log.java:12)",
            "Log.java:db.Log.replay:IOException:torn",
        ),
    ];

    #[test]
    fn a_name_has_the_place_and_outlasts_a_move_of_its_line() {
        for (report, name) in REPORTS {
            let [before, after] = [report, &report.replace("12", "40")].map(|it| Place::parse(it).unwrap());
            assert_eq!((before.line, after.line, before.name().split('#').next()), (12, 40, Some(name)));
            assert_eq!(before.name(), after.name());
            assert_ne!(before.key(), after.key());
        }
        assert_eq!(Place::parse("db has left\nat noon"), None);
    }

    #[test]
    fn two_lines_of_one_function_have_two_names() {
        let name = |code: &str| {
            Place::parse(&format!("  File \"a.py\", line 3, in f\n    {code}\nKeyError: 1")).unwrap().name()
        };
        assert_ne!(name("a[1]"), name("b[1]"));
    }
}
