//! `rumormill ring leave`, `gc`, `backup` and `restore`.

use anyhow::Context as _;
use rumormill_cli::{CommandResult, Exit, Failure, output, token};
use rumormill_service::backup;
use serde_json::json;

use super::args::{AskArgs, BackupArgs, GcArgs, RestoreArgs};
use super::client::Client;
use crate::ring::{self, BACKUP_KIND};

/// Makes a node leave its ring. Fails if any key could not be handed off.
pub(super) fn leave(args: &AskArgs) -> CommandResult {
    let left = Client::find(args.server.as_deref())?.leave()?;
    if args.json.json {
        output::json(&left);
    } else if left.kept == 0 {
        output::line("the node has left the ring, and other nodes have all its keys");
    } else {
        let keys = output::plural(left.kept as u64, "key");
        output::line(&format!("the node has left the ring, but no other node took {keys}; keep its folder"));
    }
    Ok(if left.kept == 0 { Exit::Success } else { Exit::Failed })
}

/// Removes unreferenced content from all nodes.
pub(super) fn gc(args: &GcArgs) -> CommandResult {
    let collected = Client::find(args.ask.server.as_deref())?.collect_garbage(args.forget_absent)?;
    if args.ask.json.json {
        output::json(&collected);
    } else {
        let (blocks, bytes) = (output::plural(collected.blocks, "block"), output::bytes(collected.bytes));
        output::line(&format!("removed {blocks}, {bytes}, counting all replicas"));
    }
    Ok(Exit::Success)
}

/// Downloads a node's backup, and replaces the target file only after verification.
pub(super) fn backup(args: &BackupArgs) -> CommandResult {
    let source = Client::find(args.ask.server.as_deref())?.backup()?;
    let saved = backup::save(BACKUP_KIND, source, &args.file);
    let bytes =
        saved.with_context(|| format!("cannot write the backup {}", args.file.display())).map_err(Failure::Run)?;
    if args.ask.json.json {
        output::json(&json!({ "file": args.file, "bytes": bytes }));
    } else {
        output::line(&format!("{}: {}", args.file.display(), output::plural(bytes, "byte")));
    }
    Ok(Exit::Success)
}

/// Creates a node's folder from a backup. It has a token if the original had one.
pub(super) fn restore(args: &RestoreArgs) -> CommandResult {
    let mut notice = None;
    let restored = backup::restore_into(&args.dir, |folder| {
        let origin = ring::restore(&args.file, folder).with_context(|| args.file.display().to_string())?;
        if let Some(given) = token::current() {
            rumormill_fs::token::save(folder, given)?;
        } else if origin.has_token {
            rumormill_fs::token::save(folder, &token::generate()?)?;
            let file = args.dir.join(rumormill_fs::token::FILE);
            notice = Some(format!("the original had a token, so clients must send the new one in {}", file.display()));
        } else if !origin.keeps_tombstones {
            notice = Some("this backup is too old to say whether the original had a token or a closed ring".into());
        }
        anyhow::Ok(())
    });
    restored.map_err(Failure::Input)?;
    if let Some(notice) = notice {
        output::note(&notice);
    }
    if args.json.json {
        output::json(&json!({ "dir": args.dir }));
    } else {
        let start = output::strong(&format!("rumormill ring node --dir {}", args.dir.display()));
        output::line(&format!("restored; start the node with: {start}, and --join if the ring has other nodes"));
    }
    Ok(Exit::Success)
}
