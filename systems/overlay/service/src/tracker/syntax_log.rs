//! Logs why a line got `NACK@SYNTAX`, because the reply has no field for that.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rumormill_core::Instant;

/// Maximum number of warnings in one `WINDOW`, for all clients together.
const WARNINGS_MAX: u32 = 10;
const WINDOW: Duration = Duration::from_secs(60);

/// Maximum length of the part of a line that is quoted.
const QUOTED_BYTES_MAX: usize = 160;

/// Holds the start of the current window, and the number of warnings in it.
#[derive(Default)]
pub(super) struct SyntaxLog(Mutex<Option<(Instant, u32)>>);

impl SyntaxLog {
    /// Warns of a malformed line, given with its terminator.
    pub(super) fn warn(&self, from: &str, line: &[u8], now: Instant) {
        let count = self.count(now);
        if count <= WARNINGS_MAX {
            tracing::warn!("NACK@SYNTAX: {from} sent {}; expected {}", quoted(line), expected_form(line));
        } else if count == WARNINGS_MAX + 1 {
            tracing::warn!("further malformed lines are not shown for up to {} s", WINDOW.as_secs());
        }
    }

    fn count(&self, now: Instant) -> u32 {
        let mut window = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (start, earlier) = window.filter(|(start, _)| now.since(*start) < WINDOW).unwrap_or((now, 0));
        let count = earlier.saturating_add(1);
        *window = Some((start, count));
        count
    }
}

fn quoted(line: &[u8]) -> String {
    let shown = line[..line.len().min(QUOTED_BYTES_MAX)].escape_ascii().to_string();
    if shown.to_ascii_uppercase().contains("AUTH") {
        return "a line that may hold a token".into();
    }
    let ellipsis = if line.len() > QUOTED_BYTES_MAX { "..." } else { "" };
    format!("\"{shown}\"{ellipsis}")
}

fn expected_form(line: &[u8]) -> &'static str {
    if !line.ends_with(b"\n") {
        return "CR LF at the end of the line";
    }
    match line.get(..3) {
        Some(b"REG") => "REG@HOST:PORT",
        Some(b"UPT") => {
            "UPT@NODE@NEIGHBOR@COST| or UPT@HASH@ID@NODE@NEIGHBOR@COST|, where NODE and NEIGHBOR are different \
             HOST:PORT addresses, HASH has 40 hexadecimal digits, and ID is below 5000; each further link is \
             @NODE@NEIGHBOR@COST| with the same NODE"
        }
        Some(b"RMV") => "RMV@HOST:PORT, optionally followed by the reporter's @HOST:PORT",
        Some(b"TRD") => "TRD@",
        _ => "REG@, UPT@, RMV@ or TRD@ at the start, as in REG@127.0.0.1:7000",
    }
}
