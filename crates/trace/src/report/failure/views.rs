//! The roles, logs and tables that a protocol had [published](rumormill_core::view) when it failed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use rumormill_core::explanation::Names;
use rumormill_core::explanation::Step;
use rumormill_core::trace::{Event, Kind};
use rumormill_core::view::{CELL, ENTRIES_MAX, LOG, MATRIX, ROLE};

use super::{describe, explanation, format_time, seconds};
use crate::Run;
use crate::export::xml;

/// The maximum number of distinct logs, and of distinct tables. Further ones are ignored.
const TITLES_MAX: usize = 4;

/// The maximum number of columns of a table, and of log indices shown.
const COLUMNS_MAX: usize = 16;

/// The number of truncations kept for each peer's log. Older ones are dropped.
const TRUNCATIONS_MAX: usize = 2;

/// The number of recent input events that are kept for looking up the cause of a note.
const INPUTS_MAX: usize = 256;

/// The number of colours for log entries in `failure.css`.
const COLOURS: u32 = 7;

type ByPeer<T> = BTreeMap<u64, T>;
type Entries = BTreeMap<u64, String>;

#[derive(Default)]
pub(super) struct Views {
    names: Names,
    roles: ByPeer<String>,
    logs: BTreeMap<String, ByPeer<Log>>,
    /// The cells by title and column.
    tables: BTreeMap<String, BTreeMap<String, ByPeer<String>>>,
    /// The inputs whose handlers truncated a log, and the events that caused those inputs.
    causes: Vec<Event>,
}

#[derive(Default)]
struct Log {
    entries: Entries,
    committed: u64,
    /// Each truncation: the note that revealed it, and the removed or overwritten log entries that were never restored.
    truncations: Vec<(Event, Entries)>,
}

impl Log {
    /// Applies a published version of the log. Entries before `first` were compacted and do not count as truncated.
    fn update(&mut self, note: &Event, first: u64, committed: u64, runs: &[&str]) {
        let runs = runs.iter().filter_map(|run| run.split_once(' '));
        let texts = runs.flat_map(|(count, text)| std::iter::repeat_n(text.to_string(), count.parse().unwrap_or(0)));
        let mut entries: Entries = (first..first.saturating_add(ENTRIES_MAX)).zip(texts).collect();
        self.truncations.push((note.clone(), self.entries.split_off(&first)));
        self.truncations.retain_mut(|(_, removed)| {
            removed.retain(|index, text| entries.get(index) != Some(text));
            !removed.is_empty()
        });
        self.truncations.drain(..self.truncations.len().saturating_sub(TRUNCATIONS_MAX));
        self.entries.retain(|&index, _| index <= self.committed && first - index <= ENTRIES_MAX);
        self.entries.append(&mut entries);
        self.committed = committed;
    }
}

/// Returns the value for `key`, inserting a default if it is missing. Returns `None` if that would exceed `limit` keys.
fn bounded<'a, T: Default>(map: &'a mut BTreeMap<String, T>, key: &str, limit: usize) -> Option<&'a mut T> {
    (map.len() < limit || map.contains_key(key)).then(|| map.entry(key.into()).or_default())
}

impl Views {
    /// Collects the views that `peers` published in their activations up to the time `until_s`.
    pub fn of(events: impl Iterator<Item = Event>, peers: &BTreeSet<u64>, until_s: f64) -> Self {
        let (mut views, mut inputs) = (Self::default(), VecDeque::new());
        for mut event in events.filter(|event| event.kind == Kind::Fault || peers.contains(&event.peer.0)) {
            // A note is recorded only once its activation's writes are durable, so use the activation's time.
            if event.kind == Kind::Note {
                event.time =
                    inputs.iter().find(|(id, _)| Some(*id) == event.cause).map_or(event.time, |(_, time)| *time);
            }
            match event.kind {
                // Allow half a nanosecond for the rounding error in `until_s`.
                _ if event.time.as_secs_f64() > until_s + 0.5e-9 => {}
                Kind::Delivered | Kind::Timer | Kind::Fault => {
                    inputs.push_front((event.id, event.time));
                    inputs.truncate(INPUTS_MAX);
                }
                Kind::Note => _ = views.add(&event),
                Kind::Crashed => _ = views.roles.entry(event.peer.0).and_modify(|role| *role = "down".into()),
                Kind::Restarted => {
                    views.roles.remove(&event.peer.0);
                    views.tables.values_mut().flatten().for_each(|(_, cells)| _ = cells.remove(&event.peer.0));
                }
                _ => {}
            }
        }
        views
    }

