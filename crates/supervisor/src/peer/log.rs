//! Turns a host's output into notes of the trace.
//!
//! The first lines of an activation get a note each, which explanations show. Further lines share [`OUTPUT`] notes,
//! because notes wait for the disk like other effects, and a peer that holds too many of those crashes.

use rumormill_core::Context;
use rumormill_core::trace::OUTPUT;
use rumormill_sim::limits::TRACE_TEXT;

use crate::Supervised;

/// The number of lines of one activation that get a note of their own.
const OWN_NOTES_MAX: usize = 200;

/// The longest text that a recording keeps whole.
const NOTE_BYTES_MAX: usize = 8 << 10;

/// The most output of one activation, in MiB. A note counts the lines beyond it.
const MIB_MAX: usize = 32;

/// The output of one activation.
#[derive(Default)]
pub(crate) struct Log {
    lines: usize,
    bytes: usize,
    cut_lines: usize,
    /// The lines without a note of their own, each after a line feed.
    further: String,
}

impl Log {
    pub fn add(&mut self, cx: &mut Context<'_, Supervised>, line: &str) {
        self.lines += 1;
        self.bytes += line.len() + 1;
        if self.bytes > MIB_MAX << 20 {
            self.cut_lines += 1;
        } else if self.lines > OWN_NOTES_MAX {
            self.further.extend(["\n", line]);
        } else {
            cx.note(line);
            if let Some((truncated_at, _)) = line.char_indices().nth(TRACE_TEXT) {
                append(cx, &line[truncated_at..]);
            }
        }
    }

    pub fn finish(self, cx: &mut Context<'_, Supervised>) {
        append(cx, &self.further);
        if self.cut_lines > 0 {
            cx.note(format_args!("({} more lines are cut: one step keeps {MIB_MAX} MiB)", self.cut_lines));
        }
    }
}

/// Continues the previous note.
fn append(cx: &mut Context<'_, Supervised>, mut text: &str) {
    while !text.is_empty() {
        let (piece, rest) = text.split_at(text.floor_char_boundary(NOTE_BYTES_MAX));
        cx.publish(OUTPUT, 0, format_args!("{piece}"));
        text = rest;
    }
}
