//! Lets a protocol publish roles, logs, tables, operations, example requests and a default view to the lab's web UI.
//!
//! Each call adds a named note of tab-separated fields to the trace. Formatting is skipped in unrecorded runs, and
//! publishing never affects the run or its digest. Publish a value when it changes; a restart clears the peer's values.

use std::fmt::{self, Display, Write};
use std::ops::RangeInclusive;

use crate::effects::Observation;
use crate::trace::LABEL;
use crate::{Context, PeerId, Protocol};

/// The name of the trace note that publishes a peer's role. Fields: role, detail.
pub const ROLE: &str = "role";
/// The name of the trace note for a log. Fields: title, first index, commit index, run-length-encoded `COUNT TEXT`s.
pub const LOG: &str = "log";
/// The name of the trace note that publishes a table cell. Fields: title, column, value.
pub const CELL: &str = "cell";
/// The name of the trace note that publishes a matrix cell. Fields: title, the other peer's number, value.
pub const MATRIX: &str = "matrix";
/// The name of the trace note for an invocation. Value: operation id. Fields: description, optional ring position.
pub const INVOKED: &str = "invoked";
/// The name of the trace note for a successful operation. Its value is the operation's id, and its text the result.
pub const RETURNED: &str = "returned";
/// The name of the trace note for a failed operation. Its value is the operation's id, and its text the error.
pub const FAILED: &str = "failed";
/// The name of the trace note that lists the requests a peer accepts. Fields: an example and a description for each.
pub const REQUESTS: &str = "requests";
/// The name of the trace note that selects the default view. Its text names a [`View`].
pub const VIEW: &str = "view";

/// The names of all notes that a protocol can publish.
pub const NOTES: [&str; 10] = [LABEL, ROLE, LOG, CELL, MATRIX, INVOKED, RETURNED, FAILED, REQUESTS, VIEW];

/// Only peers numbered up to this limit publish logs, tables, matrices and example requests.
pub const PEERS_MAX: u32 = 100;

/// The maximum number of log entries in one note. Older entries are omitted.
pub const ENTRIES_MAX: u64 = 128;

/// Field length limits in characters: `SHORT` for names, roles and cells, and `LONG` for operations.
const SHORT: usize = 40;
const LONG: usize = 200;

/// A view in the lab's web UI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum View {
    /// Peers and links, with logs, tables and operations beside them.
    Graph,
    /// The space-time diagram.
    SpaceTime,
    /// The statechart.
    States,
    /// Plots over time.
    Metrics,
    /// The progress of each replica in each update stream.
    Replicas,
}

impl<P: Protocol> Context<'_, P> {
    /// Sets this peer's display name, such as its site. The web UI shows the name in place of the peer's number.
    pub fn show_name(&mut self, name: impl Display) {
        self.publish(LABEL, 0, format_args!("{}", Field(name, SHORT)));
    }

    /// Sets this peer's role, which determines its colour, and a detail, as in
    /// `show_role("leader", format_args!("term {term}"))`. Either may be empty.
    pub fn show_role(&mut self, role: &str, detail: impl Display) {
        self.publish(ROLE, 0, format_args!("{}\t{}", Field(role, SHORT), Field(detail, SHORT)));
    }

    /// Shows this peer's log beside the other peers' logs. Entries for which `entry` returns equal values share a
    /// colour; Raft returns the term. Entries up to index `committed` are drawn solid.
    ///
    /// The web UI retains committed entries that precede `indices`, so compaction does not hide where logs diverged.
    pub fn show_log<T: Display + PartialEq>(
        &mut self,
        title: &str,
        indices: RangeInclusive<u64>,
        committed: u64,
        entry: impl Fn(u64) -> T,
    ) {
        if !self.is_shown(self.me) {
            return;
        }
        let last = *indices.end();
        let first = last.saturating_sub(ENTRIES_MAX - 1).max(*indices.start());
        let runs = fmt::from_fn(|f| {
            let mut entries = (first..=last).map(&entry).peekable();
            while let Some(text) = entries.next() {
                let equal = std::iter::from_fn(|| entries.next_if_eq(&text)).count();
                write!(f, "\t{} {}", equal + 1, Field(text, SHORT / 4))?;
            }
            Ok(())
        });
        self.publish(LOG, 0, format_args!("{}\t{first}\t{committed}{runs}", Field(title, SHORT)));
    }

    /// Sets one cell of a table that has a row for each peer.
    pub fn show_cell(&mut self, title: &str, column: &str, value: impl Display) {
        if self.is_shown(self.me) {
            let (title, column) = (Field(title, SHORT), Field(column, SHORT));
            self.publish(CELL, 0, format_args!("{title}\t{column}\t{}", Field(value, SHORT)));
        }
    }

    /// Sets one cell of a peer-by-peer matrix: this peer's view of `other`, such as `suspect`.
    pub fn show_matrix(&mut self, title: &str, other: PeerId, value: impl Display) {
        if self.is_shown(self.me) && self.is_shown(other) {
            let other = self.peer_number(other).unwrap_or_default();
            self.publish(MATRIX, 0, format_args!("{}\t{other}\t{}", Field(title, SHORT), Field(value, SHORT)));
        }
    }

    /// Begins an operation, which the web UI shows as a span with its messages. `id` must be unique among this peer's
    /// in-flight operations. [Client](crate::plan::Clients) calls are shown automatically.
    pub fn begin_operation(&mut self, id: u64, description: impl Display) {
        self.publish(INVOKED, id, format_args!("{}", Field(description, LONG)));
    }

    /// Like [`Context::begin_operation`], for a key at `position` on the ring: 0 to 1, clockwise from the top.
    pub fn begin_lookup(&mut self, id: u64, position: f64, description: impl Display) {
        self.publish(INVOKED, id, format_args!("{}\t{position:.6}", Field(description, LONG)));
    }

    /// Ends an operation with its result.
    pub fn end_operation(&mut self, id: u64, result: impl Display) {
        self.publish(RETURNED, id, format_args!("{}", Field(result, LONG)));
    }

    /// Ends an operation that failed.
    pub fn fail_operation(&mut self, id: u64, why: impl Display) {
        self.publish(FAILED, id, format_args!("{}", Field(why, LONG)));
    }

    /// Lists up to 16 [requests](crate::Launch::request) that this peer accepts: an example of each, and what it does.
    pub fn show_requests(&mut self, requests: &[(&str, &str)]) {
        if self.is_shown(self.me) {
            let fields = fmt::from_fn(|f| {
                requests.iter().take(16).enumerate().try_for_each(|(index, (example, about))| {
                    let separator = if index == 0 { "" } else { "\t" };
                    write!(f, "{separator}{}\t{}", Field(example, SHORT), Field(about, 2 * SHORT))
                })
            });
            self.publish(REQUESTS, 0, format_args!("{fields}"));
        }
    }

    /// Selects the view that the web UI shows first for this run. Ignored on all peers except peer 1.
    pub fn show_view(&mut self, view: View) {
        let name = match view {
            View::Graph => "graph",
            View::SpaceTime => "spacetime",
            View::States => "states",
            View::Metrics => "metrics",
            View::Replicas => "replicas",
        };
        if self.effects.recording() && self.peer_number(self.me) == Some(1) {
            self.publish(VIEW, 0, format_args!("{name}"));
        }
    }

    /// Adds one of the [`NOTES`] to the trace, on behalf of a protocol that runs in another process.
    #[doc(hidden)]
    #[inline]
    pub fn publish(&mut self, name: &'static str, value: u64, text: fmt::Arguments<'_>) {
        if self.effects.recording() {
            self.effects.observe(Observation::Published { name, value, text });
        }
    }

    fn is_shown(&self, peer: PeerId) -> bool {
        self.effects.recording() && self.peer_number(peer).is_some_and(|number| number <= PEERS_MAX)
    }
}

