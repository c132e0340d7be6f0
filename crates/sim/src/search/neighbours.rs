//! The neighbours of a run. They have its faults and operations up to some moment, and another timing after it.
//!
//! Shrinking tries them where a smaller plan passes, an explanation finds the cause with them, and a saved failure
//! records how many of them fail, so that a fix can be [verified](crate::verification).

use std::ops::RangeInclusive;
use std::time::Duration;

use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Latency, Plan, Timed, Timing};
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;
use rumormill_core::{Instant, Outcome, Rng};
use serde::{Deserialize, Serialize};

use crate::director::{Cue, Director, Follower, Heard, Pending, Tie};
use crate::engine::{CheckedEngine, Control};
use crate::recoveries::is_recovery;
use crate::search::Cause;
use crate::search::subject::{Purpose, Subject, advance, advance_within, guarded};
use crate::{Report, Settings};

/// Measuring ends with so many failures, once it has had as many runs. Runs of hosts are dear.
const FAILURES_WANTED: u32 = 20;
const FAILURES_OF_HOSTS: u32 = 6;

/// A latency gets so many runs to show a quarter of those failures, and the best one gets more.
const PROBE_RUNS: u32 = 300;
const RUNS_MAX: u32 = 2_000;

/// A neighbour is given up at ten times the events of its run, and this many more.
const EXTRA_EVENTS: u64 = 20_000;

/// How far a neighbour strays from its run, besides drawing other latencies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Distance {
    /// It keeps the gaps between the entries.
    Near,
    /// It stretches the long gaps. A change of the code can shift the program's timers against the entries, so a rate
    /// that owes anything to their phase would promise too much.
    Shifted,
    /// It stretches all gaps.
    Far,
    /// Like `Far`, but by the clock, since a tie can be a coincidence.
    Untied,
}

/// Returns a plan that has another timing from a moment on.
pub(crate) fn retimed(mut plan: Plan, moment: Duration, timing: u32) -> Plan {
    plan.faults.retain(|timed| timed.at < moment || !matches!(timed.fault, Fault::Retime(_)));
    let place = plan.faults.partition_point(|timed| timed.at < moment);
    plan.faults.insert(place, Timed { at: moment, fault: Fault::Retime(Timing(timing)) });
    plan
}

/// Whether two runs fail in the same way: with one outcome, one property and a like symptom.
pub(crate) fn fails_like(report: &Report, original: &Report) -> bool {
    let [property, wanted] = [report, original].map(|it| it.violations.first().map(|violation| &violation.property));
    report.outcome == original.outcome
        && report.refusal().is_none()
        && report.symptom().is_like(original.symptom())
        && property == wanted
}

/// Runs a neighbour to its end, unless it is interrupted or has far more than these events.
pub(crate) fn finish(run: &mut CheckedEngine, events: u64, is_cancelled: &dyn Fn() -> bool) -> Option<Report> {
    advance_within(run, Instant::MAX, 10 * events + EXTRA_EVENTS, &mut |_| {}, is_cancelled).map(|()| run.report())
}

/// Counts the strikes and the fault points that have found their place.
fn sprung_traps(run: &CheckedEngine) -> usize {
    run.shards[0].applied().filter(|entry| entry.fault.waits_for_a_visit()).count()
}

/// The neighbours of a run with a concrete plan, which part from it at one moment.
pub(crate) struct Neighbours {
    settings: Settings,
    moment: Duration,
    pub ties: Vec<Tie>,
}

impl Neighbours {
    pub(crate) fn new(settings: &Settings, moment: Duration, ties: Vec<Tie>) -> Self {
        let mut settings = settings.clone();
        settings.plan.faults.sort_by_key(|timed| timed.at);
        Self { settings, moment, ties }
    }

