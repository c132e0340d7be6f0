//! Tests a protocol over many seeds from `cargo test`: see [`check_seeds`].

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};

use rumormill_core::dynamic::{Config, Dynamic};
use rumormill_core::{Instant, Outcome, ParameterError, Parameters, Value};

use crate::determinism::{self, RERUN_EVERY};
use crate::explore::available_threads;
use crate::machine::{self, Control};
use crate::settings::protocol::Validators;
use crate::{Checks, Report, Settings, Simulate, Verdict, catch_panic, explore};

/// Simulates `P` once for each seed and checks all of its [`properties`](rumormill_core::Launch::properties).
///
/// `settings` describes the run of a seed. Its `seed` field is always set to that seed, and the protocol's
/// configuration is built from its `parameters`, to which `peers` is added if it is missing. Seeds run in parallel. A
/// run passes if every property holds, every message survives its codec, and it ends as [`Outcome::Completed`]. Some seeds
/// run twice, to detect [nondeterminism](crate::determinism).
///
/// ```no_run
/// use rumormill_core::Duration;
/// use rumormill_core::plan::{Peers, Plan};
/// use rumormill_sim::Settings;
/// use rumormill_sim::testing::{Failure, check_seeds};
///
/// # fn example<Gossip: rumormill_sim::Simulate>() -> Result<(), Failure> {
/// let ms = Duration::from_millis;
/// let plan = Plan::default()
///     .with_loss(0.1)
///     .with_partition(ms(0)..ms(500), Peers::Share { from: 0.0, to: 0.5 })
///     .with_crash(ms(100)..ms(700), Peers::Random { count: 3, draw: 0 });
/// let summary = check_seeds::<Gossip>(1..=100, |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 20) })?;
/// println!("{summary}");
/// # Ok(())
/// # }
/// ```
///
/// # Errors
/// When a seed fails, the range is empty, or the protocol has no properties. The error names the lowest failing seed.
pub fn check_seeds<P: Simulate>(
    seeds: RangeInclusive<u64>,
    settings: impl Fn(u64) -> Settings + Sync,
) -> Result<Summary, Failure> {
    let checks = Checks::new(P::properties()).erase();
    check_erased(seeds, &settings, |parameters| P::config(parameters).map(Config::new::<P>), &checks)
}

/// Totals over all runs of a successful [`check_seeds`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Summary {
    /// Seeds that were run.
    pub seeds: u64,
    /// Activations: starts, messages, timers and requests.
    pub events: u64,
    /// Messages sent.
    pub sent: u64,
    /// Messages dropped.
    pub dropped: u64,
    /// Crashes of peers.
    pub crashes: u64,
    /// Faults in the plans.
    pub faults_planned: u64,
    /// Faults that were applied. A run that completes early does not reach its later faults.
    pub faults_applied: u64,
    /// The names of the properties that were checked.
    pub properties: Vec<&'static str>,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, events, sent, dropped, crashes, faults_planned, faults_applied, properties } = self;
        write!(
            f,
            "{seeds} seeds passed: {events} events, {dropped} of {sent} messages dropped, {crashes} crashes, \
             {faults_applied} of {faults_planned} planned faults applied; properties checked: {}",
            properties.join(", ")
        )
    }
}

/// Why [`check_seeds`] did not pass. `Debug` prints the same text as `Display`, so a test can use `?` or `unwrap`.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// The range of seeds is empty.
    #[error("nothing was checked: the range of seeds is empty; pass a range such as 1..=100")]
    NoSeeds,
    /// The protocol has no properties.
    #[error("nothing was checked: the protocol has no properties; return at least one from Launch::properties")]
    NoProperties,
    /// A run violated a property, did not complete, panicked, was nondeterministic or could not start.
    #[error("seed {seed} failed: {reason}\nTo rerun only this seed, pass {seed}..={seed} to check_seeds.")]
    Seed {
        /// The lowest seed that failed.
        seed: u64,
        /// What went wrong.
        reason: String,
    },
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Builds the erased configuration, which identifies the protocol.
type Configure = fn(&Parameters) -> Result<Config, ParameterError>;

