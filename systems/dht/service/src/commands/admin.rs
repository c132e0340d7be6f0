//! `rumormill ring leave`, `gc`, `backup` and `restore`.

use std::fs::File;
use std::io::{self, BufReader};

use anyhow::Context as _;
use rumormill_cli::{CommandResult, Exit, Failure, output, token};
use rumormill_net::OfflineDisk;
use rumormill_service::backup;
use serde_json::json;

use super::args::{AskArgs, BackupArgs, GcArgs, RestoreArgs};
use super::client::Client;
use crate::ring::{BACKUP_KIND, FORMAT};

/// The number of backup records restored in one commit.
const BATCH: usize = 256;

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

pub(super) fn restore(args: &RestoreArgs) -> CommandResult {
    let restored = backup::restore_into(&args.dir, |folder| {
        let (disk, mut batch) = (OfflineDisk::open(folder, FORMAT)?.with_large_values(), Vec::new());
        let read = File::open(&args.file).and_then(|file| {
            backup::read(BACKUP_KIND, BufReader::new(file), |key, value| {
                batch.push((key, value));
                if batch.len() < BATCH {
                    Ok(())
                } else {
                    disk.write(std::mem::take(&mut batch)).map_err(io::Error::other)
                }
            })
        });
        read.with_context(|| args.file.display().to_string())?;
        disk.write(batch)?;
        anyhow::Ok(disk.close_as_copy()?)
    });
    restored.map_err(Failure::Input)?;
    token::protect_restored(&args.dir)?;
    if args.json.json {
        output::json(&json!({ "dir": args.dir }));
    } else {
        let start = output::strong(&format!("rumormill ring node --dir {}", args.dir.display()));
        output::line(&format!("restored; start the node with: {start}, and --join if the ring has other nodes"));
    }
    Ok(Exit::Success)
}
