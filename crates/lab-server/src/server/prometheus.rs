//! `GET /metrics`: Prometheus metrics of the lab and its runs.

use std::sync::{Arc, LazyLock};
use std::time::{SystemTime, UNIX_EPOCH};

use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use prometheus::{Counter, Gauge, Opts, Registry, TextEncoder};

use super::Lab;
use super::error::ApiError;
use super::live::PAGES_MAX;
use crate::run_manager::LiveRun;
use crate::view::{RunLine, State as RunState};

/// The Unix time at which the lab started serving, which approximates the process's start time.
static STARTED: LazyLock<f64> =
    LazyLock::new(|| SystemTime::now().duration_since(UNIX_EPOCH).map_or(0.0, |since| since.as_secs_f64()));

pub(super) fn begin() {
    LazyLock::force(&STARTED);
}

/// `GET /metrics`: all metrics in Prometheus' text format.
pub(super) async fn scrape(State(lab): State<Arc<Lab>>) -> Result<Response, ApiError> {
    let text = lab.work(|lab| TextEncoder.encode_to_string(&collect(lab).0.gather())).await?;
    let text = text.map_err(|error| ApiError::internal(format!("cannot encode the metrics: {error}")))?;
    Ok(([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response())
}

/// The samples of one scrape.
#[derive(Default)]
struct Samples(Registry);

impl Samples {
    /// Adds a sample: a counter if its name ends in `_total`, otherwise a gauge.
    fn add(&self, name: &str, help: &str, labels: &[(&str, &str)], value: f64) {
        let opts = labels.iter().fold(Opts::new(name, help), |opts, &(name, value)| opts.const_label(name, value));
        let added = if name.ends_with("_total") {
            Counter::with_opts(opts).inspect(|it| it.inc_by(value)).and_then(|it| self.0.register(Box::new(it)))
        } else {
            Gauge::with_opts(opts).inspect(|it| it.set(value)).and_then(|it| self.0.register(Box::new(it)))
        };
        if let Err(error) = added {
            // Registration fails if two runs have identical labels, so only one of them is exported.
            tracing::debug!(%error, name, "skipped a sample");
        }
    }
}

fn collect(lab: &Lab) -> Samples {
    let samples = Samples::default();
    let lines: Vec<RunLine> = lab.manager.own().iter().map(|run| add_run(&samples, run)).collect();
    for (name, state) in [("starting", RunState::Starting), ("running", RunState::Running), ("ended", RunState::Ended)]
    {
        let count = lines.iter().filter(|line| line.state == state).count();
        samples.add("rumormill_runs", "Runs of this lab by state.", &[("state", name)], count as f64);
    }
    let version = [("version", env!("CARGO_PKG_VERSION"))];
    samples.add("rumormill_build_info", "The running version; always 1.", &version, 1.0);
    let pages = PAGES_MAX - lab.pages.available_permits();
    samples.add("rumormill_pages", "Pages that are watching a run.", &[], pages as f64);
    samples.add("process_start_time_seconds", "Start time of the process since the Unix epoch.", &[], *STARTED);
    if let Some(usage) = rumormill_net::usage(std::process::id()) {
        samples.add("process_cpu_seconds_total", "CPU time of the process.", &[], usage.cpu.as_secs_f64());
        samples.add("process_resident_memory_bytes", "Resident memory of the process.", &[], usage.memory_bytes as f64);
    }
    samples
}

/// Adds the samples of a run that is in progress or ended recently, and returns its summary.
fn add_run(samples: &Samples, run: &LiveRun) -> RunLine {
    let (up, done) = {
        let meter = run.meter();
        (meter.up(), meter.done())
    };
    let line = run.view.lock().run().clone();
    let labels = [("run", &*line.name), ("experiment", &*line.experiment), ("mode", &*line.mode)];
    let add = |name: &str, help, more: &[(&str, &str)], value| {
        samples.add(&format!("rumormill_run_{name}"), help, &[&labels, more].concat(), value);
    };
    let (seed, outcome) = (line.seed.to_string(), line.outcome.map_or("", |outcome| outcome.name()));
    let info = [("id", &*line.id), ("seed", &seed), ("outcome", outcome)];
    add("info", "A run's experiment, mode, seed and outcome; always 1.", &info, 1.0);
    add("events_total", "Events that the run handled: deliveries, timers and starts.", &[], line.events as f64);
    add("virtual_seconds", "Seconds on the run's own clock.", &[], line.virtual_seconds);
    add("wall_seconds", "Wall time of the run in seconds.", &[], line.wall_seconds);
    add("trace_dropped_total", "Trace events that were dropped under load.", &[], line.trace_dropped as f64);
    let messages = line.messages;
    add("message_bytes_total", "Payload bytes that peers sent.", &[], messages.bytes as f64);
    for (what, count) in [("sent", messages.sent), ("delivered", messages.delivered), ("dropped", messages.dropped)] {
        add("messages_total", "Messages by outcome.", &[("what", what)], count as f64);
    }
    for (state, count) in [("all", u64::from(line.peers)), ("up", up), ("done", done)] {
        add("peers", "Peers by state: all, up or done.", &[("state", state)], count as f64);
    }
    for (name, target) in &line.targets {
        for (state, count) in [("all", target.peers), ("met", target.met)] {
            let labels = [("target", &**name), ("state", state)];
            add("target_peers", "Peers that have a target, and those that met it.", &labels, count as f64);
        }
    }
    line
}