/// Formats a value as a note field, with a maximum length and without tabs or other control characters.
struct Field<T>(T, usize);

impl<T: Display> Display for Field<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut cut = Truncating { out: f, left: self.1, is_cut: false };
        let written = write!(cut, "{}", self.0);
        if cut.is_cut { f.write_char('…') } else { written }
    }
}

struct Truncating<'a, 'f> {
    out: &'a mut fmt::Formatter<'f>,
    left: usize,
    is_cut: bool,
}

impl Write for Truncating<'_, '_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        text.chars().try_for_each(|letter| {
            self.is_cut = self.left == 0;
            self.left = self.left.checked_sub(1).ok_or(fmt::Error)?;
            self.out.write_char(if letter.is_control() { ' ' } else { letter })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Never;
    use crate::testing::{Effect, TestPeer};

    struct Publisher;

    impl Protocol for Publisher {
        type Config = ();
        type Message = Never;
        type Timer = Never;
        type Request = fn(&mut Context<'_, Self>);
        type Indication = Never;

        fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Never) {}

        fn on_request(&mut self, cx: &mut Context<'_, Self>, publish: Self::Request) {
            publish(cx);
        }
    }

    fn notes(peer: u64, publish: fn(&mut Context<'_, Publisher>)) -> Vec<String> {
        let effects = TestPeer::new(Publisher, (), PeerId(peer), &[]).request(publish);
        effects
            .into_iter()
            .filter_map(|effect| if let Effect::Observed(text) = effect { Some(text) } else { None })
            .collect()
    }

    #[test]
    fn show_log_publishes_run_length_encoded_tail() {
        assert_eq!(notes(1, |cx| cx.show_log("log", 3..=7, 4, |index| index / 5)), ["log 0 log\t3\t4\t2 0\t3 1"]);
        assert_eq!(notes(1, |cx| cx.show_log("log", 1..=1000, 0, |_| 7)), ["log 0 log\t873\t0\t128 7"]);
        assert_eq!(notes(1, |cx| cx.show_log("log", RangeInclusive::new(1, 0), 0, |_| 7)), ["log 0 log\t1\t0"]);
    }

    #[test]
    fn view_fields_are_truncated_and_sanitized() {
        let cut = format!("role 0 a b \t{}…", "é".repeat(SHORT));
        assert_eq!(notes(1, |cx| cx.show_role("a\tb\n", "é".repeat(SHORT + 1))), [cut]);
    }

    #[test]
    fn show_matrix_ignores_peers_numbered_above_100() {
        let publish = |cx: &mut Context<'_, Publisher>| {
            cx.show_matrix("m", PeerId(101), "x");
            cx.show_matrix("m", PeerId(2), "y");
            cx.show_view(View::States);
        };
        assert_eq!(notes(1, publish), ["matrix 0 m\t2\ty", "view 0 states"]);
        assert!(notes(101, publish).is_empty());
    }
}