    fn add(&mut self, note: &Event) -> Option<()> {
        let (peer, fields) = (note.peer.0, note.text.split('\t').collect::<Vec<_>>());
        match (&*note.name, fields.as_slice()) {
            (ROLE, _) => _ = self.roles.insert(peer, note.text.trim().replace('\t', ", ")),
            (LOG, [title, first, committed, runs @ ..]) => {
                let log = bounded(&mut self.logs, title, TITLES_MAX)?.entry(peer).or_default();
                log.update(note, first.parse().ok()?, committed.parse().ok()?, runs);
            }
            (name @ (CELL | MATRIX), &[title, column, value]) => {
                // Pad the peer number so that the columns sort numerically.
                let column = if name == MATRIX { format!("peer {column:>3}") } else { column.into() };
                let table = bounded(&mut self.tables, title, TITLES_MAX)?;
                bounded(table, &column, COLUMNS_MAX)?.insert(peer, value.into());
            }
            _ => {}
        }
        Some(())
    }

    pub fn truncations(&self) -> impl Iterator<Item = &(Event, Entries)> {
        self.logs.values().flatten().flat_map(|(_, log)| &log.truncations)
    }

    /// Adds the roles that the steps at `until_s` took. A run can end before such a step's notes are durable.
    pub fn add_last_roles(&mut self, steps: &[rumormill_core::explanation::Step], until_s: f64) {
        for step in steps.iter().filter(|step| (step.time.as_secs_f64() - until_s).abs() < 0.5e-9) {
            let change = step.changes.iter().find(|change| change.path.strip_prefix("view.") == Some(ROLE));
            if let Some(role) = change.and_then(|change| change.after.clone()) {
                self.roles.insert(step.peer.into(), role);
            }
        }
    }

    /// Looks up the events that caused the log truncations, for [`Views::quotes`].
    pub fn with_causes(mut self, run: &Run) -> Self {
        self.causes = run.find(&self.truncations().filter_map(|(note, _)| note.cause).collect::<Vec<_>>());
        self.causes.extend(run.find(&self.causes.iter().filter_map(|input| input.cause).collect::<Vec<_>>()));
        self
    }

    pub fn with_names(self, names: &Names) -> Self {
        Self { names: names.clone(), ..self }
    }

    fn cause_of(&self, event: &Event) -> Option<&Event> {
        self.causes.iter().find(|cause| Some(cause.id) == event.cause)
    }

    /// Writes the opening tag and header cells of a peer's table row.
    fn row(&self, f: &mut fmt::Formatter<'_>, peer: u64) -> fmt::Result {
        write!(
            f,
            "<tr><th>{}</th><th><b>{}</b></th>",
            xml(&self.names.of(peer)),
            xml(self.roles.get(&peer).map_or("", String::as_str))
        )
    }

