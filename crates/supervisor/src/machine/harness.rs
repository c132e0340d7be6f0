//! What the code of a test can ask of the simulator besides system calls. Only [hosted](crate::roles::hosted) programs can.
//!
//! A request is a `read` or a `write` of a descriptor that no process can have, so any language can make it, and a
//! program cannot close it. `python/rumormill/asyncio/_harness.py` has the same numbers.

use std::collections::VecDeque;
use std::sync::Arc;

use nix::libc;
use rumormill_core::behaviour::Behaviours;
use rumormill_core::facts::Symptom;
use rumormill_kernel::linux::{Call, Completion, Guest, Pid, REPORT_STREAM, Step, Stop, Tid, Tracer};

use super::guest::Running;
use crate::deployment::policy::Restart;
use crate::roles::hosted::Code;

/// The stream of a program's lines that are [reports](Request::Report).
pub(crate) const REPORTS: u8 = 3;

/// The stream of the supervisor's own notes.
pub(crate) const REMARKS: u8 = 4;

/// Nothing else in a run shows this cause of a failure.
const SPURIOUS_WAKE_UP: &str =
    "the failing thread's last wait has ended spuriously, as one on a condition variable may";

/// The longest text of a request.
const TEXT_BYTES_MAX: u64 = 16 << 20;

/// The most requests of a thread between two system calls.
const REQUESTS_MAX: u32 = 100_000;

/// A request, with its descriptor.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(i32)]
#[non_exhaustive]
pub enum Request {
    /// Writes a text for the protocol that hosts the program.
    Report = 0x7fff_0000,
    /// Writes a line to the log.
    Note,
    /// Writes the name of a fault point. The result is 1 if that fires.
    FaultPoint,
    /// Writes why the run fails, and never returns.
    Fail,
    /// Writes what the program has used that allows no verdict, and never returns.
    Refuse,
    /// Writes nothing, after the part of the start that all hosts have in common. If the result is 1, the process is the
    /// template of all hosts and must call `fork`, which returns in each host.
    Prepared,
    /// Reads from the lines that the protocol has for the program, and waits for one if necessary.
    Order,
    /// The same, but returns 0 when other threads have run, and all of them wait again.
    OrderOrIdle,
    /// Writes the restart policy of the program that has just started: `on-failure` or `always`.
    Restart,
    /// Writes a report in the form of Antithesis's SDKs.
    Assertion,
}

impl Request {
    fn of(Call(number, [descriptor, ..]): Call) -> Option<Self> {
        let all: &[Self] = match number {
            libc::SYS_write => &[
                Self::Report,
                Self::Note,
                Self::FaultPoint,
                Self::Fail,
                Self::Refuse,
                Self::Prepared,
                Self::Restart,
                Self::Assertion,
            ],
            libc::SYS_read => &[Self::Order, Self::OrderOrIdle],
            _ => &[],
        };
        all.iter().copied().find(|request| *request as i32 == descriptor as i32)
    }
}

/// The state of a host's requests.
#[derive(Clone)]
pub(crate) struct Harness {
    pub code: Arc<Code>,
    pub role: Role,
    /// The run ignores the switch points that need other behaviours than these.
    pub behaviours: Behaviours,
    pub orders: VecDeque<u8>,
    /// What each start of the program reads first.
    first_orders: Vec<u8>,
    pub restart: Option<Restart>,
    /// The thread that waits for an order, with its call.
    reader: Option<(Tid, Call)>,
    /// Whether another thread has run since the reader last learned that all of them wait, and whether they do.
    has_worked: bool,
    is_idle: bool,
    /// The threads that spin, each with the monotonic time since which it does.
    spinning: Vec<(Tid, u64)>,
    /// The threads that stand at a switch point, each with its index.
    interrupted: Vec<(Tid, usize)>,
    /// The threads whose last wait on a futex has ended spuriously.
    woken_spuriously: Vec<Tid>,
}

#[derive(Clone, Copy)]
pub(crate) enum Role {
    HostSpec,
    Template,
    /// A template that is prepared, with its `fork` once it has come to that.
    Forking(Option<Call>),
}

