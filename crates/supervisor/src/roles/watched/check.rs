//! Runs a health check again and again, by the rules of Docker's `HEALTHCHECK`.

use rumormill_core::secrets::Masks;
use rumormill_core::{Duration, Instant};

use crate::deployment::probing::Probing;
use crate::machine::job::{Job, JobEnd, Purpose};
use crate::roles::Next;
use crate::texts::excerpt;

/// The checks since one start of a container.
pub(super) struct Check {
    job: Job,
    probing: Probing,
    started_at: Instant,
    /// When the next check starts, or the running one is killed.
    pub due: Instant,
    pub is_running: bool,
    pub passed_at: Option<Instant>,
    /// The time of the first of the latest failures in a row, and their number.
    pub failures: Option<(Instant, u32)>,
    /// The last line of the running check.
    pub line: String,
    /// How the latest check has failed.
    pub complaint: String,
}

impl Check {
    pub fn new(command: &[String], probing: Probing, now: Instant, has_passed: bool) -> Self {
        Self {
            job: Job { purpose: Purpose::HealthCheck, command: command.into() },
            probing,
            started_at: now,
            due: now + if has_passed { probing.interval } else { probing.pause_while_starting(Duration::ZERO) },
            is_running: false,
            passed_at: has_passed.then_some(now),
            failures: None,
            line: String::new(),
            complaint: String::new(),
        }
    }

    /// Whether Docker would call the container healthy.
    pub fn is_healthy(&self) -> bool {
        self.passed_at.is_some() && self.failures.is_none_or(|(_, count)| count < self.probing.retries)
    }

    /// Starts or kills a check, if that is due.
    pub fn step(&mut self, now: Instant) -> Option<Next> {
        if now < self.due {
            return None;
        }
        self.due = now + self.probing.timeout;
        let was_running = std::mem::replace(&mut self.is_running, true);
        Some(if was_running { Next::Kill(Purpose::HealthCheck) } else { Next::Start(self.job.clone()) })
    }

    pub fn end(&mut self, now: Instant, end: &JobEnd, masks: &Masks) {
        self.is_running = false;
        let line = std::mem::take(&mut self.line);
        if let JobEnd::Exited(0) = end {
            self.passed_at = Some(now);
            self.failures = None;
        } else {
            self.failures.get_or_insert((now, 0)).1 += 1;
            let how = if let JobEnd::Interrupted = end { "timed out".into() } else { end.to_string() };
            let output = if line.is_empty() { line } else { format!(", and printed {:?}", excerpt(&line)) };
            self.complaint = format!("The check {} {how}{output}", self.job.shown(masks));
        }
        let starting = self.probing.pause_while_starting(now - self.started_at);
        self.due = now + if self.passed_at.is_some() { self.probing.interval } else { starting };
    }
}
