//! Subcommands that share content and download it from other nodes.

use std::thread;
use std::time::{Duration, Instant};

use crate::ring::{Id, Sharing};
use serde_json::json;

use super::args::{AskArgs, ShareArgs, UnshareArgs};
use super::client::{Client, ClientError, Under};
use super::files::Transfer;
use super::requests::summary;
use rumormill_cli::bar::Bar;
use rumormill_cli::{CommandResult, Exit, output};

/// If no peer responds within this time, assume that no node shares the content.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(10);

/// A download that makes no progress for this long has stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn share(args: &ShareArgs) -> CommandResult {
    let client = Client::find(args.ask.server.as_deref())?;
    let moved = Transfer::new(&client).put(&args.file, Under::Here)?;
    client.share(moved.hash.parse().map_err(|_| ClientError::Wrong("the node's response has no hash".into()))?)?;
    if args.ask.json.json {
        output::json(&moved);
    } else {
        output::line(&moved.hash);
        output::note(&output::quiet(&format!("{}; available while a node shares it", summary(&moved))));
    }
    Ok(Exit::Success)
}

pub(super) fn shared(args: &AskArgs) -> CommandResult {
    let shared = Client::find(args.server.as_deref())?.shared()?;
    if args.json.json {
        output::json(&json!({ "shared": shared }));
        return Ok(Exit::Success);
    }
    if shared.is_empty() {
        output::note(&output::quiet("the node shares nothing; use `rumormill ring share FILE`"));
    }
    shared.iter().for_each(|one| output::line(&format!("{}  {}", one.hash, state(one))));
    Ok(Exit::Success)
}

pub(super) fn unshare(args: &UnshareArgs) -> CommandResult {
    Client::find(args.ask.server.as_deref())?.unshare(args.hash)?;
    if args.ask.json.json {
        output::json(&json!({ "hash": args.hash.to_string(), "shared": false }));
    }
    Ok(Exit::Success)
}

pub(super) fn is_downloading(shared: &[Sharing], hash: Id) -> bool {
    shared.iter().any(|one| one.hash == hash && !one.is_complete && one.trouble.is_none())
}

/// Makes the node download `hash` from the swarm, and waits for completion.
pub(super) fn fetch(client: &Client, hash: Id) -> Result<(), ClientError> {
    let (bar, mut last) = (Bar::new(), (Instant::now(), 0));
    client.share(hash)?;
    loop {
        thread::sleep(POLL_INTERVAL);
        let shared = client.shared()?.into_iter().find(|shared| shared.hash == hash);
        let Some(now) = shared else { return Err(ClientError::Missing(format!("the node no longer shares {hash}"))) };
        if now.is_complete {
            bar.clear();
            return Ok(());
        }
        if let Some(why) = now.trouble {
            return Err(ClientError::Wrong(format!("{hash}: {why}")));
        }
        bar.set(now.here, now.bytes.max(now.here), || state(&now));
        if now.here > last.1 {
            last = (Instant::now(), now.here);
        }
        let is_known = now.bytes > 0 || now.from > 0;
        if last.0.elapsed() > if is_known { STALL_TIMEOUT } else { DISCOVERY_TIMEOUT } {
            if is_known {
                let why = format!("{hash}: the download stalled; repeat the command to resume");
                return Err(ClientError::Wrong(why));
            }
            client.unshare(hash)?;
            return Err(ClientError::Missing(format!(
                "{hash} is not stored in the ring, and no reachable node shares it"
            )));
        }
    }
}

/// Formats a download's progress.
fn state(shared: &Sharing) -> String {
    if let Some(why) = &shared.trouble {
        return why.clone();
    }
    let here = output::bytes(shared.here);
    let files =
        if shared.of > 1 { format!(", {} of {} files and folders", shared.contents, shared.of) } else { String::new() };
    match (shared.is_complete, shared.from) {
        (true, _) => format!("{here}{files}"),
        (false, 0) => format!("{here} of {}{files}, waiting for peers", output::bytes(shared.bytes)),
        (false, from) => {
            format!("{here} of {}{files}, from {}", output::bytes(shared.bytes), output::plural(from.into(), "node"))
        }
    }
}
