//! The thread that traces the processes of one run. ptrace accepts requests from only one thread, whereas a simulation
//! can move between threads.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::sys::signal::kill;
use nix::unistd::Pid;

use super::machines::{Activation, Machines, Outcome};
use super::programs::Programs;
use super::tracees::PROBE;

/// How often a long activation is checked for an endless loop.
const TICK: Duration = Duration::from_millis(10);

/// The number of runs on each core.
static LOADS: Mutex<BTreeMap<usize, u32>> = Mutex::new(BTreeMap::new());

/// What the tracing thread is waiting for.
#[derive(Default)]
pub(super) struct Progress {
    /// The real id of the thread that is running, or 0, and the number of resumptions.
    pub thread: AtomicI32,
    pub steps: AtomicU64,
    /// Whether that thread was stopped, because it made no system call.
    pub is_stuck: AtomicBool,
}

enum Request {
    Activate(Activation),
    Fires(bool),
}

enum Reply {
    FaultPoint(String),
    Done(Result<Outcome, String>),
}

pub(super) struct Runner {
    requests: Option<Sender<Request>>,
    replies: Receiver<Reply>,
    thread: Option<JoinHandle<()>>,
    progress: Arc<Progress>,
    timeout: Duration,
}

impl Runner {
    pub fn new(programs: &Arc<Programs>) -> Self {
        let ((requests, their_requests), (their_replies, replies), progress) = (channel(), channel(), Arc::default());
        let machines = Machines::new(Arc::clone(programs), Arc::clone(&progress));
        let thread = std::thread::Builder::new().name("supervisor".into());
        let thread = thread.spawn(move || on_one_core(|| serve(machines, &their_requests, &their_replies))).ok();
        Self { requests: Some(requests), replies, thread, progress, timeout: programs.timeout }
    }

    pub fn activate(&self, activation: Activation, fault_point: &dyn Fn(&str) -> bool) -> Result<Outcome, String> {
        let send = |request| _ = self.requests.as_ref().map(|requests| requests.send(request).is_ok());
        send(Request::Activate(activation));
        let mut watch = Watch::default();
        loop {
            match self.replies.recv_timeout(TICK) {
                Ok(Reply::FaultPoint(name)) => send(Request::Fires(fault_point(&name))),
                Ok(Reply::Done(result)) => return result,
                Err(RecvTimeoutError::Disconnected) => return Err("has lost its supervisor".into()),
                Err(RecvTimeoutError::Timeout) => watch.tick(&self.progress, self.timeout),
            }
        }
    }
}

/// Waits until all processes of the run have ended.
impl Drop for Runner {
    fn drop(&mut self) {
        self.requests = None;
        _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Watches a step that takes long.
#[derive(Default)]
struct Watch {
    step: u64,
    /// The CPU time of its thread when the step was first seen to last, and the time since.
    start: Option<Duration>,
    waited: Duration,
    /// The CPU time of the step at the last probe.
    probed_at: Duration,
}

impl Watch {
    /// Makes the tracer look at the thread, less and less often, and declares it stuck after the timeout.
    fn tick(&mut self, progress: &Progress, timeout: Duration) {
        let (step, thread) = (progress.steps.load(Relaxed), progress.thread.load(Relaxed));
        if step != self.step || thread == 0 {
            *self = Self { step, ..Self::default() };
            return;
        }
        let now = cpu_time(thread);
        let used = now.saturating_sub(*self.start.get_or_insert(now));
        self.waited += TICK;
        // A thread that uses no CPU time waits for a page of a real file.
        let is_stuck = used > timeout || self.waited > 20 * timeout;
        progress.is_stuck.fetch_or(is_stuck, Relaxed);
        if is_stuck || used > 2 * self.probed_at + TICK {
            self.probed_at = used;
            _ = kill(Pid::from_raw(thread), PROBE);
        }
    }
}

fn cpu_time(thread: i32) -> Duration {
    let statistics = std::fs::read_to_string(format!("/proc/{thread}/schedstat")).unwrap_or_default();
    Duration::from_nanos(statistics.split(' ').next().and_then(|it| it.parse().ok()).unwrap_or(0))
}

fn serve(mut machines: Machines, requests: &Receiver<Request>, replies: &Sender<Reply>) {
    while let Ok(Request::Activate(activation)) = requests.recv() {
        let result = machines.activate(activation, &mut |name| {
            replies.send(Reply::FaultPoint(name.into())).is_ok() && matches!(requests.recv(), Ok(Request::Fires(true)))
        });
        _ = replies.send(Reply::Done(result));
    }
}

/// Keeps this thread and its children on the least used core, which makes a system call more than twice as fast.
fn on_one_core(work: impl FnOnce()) {
    let (loads, me) = (|| LOADS.lock().unwrap_or_else(PoisonError::into_inner), Pid::from_raw(0));
    let (allowed, current, mut set) =
        (sched_getaffinity(me).unwrap_or_default(), sched_getcpu().unwrap_or(0), CpuSet::new());
    let core = {
        let (mut loads, cores) = (loads(), (0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true)));
        let core =
            cores.min_by_key(|core| (loads.get(core).copied().unwrap_or(0), *core != current)).unwrap_or(current);
        *loads.entry(core).or_default() += 1;
        core
    };
    _ = set.set(core).and_then(|()| sched_setaffinity(me, &set));
    work();
    loads().entry(core).and_modify(|load| *load -= 1);
}
