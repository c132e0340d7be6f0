//! Catches a protocol's panics and captures their locations, without printing them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Mutex, Once};

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `run` and describes its panic, if any. After a panic, the state that `run` was mutating may be inconsistent.
///
/// A search reproduces the same panic many times, so it is forwarded to the previous panic hook only if
/// `RUST_BACKTRACE` enables backtraces, and only once per location.
///
/// # Errors
/// The location and message of the panic.
pub fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    install_hook();
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    IS_CATCHING.set(was_catching);
    result.map_err(|panic| {
        let text = panic.downcast_ref::<&str>().copied().or_else(|| Some(panic.downcast_ref::<String>()?));
        let text = text.unwrap_or("no message");
        // A panic from `resume_unwind` has no location. It carries an external program's complete error message.
        LOCATION.take().map_or_else(|| text.into(), |location| format!("panicked at {location}: {text}"))
    })
}

/// Returns the source location in the text of a panic, a failed `always!` or C's `assert`, or the innermost one in a
/// Python traceback. Without any, the way in which a program has ended stands for it.
pub(crate) fn location(text: &str) -> Option<String> {
    if let Some((_, rest)) = text.split_once("panicked at ").or(text.split_once("always! failed at ")) {
        return rest.split(": ").next().map(Into::into);
    }
    location_in_traceback(text)
        .or_else(|| location_of_assertion(text).map(Into::into))
        .or_else(|| panic_of_go(text))
        .or_else(|| fatal_signal(text).map(Into::into))
        .or_else(|| exit_code(text))
}

/// glibc prints "program: file.c:12: function: Assertion `..' failed."
fn location_of_assertion(text: &str) -> Option<&str> {
    text.split_once(": Assertion `")?.0.rsplit(": ").nth(1)
}

/// The innermost frames are often a logger's, so the message tells more. Its numbers and quoted keys differ between runs.
fn panic_of_go(text: &str) -> Option<String> {
    let is_its_message = |line: &&str| line.starts_with("panic: ") || line.starts_with("fatal error: ");
    let message = text.lines().map(str::trim).find(is_its_message)?;
    let is_constant = |word: &&str| !word.contains(|it: char| it.is_ascii_digit() || it == '"');
    Some(Vec::from_iter(message.split_whitespace().filter(is_constant)).join(" "))
}

fn exit_code(text: &str) -> Option<String> {
    let (_, rest) = text.lines().next()?.split_once(" exited with the code ")?;
    Some(format!("exit code {}", rest.split(|it: char| !it.is_ascii_digit()).next()?))
}

fn fatal_signal(text: &str) -> Option<&str> {
    text.lines().next()?.split_once(" was killed by signal ")?.1.split(['(', ')']).nth(1)
}

fn location_in_traceback(text: &str) -> Option<String> {
    let (file, rest) = text.rsplit_once("File \"")?.1.split_once("\", line ")?;
    Some(format!("{file}:{}", rest.split(|c: char| !c.is_ascii_digit()).next()?))
}

fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let (previous, printed) = (panic::take_hook(), Mutex::new(BTreeSet::new()));
        panic::set_hook(Box::new(move |info| {
            if !IS_CATCHING.get() {
                return previous(info);
            }
            let location = info.location().map(ToString::to_string);
            let wants_backtrace = std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
            if wants_backtrace && printed.lock().is_ok_and(|mut printed| printed.insert(location.clone())) {
                previous(info);
            }
            LOCATION.set(location);
        }));
    });
}

#[test]
fn crashes_of_programs_differ_by_assertion_or_signal() {
    let killed = "db was killed by signal 6 (SIGABRT)";
    assert_eq!(location(killed).unwrap(), "SIGABRT");
    assert_eq!(location(&format!("{killed}\nkv: kv.c:12: recover: Assertion `a ? b : c' failed.")).unwrap(), "kv.c:12");
    assert_eq!(location("db exited with code 1"), None);
}

#[test]
fn exits_of_programs_differ_by_panic_or_code() {
    let exited = "db exited with the code 2. Its last lines:";
    assert_eq!(location(exited).unwrap(), "exit code 2");
    let panicked = format!("{exited}\n    panic: 8a65 commit 57 of \"key\" is out of range [21, 26]\n    goroutine 1");
    assert_eq!(location(&panicked).unwrap(), "panic: commit of is out of range");
}