/// Not generic and out of line, so that it is compiled once.
#[inline(never)]
fn check_erased(
    seeds: RangeInclusive<u64>,
    settings: &(dyn Fn(u64) -> Settings + Sync),
    configure: Configure,
    checks: &Checks<Dynamic>,
) -> Result<Summary, Failure> {
    if seeds.is_empty() {
        return Err(Failure::NoSeeds);
    }
    if checks.properties.is_empty() {
        return Err(Failure::NoProperties);
    }
    let properties = checks.properties.iter().map(|property| property.name).collect();
    let summary = Mutex::new(Summary { properties, ..Summary::default() });
    let first = *seeds.start();
    let run = |seed: u64| {
        let is_sampled = (seed - first).is_multiple_of(RERUN_EVERY);
        let result =
            catch_panic(|| check_run(Settings { seed, ..settings(seed) }, configure, checks, is_sampled, &summary));
        let result = result.unwrap_or_else(|why| Err(format!("the run {why}")));
        result.map_or_else(Verdict::Fails, |()| Verdict::Holds)
    };
    match explore(seeds, available_threads(), run, |_| {}, &AtomicBool::new(false)).failing {
        Some((seed, reason)) => Err(Failure::Seed { seed, reason }),
        None => Ok(summary.into_inner().unwrap_or_else(PoisonError::into_inner)),
    }
}

/// Runs one seed and adds it to the summary if it passes.
fn check_run(
    mut settings: Settings,
    configure: Configure,
    checks: &Checks<Dynamic>,
    is_sampled: bool,
    summary: &Mutex<Summary>,
) -> Result<(), String> {
    settings.check_codec = true;
    settings.parameters.0.entry("peers".into()).or_insert(Value::Count(settings.peers.into()));
    let config = configure(&settings.parameters).map_err(|error| format!("invalid Settings::parameters: {error}"))?;
    Validators::with::<Dynamic, _>(&config, |protocol| settings.validate_with(protocol))
        .map_err(|error| format!("invalid settings: {error}"))?;
    let planned = settings.plan.faults.len() as u64;
    let start =
        |record| Some(machine::checked(configure(&settings.parameters).ok()?, settings.clone(), checks, record));
    let finish = |machine: &mut dyn Control| {
        while machine.advance(Instant::MAX, &mut |_| {}).is_none() {}
        machine.report()
    };
    let mut machine = machine::checked(config, settings.clone(), checks, false);
    let (report, faults) = (finish(&mut *machine), machine.fault_counts());
    let is_repeated = is_sampled || report.outcome != Outcome::Completed;
    if is_repeated && start(false).is_some_and(|mut again| finish(&mut *again).digest != report.digest) {
        return Err(determinism::describe(&|| {
            let mut run = start(true)?;
            Some(Box::new(move |until, events| run.advance(until, &mut |event| events.push(event.clone())).is_some()))
        }));
    }
    if report.outcome != Outcome::Completed {
        return Err(reason(&report, machine.status().expected));
    }
    let mut summary = summary.lock().unwrap_or_else(PoisonError::into_inner);
    summary.seeds += 1;
    summary.events += report.events;
    summary.sent += report.messages.sent;
    summary.dropped += report.messages.dropped;
    summary.crashes += faults.crashes;
    summary.faults_planned += planned;
    summary.faults_applied += faults.applied;
    Ok(())
}

/// Explains a run that did not complete; `expected` peers had to be done.
fn reason(report: &Report, expected: u32) -> String {
    let time = report.virtual_time;
    match report.outcome {
        Outcome::Violated => {
            let lines = report.violations.iter().map(|violation| {
                let peer = if violation.peer == 0 { String::new() } else { format!(" on peer {}", violation.peer) };
                format!("property {} was violated at {time:?}{peer}: {}", violation.property, violation.text)
            });
            lines.collect::<Vec<_>>().join("\n")
        }
        Outcome::TimeLimit => format!(
            "the time limit of {time:?} was reached with {} of {expected} peers done; if the protocol never calls \
             Context::done, set Settings::stop to StopRule::TimeLimit",
            report.done
        ),
        outcome => format!("{outcome} at {time:?}: {}", report.failure.as_deref().unwrap_or("no reason was given")),
    }
}
