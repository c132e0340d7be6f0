//! Says whether a failure depends on what the run assumes about power cuts and threads.

use rumormill_core::behaviour::Behaviour;
use rumormill_core::plan::{Fault, FileSystemModel, FirstStart, Stress, Timed};
use rumormill_core::{Duration, Instant, Outcome};
use rumormill_sim::engine::Control;
use rumormill_sim::subject::{Purpose, advance, with_grace, with_grace_to_repeat};

use super::Explainer;

const NEEDS_FRESH_START: &str = "This failure needs a power cut within about 30 s of a host's first start, before \
    Linux has written its first files to the disk. To search past it, add at(\"0s\", first_start(\"durable\")) to the \
    faults (--first-start durable for a Compose file, Cluster::first_start in Rust).";

const NEEDS_STRESS: &str = "This failure depends on timing. The same calls pass unless the run is a stress run, in \
    which messages arrive sooner, and a thread can be late after any system call or before it takes a lock.";

impl Explainer<'_> {
    /// Returns a remark if a stress run's calls pass with the timing of an ordinary run.
    pub(super) fn remark_on_stress(&self) -> Option<String> {
        if !self.concrete.plan.situation(self.concrete.seed).is_stress {
            return None;
        }
        let is_cancelled = with_grace_to_repeat(self.subject, self.is_cancelled);
        let passes = self.passes_with(Fault::Stress(Stress::Never), &is_cancelled)?;
        if passes { Some(NEEDS_STRESS.into()) } else { None }
    }

    /// Repeats a run that has power cuts under a milder assumption, and returns a remark on the result.
    pub(super) fn remark_on_power_cuts(&self) -> Option<String> {
        let plan = &self.concrete.plan;
        let has_crashes = plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Crash { .. }));
        if !has_crashes && plan.churn.is_none() {
            return None;
        }
        let situation = plan.situation(self.concrete.seed);
        if matches!(situation.file_system?, FileSystemModel::Strict) {
            return self.remark_on_strict_model();
        }
        if situation.has_durable_start || !situation.has(Behaviour::WriteBack) {
            return None;
        }
        self.remark_on_first_start()
    }

    /// Says whether the run also fails under the default model of the file system.
    fn remark_on_strict_model(&self) -> Option<String> {
        let default_model = Fault::FileSystem(FileSystemModel::Default);
        let verdict = if self.passes_with(default_model, &with_grace(self.is_cancelled))? {
            "passes, so this run fails only on a file system that promises no more than POSIX"
        } else {
            "fails too"
        };
        Some(format!("This run has the strict model of power cuts. Under the default (ext4, xfs, btrfs) it {verdict}."))
    }

    /// Returns a remark if the run passes once the files of a host's first start are durable.
    fn remark_on_first_start(&self) -> Option<String> {
        let is_cancelled = with_grace_to_repeat(self.subject, self.is_cancelled);
        let passes = self.passes_with(Fault::FirstStart(FirstStart::Durable), &is_cancelled)?;
        if passes { Some(NEEDS_FRESH_START.into()) } else { None }
    }

    /// Whether the run passes with this setting in place of its own. Returns `None` if that stays unknown.
    fn passes_with(&self, setting: Fault, is_cancelled: &dyn Fn() -> bool) -> Option<bool> {
        let mut settings = self.concrete.clone();
        match settings.plan.faults.iter_mut().find(|timed| timed.fault.name() == setting.name()) {
            Some(timed) => timed.fault = setting,
            None => settings.plan.faults.push(Timed { at: Duration::ZERO, fault: setting }),
        }
        let mut run = self.subject.start(&settings, Purpose::Audit).ok()?;
        advance(&mut run, Instant::MAX, &mut |_| {}, is_cancelled)?;
        Some(run.report().outcome == Outcome::Completed)
    }
}
