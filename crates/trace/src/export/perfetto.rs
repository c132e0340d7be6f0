//! Exports Chrome trace events for the Perfetto viewer: a track per peer, a slice per activation and per send, and an
//! arrow from each send to its delivery.

use std::io::{self, Write};

use rumormill_core::PeerId;
use rumormill_core::trace::Kind;

use super::escape::{json, write_number};
use crate::RunFile;
use crate::batch::EventRef;
use crate::peer_table::PeerTable;
use crate::scan::Scan;

/// The ids of two pseudo-processes: one has a thread for each peer, and the other stands for the network.
const PEERS: u32 = 1;
const NETWORK: u32 = 2;

pub(super) fn write(file: &RunFile, scan: &mut Scan, out: &mut impl Write) -> io::Result<()> {
    writeln!(out, r#"{{"displayTimeUnit":"ms","otherData":{{"run":{}}},"traceEvents":["#, json(&file.name))?;
    let title = json(&format!("{}, seed {}", file.experiment, file.seed));
    write!(out, r#"{{"ph":"M","pid":{PEERS},"name":"process_name","args":{{"name":{title}}}}}"#)?;
    write!(out, ",\n{{\"ph\":\"M\",\"pid\":{NETWORK},\"name\":\"process_name\",\"args\":{{\"name\":\"network\"}}}}")?;
    let mut known = PeerTable::<bool>::default();
    let mut label = String::new();
    while let Some(event) = scan.next() {
        if event.peer != PeerId(0) && !std::mem::replace(known.entry(event.peer), true) {
            name_track(event.peer.0, out)?;
        }
        write_event(&event, &mut label, out)?;
    }
    writeln!(out, "\n]}}")
}

fn name_track(peer: u64, out: &mut impl Write) -> io::Result<()> {
    let head = format!(r#"{{"ph":"M","pid":{PEERS},"tid":{peer},"name""#);
    write!(out, ",\n{head}:\"thread_name\",\"args\":{{\"name\":\"peer {peer}\"}}}}")?;
    write!(out, ",\n{head}:\"thread_sort_index\",\"args\":{{\"sort_index\":{peer}}}}}")
}

/// `label` is a buffer that the events share.
fn write_event(event: &EventRef<'_>, label: &mut String, out: &mut impl Write) -> io::Result<()> {
    // A simulated activation takes no time, so use a 1 ns slice. It is drawn as a line that arrows can attach to.
    let shape = match event.kind {
        Kind::Started | Kind::Restarted | Kind::Sent | Kind::Delivered | Kind::Timer => r#""ph":"X","dur":0.001"#,
        Kind::Fault => r#""ph":"i","s":"g""#,
        _ => r#""ph":"i","s":"t""#,
    };
    write_all(out, [",\n{", shape])?;
    let (process, track) = if event.peer == PeerId(0) { (NETWORK, 1) } else { (PEERS, event.peer.0) };
    write_field(out, "pid", process.into())?;
    write_field(out, "tid", track)?;
    let nanos = event.time.as_nanos();
    write_field(out, "ts", nanos / 1000)?;
    write!(out, ".{:03}", nanos % 1000)?;

    label.clear();
    label.push_str(event.kind.name());
    if !event.name.is_empty() {
        label.extend([" ", event.name]);
    }
    write_all(out, [r#","cat":""#, event.kind.name(), r#"","name":"#])?;
    serde_json::to_writer(&mut *out, label)?;

    // Use `bind_id` rather than separate flow events, which could attach to any slice with the same timestamp.
    match (event.kind, event.cause) {
        (Kind::Sent, _) => write!(out, r#","bind_id":"{:#x}","flow_out":true"#, event.id.0)?,
        (Kind::Delivered, Some(sent)) => write!(out, r#","bind_id":"{:#x}","flow_in":true"#, sent.0)?,
        _ => {}
    }
    write_arguments(event, out)?;
    out.write_all(b"}")
}

fn write_arguments(event: &EventRef<'_>, out: &mut impl Write) -> io::Result<()> {
    out.write_all(br#","args":{"id":""#)?;
    write_number(out, event.id.0)?;
    out.write_all(b"\"")?;
    if let Some(other) = event.other {
        write_field(out, "other", other.0)?;
    }
    match event.kind {
        Kind::Sent | Kind::Delivered | Kind::Dropped => write_field(out, "bytes", event.bytes)?,
        Kind::Progress => {
            write_field(out, "value", event.value)?;
            write_field(out, "goal", event.goal)?;
        }
        _ => {}
    }
    if !event.text.is_empty() {
        out.write_all(br#","text":"#)?;
        serde_json::to_writer(&mut *out, event.text)?;
    }
    out.write_all(b"}")
}

/// Writes a field that follows another.
#[inline]
fn write_field(out: &mut impl Write, name: &str, value: u64) -> io::Result<()> {
    write_all(out, [",\"", name, "\":"])?;
    write_number(out, value)
}

#[inline]
fn write_all<const N: usize>(out: &mut impl Write, texts: [&str; N]) -> io::Result<()> {
    for text in texts {
        out.write_all(text.as_bytes())?;
    }
    Ok(())
}
