//! The deprecated mode, in which all hosts of a run share one process and its globals.

mod machines;
mod runs;
#[allow(unsafe_code, reason = "switching stacks and trapping system calls have no safe form")]
pub(crate) mod sys;

use std::io::Write;
use std::sync::{Arc, Mutex};

use rumormill_core::property::Property;
use rumormill_core::{Context, Rng};
use rumormill_kernel::driver::{Driver, Input};
use rumormill_sim::Report;
use rumormill_sim::search::Subject;
use rumormill_supervisor::{Stimulus, Timer};

use crate::effect::Effect;
use crate::guest::{Link, Service};
use crate::peer::{Process, Processes};
use crate::search::{Starter, Test, subject};
use crate::{Cluster, Failure, Host, Setup, Summary};
use machines::{Activation, Cause};
use runs::{Run, Runs};

const SHARES_GLOBALS: &str = "the hosts share their globals, and a crash does not reset them, so this verdict can be wrong; \
                              call rumormill_tokio::explore instead of check, and explore_seed instead of run";

/// Like [`explore`](crate::explore), but all hosts of a run are in one process, and [`Cluster::host`] has a current-thread runtime.
///
/// # Errors
/// Those of [`explore`](crate::explore).
#[deprecated(note = "hosts share their globals, which gives wrong verdicts; use `explore`")]
pub fn check(setup: Setup) -> Result<Summary, Failure> {
    test(setup).search().inspect(warn)
}

/// Runs one seed as [`check`] does.
///
/// # Errors
/// Those of [`explore_seed`](crate::explore_seed).
#[deprecated(note = "hosts share their globals, which gives wrong verdicts; use `explore_seed`")]
pub fn run(seed: u64, setup: Setup) -> Result<Report, Failure> {
    test(setup).run(seed).inspect(warn)
}

/// Follows each pass. `cargo test` would discard what a passing test prints with `eprintln!`.
pub(crate) fn warn<Pass>(_: &Pass) {
    _ = writeln!(std::io::stderr(), "warning: {SHARES_GLOBALS}");
}

pub(crate) fn test(setup: Setup) -> Test {
    let cluster = Cluster::of(setup);
    let is_plain = cluster.hosts.iter().all(|host| host.arguments.is_empty() && host.variables.is_empty());
    assert!(is_plain, "Cluster::command, Cluster::args and Cluster::env need a process for each host; call explore");
    let runs = Runs::start(setup, cluster.loop_timeout);
    let runs = runs.unwrap_or_else(|error| panic!("cannot start /proc/self/exe: {error}"));
    Test { cluster, starter: Box::new(runs), has_published: Arc::default() }
}

impl Starter for Arc<Runs> {
    fn isolates(&self) -> bool {
        false
    }

    fn subject(&self, test: &Test, properties: Vec<Property<Host>>) -> Subject {
        let [runs, for_jobs] = [self, self].map(Arc::clone);
        let processes = move || Ok(processes(Run::Elsewhere(Arc::clone(&runs), Mutex::new(None))));
        let subject = subject(&test.cluster, properties, &test.has_published, processes);
        subject.isolated_by(move |request, is_over| for_jobs.run_job(request, is_over))
    }

    fn warnings(&self) -> Vec<String> {
        vec![SHARES_GLOBALS.into()]
    }
}

/// A host's part of the run's process.
struct SharedProcess {
    run: Arc<Run>,
    rng: Rng,
    driver: Driver,
}

fn processes(run: Run) -> Processes {
    let run = Arc::new(run);
    Box::new(move |_, rng| Box::new(SharedProcess { run: Arc::clone(&run), rng, driver: Driver::default() }))
}

impl Process for SharedProcess {
    fn activate(&mut self, host: &mut Host, cx: &mut Context<'_, Host>, stimulus: Stimulus) {
        let timer = if let Stimulus::Timer(Timer::Kernel(time)) = stimulus { Some(time) } else { None };
        let cause = match stimulus {
            Stimulus::Start(name) => {
                cx.show_name(name);
                host.announce_role(cx);
                let mut rng = self.rng.clone();
                Cause::Boot(self.driver.boot(cx, rng.next_u64(), rng))
            }
            Stimulus::Order(call) => Cause::Call(call),
            Stimulus::Packet(from, packet) => Cause::Input(Input::Packet(from.0 as u32, packet)),
            Stimulus::Timer(_) => Cause::Input(Input::Time),
            Stimulus::Stop => Cause::Input(Input::Kill),
        };
        let activation = Activation { host: host.number, clocks: self.driver.clocks(cx, timer), cause };
        for effect in self.run.activate(activation, &mut |point| cx.fault_point(point)) {
            match effect {
                Effect::Kernel(effects) => self.driver.apply(cx, effects, |packet| packet, Timer::Kernel),
                effect => host.apply(cx, effect),
            }
        }
    }
}

const LINK: Link = Link { is_host: sys::is_guest, ask, next_call };

fn ask(service: Service<'_>) -> i64 {
    sys::request(sys::Request::Service(service)).unwrap_or(0)
}

fn next_call() -> String {
    let mut text = Vec::new();
    loop {
        let (capacity, length) = (text.len(), ask(Service::NextCall(&mut text)) as usize);
        text.resize(length, 0);
        if (1..=capacity).contains(&length) {
            return String::from_utf8_lossy(&text).into();
        }
    }
}
