//! The `rumormill community` subcommands that act as clients of a running node.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::time::Duration;

use rumormill_cli::client::{ClientError, Server, escaped};
use rumormill_cli::{CommandResult, Exit, Failure, output};
use rumormill_core::escape;
use serde::Serialize;

use super::{ClientArgs, PORTS};
use crate::api::{Change, PAGE, Status};
use crate::board::Entry;

const TIMEOUT: Duration = Duration::from_secs(40);

pub(super) struct Client {
    server: Server,
    is_json: bool,
}

fn is_message(entry: &Entry) -> bool {
    matches!(entry.kind.as_str(), "post" | "status" | "chat")
}

/// Formats an entry on one line, so that its text cannot imitate another entry.
fn line(entry: &Entry) -> String {
    let text = escape::terminal(&entry.text.replace('\n', "\\n")).to_string();
    format!("{:>16}  {:.8}  {:<9} {text}", entry.id, entry.author, entry.kind)
}

impl Client {
    pub fn find(args: &ClientArgs) -> Result<Self, Failure> {
        let is_node =
            |server: Server| matches!(server.json::<Status>("/v1/community"), Ok(_) | Err(ClientError::Refused(_)));
        let server = Server::find(args.server.as_deref(), PORTS, TIMEOUT, "rumormill community create", is_node)?;
        Ok(Self { server, is_json: args.json.json })
    }

    fn show(&self, entry: &Entry) -> CommandResult {
        if self.is_json {
            output::json(entry)
        } else {
            output::line(&line(entry))
        }
        Ok(Exit::Success)
    }

    pub fn publish(&self, path: &str, body: &impl Serialize) -> CommandResult {
        self.show(&self.server.parsed(self.server.tell(path, body)?)?)
    }

    pub fn undo(&self, id: &str) -> CommandResult {
        let response =
            self.server.agent.delete(format!("{}/v1/messages/{}", self.server.url, escaped(id.trim()))).call();
        self.show(&self.server.parsed(self.server.answered(response)?)?)
    }

    fn entries(&self, all: bool) -> Result<Vec<Entry>, ClientError> {
        let (mut entries, mut ids, mut query) = (Vec::new(), BTreeSet::new(), String::new());
        loop {
            let page: Vec<Entry> = self.server.json(&format!("/v1/messages{query}"))?;
            let next = page.get(PAGE - 1).map(|last| format!("?after={}", last.id));
            entries.extend(page.into_iter().filter(|entry| (all || is_message(entry)) && ids.insert(entry.id.clone())));
            let Some(next) = next else { return Ok(entries) };
            query = next;
        }
    }

    pub fn read(&self, all: bool) -> CommandResult {
        let entries = self.entries(all)?;
        match self.is_json {
            true => output::json(&entries),
            false if entries.is_empty() => output::note("no messages yet"),
            false => entries.iter().for_each(|entry| output::line(&line(entry))),
        }
        Ok(Exit::Success)
    }

    pub fn follow(&self, all: bool) -> CommandResult {
        let mut from = self.server.json::<Status>("/v1/community")?.next_event;
        let mut changes: Vec<_> = self.entries(all)?.into_iter().map(|entry| (false, entry)).collect();
        // An entry that arrives during the listing appears both in the list and as an event.
        let mut listed: BTreeSet<String> = changes.iter().map(|(_, entry)| entry.id.clone()).collect();
        loop {
            for (undone, entry) in changes {
                let mut json = serde_json::json!(entry);
                json["undone"] = undone.into();
                let mark = if undone { "undone " } else { "       " };
                let text = if self.is_json { json.to_string() } else { format!("{mark}{}", line(&entry)) };
                if writeln!(std::io::stdout(), "{text}").is_err() {
                    return Ok(Exit::Success);
                }
            }
            let events: Vec<Change> = self.server.json(&format!("/v1/events?from={from}"))?;
            from += events.len() as u64;
            let is_new = |it: &Change| (!listed.remove(&it.entry.id) || it.undone) && (all || is_message(&it.entry));
            changes = events.into_iter().filter(is_new).map(|change| (change.undone, change.entry)).collect();
        }
    }

    pub fn status(&self) -> CommandResult {
        let status: Status = self.server.json("/v1/community")?;
        if self.is_json {
            output::json(&status);
            return Ok(Exit::Success);
        }
        let list = |items: Vec<String>| if items.is_empty() { "none".into() } else { items.join(", ") };
        let dropped = status.dropped.iter().map(|(why, count)| format!("{count} {}", why.replace('_', " ")));
        for (name, value) in [
            ("community", status.community),
            ("member", status.member),
            ("permissions", list(status.permissions)),
            ("records", format!("{}, and {} delayed, at global time {}", status.records, status.delayed, status.time)),
            ("dropped", list(dropped.collect())),
            ("blacklist", list(status.blacklist)),
        ] {
            output::line(&format!("{name:<12} {value}"));
        }
        for candidate in status.candidates {
            let member = candidate.member.unwrap_or_else(|| "has not answered".into());
            output::line(&format!("{:<12} {member}  {}", candidate.category, candidate.address));
        }
        Ok(Exit::Success)
    }
}
