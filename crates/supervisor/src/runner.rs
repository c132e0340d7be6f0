//! The supervisors: threads that trace processes. A supervisor outlives its runs, because it owns their snapshots.
//!
//! ptrace accepts requests from only one thread. So a search [moves its jobs](Deployment::on_supervisor) to that thread,
//! and an activation is a plain call. A run that is stepped from elsewhere, as in the lab, hands each one over.

pub mod cores;
mod history;
pub(crate) mod machines;
pub(crate) mod watchdog;

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, ThreadId};

use machines::{Machines, Ticket};
use rumormill_core::facts::{Complaint, Refusal};
use watchdog::{Progress, TICK, Watch};

use crate::deployment::Deployment;
use crate::lock;
use crate::machine::Machine;
use crate::machine::activation::{Answer, Outcome, Question, Task};
use crate::tracer::lending::{Job, lend};
use crate::tracer::{Tools, faulting};

/// A supervisor also runs the simulator and its checks, so it gets the stack of a main thread.
const STACK_BYTES: usize = 8 << 20;

const LOST: &str = "has lost its supervisor";

thread_local! {
    /// The hosts that this thread traces, or why it can have none.
    static MACHINES: RefCell<Result<Machines, String>> = const { RefCell::new(Err(String::new())) };
    /// Whether a user's code runs between activations. It may start a program, which needs the time stamp counter.
    static IS_BESIDE_USER_CODE: Cell<bool> = const { Cell::new(false) };
}

enum Reply {
    Question(Question),
    Done(Result<Box<Outcome>, Refusal>),
}

/// The supervisors of an experiment, each with the thread that has used it last.
#[derive(Default)]
pub(crate) struct Runners(Mutex<Vec<(ThreadId, Arc<Runner>)>>);

struct Runner {
    /// `None` ends the thread.
    jobs: Sender<Option<Job<'static>>>,
    thread: Option<JoinHandle<()>>,
    progress: Arc<Progress>,
    tickets: AtomicU64,
}

/// The processes of one life of a host. They end when it is dropped.
pub(crate) struct Lease {
    runner: Arc<Runner>,
    ticket: Ticket,
}

impl Deployment {
    /// Performs a job on the thread of a supervisor, where runs of this deployment are fastest. They must end within it.
    pub fn on_supervisor(&self, job: &mut (dyn FnMut() + Send)) {
        let runner = self.runner();
        // Without a thread, its runs will report that.
        if runner.thread.is_none() { job() } else { _ = runner.call(job) }
    }

    pub(crate) fn lease(&self, may_reuse: bool) -> Lease {
        let runner = self.runner();
        let is_cold = !may_reuse || self.memo.budget == 0;
        let ticket = Ticket { number: runner.tickets.fetch_add(1, Relaxed), is_cold, may_cover: may_reuse };
        Lease { runner, ticket }
    }

    /// Prefers the supervisor that is the calling thread, then the one that it has used last, and then an idle one.
    fn runner(&self) -> Arc<Runner> {
        let caller = std::thread::current().id();
        let mut runners = lock(&self.runners.0);
        if let Some((_, runner)) = runners.iter().find(|(_, runner)| runner.is_current()) {
            return Arc::clone(runner);
        }
        let own = runners.iter().position(|(user, _)| *user == caller);
        let index = own
            .or_else(|| runners.iter().position(|(_, runner)| Arc::strong_count(runner) == 1))
            .unwrap_or_else(|| {
                runners.push((caller, Arc::new(Runner::new(self))));
                runners.len() - 1
            });
        let (user, runner) = &mut runners[index];
        *user = caller;
        Arc::clone(runner)
    }
}

impl Runner {
    fn new(deployment: &Deployment) -> Self {
        let (jobs, their_jobs) = channel::<Option<Job<'static>>>();
        let progress = Arc::new(Progress::new(deployment.timeout));
        let memo = Arc::clone(&deployment.memo);
        let their_progress = Arc::clone(&progress);
        memo.supervisors.fetch_add(1, Relaxed);
        let hosted = deployment.code.clone().zip(deployment.template_host());
        let is_pinned = !deployment.is_mostly_idle;
        let code_coverage = Arc::clone(&deployment.code_coverage);
        let has_user_code = deployment.has_user_code;
        let supervise = move || {
            IS_BESIDE_USER_CODE.set(has_user_code);
            let tools = Tools::new(their_progress, Arc::clone(&memo.listings), code_coverage);
            let tools = tools.map_err(|error| format!("cannot get a page of shared memory: {error}"));
            MACHINES.set(tools.map(|tools| Machines::new(memo, tools, hosted, is_pinned)));
            their_jobs.iter().map_while(|job| job).for_each(|job| job());
            MACHINES.set(Err(LOST.into()));
        };
        let thread = std::thread::Builder::new().name("supervisor".into()).stack_size(STACK_BYTES).spawn(supervise);
        Self { jobs, thread: thread.ok(), progress, tickets: AtomicU64::new(0) }
    }