impl Harness {
    pub fn new(code: Arc<Code>, role: Role) -> Self {
        Self {
            code,
            role,
            behaviours: Behaviours::OF_TODAY,
            orders: Default::default(),
            first_orders: Vec::new(),
            restart: None,
            reader: Default::default(),
            has_worked: false,
            is_idle: false,
            spinning: Default::default(),
            interrupted: Default::default(),
            woken_spuriously: Default::default(),
        }
    }

    /// Prepares for a start of the program. The orders that the first one finds are given to each later one.
    pub fn begin(&mut self) {
        let first_orders =
            if self.first_orders.is_empty() { self.orders.clone().into() } else { self.first_orders.clone() };
        *self = Self {
            behaviours: self.behaviours,
            orders: first_orders.clone().into(),
            first_orders,
            ..Self::new(Arc::clone(&self.code), self.role)
        };
    }

    pub fn add_order(&mut self, line: &str) {
        self.orders.extend(line.bytes().chain(*b"\n"));
    }

    /// Says that all threads wait, and returns whether the reader must be unparked to learn that.
    pub fn become_idle(&mut self) -> bool {
        let is_wanted = self.reader.is_some_and(|(_, call)| Request::of(call) == Some(Request::OrderOrIdle));
        self.is_idle = is_wanted && self.has_worked;
        self.is_idle
    }

    pub fn note_wait(&mut self, thread: Tid, is_spurious: bool) {
        self.woken_spuriously.retain(|other| *other != thread);
        self.woken_spuriously.extend(is_spurious.then_some(thread));
    }

    fn has_switch_point(&self, index: usize) -> bool {
        self.code.switch_points[index].needs.is_none_or(|behaviour| self.behaviours.has(behaviour))
    }

    /// Describes a step with which a thread meets another in one function, since that is how a race shows.
    fn note_overlap(&mut self, thread: Tid, step: &Step) -> Option<String> {
        self.interrupted.retain(|(other, _)| *other != thread);
        let &Step::SwitchPoint { index, .. } = step else { return None };
        let function = |index: usize| &self.code.switch_points[index].function;
        let is_met = self.interrupted.iter().any(|(_, other)| function(*other) == function(index));
        let note =
            is_met.then(|| format!("two threads are in {} at once, between its locks or atomics", function(index)));
        self.interrupted.push((thread, index));
        note
    }

    /// Returns the step that the kernel gets in place of one that is no request.
    fn inspect(&mut self, thread: Tid, step: Step, now: u64) -> Step {
        let spinning_since =
            self.spinning.extract_if(.., |(spinner, _)| *spinner == thread).next().map_or(now, |(_, since)| since);
        match (&step, self.role) {
            (Step::Call(call), Role::Forking(_)) if call.is_fork() => {
                self.role = Role::Forking(Some(*call));
                return Step::Parked;
            }
            (Step::Spinning, _) if u128::from(now - spinning_since) > self.code.timeout.as_nanos() => {
                let why = format!("has been in a loop that changes nothing for {:?}", self.code.timeout);
                return failed(Symptom::Other, why);
            }
            (Step::Spinning, _) => self.spinning.push((thread, spinning_since)),
            _ => {}
        }
        step
    }
}

fn failed(symptom: Symptom, why: String) -> Step {
    Step::Stopped(Stop::Failed(Box::new(symptom), why))
}

/// The result of a request, or the step that the kernel gets instead.
type Answer = Result<i64, Step>;

