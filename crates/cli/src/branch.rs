//! `rumormill branch`: branches a recorded simulation.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::{Fault, Peers};
use rumormill_experiment::{Problem, read_faults};
use rumormill_run::rewind::At;
use rumormill_run::{Change, Resolved, RunRequest};

use super::args::assignments;
use super::{CommandResult, Context, JsonArgs, Run, run};

/// Start a new run from a point in a recorded simulation, with added faults or other parameters
#[derive(clap::Parser)]
#[command(after_help = "\
The new run is identical to its parent up to the branch point, and records its origin. Without
changes, it has the parent's digest.

Examples:
  rumormill branch 2026-11-20T03-31-07Z-flood-42 --at 1.5s --fault \"crash([3, 4])\"
  rumormill branch latest --at 500ms --set fanout=2 --request \"3: sync\"")]
pub(crate) struct BranchArgs {
    /// The run's name, or a path to its folder
    run: String,
    /// The branch point on the run's clock, such as 1.5s; all events up to it are unchanged
    #[arg(long, value_name = "TIME")]
    at: String,
    /// Inject this fault at the branch point, written as in an experiment; repeatable
    #[arg(long, value_name = "FAULT")]
    fault: Vec<String>,
    /// Change a parameter from the branch point on; repeatable
    #[arg(long, value_name = "NAME=VALUE")]
    set: Vec<String>,
    /// Send a request to the peer with this number at the branch point; * is all peers
    #[arg(long, value_name = "PEER: TEXT")]
    request: Vec<String>,
    /// Stop at this time on the run's clock, instead of at the parent run's limit
    #[arg(long, value_name = "TIME")]
    time_limit: Option<String>,
    /// Do not record the new run
    #[arg(long)]
    no_record: bool,
    #[command(flatten)]
    json: JsonArgs,
}

impl Run for BranchArgs {
    fn run(self, context: &Context) -> CommandResult {
        let workbench = &context.workbench()?;
        let recorded = context.folders.open(&self.run)?;
        let change = change(&self, &recorded.file().source)?;
        let at = At::Time(Instant::ZERO + span("at", &self.at)?);
        let resolved = workbench.branch(recorded.file(), at, &change)?;
        let record = if self.no_record { None } else { Some(context.folders.runs.clone()) };
        let run_request = RunRequest { record, ..resolved.run_request };
        run::run_and_report(Resolved { run_request, ..resolved }, workbench, self.json, false)
    }
}

/// Reads what the options change at the branch point. `experiment` is the source of the parent run's experiment.
fn change(args: &BranchArgs, experiment: &str) -> Result<Change, Problem> {
    let mut faults = Vec::new();
    for text in &args.fault {
        faults.extend(read_faults(text, experiment)?);
    }
    for spec in &args.request {
        faults.push(request(spec)?);
    }
    let values = assignments(&args.set, "fanout=2")?;
    let time_limit = args.time_limit.as_deref().map(|text| span("time-limit", text)).transpose()?;
    Ok(Change { faults, values, time_limit })
}

/// Parses a request such as `3: sync`, or `*: sync` for all peers.
fn request(spec: &str) -> Result<Fault, Problem> {
    if let Some((peer, text)) = spec.split_once(':')
        && let Some(peers) = addressed_peers(peer.trim())
    {
        return Ok(Fault::Request { peers, text: text.trim().into() });
    }
    Err(Problem::field("request", format!("\"{spec}\" is not of the form PEER: TEXT"))
        .next("for example: --request \"3: sync\", or \"*: sync\" for all peers"))
}

fn addressed_peers(text: &str) -> Option<Peers> {
    match text {
        "*" => Some(Peers::All),
        number => Some(Peers::Numbers(vec![number.parse().ok()?])),
    }
}

/// Parses the duration in the option `field`.
fn span(field: &str, text: &str) -> Result<Duration, Problem> {
    // Accept fractional seconds, so that times can be copied from the web UI.
    let seconds = text.trim().strip_suffix('s').and_then(|seconds| seconds.parse::<f64>().ok());
    let duration = match seconds {
        Some(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        None => humantime::parse_duration(text).ok(),
    };
    duration.ok_or_else(|| Problem::field(field, format!("\"{text}\" is not a duration")).next("for example: 1.5s"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_parser_accepts_fractions_and_units() {
        let nanos = |text: &str| span("at", text).map(|span| span.as_nanos()).map_err(|problem| problem.to_string());
        assert_eq!(nanos("1.5s"), Ok(1_500_000_000));
        assert_eq!(nanos("0.123456789s"), Ok(123_456_789));
        assert_eq!(nanos("250ms"), Ok(250_000_000));
        assert_eq!(nanos("1m 30s"), Ok(90_000_000_000));
        assert_eq!(nanos("soon"), Err("at: \"soon\" is not a duration (for example: 1.5s)".into()));
    }

    #[test]
    fn request_argument_must_start_with_the_target_peer() {
        let parse = |text: &str| request(text).map(|fault| fault.to_string());
        assert_eq!(parse("3: sync").unwrap(), "peer 3 is asked: sync");
        assert_eq!(parse("*: sync").unwrap(), "all peers are asked: sync");
        assert!(parse("sync").is_err() && parse("x: sync").is_err());
    }
}
