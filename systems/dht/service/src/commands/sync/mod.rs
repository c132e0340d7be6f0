//! `rumormill ring sync`: synchronizes a folder across devices. See [`rumormill_dht_protocol::sync`] for the algorithm.

mod checkpoint;
mod claim;
mod download;
mod folder;
mod metadata;
mod publish;
mod remote;
mod repair;
mod rules;
mod transfer;
mod trash;
mod trash_command;
mod tree;
mod watcher;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use bytesize::ByteSize;
use clap::Args;
use rumormill_cli::{CommandResult, Exit, Failure, output};
use rumormill_dht_protocol::sync::{MassDeletion, Path, Report, State};
use serde_json::json;

use super::args::AskArgs;
use super::client::{Client, ClientError, UPLOAD_ATTEMPTS};
use folder::RealFolder;
use metadata::Metadata;
use remote::Remote;
use rules::Rules;
use transfer::Blocks;
pub(crate) use trash_command::{TrashCommand, trash};
use watcher::Watcher;

/// The interval for polling the ring for other devices' changes.
const POLL_EVERY: Duration = Duration::from_millis(500);
/// The delay before retrying a path that failed to synchronize.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// The interval for deleting the files whose time in the trash is over.
const PRUNE_EVERY: Duration = Duration::from_secs(3600);

/// `rumormill ring sync`.
#[derive(Args, Clone, Debug)]
pub(crate) struct SyncArgs {
    /// The folder, which must exist
    #[arg(value_name = "FOLDER")]
    folder: PathBuf,
    /// The name under which all devices know the folder; merges it with the ring's folder of that name
    /// [default: as before, or the folder's own name]
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    name: Option<String>,
    /// Synchronize once and exit, instead of watching for changes
    #[arg(long)]
    once: bool,
    /// The interval of full scans, which find the changes that the watcher misses
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = humantime::parse_duration)]
    rescan_every: Duration,
    /// Publish a mass deletion that was held back
    #[arg(long)]
    confirm_deletions: bool,
    /// Undo a mass deletion that was held back
    #[arg(long, conflicts_with = "confirm_deletions")]
    restore_deleted: bool,
    /// How long the trash keeps a file that was deleted or replaced here; 0s keeps none
    #[arg(long, value_name = "DURATION", default_value = "30d", value_parser = humantime::parse_duration)]
    trash_for: Duration,
    /// The most that the trash holds; beyond that, deletions and replacements are held back
    #[arg(long, value_name = "SIZE", default_value = "10GB")]
    trash_size: ByteSize,
    #[command(flatten)]
    ask: AskArgs,
}

struct Device {
    folder: RealFolder,
    remote: Remote,
    /// `None` after a failed round, until the state is reloaded from disk.
    state: Option<State>,
    /// Whether `--name` asks to merge with any folder of that name.
    is_named: bool,
    on_mass_deletion: MassDeletion,
    pruned_at: Option<Instant>,
    /// The last round's warnings, kept to avoid printing them again.
    warnings: BTreeSet<String>,
}

pub(super) fn sync(args: &SyncArgs) -> CommandResult {
    let root = args.folder.canonicalize().ok().filter(|root| root.is_dir());
    let root = root.with_context(|| format!("{} is not a folder; create or mount it first", args.folder.display()));
    let root = root.map_err(Failure::Input)?;
    let blocks = Blocks::new(Client::find(args.ask.server.as_deref())?);
    let (metadata, is_new) = Metadata::open(&root, args.name.as_deref()).map_err(Failure::Input)?;
    let state = metadata.load().map_err(Failure::Input)?;
    if !args.ask.json.json && (is_new || !args.once) {
        let (new, name) = (if is_new { "new " } else { "" }, &metadata.name);
        output::note(&format!(
            "synchronizing {} as {name:?}, on the {new}device {:016x}",
            root.display(),
            state.device()
        ));
    }
    let watcher = (!args.once).then(|| Watcher::new(&root));
    let trash_limits = trash::Limits { age: args.trash_for, bytes: args.trash_size.as_u64() };
    let mut device = Device {
        remote: Remote::new(&metadata.name),
        folder: RealFolder::new(root, metadata, blocks, trash_limits),
        state: Some(state),
        is_named: args.name.is_some(),
        on_mass_deletion: match (args.confirm_deletions, args.restore_deleted) {
            (true, _) => MassDeletion::Confirm,
            (_, true) => MassDeletion::Restore,
            _ => MassDeletion::Hold,
        },
        pruned_at: None,
        warnings: BTreeSet::new(),
    };
    let Some(watcher) = watcher else {
        let report = match device.round() {
            Err(error) if error.is::<claim::Unrelated>() => return Err(Failure::Input(error)),
            report => report.map_err(Failure::Run)?,
        };
        device.print_report(args, &report);
        let is_complete = report.problems.is_empty() && report.held == 0 && report.held_for_trash.is_empty();
        return Ok(if is_complete { Exit::Success } else { Exit::Failed });
    };
    // No signal handler is needed: a round can be stopped at any point.
    let (mut last_round, mut pause) = (Instant::now(), Duration::ZERO);
    loop {
        let is_due = watcher.wait(POLL_EVERY.min(pause)) || last_round.elapsed() >= pause;
        if !is_due && !device.has_remote_changes() {
            continue;
        }
        pause = match device.round() {
            Ok(report) => {
                device.print_report(args, &report);
                if report.problems.is_empty() { args.rescan_every } else { RETRY_AFTER.min(args.rescan_every) }
            }
            Err(error) if error.is::<claim::Unrelated>() => return Err(Failure::Input(error)),
            Err(error) => {
                device.folder.metadata.check().map_err(Failure::Run)?;
                device.warn([format!("{error:#}; retrying")].into());
                POLL_EVERY
            }
        };
        (last_round, pause) = (Instant::now(), pause.max(POLL_EVERY));
    }
}