    /// Ties the entries to what the run has heard.
    pub(crate) fn tied(settings: &Settings, moment: Duration, heard: &Heard) -> Self {
        let mut neighbours = Self::new(settings, moment, Vec::new());
        let tie = |(since, timed): (Duration, &Timed)| Tie::of(timed, nanos(since), heard, settings);
        neighbours.ties = neighbours.followed().filter_map(tie).collect();
        neighbours
    }

    /// Returns the neighbours of a plan that lacks some of the entries. It keeps the ties that do not depend on those.
    pub(crate) fn without_some(&self, smaller: &Settings) -> Self {
        let mut neighbours = Self::new(smaller, self.moment, Vec::new());
        let gaps = |it: &Self| Vec::from_iter(it.followed().map(|(since, timed)| (since, timed.at)));
        let (before, now) = (gaps(self), gaps(&neighbours));
        let is_called = |id: u64| {
            let call = format!("#{id} ");
            smaller
                .plan
                .faults
                .iter()
                .any(|it| matches!(&it.fault, Fault::Request { text, .. } if text.starts_with(&call)))
        };
        let holds = |tie: &&Tie| match tie.after {
            Cue::Replied { id, .. } => is_called(id),
            _ => tie.needs_no_count() || now.iter().any(|gap| gap.1 == tie.at && before.contains(gap)),
        };
        neighbours.ties = self.ties.iter().filter(holds).cloned().collect();
        neighbours
    }

    /// Returns the time from which entries follow their events.
    fn start_time(&self) -> Duration {
        let ready = self.settings.plan.faults.iter().find(|timed| matches!(timed.fault, Fault::AwaitReady { .. }));
        ready.map_or(self.moment, |ready| ready.at.max(self.moment)).max(Duration::from_nanos(1))
    }

    /// The simulator must know from the start who joins late.
    fn is_followed(timed: &Timed, start: Duration) -> bool {
        let is_fixed = timed.fault.is_scaffolding() && timed.fault != Fault::Wait;
        timed.at >= start && !is_fixed && !matches!(timed.fault, Fault::Join { .. })
    }

    /// Returns those entries, each with the time of the one before it.
    fn followed(&self) -> impl Iterator<Item = (Duration, &Timed)> {
        let start = self.start_time();
        let entries = self.settings.plan.faults.iter().filter(move |timed| Self::is_followed(timed, start));
        entries.scan(start, |since, timed| Some((std::mem::replace(since, timed.at), timed)))
    }

    /// Starts a neighbour. They are numbered from 1.
    pub(crate) fn start(
        &self,
        subject: &Subject,
        number: u32,
        distance: Distance,
        purpose: Purpose,
    ) -> Result<Box<CheckedEngine>, String> {
        let is_far = matches!(distance, Distance::Far | Distance::Untied);
        let start = self.start_time();
        let mut rng = Rng::new(mix(number.into()));
        let mut pending = Vec::new();
        for (since, Timed { at, fault }) in self.followed() {
            let gap = nanos(*at - since);
            let is_long = gap >= nanos(since - start);
            let may_stretch = is_far || distance == Distance::Shifted && is_long;
            let is_stretched = may_stretch && !is_recovery(fault) && !fault.is_scaffolding();
            let tie = self.ties.iter().find(|tie| tie.at == *at && gap > 0 && distance != Distance::Untied);
            let stretched = if is_stretched { gap - gap / 4 + rng.below(gap / 2 + 1) } else { gap };
            let tie = tie.map(|tie| tie.scaled(stretched, gap));
            pending.push(Pending { fault: fault.clone(), gap: stretched, tie });
        }
        // The final reads keep their distance from the last entry.
        let plan = &self.settings.plan;
        let last = self.followed().last().map_or(start, |(_, timed)| timed.at);
        let reads = plan.faults.iter().find(|timed| matches!(timed.fault, Fault::FinalReads(_)));
        let pause = reads.map_or(0, |reads| nanos(reads.at.saturating_sub(last)));
        pending.extend((pause > 1).then(|| Pending { fault: Fault::Wait, gap: pause - 1, tie: None }));

        let mut fixed = plan.clone();
        fixed.faults.retain(|timed| !Self::is_followed(timed, start));
        let settings = Settings { plan: retimed(fixed, self.moment, number), ..self.settings.clone() };
        let mut run = subject.start(&settings, purpose)?;
        let slack = nanos(settings.time_limit.saturating_sub(last)).saturating_sub(pause) / 4;
        let cues = self.ties.iter().map(|tie| tie.after.clone()).collect();
        Director::follow(&mut run, Follower::new(pending, nanos(start), slack, cues));
        Ok(run)
    }

