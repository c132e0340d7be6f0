//! Prints a host's processes, sockets and files.

use rumormill_core::plan::words::span;
use rumormill_core::{Instant, escape};
use rumormill_programs::inquiry::Answer;
use rumormill_programs::{FileState, ProcessState, SocketState};

use crate::output;

/// A host with more files than this shows only those that a power cut could change.
const FILES_MAX: usize = 40;

/// The maximum number of a file's unsynced byte ranges that are listed.
const RANGES_MAX: usize = 4;

pub(super) fn print(Answer { host, time, state, .. }: &Answer) {
    let status = if state.is_up { "" } else { " is down, and has the files with which it went down" };
    output::line(&output::strong(&format!("{host} at {}{status}", span(time.since(Instant::ZERO)))));
    table(["process", "parent", "threads", "waits in", "command"], state.processes.iter().map(process));
    table(["socket", "state", "local", "remote", "unread", "unacknowledged"], state.sockets.iter().map(socket));
    // Every host starts with the same files in /etc, so those are shown only if they are at risk.
    let has_few_files = state.files.len() <= FILES_MAX;
    let mut shown = Vec::new();
    for file in &state.files {
        if is_at_risk(file) || has_few_files && !file.path.starts_with("/etc/") {
            shown.push(file);
        }
    }
    table(["file", "bytes", "durable", "not synced"], shown.iter().copied().map(file));
    let more = state.files.len() - shown.len();
    if more > 0 {
        output::line(&output::quiet(&format!("\n{more} other files are durable; --json lists them")));
    }
}

/// Whether a power cut could change a file.
fn is_at_risk(file: &FileState) -> bool {
    file.size != file.durable_size || !file.unsynced.is_empty()
}

/// Prints a table after an empty line, unless it has no rows.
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

fn socket(socket: &SocketState) -> [String; 6] {
    [
        socket.protocol.into(),
        socket.state.into(),
        socket.local.clone(),
        socket.remote.clone().unwrap_or_default(),
        socket.unread.to_string(),
        socket.unacknowledged.to_string(),
    ]
}

fn file(FileState { path, size, durable_size, unsynced }: &FileState) -> [String; 4] {
    let mut ranges: Vec<String> = unsynced.iter().take(RANGES_MAX).map(|range| format!("{range:?}")).collect();
    if unsynced.len() > RANGES_MAX {
        ranges.push(format!("and {} more", unsynced.len() - RANGES_MAX));
    }
    let size = size.map_or("removed".into(), |bytes| bytes.to_string());
    let durable_size = durable_size.map_or("no file".into(), |bytes| bytes.to_string());
    [path.clone(), size, durable_size, ranges.join(", ")]
}
