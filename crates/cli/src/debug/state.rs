//! Prints a host's processes, sockets and files.

use rumormill_core::plan::words::span;
use rumormill_core::{Instant, escape};
use rumormill_programs::inquiry::Answer;
use rumormill_programs::{FileState, ProcessState, SocketState};

use crate::output;

/// A host with more files than this shows only those that a power cut could change.
const FILES_MAX: usize = 40;
const RANGES_MAX: usize = 4;

pub(super) fn print(Answer { host, time, state, .. }: &Answer) {
    let status = if state.is_up { "" } else { " is down, and has the files with which it went down" };
    output::line(&output::strong(&format!("{host} at {}{status}", span(time.since(Instant::ZERO)))));
    table(["process", "parent", "threads", "waits in", "command"], state.processes.iter().map(process));
    table(["socket", "state", "local", "remote", "unread", "unacknowledged"], state.sockets.iter().map(socket));
    let is_at_risk = |file: &FileState| file.size != file.durable_size || !file.unsynced.is_empty();
    // Every host starts with the same files in /etc.
    let is_notable = |file: &FileState| state.files.len() <= FILES_MAX && !file.path.starts_with("/etc/");
    let shown: Vec<_> = state.files.iter().filter(|file| is_at_risk(file) || is_notable(file)).collect();
    table(["file", "bytes", "durable", "not synced"], shown.iter().copied().map(file));
    if let more @ 1.. = state.files.len() - shown.len() {
        output::line(&output::quiet(&format!("\n{more} other files are durable; --json lists them")));
    }
}

fn table<const N: usize>(head: [&str; N], rows: impl Iterator<Item = [String; N]>) {
    let mut table = output::table(&head, &[]);
    table.add_rows(rows.map(|row| row.map(|cell| escape::terminal(&cell).to_string())));
    if !table.is_empty() {
        output::line("");
        output::print(&table);
    }
}

fn process(ProcessState { pid, parent, command, threads }: &ProcessState) -> [String; 5] {
    let mut calls: Vec<&str> = threads.iter().filter_map(|thread| thread.call.as_deref()).collect();
    calls.sort_unstable();
    calls.dedup();
    [pid.to_string(), parent.to_string(), threads.len().to_string(), calls.join(", "), command.join(" ")]
}

fn socket(it: &SocketState) -> [String; 6] {
    let [unread, unacknowledged] = [it.unread, it.unacknowledged].map(|bytes| bytes.to_string());
    [
        it.protocol.into(),
        it.state.into(),
        it.local.clone(),
        it.remote.clone().unwrap_or_default(),
        unread,
        unacknowledged,
    ]
}

fn file(FileState { path, size, durable_size, unsynced }: &FileState) -> [String; 4] {
    let mut ranges: Vec<String> = unsynced.iter().take(RANGES_MAX).map(|range| format!("{range:?}")).collect();
    ranges.extend((unsynced.len() > RANGES_MAX).then(|| format!("and {} more", unsynced.len() - RANGES_MAX)));
    let text = |size: &Option<usize>, otherwise: &str| size.map_or(otherwise.into(), |bytes| bytes.to_string());
    [path.clone(), text(size, "removed"), text(durable_size, "no file"), ranges.join(", ")]
}
