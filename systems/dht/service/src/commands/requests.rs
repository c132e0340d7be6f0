//! Subcommands that make one request to a ring, and print the result as text or JSON.

use crate::ring::{InvitationRequest, Member, Revocation};
use anyhow::anyhow;
use rumormill_net::Right;
use serde_json::json;

use super::args::{Allowed, AskArgs, GetArgs, InviteArgs, KeyArgs, PutArgs, RevokeArgs};
use super::client::{Client, ClientError, Under};
use super::files::{Moved, Transfer, hash_in};
use super::share;
use rumormill_cli::{CommandResult, Exit, Failure, output};

pub(super) fn put(args: &PutArgs) -> CommandResult {
    let client = Client::find(args.ask.server.as_deref())?;
    let under = match (&args.key, &args.sign) {
        (Some(key), _) => Under::Key(key),
        (None, Some(name)) => Under::Name(name),
        (None, None) => Under::Hash,
    };
    let moved = Transfer::new(&client).put(&args.file, under)?;
    if args.ask.json.json {
        output::json(&moved);
    } else {
        output::line(&moved.key);
        output::note(&output::quiet(&summary(&moved)));
    }
    Ok(Exit::Success)
}

pub(super) fn get(args: &GetArgs) -> CommandResult {
    if args.ask.json.json && args.output.is_none() {
        return Err(Failure::Input(anyhow!("--json uses standard output: choose a destination with --output FILE")));
    }
    let client = Client::find(args.ask.server.as_deref())?;
    let get = || {
        let mut transfer = Transfer::new(&client);
        transfer.nth = args.nth;
        match &args.output {
            Some(output) => transfer.get(&args.key, output),
            None => transfer.get_into(&args.key, &mut std::io::stdout().lock()),
        }
    };
    let hash = hash_in(&args.key);
    // If the node is still downloading this content from the swarm, wait for it.
    if let Some(hash) = hash.filter(|hash| client.shared().is_ok_and(|all| share::is_downloading(&all, *hash))) {
        share::fetch(&client, hash)?;
    }
    let moved = match (get(), hash) {
        (Err(ClientError::Missing(_)), Some(hash)) => {
            share::fetch(&client, hash)?;
            get()?
        }
        (got, _) => got?,
    };
    if args.ask.json.json {
        output::json(&moved);
    } else if args.output.is_some() {
        output::note(&output::quiet(&summary(&moved)));
    }
    Ok(Exit::Success)
}

pub(super) fn delete(args: &KeyArgs) -> CommandResult {
    Client::find(args.ask.server.as_deref())?.delete(&args.key)?;
    if args.ask.json.json {
        output::json(&json!({ "key": args.key, "deleted": true }));
    }
    Ok(Exit::Success)
}

pub(super) fn lookup(args: &KeyArgs) -> CommandResult {
    let owners = Client::find(args.ask.server.as_deref())?.lookup(&args.key)?;
    if args.ask.json.json {
        output::json(&owners);
        return Ok(Exit::Success);
    }
    output::line(&format!("{} is at", owners.key));
    owners.owners.iter().for_each(|member| output::line(&format!("  {}", format_member(member))));
    Ok(Exit::Success)
}

pub(super) fn peers(args: &AskArgs) -> CommandResult {
    let peers = Client::find(args.server.as_deref())?.peers()?;
    if args.json.json {
        output::json(&json!({ "peers": peers }));
    } else {
        peers.iter().for_each(|member| output::line(&format_member(member)));
    }
    Ok(Exit::Success)
}

pub(super) fn size(args: &AskArgs) -> CommandResult {
    let nodes = Client::find(args.server.as_deref())?.peers()?.len();
    if args.json.json {
        output::json(&json!({ "nodes": nodes }));
    } else {
        output::line(&nodes.to_string());
    }
    Ok(Exit::Success)
}

pub(super) fn invite(args: &InviteArgs) -> CommandResult {
    let right = match args.right {
        Allowed::Read => Right::Read,
        Allowed::Write => Right::Write,
        Allowed::Admin => Right::Admin,
    };
    let wanted = InvitationRequest { right, seconds: args.span.as_secs() };
    let invited = Client::find(args.ask.server.as_deref())?.invite(&wanted)?;
    if args.ask.json.json {
        output::json(&invited);
    } else {
        output::line(&invited.invitation);
        let span = humantime::format_duration(args.span);
        output::note(&format!("it expires in {span}, and nodes that joined with it then stop serving; see --for"));
        output::note(&output::quiet(&format!("to revoke it: rumormill ring revoke {}", invited.key)));
    }
    Ok(Exit::Success)
}

pub(super) fn revoke(args: &RevokeArgs) -> CommandResult {
    let key = args.key.to_string();
    Client::find(args.ask.server.as_deref())?.revoke(&Revocation { key: key.clone() })?;
    if args.ask.json.json {
        output::json(&json!({ "revoked": key }));
    } else {
        output::note(&output::quiet("other nodes learn of it within about ten seconds"));
    }
    Ok(Exit::Success)
}

pub(super) fn format_member(member: &Member) -> String {
    let address = member.contact.map_or_else(|| "(address unknown)".into(), |contact| contact.address.to_string());
    format!("{address:<21} {}", member.id)
}

/// Formats a transfer, as in `1,500,000 bytes in 46 pieces, 0.3 s`.
pub(super) fn summary(moved: &Moved) -> String {
    format!("{}, {}", amount(moved), output::seconds(moved.seconds))
}

/// Formats the size of a transfer.
pub(super) fn amount(moved: &Moved) -> String {
    let files = if moved.files > 1 { format!("{}, ", output::plural(moved.files, "file")) } else { String::new() };
    let pieces = moved.pieces.map(|pieces| format!(" in {}", output::plural(pieces, "piece"))).unwrap_or_default();
    let found =
        moved.found.filter(|&found| found > 0).map(|found| format!(" ({} already stored)", output::count(found)));
    let bytes = output::plural(moved.bytes, "byte");
    format!("{files}{bytes}{pieces}{}", found.unwrap_or_default())
}