/// Formats a path on one line, escaping control characters.
fn shown(path: &Path) -> String {
    format!("{:?}", String::from_utf8_lossy(path))
}

impl Device {
    /// Whether another device has published changes. Also true after an error, so that the next round reports it.
    fn has_remote_changes(&mut self) -> bool {
        self.state
            .as_ref()
            .is_none_or(|state| self.remote.refresh(&mut self.folder.blocks, state.device()).unwrap_or(true))
    }

    fn round(&mut self) -> anyhow::Result<Report> {
        if self.pruned_at.is_none_or(|pruned| pruned.elapsed() >= PRUNE_EVERY) {
            self.pruned_at = Some(Instant::now());
            self.folder.metadata.trash.prune(self.folder.trash_limits).context("cannot prune the trash")?;
        }
        let mut state = self.state.take().map_or_else(|| self.folder.metadata.load(), Ok)?;
        // Hold off garbage collection, so that content in the current indexes survives until this device publishes.
        let mut _upload = self.folder.blocks.client.begin_upload()?;
        self.remote.refresh(&mut self.folder.blocks, state.device())?;
        if self.is_named {
            claim::withdraw(&self.remote, &self.folder.blocks, state.device())?;
        } else {
            claim::check(&mut self.remote, &mut self.folder.blocks, &state, &self.folder.metadata.name)?;
        }
        let (indexes, own) = (self.remote.indexes(), self.remote.index_of(state.device()));
        if state.is_rolled_back(&indexes) || own.is_some_and(|published| state.is_older_than(published)) {
            state.continue_in_copy(metadata::new_device()?, i64::MAX);
            self.folder.metadata.save(&state)?;
        }
        let mut report = state.round(&mut self.folder, &indexes, self.on_mass_deletion).map_err(|why| anyhow!(why))?;
        self.on_mass_deletion = MassDeletion::Hold;
        if report.problems.is_empty() {
            self.folder.clean_up()?;
        }
        // The round may have downloaded new ignore rules. Reload them so that excluded paths are not uploaded.
        self.folder.rules = Rules::read(&self.folder.root)?;
        for attempt in 1.. {
            match publish::publish(&mut self.remote, &mut self.folder, &state) {
                Err(ClientError::Missing(_)) if attempt < UPLOAD_ATTEMPTS => {
                    // A published key may already refer to the missing blocks, so force a full verification.
                    self.folder.metadata.set_verified(false);
                    _upload = self.folder.blocks.client.begin_upload()?;
                }
                published => {
                    report.problems.extend(published?);
                    break;
                }
            }
        }
        let is_audit = !self.folder.metadata.is_verified();
        repair::repair(&mut self.remote, &mut self.folder, &state, is_audit)?;
        if is_audit {
            self.folder.metadata.set_verified(true);
        }
        self.folder.trees.clear();
        report.problems.extend(self.remote.unreadable.iter().map(|(device, why)| {
            let key = self.remote.key(*device);
            let advice = format!("synchronize that device, or if it is gone run `rumormill ring delete {key}`");
            (key.into_bytes(), format!("cannot read this device's index ({why}); {advice}"))
        }));
        self.state = Some(state);
        Ok(report)
    }

    fn warn(&mut self, warnings: BTreeSet<String>) {
        warnings.difference(&self.warnings).for_each(|warning| output::warning(warning));
        self.warnings = warnings;
    }

    fn print_report(&mut self, args: &SyncArgs, report: &Report) {
        let skipped = self.folder.warnings.iter().map(|(path, why)| format!("{} is skipped: {why}", shown(path)));
        let failed = report.problems.iter().map(|(path, why)| format!("{} is not synchronized: {why}", shown(path)));
        let held = (report.held > 0).then(|| {
            format!(
                "most files are missing, so the deletion of {} is held back; run this command with --confirm-deletions or \
                 --restore-deleted",
                output::plural(report.held as u64, "file")
            )
        });
        let mut warnings: BTreeSet<String> = skipped.chain(failed).chain(held).collect();
        for (why, paths) in &report.held_for_trash {
            let (files, first) = (output::plural(paths.len() as u64, "file"), shown(&paths[0]));
            warnings.insert(format!("the deletion or replacement of {files}, such as {first}, is held back: {why}"));
        }
        self.warn(warnings);

        if !args.once && report.local + report.applied == 0 {
            return;
        }
        let traffic = std::mem::take(&mut self.folder.blocks.traffic);
        if args.ask.json.json {
            let text = |path: &Path| String::from_utf8_lossy(path).into_owned();
            let problems = report.problems.iter().map(|(path, why)| json!({ "path": text(path), "error": why }));
            return output::json_line(&json!({
                "device": self.state.as_ref().map(|state| format!("{:016x}", state.device())),
                "local_changes": report.local,
                "remote_changes": report.applied,
                "conflicts": report.conflicts.iter().map(text).collect::<Vec<_>>(),
                "held_deletions": report.held,
                "held_for_trash": report.held_for_trash.values().map(Vec::len).sum::<usize>(),
                "problems": problems.collect::<Vec<_>>(),
                "bytes_sent": traffic.sent,
                "bytes_received": traffic.received,
            }));
        }
        report
            .conflicts
            .iter()
            .for_each(|path| output::line(&format!("conflict: the other edit is in {}", shown(path))));
        output::line(&format!(
            "sent {} ({}), received {} ({})",
            output::plural(report.local as u64, "change"),
            output::bytes(traffic.sent),
            output::plural(report.applied as u64, "change"),
            output::bytes(traffic.received),
        ));
    }
}
