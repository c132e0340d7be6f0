//! Reports nodes as they join and leave a ring.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use crate::ring::Member;
use serde::Serialize;

use super::args::WatchArgs;
use super::client::Client;
use super::requests::format_member;
use rumormill_cli::{CommandResult, Exit, Failure, output};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The line that `--json` prints for each change.
#[derive(Serialize)]
struct Change<'a> {
    nodes: usize,
    came: Vec<&'a Member>,
    went: Vec<&'a Member>,
}

pub(super) fn command(args: &WatchArgs) -> CommandResult {
    let client = Client::find(args.ask.server.as_deref())?;
    watch(args.span, args.ask.json.json, || Ok(client.clone())).map_err(Failure::Run)?;
    Ok(Exit::Success)
}

/// Polls the ring for the duration `span` and prints joins and leaves. `client` returns the client for each poll.
pub(super) fn watch(
    span: Duration,
    json: bool,
    mut client: impl FnMut() -> anyhow::Result<Client>,
) -> anyhow::Result<()> {
    let until = Instant::now() + span;
    let mut known: Option<BTreeMap<String, Member>> = None;
    loop {
        match client()?.peers() {
            Ok(peers) => {
                let now = peers.into_iter().map(|member| (member.id.to_string(), member)).collect();
                print_changes(known.as_ref(), &now, json);
                known = Some(now);
            }
            // A traversal of the ring may fail briefly after a node has crashed.
            Err(_) if known.is_some() => {}
            Err(error) => return Err(error.into()),
        }
        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Ok(());
        }
        thread::sleep(left.min(POLL_INTERVAL));
    }
}

fn print_changes(before: Option<&BTreeMap<String, Member>>, now: &BTreeMap<String, Member>, json: bool) {
    let others = |all: &BTreeMap<String, Member>, id: &String| !all.contains_key(id);
    let came = now.iter().filter(|(id, _)| before.is_some_and(|before| others(before, id)));
    let went = before.into_iter().flatten().filter(|(id, _)| others(now, id));
    let came: Vec<&Member> = came.map(|(_, member)| member).collect();
    let went: Vec<&Member> = went.map(|(_, member)| member).collect();
    if before.is_some() && came.is_empty() && went.is_empty() {
        return;
    }
    if json {
        output::json_line(&Change { nodes: now.len(), came, went });
        return;
    }
    went.iter().for_each(|member| output::line(&format!("- {}", format_member(member))));
    came.iter().for_each(|member| output::line(&format!("+ {}", format_member(member))));
    output::line(&output::plural(now.len() as u64, "node"));
}