    /// Renders the logs side by side, with a row for each truncation.
    pub fn logs(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (title, logs) in &self.logs {
            let indices = shown_indices(logs);
            let legend = "In the whole run. Committed entries are solid, and truncated ones are struck out.";
            write!(f, r#"<h3>{} <span class="quiet">{legend}</span></h3>"#, xml(title))?;
            f.write_str(r#"<div class="wide"><table class="log-grid"><tr><th colspan="2">index</th>"#)?;
            indices.iter().try_for_each(|index| write!(f, r#"<th scope="col">{index}</th>"#))?;
            for (&peer, log) in logs {
                f.write_str("</tr>")?;
                self.row(f, peer)?;
                for index in &indices {
                    let Some(text) = log.entries.get(index) else {
                        f.write_str(if *index <= log.committed {
                            r#"<td title="compacted">·</td>"#
                        } else {
                            "<td></td>"
                        })?;
                        continue;
                    };
                    let colour = colour_of(text);
                    let state = if *index <= log.committed { "committed" } else { "uncommitted" };
                    write!(f, r#"<td class="term-{colour} {state}"><span>{}</span></td>"#, xml(text))?;
                }
                for (note, removed) in &log.truncations {
                    let (event, time) = (note.cause.unwrap_or(note.id), format_time(note.time));
                    write!(f, r#"</tr><tr class="truncation" data-peer="{peer}" data-event="{}">"#, event.0)?;
                    write!(f, "<td></td><th>truncated at {time}</th>")?;
                    indices.iter().try_for_each(|index| match removed.get(index) {
                        Some(text) => write!(f, r#"<td data-index="{index}"><del>{}</del></td>"#, xml(text)),
                        None => f.write_str("<td></td>"),
                    })?;
                }
            }
            writeln!(f, "</tr></table></div>")?;
        }
        Ok(())
    }

    /// Returns the log truncations in `steps`, in order, or the latest truncation if `steps` has none.
    fn quoted(&self, steps: &[Step]) -> Vec<&(Event, Entries)> {
        let is_step = |note: &Event| steps.iter().any(|step| Some(step.event) == note.cause);
        let mut quoted: Vec<_> = self.truncations().filter(|(note, _)| is_step(note)).collect();
        quoted.extend(self.truncations().max_by_key(|(note, _)| note.time).filter(|_| quoted.is_empty()));
        quoted.sort_by_key(|(note, _)| note.time);
        quoted
    }

    /// Returns the send and the delivery of each message that [`Views::quotes`] shows.
    pub fn truncating_messages(&self, steps: &[Step]) -> Vec<(&Event, &Event)> {
        let inputs = self.quoted(steps).into_iter().filter_map(|(note, _)| self.cause_of(note));
        let deliveries = inputs.filter(|input| input.kind == Kind::Delivered);
        deliveries.filter_map(|delivery| Some((self.cause_of(delivery)?, delivery))).collect()
    }

    /// Shows the input that caused each quoted truncation. Both logs and messages come from the trace, because a
    /// reduced replay may send different messages.
    pub fn quotes(&self, f: &mut fmt::Formatter<'_>, steps: &[Step]) -> fmt::Result {
        let step_of = |note: &Event| steps.iter().position(|step| Some(step.event) == note.cause);
        for (note, removed) in self.quoted(steps) {
            let Some(input) = self.cause_of(note) else { continue };
            let entries = match (removed.keys().next(), removed.keys().next_back()) {
                (Some(first), Some(last)) if first < last => format!("Entries {first} to {last} are"),
                (first, _) => format!("Entry {} is", first.unwrap_or(&0)),
            };
            let link = step_of(note).map(explanation::link).unwrap_or_default();
            write!(f, r#"<div class="quote" data-event="{}">{link}"#, input.id.0)?;
            write!(f, "<p><b>{entries} truncated</b> when {}", xml(&describe(input, &self.names)))?;
            if let Some(sent) = self.cause_of(input).filter(|sent| sent.kind == Kind::Sent) {
                let age = seconds(input.time.as_secs_f64() - sent.time.as_secs_f64());
                let whole = step_of(note).map(|index| &steps[index].input);
                let whole = whole.filter(|whole| whole.starts_with(sent.text.trim_end_matches('…')));
                write!(f, ", sent {age} earlier: <code>{}</code>", xml(whole.unwrap_or(&sent.text)))?;
            }
            writeln!(f, "</p></div>")?;
        }
        Ok(())
    }

    /// Renders the tables and matrices, with a row for each peer.
    pub fn tables(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (title, columns) in &self.tables {
            write!(f, r#"<h3>{}</h3><div class="wide"><table><tr><td colspan="2"></td>"#, xml(title))?;
            columns.keys().try_for_each(|column| write!(f, "<th>{}</th>", xml(column)))?;
            for peer in columns.values().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
                f.write_str("</tr>")?;
                self.row(f, *peer)?;
                for cells in columns.values() {
                    write!(f, "<td>{}</td>", xml(cells.get(peer).map_or("", String::as_str)))?;
                }
            }
            writeln!(f, "</tr></table></div>")?;
        }
        Ok(())
    }
}

/// Picks a log entry's colour from its text alone, as `ui/src/protocol/logs.tsx` does, so that a term has one colour in
/// every view.
fn colour_of(text: &str) -> u32 {
    let is_number = text.len() <= 9 && text.bytes().all(|byte| byte.is_ascii_digit());
    let hash = || text.chars().fold(0, |sum, letter| (sum * 31 + u32::from(letter)) % 9973);
    text.parse::<u32>().ok().filter(|_| is_number).unwrap_or_else(hash) % COLOURS
}

/// Returns the log indices to show: those nearest to a truncation, a log's end, or the first conflict between logs.
fn shown_indices(logs: &ByPeer<Log>) -> BTreeSet<u64> {
    let current = || logs.values().map(|log| &log.entries);
    let removed = || logs.values().flat_map(|log| &log.truncations).map(|(_, removed)| removed);
    let all: BTreeSet<u64> = current().chain(removed()).flat_map(Entries::keys).copied().collect();
    let conflict = all.iter().find(|index| current().filter_map(|it| it.get(index)).collect::<BTreeSet<_>>().len() > 1);
    let ends = current().filter_map(|it| it.keys().next_back());
    let anchors: Vec<u64> = removed().filter_map(|it| it.keys().next()).chain(ends).chain(conflict).copied().collect();
    let mut all = Vec::from_iter(all);
    all.sort_by_cached_key(|index| anchors.iter().map(|anchor| anchor.abs_diff(*index)).min());
    all.into_iter().take(COLUMNS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use rumormill_core::trace::EventId;
    use rumormill_core::{Instant, PeerId};

    use super::*;

    /// Publishes these versions of a log in order, and returns the indices that are drawn as truncated.
    fn truncated(versions: &[&str]) -> Vec<u64> {
        let note = Event::new(EventId::new(1, 0), Instant::ZERO, PeerId(1), Kind::Note);
        let notes = versions.iter().map(|it| Event { name: LOG.into(), text: format!("log\t{it}"), ..note.clone() });
        let views = Views::of(notes, &[1].into(), 0.0);
        let html = fmt::from_fn(|f| views.logs(f)).to_string();
        html.split("data-index=\"").skip(1).map(|rest| rest.split('"').next().unwrap().parse().unwrap()).collect()
    }

    #[test]
    fn removed_and_overwritten_log_entries_are_shown_as_truncated() {
        assert_eq!(truncated(&["1\t1\t4 a", "1\t1\t2 a"]), [3, 4]);
        assert_eq!(truncated(&["1\t1\t3 a", "1\t1\t2 a\t100 b"]), [3]);
    }

    #[test]
    fn compacted_and_restored_log_entries_are_not_shown_as_truncated() {
        assert!(truncated(&["1\t3\t4 a", "4\t3\t1 a"]).is_empty());
        assert_eq!(truncated(&["1\t1\t4 a", "1\t1\t2 a", "1\t1\t3 a"]), [4]);
    }

    #[test]
    fn malformed_logs_are_tolerated() {
        assert!(truncated(&["x\ty", "1\t0\t99999999999 a", "18446744073709551615\t0\t2 a"]).is_empty());
    }
}
