//! The latest values that peers have published for display: roles, logs, tables, matrices, the requests that they
//! accept, and the default view.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::view::{CELL, LOG, MATRIX, PEERS_MAX, REQUESTS, ROLE, VIEW};

/// The maximum number of published values kept per run; further ones are dropped.
const VALUES_MAX: usize = 50_000;

/// The maximum length of a published value's text. A longer one would not fit into a frame.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// Maximum number of run-length-encoded segments kept per log.
const RUNS_MAX: usize = 128;

/// The name of the special frame row that tells the client to clear a peer's published values.
const RESET: &str = "reset";

/// Identifies a published value: the peer, the trace note's name, and the note's leading fields.
type Key = (u32, &'static str, Arc<str>);

/// The latest text of each published value, with the sequence number of its last update.
#[derive(Clone, Debug, Default)]
pub(super) struct Published {
    values: BTreeMap<Key, (u64, Arc<str>)>,
    changes: u64,
}

impl Published {
    /// Stores the value that a peer published through a `Note` trace event. Other notes are ignored.
    pub fn set(&mut self, peerid: u32, name: &str, text: &str) {
        let (name, key_fields) = match name {
            ROLE => (ROLE, 0),
            _ if peerid > PEERS_MAX => return,
            REQUESTS => (REQUESTS, 0),
            VIEW => (VIEW, 0),
            LOG => (LOG, 1),
            CELL => (CELL, 2),
            MATRIX => (MATRIX, 2),
            _ => return,
        };
        let key_bytes = text.split_inclusive('\t').take(key_fields).map(str::len).sum();
        let key = (peerid, name, text[..key_bytes].into());
        let known = self.values.get(&key).map(|(_, text)| &**text);
        let merged = known.filter(|_| name == LOG).and_then(|known| extend_log(known, text));
        let text = merged.as_deref().filter(|merged| merged.len() <= TEXT_BYTES_MAX).unwrap_or(text);
        let has_room = known.is_some() || self.values.len() < VALUES_MAX;
        if has_room && known != Some(text) && text.len() <= TEXT_BYTES_MAX {
            self.changes += 1;
            self.values.insert(key, (self.changes, text.replace(|c: char| c.is_control() && c != '\t', " ").into()));
        }
    }

    /// Clears the values of a peer that restarts.
    pub fn reset(&mut self, peerid: u32) {
        let own = (peerid, "", Arc::from(""))..(peerid + 1, "", Arc::from(""));
        if self.values.extract_if(own, |_, _| true).count() > 0 {
            self.changes += 1;
            self.values.insert((peerid, RESET, "".into()), (self.changes, "".into()));
        }
    }

    pub const fn changes(&self) -> u64 {
        self.changes
    }

    /// Returns the approximate memory use, excluding the texts, which clones share.
    pub fn bytes(&self) -> usize {
        self.values.len() * 96
    }

    /// Returns the changes after sequence number `changes`, oldest first, each with its peer, name and text.
    pub fn since(&self, changes: u64) -> Vec<(u64, (u32, &'static str, &str))> {
        let changed = self.values.iter().filter(|(_, (number, _))| *number > changes);
        let mut rows: Vec<_> = changed.map(|(key, (number, text))| (*number, (key.0, key.1, &**text))).collect();
        rows.sort_unstable();
        rows
    }
}

struct Log<'a> {
    title: &'a str,
    first: u64,
    committed: u64,
    runs: Vec<(u64, &'a str)>,
}

impl<'a> Log<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut fields = text.split('\t');
        let (title, first, committed) = (fields.next()?, fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        let run = |field: &'a str| {
            field.split_once(' ').and_then(|(count, text)| Some((count.parse::<u32>().ok()?.into(), text)))
        };
        Some(Self { title, first, committed, runs: fields.map(run).collect::<Option<_>>()? })
    }
}

/// Prepends to the log `new` the entries of `old` that compaction removed. Returns `None` if those entries are
/// uncommitted or incomplete.
fn extend_log(old: &str, new: &str) -> Option<String> {
    let (old, new) = (Log::parse(old)?, Log::parse(new)?);
    let mut missing = new.first.checked_sub(old.first).filter(|_| old.committed.saturating_add(1) >= new.first)?;
    let mut runs: Vec<(u64, &str)> = Vec::new();
    let prefix = old.runs.iter().map(|&(count, text)| {
        let count = count.min(missing);
        missing -= count;
        (count, text)
    });
    for (count, text) in prefix.chain(new.runs).filter(|(count, _)| *count > 0) {
        match runs.last_mut() {
            Some(last) if last.1 == text => last.0 += count,
            _ => runs.push((count, text)),
        }
    }
    let dropped: u64 = runs.drain(..runs.len().saturating_sub(RUNS_MAX)).map(|(count, _)| count).sum();
    let runs: String = runs.iter().map(|(count, text)| format!("\t{count} {text}")).collect();
    (missing == 0).then(|| format!("{}\t{}\t{}{runs}", new.title, old.first.saturating_add(dropped), new.committed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_log_retains_committed_entries_after_compaction() {
        let old = "log\t1\t5\t3 1\t4 2";
        assert_eq!(extend_log(old, "log\t5\t6\t1 2\t2 3").unwrap(), "log\t1\t6\t3 1\t2 2\t2 3");
        assert_eq!(extend_log(old, "log\t7\t7\t1 3"), None, "entry 6 was not committed, and may have been replaced");
        assert_eq!(extend_log("log\t1\t9\t3 1", "log\t9\t9\t1 3"), None, "a gap");
    }

    #[test]
    fn resetting_a_peer_clears_only_its_own_published_values() {
        let mut published = Published::default();
        published.set(1, MATRIX, "m\t2\talive");
        published.set(1, MATRIX, "m\t3\talive");
        published.set(1, MATRIX, "m\t2\tsuspect");
        published.set(2, ROLE, "leader\t");
        published.set(PEERS_MAX + 1, CELL, "t\tc\tv");
        let rows = |published: &Published, since| {
            published.since(since).into_iter().map(|(_, row)| format!("{row:?}")).collect::<String>()
        };
        assert_eq!(
            rows(&published, 1),
            r#"(1, "matrix", "m\t3\talive")(1, "matrix", "m\t2\tsuspect")(2, "role", "leader\t")"#
        );
        published.reset(1);
        assert_eq!(rows(&published, 0), r#"(2, "role", "leader\t")(1, "reset", "")"#);
    }
}