    /// Returns the settings that repeat a neighbour.
    pub(crate) fn settings_of(&self, run: &CheckedEngine) -> Settings {
        let mut plan = run.concrete_plan();
        let last =
            plan.faults.iter().filter(|timed| !matches!(timed.fault, Fault::FinalReads(_))).map(|it| it.at).max();
        for reads in plan.faults.iter_mut().filter(|timed| matches!(timed.fault, Fault::FinalReads(_))) {
            reads.at = reads.at.max(last.unwrap_or_default() + Duration::from_nanos(1));
        }
        plan.faults.sort_by_key(|timed| timed.at);
        Settings { plan, ..self.settings.clone() }
    }
}

/// What a saved failure records of the neighbours that part from it at its very start. A change of the code can alter
/// any timing, so only their rate tells how often the bug shows on other code.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Neighbourhood {
    /// The neighbours whose faults have reached their events, and those among them that have failed in the same way.
    pub runs: u32,
    pub failures: u32,
    /// One of the [`latencies`].
    latency: Latency,
    ties: Vec<Tie>,
    /// See [`sprung_traps`].
    traps: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

/// The random faults and operations among which a failure was found.
///
/// A change of the code can take a bug beyond the reach of all neighbours: after one more log line, a stall "after the
/// calls read, write" hits another place. New random faults do not depend on such details.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub plan: Plan,
    /// The [name](Cause::name) of the failure's cause.
    pub finding: String,
}

impl Origin {
    /// Runs a seed, and returns the run if it has the same finding, and its cost.
    pub(crate) fn run(
        &self,
        subject: &Subject,
        settings: &Settings,
        seed: u64,
        is_cancelled: &dyn Fn() -> bool,
    ) -> (Option<(Settings, Report)>, u64) {
        let settings = Settings { seed, plan: self.plan.clone(), ..settings.clone() };
        let run = guarded(|| {
            let mut run = subject.start(&settings, Purpose::Audit)?;
            let report = advance(&mut run, Instant::MAX, &mut |_| {}, is_cancelled).map(|()| run.report());
            let is_same =
                |report: &Report| report.refusal().is_none() && Cause::of(report, seed).is_named(&self.finding);
            let failing = report.filter(is_same).map(|it| (Settings { plan: run.concrete_plan(), ..settings }, it));
            Ok((failing, (subject.cost)(&run.report())))
        });
        run.unwrap_or_default()
    }
}

/// Returns the latencies that neighbours may have. The widest is the least sensitive to a change of the code, and comes
/// first. But shrinking may have made it constant, and moved the faults so close that they fit only that.
fn latencies(of_search: Latency, of_run: &Latency) -> Vec<Latency> {
    let Latency::Constant(constant) = *of_run else { return vec![of_search] };
    let around = |part: u32| Latency::Uniform { min: constant - constant / part, max: constant + constant / part };
    if of_search == *of_run { vec![of_search] } else { vec![of_search, around(2), around(10)] }
}

/// How a neighbour has ended.
pub(crate) enum Ending {
    /// It has passed, and its faults have reached their events.
    Passes,
    /// It has passed without that, or has no verdict.
    Misses,
    Fails(Box<Settings>, Box<Report>),
}

