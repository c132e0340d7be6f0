//! `rumormill store add`, `remove`, `evict` and `status`: a running store's membership, and each replica's progress.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::anyhow;
use comfy_table::Table;
use serde_json::{Value, json};

use super::args::{ChangeArgs, StatusArgs};
use super::server::Server;
use rumormill_cli::{CommandResult, Exit, Failure, output};

/// How long a membership change may run before a progress note is printed.
const PROGRESS_NOTE_AFTER: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Add,
    Remove,
    Evict { accept_loss: bool },
}

impl Verb {
    fn body(self) -> Value {
        match self {
            Self::Add => json!({ "member": true }),
            Self::Remove => json!({ "member": false }),
            Self::Evict { accept_loss } => json!({ "member": false, "dead": true, "accept_loss": accept_loss }),
        }
    }

    fn progress_note(self, number: u32) -> String {
        match self {
            Self::Add => format!("adding replica {number}: it receives a snapshot from the others"),
            Self::Remove => format!("removing replica {number}: it hands its updates to the others"),
            Self::Evict { .. } => {
                format!("evicting replica {number}: the others wait until it is safe to continue without it")
            }
        }
    }

    fn done(self, number: u32) -> String {
        match self {
            Self::Add => format!("replica {number} is a member"),
            Self::Remove => format!("replica {number} is no longer a member"),
            Self::Evict { .. } => format!("replica {number} is evicted"),
        }
    }
}

/// Requests a membership change and waits for its completion.
pub(super) fn change(verb: Verb, args: &ChangeArgs) -> CommandResult {
    let (server, number) = (Server::find(&args.server)?, args.number);
    let (sender, response) = mpsc::channel();
    thread::Builder::new()
        .name("change".into())
        .spawn(move || {
            // The receiver is gone if the program is exiting.
            let _ = sender.send(server.put(&format!("/v1/replicas/{number}/member"), &verb.body()));
        })
        .map_err(Failure::run)?;
    let mut answer = response.recv_timeout(PROGRESS_NOTE_AFTER);
    if matches!(answer, Err(RecvTimeoutError::Timeout)) {
        output::note(&verb.progress_note(number));
        answer = response.recv().map_err(|_| RecvTimeoutError::Disconnected);
    }
    let row = answer.map_err(Failure::run)??;
    if args.json.json {
        output::json(&row);
    } else {
        output::line(&verb.done(number));
    }
    Ok(Exit::Success)
}

/// Prints the status of each replica and spare.
pub(super) fn status(args: &StatusArgs) -> CommandResult {
    let server = Server::find(&args.server)?;
    let mut response = server.get("/v1/replicas")?;
    let Some(rows) = response["replicas"].as_array().cloned() else {
        return Err(Failure::Run(anyhow!("{} is not a store's front end", server.url())));
    };
    // Ignore errors, because older front ends do not serve this route.
    response["contents"] = server.get("/v1/contents").unwrap_or_default();
    if args.json.json {
        output::json(&response);
    } else {
        output::print(&table(&rows));
        output::note(&comparison(&response["contents"]));
    }
    Ok(if response["contents"]["verdict"] == "diverged" { Exit::Failed } else { Exit::Success })
}

/// Formats the result of comparing the replicas' contents.
fn comparison(contents: &Value) -> String {
    let digests = contents["digests"].as_array().map_or(&[][..], Vec::as_slice);
    let list = |each: fn(&Value) -> String| digests.iter().map(each).collect::<Vec<_>>().join(", ");
    match contents["verdict"].as_str() {
        Some("equal") => format!("contents: equal at replicas {}", list(|it| number(&it["replica"]))),
        Some("diverged") => format!(
            "contents: DIVERGED: replicas with the same updates hold different data ({})\n\
             Take a backup; then stop the replica that differs, move its folder `disk` away, and start it again.",
            list(|it| format!("{}: {}", number(&it["replica"]), it["digest"].as_str().unwrap_or("?"))),
        ),
        _ if digests.len() < 2 => "contents: not compared, because fewer than two replicas sent a digest".into(),
        _ => "contents: not compared, because updates are still in flight; try again when writes pause".into(),
    }
}

/// For fuzzing: parses bytes as a front end's status response, and formats it as a table.
pub(super) fn fuzz(bytes: &[u8]) {
    let response: Value = serde_json::from_slice(bytes).unwrap_or_default();
    let _ = table(response["replicas"].as_array().map_or(&[][..], Vec::as_slice)).to_string();
}

fn table(rows: &[Value]) -> Table {
    let head = ["replica", "member", "service", "primary", "executed", "log", "sessions", "waiting"];
    let mut table = output::table(&head, &[0, 3, 4, 5, 6, 7]);
    for row in rows {
        let mut cells = vec![number(&row["replica"]), member(row)];
        if row["reached"] == json!(true) {
            cells.extend([service(row), number(&row["primary"]), executed(row)]);
            cells.extend(["log", "sessions", "waiting"].map(|name| number(&row[name])));
        } else {
            cells.push("unreachable".into());
        }
        table.add_row(cells);
    }
    table
}

/// Formats a number with thousands separators. Node numbers are below 1,000 and so are unaffected.
fn number(value: &Value) -> String {
    value.as_u64().map_or_else(|| "-".into(), output::count)
}

fn member(row: &Value) -> String {
    match row["member"].as_bool() {
        Some(true) => "yes".into(),
        Some(false) => "no".into(),
        None => "?".into(),
    }
}

/// Returns the text of the service column: the main reason why a replica serves no calls, or else its service state.
fn service(row: &Value) -> String {
    let word = if row["member"] == json!(false) {
        "spare"
    } else if row["fenced"] == json!(true) {
        "catching up"
    } else if row["out_of_touch"] == json!(true) {
        "lease expired"
    } else if row["stopped"] == json!(true) {
        "at a barrier"
    } else {
        row["service"].as_str().unwrap_or("?")
    };
    word.into()
}

/// Formats the total number of updates that a replica has executed, in all streams and across restarts.
fn executed(row: &Value) -> String {
    let lines = row["lines"].as_array().map_or(&[][..], Vec::as_slice);
    output::count(lines.iter().filter_map(|line| line["executed"].as_u64()).fold(0, u64::saturating_add))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_shows_the_status_of_a_replica() {
        let line = |executed: u64| json!({ "replica": 1, "incarnation": 0, "held": 9, "executed": executed });
        let up = json!({
            "replica": 1, "reached": true, "member": true, "fenced": false, "stopped": false, "service": "online",
            "lines": [line(1_000), line(234)], "log": 5, "sessions": 6, "waiting": 0, "primary": 2,
        });
        let rows = [up, json!({ "replica": 2, "reached": false, "member": true })];
        let text: Vec<String> =
            table(&rows).lines().map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(text[1..], ["1 yes online 2 1,234 5 6 0", "2 yes unreachable"]);
    }

    #[test]
    fn the_service_column_shows_the_most_significant_state() {
        let word = |member, fenced, stopped| {
            service(&json!({ "member": member, "fenced": fenced, "stopped": stopped, "service": "offline" }))
        };
        assert_eq!(word(false, true, false), "spare");
        assert_eq!(word(true, true, true), "catching up");
        let lost =
            json!({ "member": true, "fenced": false, "out_of_touch": true, "stopped": true, "service": "online" });
        assert_eq!(service(&lost), "lease expired");
        assert_eq!((word(true, false, true), word(true, false, false)), ("at a barrier".into(), "offline".into()));
    }
}