    fn is_current(&self) -> bool {
        self.thread.as_ref().is_some_and(|it| it.thread().id() == std::thread::current().id())
    }

    /// Has the supervisor's thread perform a job, and does not wait for another thread.
    fn post(&self, job: impl FnOnce() + Send + 'static) {
        if self.is_current() { job() } else { _ = self.jobs.send(Some(Box::new(job))) }
    }

    /// Returns the result of a job on the supervisor's thread, or `None` if that is gone.
    fn call<T: Send>(&self, job: impl FnOnce() -> T + Send) -> Option<T> {
        let mut result = None;
        lend(Box::new(|| result = Some(catch_unwind(AssertUnwindSafe(job)))), |job, ended| {
            self.post(job);
            self.receive(ended);
        });
        Some(result?.unwrap_or_else(|panic| resume_unwind(panic)))
    }

    /// Waits for the supervisor, and watches its processes meanwhile.
    fn receive<T>(&self, receiver: &Receiver<T>) -> Option<T> {
        let mut watch = Watch::default();
        loop {
            match receiver.recv_timeout(TICK) {
                Err(RecvTimeoutError::Timeout) => watch.tick(&self.progress),
                received => return received.ok(),
            }
        }
    }
}

/// Waits until all processes have ended.
impl Drop for Runner {
    fn drop(&mut self) {
        _ = self.jobs.send(None);
        _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Acts on the hosts of the calling thread. A panic in there is ours, and must not pass for a failure of the run.
fn with_machines<T>(act: impl FnOnce(&mut Machines) -> Result<T, Refusal>) -> Result<T, Refusal> {
    let result = MACHINES.with_borrow_mut(|slot| {
        let machines = slot.as_mut().map_err(|why| why.clone())?;
        catch_unwind(AssertUnwindSafe(|| act(machines))).unwrap_or_else(|panic| {
            let why = format!("{LOST}, which is a bug of Rumormill: {}", Complaint::of_unwinding(&*panic));
            *slot = Err(why.clone());
            Err(why.into())
        })
    });
    if IS_BESIDE_USER_CODE.get() {
        faulting::allow_counter();
    }
    result
}

impl Lease {
    /// Calls a function on the supervisor's thread.
    pub fn visit<T: Send>(&self, visit: impl FnOnce(&mut Machine) -> T + Send) -> Result<T, Refusal> {
        let visit = |machines: &mut Machines| Ok(visit(machines.get(self.ticket).ok_or("has lost its processes")?));
        self.runner.call(|| with_machines(visit)).ok_or(LOST)?
    }

    pub fn perform(&self, tasks: Vec<Task>, ask: &mut dyn FnMut(&Question) -> Answer) -> Result<Outcome, Refusal> {
        let ticket = self.ticket;
        if self.runner.is_current() {
            return with_machines(|machines| machines.perform(ticket, tasks, ask));
        }
        let (their_replies, replies) = channel();
        let (answers, their_answers) = channel();
        self.runner.post(move || {
            let mut ask = |question: &Question| {
                their_replies.send(Reply::Question(question.clone())).ok()?;
                their_answers.recv().ok()?
            };
            let result = with_machines(|machines| machines.perform(ticket, tasks, &mut ask));
            _ = their_replies.send(Reply::Done(result.map(Box::new)));
        });
        loop {
            match self.runner.receive(&replies).ok_or(LOST)? {
                Reply::Question(question) => _ = answers.send(ask(&question)),
                Reply::Done(result) => return result.map(|outcome| *outcome),
            }
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let ticket = self.ticket;
        let remove = move |machines: &mut Machines| {
            machines.remove(ticket);
            Ok(())
        };
        self.runner.post(move || _ = with_machines(remove));
    }
}