impl Neighbourhood {
    /// Runs settings once, and returns their report and a neighbourhood without any runs.
    pub(crate) fn listen(
        subject: &Subject,
        settings: &Settings,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<(Report, Self)>, String> {
        guarded(|| {
            let mut run = subject.start(settings, Purpose::Audit)?;
            Director::listen(&mut run, settings);
            let Some(report) = finish(&mut run, u64::MAX / 20, is_cancelled) else { return Ok(None) };
            let ties = Neighbours::tied(settings, Duration::ZERO, &Director::take_heard(&mut run)).ties;
            let latency = settings.plan.network.latency.clone();
            Ok(Some((report, Self { runs: 0, failures: 0, latency, ties, traps: sprung_traps(&run), origin: None })))
        })
    }

    /// Measures how often the neighbours of a failing run fail too.
    pub(crate) fn measure(
        subject: &Subject,
        settings: &Settings,
        latency: Latency,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Option<Self> {
        let (original, listened) = Self::listen(subject, settings, is_cancelled).ok()??;
        let wanted = match original.symptom() {
            // Each such run waits for a timeout in real time.
            Symptom::Hang => 2,
            _ if subject.reuses_work() => FAILURES_OF_HOSTS,
            _ => FAILURES_WANTED,
        };
        let sample = |mut measured: Self, numbers: RangeInclusive<u32>| {
            let neighbours = measured.neighbours(settings);
            let mut spent = 0;
            for number in numbers {
                if spent >= subject.shrink_budget / 10 || measured.failures >= wanted || is_cancelled() {
                    break;
                }
                let (ending, cost) = measured.run(subject, &neighbours, number, &original, is_cancelled);
                spent += cost;
                let fails = matches!(&ending, Ending::Fails(_, report) if fails_like(report, &original));
                measured.failures += u32::from(fails);
                measured.runs += u32::from(!matches!(ending, Ending::Misses));
            }
            measured
        };
        let mut probes = Vec::<Self>::new();
        for latency in latencies(latency, &listened.latency) {
            if probes.last().is_none_or(|probe| 4 * probe.failures < wanted) {
                probes.push(sample(Self { latency, ..listened.clone() }, 1..=PROBE_RUNS));
            }
        }
        let best = probes.into_iter().rev().max_by_key(|probe| probe.failures)?;
        Some(sample(best, PROBE_RUNS + 1..=RUNS_MAX))
    }

    pub(crate) fn neighbours(&self, settings: &Settings) -> Neighbours {
        let mut settings = settings.clone();
        settings.plan.network.latency = self.latency.clone();
        Neighbours::new(&settings, Duration::ZERO, self.ties.clone())
    }

    /// Runs a neighbour, and returns its ending and its cost. `original` is the report of the run itself.
    pub(crate) fn run(
        &self,
        subject: &Subject,
        neighbours: &Neighbours,
        number: u32,
        original: &Report,
        is_cancelled: &dyn Fn() -> bool,
    ) -> (Ending, u64) {
        let distance = [Distance::Untied, Distance::Shifted, Distance::Far, Distance::Shifted][number as usize % 4];
        let run = guarded(|| {
            let mut run = neighbours.start(subject, number, distance, Purpose::Audit)?;
            let report = finish(&mut run, original.events, is_cancelled);
            let has_reached = !Director::misses_cues(&run) && 2 * sprung_traps(&run) >= self.traps;
            let ending = match report.filter(|report| report.refusal().is_none()) {
                Some(report) if report.outcome != Outcome::Completed => {
                    Ending::Fails(neighbours.settings_of(&run).into(), report.into())
                }
                Some(_) if has_reached => Ending::Passes,
                _ => Ending::Misses,
            };
            Ok((ending, (subject.cost)(&run.report())))
        });
        run.map_or((Ending::Misses, (subject.cost)(original).max(1)), |(ending, cost)| (ending, cost.max(1)))
    }
}
