//! `rumormill store backup` and `rumormill store restore`.

use std::fs::File;
use std::io::{self, BufReader};
use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use rumormill_cli::{CommandResult, Exit, Failure, output, token};
use rumormill_net::OfflineDisk;
use rumormill_service::backup;
use rumormill_store_protocol::apps::Bundle;
use rumormill_store_protocol::{Ack, Application as _, restored_disk};
use serde_json::json;

use super::args::{BackupArgs, RestoreArgs};
use super::create::{any, lay_out};
use super::ports::Ports;
use super::server::Server;
use crate::admin::{BACKUP_KIND, BackupHeader};
use crate::{CLUSTER_FILE, Cluster, DISK_FORMAT, MAX_PLACES, Settings};

/// Downloads a backup, and replaces the destination file only after verifying the download.
pub(super) fn backup(args: &BackupArgs) -> CommandResult {
    let mut response = Server::find(&args.server)?.download("/v1/backup")?;
    let included = response.headers().get(crate::http::INCLUDED).and_then(|value| value.to_str().ok());
    let included: Vec<u32> = included.unwrap_or_default().split(", ").filter_map(|it| it.parse().ok()).collect();
    let bytes = backup::save(BACKUP_KIND, response.body_mut().as_reader(), &args.file);
    let bytes =
        bytes.with_context(|| format!("cannot write the backup {}", args.file.display())).map_err(Failure::Run)?;
    if args.json.json {
        output::json(&json!({ "file": args.file, "bytes": bytes, "replicas": included }));
    } else {
        let (file, size) = (args.file.display(), output::plural(bytes, "byte"));
        let replicas: Vec<String> = included.iter().map(u32::to_string).collect();
        output::line(&format!("{file}: {size}, with all writes held by replicas {}", replicas.join(", ")));
    }
    Ok(Exit::Success)
}

/// Creates a store in which every replica starts with the backup's state.
pub(super) fn restore(args: &RestoreArgs) -> CommandResult {
    let (header, parts) = read(&args.file).with_context(|| args.file.display().to_string()).map_err(Failure::Input)?;
    let replicas = args.replicas.unwrap_or(header.replicas);
    let settings = Settings { ack: restored_ack(header.settings.ack, replicas), ..header.settings };
    let makes_token = token::current().is_none() && header.has_token != Some(false);
    let filled = backup::restore_into(&args.dir, |folder| {
        if let Some(given) = token::current() {
            rumormill_fs::token::save(folder, given)?;
        } else if makes_token {
            rumormill_fs::token::save(folder, &token::generate()?)?;
        }
        let counts = [replicas, header.front_ends, 0];
        let cluster = lay_out(folder, counts, [any(); 2], settings, &mut Ports::new())?;
        cluster.write(&folder.join(CLUSTER_FILE))?;
        Cluster::read(&folder.join(CLUSTER_FILE)).context("the backup's settings are invalid")?;
        let records = restored_disk(cluster.replicas.iter().map(|place| place.key.id()).collect(), header.time, parts);
        for place in &cluster.replicas {
            let disk = OfflineDisk::open(&folder.join(&place.folder), DISK_FORMAT)?;
            records.chunks(64).try_for_each(|records| disk.write(records.to_vec()))?;
        }
        anyhow::Ok(())
    });
    filled.map_err(Failure::Input)?;
    if makes_token {
        let had = if header.has_token.is_some() { "had" } else { "may have had" };
        let file = args.dir.join(rumormill_fs::token::FILE);
        output::note(&format!("the original {had} a token, so clients must send the new one in {}", file.display()));
    }
    if args.json.json {
        output::json(&json!({ "dir": args.dir, "replicas": replicas }));
    } else {
        let start = output::strong(&format!("rumormill store up --dir {}", args.dir.display()));
        output::line(&format!(
            "restored {}; start the store with: {start}",
            output::plural(replicas.into(), "replica")
        ));
    }
    Ok(Exit::Success)
}

/// Returns the acknowledgement level of a restored store: the default for its size, or more if the original had more
/// and the replicas suffice.
fn restored_ack(original: Ack, replicas: u32) -> Ack {
    match original {
        Ack::Replicas(others) if replicas > 1 => Ack::Replicas(others.min(replicas - 1)),
        _ => Ack::for_replicas(replicas),
    }
}

type Parts = Vec<(Vec<u8>, Vec<u8>)>;

/// Reads a backup, and checks that this version can decode all of it.
fn read(file: &Path) -> anyhow::Result<(BackupHeader, Parts)> {
    let mut records = Vec::new();
    backup::read(BACKUP_KIND, BufReader::new(File::open(file)?), |key, value| {
        records.push((key, value));
        io::Result::Ok(())
    })?;
    ensure!(!records.is_empty(), "the backup has no header");
    let header: BackupHeader = serde_json::from_slice(&records.remove(0).1)?;
    let found = header.disk_format;
    ensure!(
        found <= DISK_FORMAT,
        "the backup has format {found}, and this program reads up to {DISK_FORMAT}; upgrade it"
    );
    let fits = [header.replicas, header.front_ends].iter().all(|&count| count as usize <= MAX_PLACES);
    ensure!(fits, "the backup names more than {MAX_PLACES} replicas or front ends");
    let mut state = Bundle::default();
    let restored = records.iter().try_for_each(|(key, part)| state.restore(key, part));
    restored.map_err(|_| anyhow!("this version cannot decode the backup's data; use the version that wrote it"))?;
    Ok((header, records))
}
