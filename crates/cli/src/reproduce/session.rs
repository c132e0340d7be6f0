//! Executes the runs of a reproduction in parallel, with a progress bar and cancellation by Ctrl-C.

use std::sync::mpsc::{Sender, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::anyhow;
use rumormill_core::Outcome;
use rumormill_core::trace::{Event, Sink};
use rumormill_experiment::Experiment;
use rumormill_run::{Observer, Resolved, RunRequest, Workbench};
use rumormill_trace::RunFile;

use crate::bar::Bar;
use crate::interrupt::Interrupt;
use crate::output;

/// Why a reproduction ended without results.
pub enum Halt {
    /// The user interrupted it.
    Interrupted,
    /// A run failed to complete.
    Broken(anyhow::Error),
}

/// Holds a reproduction's settings and executes its runs.
pub struct Session<'a> {
    workbench: &'a Workbench,
    /// The base seed, from which each run's seed is derived.
    pub seed: u64,
    /// Whether `--quick` asks for fewer and shorter runs.
    pub quick: bool,
    /// The part of the reproduction to run, if the user selected one.
    pub part: Option<String>,
    interrupt: Interrupt,
    bar: Bar,
}

impl<'a> Session<'a> {
    pub(crate) fn new(workbench: &'a Workbench, seed: u64, quick: bool, part: Option<String>) -> Self {
        Self { workbench, seed, quick, part, interrupt: Interrupt::listen(), bar: Bar::new() }
    }

    /// Whether to reproduce this part. All parts are selected unless the user named one.
    #[must_use]
    pub fn wants(&self, part: &str) -> bool {
        self.part.as_deref().is_none_or(|wanted| wanted == part)
    }

    /// Simulates `experiment` once per run request, in parallel. A request's seed is relative to the base seed, so seed
    /// 1 is `self.seed`. Each run sends its events to its own sink; the sinks are returned in the order of `runs`.
    pub fn measure<S: Sink + Send + 'static>(
        &self,
        experiment: &Experiment,
        runs: Vec<(RunRequest, S)>,
    ) -> Result<Vec<S>, Halt> {
        let measured = self.each(runs, "run", |(run_request, sink)| self.one(experiment, run_request, sink))?;
        measured.into_iter().map(|measured| measured.map_err(Halt::Broken)).collect()
    }

    /// Runs `jobs` on all cores and returns their results in order. `what` is a singular noun for the progress bar.
    pub fn each<T: Send, R: Send>(
        &self,
        jobs: Vec<T>,
        what: &str,
        work: impl Fn(T) -> R + Sync,
    ) -> Result<Vec<R>, Halt> {
        let total = jobs.len() as u64;
        let queue = Mutex::new(jobs.into_iter().enumerate());
        let done = Mutex::new(Vec::new());
        let worker = || {
            while !self.interrupt.is_asked() {
                let Some((place, job)) = lock(&queue).next() else { return };
                let worked = work(job);
                let mut done = lock(&done);
                done.push((place, worked));
                self.bar.set(done.len() as u64, total, || format!("{} of {}", done.len(), output::plural(total, what)));
            }
        };
        let threads = std::thread::available_parallelism().map_or(1, |threads| threads.get());
        std::thread::scope(|scope| {
            for _ in 1..threads {
                scope.spawn(worker);
            }
            worker();
        });
        self.bar.clear();
        if self.interrupt.is_asked() {
            return Err(Halt::Interrupted);
        }
        let mut done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
        done.sort_by_key(|(place, _)| *place);
        Ok(done.into_iter().map(|(_, worked)| worked).collect())
    }

    fn one<S: Sink + Send + 'static>(
        &self,
        experiment: &Experiment,
        run_request: RunRequest,
        sink: S,
    ) -> anyhow::Result<S> {
        let seed = self.seed.wrapping_add(run_request.seed.wrapping_sub(1));
        let run_request = RunRequest { seed, record: None, threads: 1, ..run_request };
        let resolved = Resolved::of(experiment.clone(), run_request, &self.workbench.registry)?;
        let (back, sinks) = channel();
        let handle = self.workbench.start(resolved, Box::new(Watch { sink: Some(sink), back }))?;
        self.interrupt.tell(handle.stopper());
        let file = handle.wait();
        if file.outcome != Some(Outcome::Completed) || file.error.is_some() {
            let outcome = file.outcome.unwrap_or(Outcome::Failed);
            return Err(anyhow!("a run of {} ended as {outcome}: {}", file.experiment, file.error.unwrap_or_default()));
        }
        sinks.recv().map_err(|_| anyhow!("a run of {} ended without a result", file.experiment))
    }
}

/// An observer that forwards events to a sink, and returns the sink when the run ends.
struct Watch<S> {
    sink: Option<S>,
    back: Sender<S>,
}

impl<S: Sink + Send> Observer for Watch<S> {
    fn wants_events(&self) -> bool {
        true
    }

    fn event(&mut self, event: &Event) {
        if let Some(sink) = &mut self.sink {
            sink.event(event);
        }
    }

    fn ended(&mut self, _: &RunFile) {
        if let Some(sink) = self.sink.take() {
            // The receiver is gone if the run failed to start.
            _ = self.back.send(sink);
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
