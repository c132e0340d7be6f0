//! Finds the service that does not work from the files that a crash has left it. Its dependents often fail first.

use rumormill_check::workload::RECOVERS;
use rumormill_core::explanation::{Explanation, Names};
use rumormill_core::facts::Symptom;
use rumormill_core::plan::{DiskFate, Fault, INTACT_FILES, Timed};
use rumormill_core::{Instant, Outcome, Value};
use rumormill_sim::engine::Control;
use rumormill_sim::subject::{Purpose, Subject, advance, guarded};
use rumormill_sim::{Report, Settings};

/// A service without whose files, as a crash has left them, a failure does not happen.
pub struct OwnFiles {
    /// The number of its host.
    pub host: u32,
    /// Whether the failure needs a power cut, and not only a kill.
    needs_power_cut: bool,
}

impl OwnFiles {
    /// Repeats a failing run of a concrete plan with other files for each service that `is_suspect`, and returns the
    /// first whose files make the difference.
    pub fn find(
        subject: &Subject,
        settings: &Settings,
        report: &Report,
        is_suspect: &dyn Fn(u32) -> bool,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Option<Self> {
        let violation = report.violations.first()?;
        let stays_broken = matches!(report.symptom(), Symptom::Unrecovered { .. } | Symptom::Exit { .. });
        if !stays_broken && violation.property != RECOVERS {
            return None;
        }
        let failed = violation.peer;
        let mut suspects = Vec::from_iter((1..=settings.peers).filter(|host| is_suspect(*host)));
        suspects.sort_by_key(|host| *host != failed);
        for &host in &suspects {
            let has_lost_power = has(settings, host, |fault| matches!(fault, Fault::Crash { .. }));
            if !has_lost_power || (subject.traits_of)(host).keeps_files {
                continue;
            }
            let mut intact = settings.clone();
            intact.parameters.0.insert(INTACT_FILES.into(), Value::Count(host.into()));
            if run(subject, &intact, is_cancelled)?.outcome == Outcome::Completed {
                return Some(Self { host, needs_power_cut: true });
            }
        }
        let was_killed = has(settings, failed, |fault| matches!(fault, Fault::Kill { .. } | Fault::Crash { .. }));
        if !suspects.contains(&failed) || !was_killed {
            return None;
        }
        // Without its data, the others may fail in its place. They do so later than it did.
        let emptied = run(subject, &with_empty_disk(settings, failed), is_cancelled)?;
        let has_started = match emptied.violations.first() {
            Some(other) => other.peer != failed && emptied.virtual_time >= report.virtual_time,
            None => emptied.outcome == Outcome::Completed,
        };
        if has_started { Some(Self { host: failed, needs_power_cut: false }) } else { None }
    }

    /// Makes an explanation blame this service, and say how to accept that.
    pub(super) fn take_blame(&self, failed: u32, names: &Names, explanation: &mut Explanation) {
        let name = names.of(self.host);
        let (fault, key) = if self.needs_power_cut { ("a power cut", "power_cuts") } else { ("a kill", "crashes") };
        explanation.headline = if self.host == failed {
            format!("{name} cannot start again from the files that {fault} has left")
        } else {
            format!("{name} does not work from the files that {fault} has left, so {}", explanation.headline)
        };
        let line =
            format!("To accept this weakness of {name}, add this line to that service: x-rumormill: {{{key}: false}}");
        explanation.advice.insert(0, line);
    }
}

/// Whether a plan has a fault of some kind for a host.
fn has(settings: &Settings, host: u32, is_of_kind: fn(&Fault) -> bool) -> bool {
    settings.plan.faults.iter().any(|timed| is_of_kind(&timed.fault) && hits(settings, timed, host))
}

fn hits(settings: &Settings, timed: &Timed, host: u32) -> bool {
    timed.fault.peers().iter().any(|peers| peers.resolve(settings.seed, settings.peers).contains(&host))
}

/// Returns settings in which each restart of a host is one with an empty disk.
fn with_empty_disk(settings: &Settings, host: u32) -> Settings {
    let mut emptied = settings.clone();
    for timed in emptied.plan.faults.iter_mut().filter(|timed| hits(settings, timed, host)) {
        if let Fault::Restart { disk, .. } = &mut timed.fault {
            *disk = DiskFate::Lost;
        }
    }
    emptied
}

fn run(subject: &Subject, settings: &Settings, is_cancelled: &dyn Fn() -> bool) -> Option<Report> {
    let result = guarded(|| {
        let mut run = subject.start(settings, Purpose::Check)?;
        Ok(advance(&mut run, Instant::MAX, &mut |_| {}, is_cancelled).map(|_| run.report()))
    });
    result.ok()?
}
