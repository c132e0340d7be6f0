//! Relays between a child's debugger and the terminal, which a child in its own process group cannot read.

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;

static HAS_TERMINAL: AtomicBool = AtomicBool::new(false);

/// Lets the breakpoints of an [interactive](super::Config::interactive) run prompt on this process's terminal, if it has
/// one. Other runs, such as the replays for an explanation, then skip them. Without a terminal, a breakpoint is an error.
pub fn allow_breakpoints() {
    HAS_TERMINAL.store(std::io::stdin().is_terminal() && std::io::stderr().is_terminal(), Ordering::Relaxed);
}

/// The host's response to a prompt from the child's debugger.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Input {
    /// What the user typed, which is empty at the end of the input.
    Line(String),
    /// The child continues without stopping.
    Skip,
    /// There is no terminal to read from, so the child reports the breakpoint as an error.
    Unavailable,
}

/// Shows the debugger's output and reads a line. Without a `prompt`, only tells the child whether it may stop.
pub(super) fn answer(prompt: Option<&str>, is_interactive: bool) -> Input {
    if !HAS_TERMINAL.load(Ordering::Relaxed) {
        return Input::Unavailable;
    }
    if !is_interactive {
        return Input::Skip;
    }
    let mut line = String::new();
    if let Some(prompt) = prompt {
        // A terminal that fails is treated like the end of the input.
        _ = std::io::stderr().write_all(prompt.as_bytes()).and_then(|()| std::io::stdin().read_line(&mut line));
    }
    Input::Line(line)
}