impl Running<'_> {
    /// Lets a thread go on, and answers its requests, until it takes a step that concerns the kernel.
    pub(crate) fn resume_hosted(&mut self, harness: &mut Harness, thread: Tid, mut completion: Completion) -> Step {
        let reader = harness.reader.take_if(|(reader, _)| *reader == thread);
        // If the kernel has sent the reader to a signal handler instead, its call has returned 0.
        let mut waiting = reader.filter(|_| completion == Completion::Return(0)).map(|(_, call)| Step::Call(call));
        harness.has_worked |= waiting.is_none();
        for _ in 0..REQUESTS_MAX {
            let step = waiting.take().unwrap_or_else(|| self.resume_process(thread, completion));
            let (call, request) = match step {
                Step::Call(call) if let Some(request) = Request::of(call) => (call, request),
                Step::SwitchPoint { index, .. } if !harness.has_switch_point(index) => {
                    self.processes.remove_switch_point(thread);
                    completion = Completion::Unchanged;
                    continue;
                }
                step => {
                    let is_new = |note: &String| self.program.lines.iter().all(|(_, line)| line != note);
                    if let Some(note) = harness.note_overlap(thread, &step).filter(is_new) {
                        self.program.add_line(REMARKS, note);
                    }
                    return harness.inspect(thread, step, self.program.time.page.monotonic);
                }
            };
            match self.answer(harness, thread, request, call) {
                Ok(result) => completion = Completion::Return(result),
                Err(step) => return step,
            }
        }
        let why = format!("is in a loop: it logged, published or asked {REQUESTS_MAX} times without a system call");
        failed(Symptom::Other, why)
    }

    fn answer(&mut self, harness: &mut Harness, thread: Tid, request: Request, call: Call) -> Answer {
        let [_, address, length, ..] = call.1;
        let process = self.processes.real().process_id(thread);
        match request {
            Request::Report | Request::Note => {
                let stream = if request == Request::Report { REPORTS } else { 2 };
                let text = self.text(process, address, length)?;
                self.program.add_line(stream, text);
                Ok(length.cast_signed())
            }
            Request::FaultPoint => {
                let name = self.text(process, address, length)?;
                Ok(self.fault_point(&name).into())
            }
            Request::Assertion => {
                let report = self.text(process, address, length)?;
                self.program.add_line(REPORT_STREAM, report);
                Ok(length.cast_signed())
            }
            Request::Restart => {
                let policy = serde_json::from_value(self.text(process, address, length)?.into());
                harness.restart = Some(policy.map_err(|_| unsupported("an unknown restart policy".into()))?);
                Ok(length.cast_signed())
            }
            Request::Fail => {
                if harness.woken_spuriously.contains(&thread) {
                    self.program.add_line(REMARKS, SPURIOUS_WAKE_UP.into());
                }
                // The text is the program's own report of its panic or its exception.
                let report = self.text(process, address, length)?;
                Err(failed(Symptom::parse(&report), report))
            }
            Request::Refuse => Err(unsupported(self.text(process, address, length)?)),
            Request::Prepared => {
                let offsets = harness.code.switch_points.iter().map(|point| point.offset);
                let is_set = self.processes.real().set_switch_points(thread, offsets);
                is_set.map_err(|errno| unsupported(format!("code that could not be changed ({})", errno.desc())))?;
                let is_template = matches!(harness.role, Role::Template);
                if is_template {
                    harness.role = Role::Forking(None);
                }
                Ok(is_template.into())
            }
            Request::Order | Request::OrderOrIdle if !harness.orders.is_empty() => {
                let line = harness.orders.iter().position(|byte| *byte == b'\n').map_or(usize::MAX, |end| end + 1);
                let count = line.min(harness.orders.len()).min(length as usize);
                let bytes: Vec<u8> = harness.orders.drain(..count).collect();
                self.processes.write(process, address, &bytes).map_err(|_| bad_address())?;
                Ok(count as i64)
            }
            Request::OrderOrIdle if std::mem::take(&mut harness.is_idle) => {
                harness.has_worked = false;
                Ok(0)
            }
            Request::Order | Request::OrderOrIdle => {
                harness.reader = Some((thread, call));
                Err(Step::Parked)
            }
        }
    }

    fn text(&self, process: Pid, address: u64, length: u64) -> Result<String, Step> {
        if length > TEXT_BYTES_MAX {
            return Err(unsupported(format!("a state, reply or note of more than {} MiB", TEXT_BYTES_MAX >> 20)));
        }
        let mut bytes = vec![0; length as usize];
        self.processes.read(process, address, &mut bytes).map_err(|_| bad_address())?;
        Ok(String::from_utf8_lossy(&bytes).into())
    }
}

fn unsupported(what: String) -> Step {
    Step::Stopped(Stop::Unsupported(what))
}

fn bad_address() -> Step {
    unsupported("an invalid address in a request to the simulator".into())
}
