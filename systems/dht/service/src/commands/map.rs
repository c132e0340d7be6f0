//! `rumormill ring map`: runs a WebAssembly job on a stored file, and reduces the results.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail, ensure};
use clap::{Args, ValueEnum as _};
use rumormill_cli::{CommandResult, Exit, Failure, output};
use rumormill_core::escape;
use rumormill_dht_protocol::content::DATA_MAX;
use serde_json::json;

use super::args::AskArgs;
use super::client::Client;
use crate::ring::jobs::{FUEL_MAX, Job, MODULE_BYTES_MAX, Progress, Reducer, Split};

/// `rumormill ring map`.
#[derive(Args, Clone, Debug)]
pub(crate) struct MapArgs {
    /// The job: a WebAssembly module, in the binary or the text format
    #[arg(value_name = "JOB")]
    job: PathBuf,
    /// The stored file's key or hash; with --local, a path
    #[arg(value_name = "KEY", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    key: String,
    /// Where the input may be divided
    #[arg(long, value_name = "UNIT", value_enum, default_value = "lines")]
    split: Split,
    /// Approximately how many instructions the job may execute for each piece
    #[arg(long, value_name = "N", default_value_t = FUEL_MAX / 10, value_parser = clap::value_parser!(u64).range(1..=FUEL_MAX))]
    fuel: u64,
    /// Run the job in this process, on a local file
    #[arg(long, conflicts_with = "server")]
    local: bool,
    #[command(flatten)]
    ask: AskArgs,
}

#[derive(Default)]
struct Tally {
    pieces: u64,
    /// Attempts beyond the first: retries and backup tasks.
    retries: u64,
    by_node: BTreeMap<String, u64>,
}

fn read_module(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(MODULE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= MODULE_BYTES_MAX, "a job may have at most {} MiB", MODULE_BYTES_MAX >> 20);
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
    Ok(wat::Parser::new().parse_bytes(Some(path), bytes)?.into_owned())
}

pub(super) fn map(args: &MapArgs) -> CommandResult {
    let load = || {
        let wasm = read_module(&args.job)?;
        let job = Job::new(&wasm).map_err(|why| anyhow!(why))?;
        anyhow::Ok((Reducer::new(&job, args.fuel).map_err(|why| anyhow!(why))?, job, wasm))
    };
    let (mut reducer, job, wasm) = load().with_context(|| args.job.display().to_string()).map_err(Failure::Input)?;
    let tally = if args.local {
        let file =
            File::open(&args.key).with_context(|| format!("cannot read {}", args.key)).map_err(Failure::Input)?;
        run_here(args, &job, &file, &mut reducer)
    } else {
        let split = args.split.to_possible_value().map(|split| split.get_name().to_string()).unwrap_or_default();
        collect(Client::find(args.ask.server.as_deref())?.map(&args.key, &split, args.fuel, &wasm)?, &mut reducer)
    };
    let tally = tally.map_err(Failure::Run)?;
    let pairs = reducer.finish().map_err(|why| Failure::Run(anyhow!(why)))?;
    let pairs = pairs.iter().map(|(key, value)| (String::from_utf8_lossy(key), value));
    if args.ask.json.json {
        let results: Vec<_> = pairs.map(|(key, value)| json!({ "key": key, "value": value })).collect();
        output::json(
            &json!({ "pieces": tally.pieces, "retries": tally.retries, "nodes": tally.by_node, "results": results }),
        );
        return Ok(Exit::Success);
    }
    let line = |(key, value): (std::borrow::Cow<'_, str>, _)| {
        format!("{value}\t{}\n", escape::terminal(&key.replace('\n', "\\n").replace('\t', "\\t")))
    };
    output::raw(pairs.map(line).collect::<String>().as_bytes());
    if !args.local {
        let (pieces, nodes) =
            (output::plural(tally.pieces, "piece"), output::plural(tally.by_node.len() as u64, "node"));
        output::note(&output::quiet(&format!("{pieces} on {nodes}; further attempts: {}", tally.retries)));
    }
    Ok(Exit::Success)
}

fn run_here(args: &MapArgs, job: &Job, file: &File, reducer: &mut Reducer) -> anyhow::Result<Tally> {
    let mut tally = Tally::default();
    loop {
        let mut piece = Vec::with_capacity(DATA_MAX);
        if file.take(DATA_MAX as u64).read_to_end(&mut piece).with_context(|| format!("cannot read {}", args.key))? == 0
        {
            return Ok(tally);
        }
        job.map_piece(&piece, args.split, args.fuel)
            .and_then(|output| reducer.push(output))
            .map_err(|why| anyhow!(why))?;
        tally.pieces += 1;
    }
}

fn collect(response: impl std::io::Read, reducer: &mut Reducer) -> anyhow::Result<Tally> {
    let mut tally = Tally::default();
    for line in BufReader::new(response).lines() {
        let Some(progress) = line.ok().and_then(|line| serde_json::from_str(&line).ok()) else { break };
        match progress {
            Progress::Piece { node, attempts, output } => {
                reducer.push(output).map_err(|why| anyhow!(why))?;
                tally.pieces += 1;
                tally.retries += u64::from(attempts.saturating_sub(1));
                *tally.by_node.entry(node).or_default() += 1;
            }
            Progress::Error(why) => bail!("{}", escape::terminal(&why)),
            Progress::End {} => return Ok(tally),
        }
    }
    bail!("the node that coordinated the job has stopped responding; run the job again, through another --server")
}
