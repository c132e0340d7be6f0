//! `rumormill ring sync`: keeps a folder equal on several devices. [`rumormill_dht_protocol::sync`] has the algorithm.

mod download;
mod folder;
mod metadata;
mod remote;
mod transfer;
mod tree;
mod watcher;

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use clap::Args;
use rumormill_cli::{CommandResult, Exit, Failure, output};
use rumormill_dht_protocol::sync::{MassDeletion, Path, Report, State};
use serde_json::json;

use super::args::AskArgs;
use super::client::Client;
use folder::RealFolder;
use metadata::Metadata;
use remote::Remote;
use transfer::{Blocks, Source};
use watcher::Watcher;

/// How often the ring is asked for the changes of other devices.
const POLL_EVERY: Duration = Duration::from_millis(500);
/// The pause before a path that failed is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// `rumormill ring sync`.
#[derive(Args, Clone, Debug)]
pub(crate) struct SyncArgs {
    /// The folder, which must exist
    #[arg(value_name = "FOLDER")]
    folder: PathBuf,
    /// The name under which all devices know the folder [default: as before, or the folder's own name]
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
    #[command(flatten)]
    ask: AskArgs,
}

struct Device {
    folder: RealFolder,
    remote: Remote,
    /// `None` after a round has failed, until it is loaded again.
    state: Option<State>,
    on_mass_deletion: MassDeletion,
    /// The warnings of the last round, which are not repeated.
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
    let mut device = Device {
        remote: Remote::new(&metadata.name),
        folder: RealFolder::new(root, metadata, blocks),
        state: Some(state),
        on_mass_deletion: match (args.confirm_deletions, args.restore_deleted) {
            (true, _) => MassDeletion::Confirm,
            (_, true) => MassDeletion::Restore,
            _ => MassDeletion::Hold,
        },
        warnings: BTreeSet::new(),
    };
    let Some(watcher) = watcher else {
        let report = device.round().map_err(Failure::Run)?;
        device.tell(args, &report);
        return Ok(if report.problems.is_empty() && report.held == 0 { Exit::Success } else { Exit::Failed });
    };
    // No signal handler is needed: a round can be stopped at any point.
    let (mut last_round, mut pause) = (Instant::now(), Duration::ZERO);
    loop {
        let is_due = watcher.wait(POLL_EVERY.min(pause)) || last_round.elapsed() >= pause;
        if !is_due && !device.has_news() {
            continue;
        }
        pause = match device.round() {
            Ok(report) => {
                device.tell(args, &report);
                if report.problems.is_empty() { args.rescan_every } else { RETRY_AFTER.min(args.rescan_every) }
            }
            Err(error) => {
                device.folder.metadata.check().map_err(Failure::Run)?;
                device.warn([format!("{error:#}; retrying")].into());
                POLL_EVERY
            }
        };
        (last_round, pause) = (Instant::now(), pause.max(POLL_EVERY));
    }
}

/// A path on one line, without control characters.
fn shown(path: &Path) -> String {
    format!("{:?}", String::from_utf8_lossy(path))
}

impl Device {
    /// Whether another device has published something. A failure counts, so that the round reports it.
    fn has_news(&mut self) -> bool {
        self.state
            .as_ref()
            .is_none_or(|state| self.remote.refresh(&mut self.folder.blocks, state.device()).unwrap_or(true))
    }

    fn round(&mut self) -> anyhow::Result<Report> {
        let mut state = self.state.take().map_or_else(|| self.folder.metadata.load(), Ok)?;
        // Garbage collection waits meanwhile, so what the indexes refer to now is still there when this device's does.
        let _upload = self.folder.blocks.client.begin_upload()?;
        self.remote.refresh(&mut self.folder.blocks, state.device())?;
        let indexes = self.remote.indexes();
        if state.is_rolled_back(&indexes) {
            state.set_device(metadata::new_device()?);
            self.folder.metadata.save(&state)?;
        }
        let mut report = state.round(&mut self.folder, &indexes, self.on_mass_deletion).map_err(|why| anyhow!(why))?;
        self.on_mass_deletion = MassDeletion::Hold;
        if report.problems.is_empty() {
            self.folder.metadata.remove_parts()?;
        }
        let mut trees = std::mem::take(&mut self.folder.trees);
        let open = &mut |path: &[u8], hash| {
            let file = folder::open(&self.folder.root.join(OsStr::from_bytes(path)))?;
            match trees.remove(&hash) {
                Some(tree) => Ok(Source::of_scanned(file, tree)),
                None => Source::of_file(file),
            }
        };
        report.problems.extend(self.remote.publish(&mut self.folder.blocks, (state.device(), state.index()), open)?);
        self.state = Some(state);
        Ok(report)
    }

    fn warn(&mut self, warnings: BTreeSet<String>) {
        warnings.difference(&self.warnings).for_each(|warning| output::warning(warning));
        self.warnings = warnings;
    }

    fn tell(&mut self, args: &SyncArgs, report: &Report) {
        let skipped = self.folder.warnings.iter().map(|(path, why)| format!("{} is skipped: {why}", shown(path)));
        let failed = report.problems.iter().map(|(path, why)| format!("{} is not synchronized: {why}", shown(path)));
        let held = (report.held > 0).then(|| {
            format!(
                "most files are missing, so the deletion of {} is held back; run this command with --confirm-deletions or \
                 --restore-deleted",
                output::plural(report.held as u64, "file")
            )
        });
        self.warn(skipped.chain(failed).chain(held).collect());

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
