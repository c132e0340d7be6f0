//! Reads where a program has failed from the report of its language's runtime.

/// Returns the source location in the report of Rust's panic, a failed `always!` or C's `assert`, or the innermost one in
/// a traceback of Python. For a panic of Go, its message stands for it.
#[must_use]
pub fn source_location(report: &str) -> Option<String> {
    in_rust(report).or_else(|| in_python(report)).or_else(|| in_c(report)).or_else(|| in_go(report))
}

fn in_rust(report: &str) -> Option<String> {
    let (_, rest) = report.split_once("panicked at ").or(report.split_once("always! failed at "))?;
    rest.split(": ").next().map(Into::into)
}

fn in_python(report: &str) -> Option<String> {
    let (_, frame) = report.rsplit_once("File \"")?;
    let (file, rest) = frame.split_once("\", line ")?;
    let line = rest.split(|letter: char| !letter.is_ascii_digit()).next()?;
    Some(format!("{file}:{line}"))
}

/// glibc prints "program: file.c:12: function: Assertion `..' failed."
fn in_c(report: &str) -> Option<String> {
    let (place, _) = report.split_once(": Assertion `")?;
    place.rsplit(": ").nth(1).map(Into::into)
}

/// The innermost frames are often a logger's, so the message tells more. Its numbers and quoted keys differ between runs.
pub(super) fn in_go(report: &str) -> Option<String> {
    let is_its_message = |line: &&str| line.starts_with("panic: ") || line.starts_with("fatal error: ");
    let message = report.lines().map(str::trim).find(is_its_message)?;
    let is_constant = |word: &&str| !word.contains(|letter: char| letter.is_ascii_digit() || letter == '"');
    Some(Vec::from_iter(message.split_whitespace().filter(is_constant)).join(" "))
}

#[test]
fn reports_of_c_and_go_have_a_location() {
    assert_eq!(source_location("kv: kv.c:12: recover: Assertion `a ? b : c' failed.").unwrap(), "kv.c:12");
    let go = "\n    panic: 8a65 commit 57 of \"key\" is out of range [21, 26]\n    goroutine 1";
    assert_eq!(source_location(go).unwrap(), "panic: commit of is out of range");
    assert_eq!(source_location("db exited with the code 1"), None);
}
