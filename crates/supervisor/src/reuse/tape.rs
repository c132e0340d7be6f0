//! Spares a restart the work that it has in common with earlier ones, such as an interpreter's imports.
//!
//! The activations of two restarts differ, since the files and the time do. But a process knows only what the kernel tells
//! it. So the kernel runs against a tape of what the processes did after the same answers. Where the tape ends, they are
//! restored from the nearest image, and get the rest of the answers. A look at a clock ends a tape, so that no program
//! ever sees the time of another run.

use std::any::Any;
use std::cell::{RefCell, RefMut};
use std::hash::Hash;
use std::rc::Rc;

use nix::libc;
use rumormill_kernel::Errno;
use rumormill_kernel::fs::{Lower, Node};
use rumormill_kernel::linux::{
    Call, Completion, Executable, Handler, MapRequest, Pid, SharedMemory, Source, Spawn, Step, Tid, Tracer,
};

use super::cache::Key;
use super::snapshot_cache::{SnapshotCache, WORK_MIN};
use crate::tracer::faulting::now;
use crate::tracer::{FrozenProcesses, Time, Tracees};

/// A tape ends after this many bytes, since a program that reads or writes so much has long started.
const BYTES_MAX: usize = 64 << 20;

/// What each order counts for besides its data.
const ORDER_BYTES: usize = 256;

/// Whether these calls trap at all depends on the clock page.
const READINGS: [i64; 3] = [libc::SYS_clock_gettime, libc::SYS_gettimeofday, libc::SYS_time];

/// A host's processes, or a tape of them.
pub(crate) struct Processes(RefCell<State>);

struct State {
    tracees: Tracees,
    tape: Option<Tape>,
    /// The code that they have reached since it was last taken.
    reached: Vec<u64>,
}

type Order = Box<dyn Fn(&mut Tracees)>;

struct Tape {
    snapshots: Rc<SnapshotCache>,
    /// Stands for all orders so far.
    key: Key,
    bytes: usize,
    /// While the tape plays, the orders that it has answered, each with its key. `None` once it records.
    backlog: Option<Vec<(Key, Order)>>,
}

fn image_key(order: Key) -> Key {
    order.then(&"image")
}

impl Tape {
    fn save_image(&self, tracees: &mut Tracees) {
        if let Ok(image) = tracees.freeze(self.snapshots.memo.snapshot_budget()) {
            let bytes = image.bytes;
            self.snapshots.put(image_key(self.key), image, bytes);
        }
    }

    /// Brings the processes to where the tape stands.
    fn catch_up(&mut self, tracees: &mut Tracees) {
        let Some(mut backlog) = self.backlog.take() else { return };
        let restore = |(index, (key, _)): (usize, &(Key, Order))| {
            Some((index, self.snapshots.get::<FrozenProcesses>(image_key(*key))?.thaw().ok()?))
        };
        if let Some((index, restored)) = backlog.iter().enumerate().rev().find_map(restore) {
            tracing::debug!("restored a start after {index} of {} orders", backlog.len());
            *tracees = restored;
            backlog.drain(..=index);
        }
        let began = now();
        for (_, order) in backlog {
            order(tracees);
        }
        if now() - began >= WORK_MIN {
            self.save_image(tracees);
        }
    }
}

impl State {
    /// Returns the taped answer to an order. If there is none, the processes are then ready for the order.
    fn play<Answer: Any + Clone>(&mut self, question: &impl Hash, order: impl FnOnce() -> Order) -> Option<Answer> {
        let tape = self.tape.as_mut()?;
        let key = tape.key.then(question);
        let answer =
            tape.backlog.as_mut().and_then(|backlog| tape.snapshots.get(key).inspect(|_| backlog.push((key, order()))));
        if answer.is_none() {
            tape.catch_up(&mut self.tracees);
        }
        tape.key = key;
        answer.map(Rc::unwrap_or_clone)
    }

    /// Records the answer that `play` has lacked, or ends the tape if that answer may not repeat.
    fn record<Answer: Any + Clone>(&mut self, answer: Option<&Answer>, bytes: usize) {
        match (&mut self.tape, answer) {
            (Some(tape), Some(answer)) if tape.bytes + bytes < BYTES_MAX => {
                tape.bytes += ORDER_BYTES + bytes;
                tape.snapshots.put(tape.key, answer.clone(), size_of::<Answer>() + bytes);
            }
            _ => self.tape = None,
        }
    }

    fn real(&mut self) -> &mut Tracees {
        if let Some(mut tape) = self.tape.take() {
            tape.catch_up(&mut self.tracees);
        }
        &mut self.tracees
    }
}

impl Processes {
    /// With a cache, what the new processes do is played from there or recorded there.
    pub fn new(tracees: Tracees, snapshots: Option<Rc<SnapshotCache>>) -> Self {
        // The same path can be another file in another root.
        let key = Key::default().then(&(tracees.root(), tracees.is_covered()));
        let tape = snapshots.map(|snapshots| Tape { snapshots, key, bytes: 0, backlog: Some(Vec::new()) });
        Self(RefCell::new(State { tracees, tape, reached: Vec::new() }))
    }

    pub fn take_reached(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.0.get_mut().reached)
    }

    /// Ends the tape, and returns the processes.
    pub fn real(&self) -> RefMut<'_, Tracees> {
        RefMut::map(self.0.borrow_mut(), State::real)
    }

    /// Changes the processes. `name` and `arguments` must say all about how.
    fn order<Arguments: Any + Clone + Hash, Answer: Any + Clone, Error: Any>(
        &mut self,
        name: &str,
        arguments: Arguments,
        perform: fn(&mut Tracees, &Arguments) -> Result<Answer, Error>,
    ) -> Result<Answer, Error> {
        let state = self.0.get_mut();
        let later = || -> Order {
            let arguments = arguments.clone();
            Box::new(move |tracees| _ = perform(tracees, &arguments))
        };
        if let Some(answer) = state.play(&(name, &arguments), later) {
            return Ok(answer);
        }
        let answer = perform(&mut state.tracees, &arguments);
        state.record(answer.as_ref().ok(), 0);
        answer
    }

    /// Looks at their memory.
    fn fetch(
        &self,
        question: &impl Hash,
        perform: impl FnOnce(&Tracees) -> Result<Vec<u8>, Errno>,
    ) -> Result<Vec<u8>, Errno> {
        let state = &mut *self.0.borrow_mut();
        if let Some(bytes) = state.play(question, || Box::new(|_| {})) {
            return Ok(bytes);
        }
        let bytes = perform(&state.tracees);
        state.record(bytes.as_ref().ok(), bytes.as_ref().map_or(0, Vec::capacity));
        bytes
    }

    pub fn start(&mut self, pid: Pid) -> Result<(), String> {
        self.order("start", pid, |tracees, pid| tracees.start(*pid))
    }

    pub fn resume(&mut self, id: Tid, completion: Completion, time: &mut Time) -> nix::Result<(Step, u64)> {
        let state = self.0.get_mut();
        let later = || -> Order { Box::new(move |tracees| _ = tracees.resume(id, completion, &mut Time::default())) };
        if let Some((stop, reached)) = state.play::<(_, Vec<u64>)>(&("resume", id, completion), later) {
            state.reached.extend(reached);
            return Ok(stop);
        }
        let before = *time;
        let stop = state.tracees.resume(id, completion, time);
        let is_timeless = |(step, _): &&(Step, u64)| matches!(step, Step::Call(call) if !READINGS.contains(&call.0) && *time == before);
        let reached = std::mem::take(&mut state.tracees.reached);
        state.reached.extend(&reached);
        let bytes = size_of_val(&*reached);
        state.record(stop.as_ref().ok().filter(is_timeless).map(|stop| (stop.clone(), reached)).as_ref(), bytes);
        // The input of the next run will differ, so this image is certain to be wanted.
        if let Ok((Step::Call(Call(libc::SYS_read, [0, ..])), _)) = stop
            && let Some(tape) = state.tape.take()
        {
            tape.save_image(&mut state.tracees);
        }
        stop
    }

    pub fn read(&self, process: Pid, address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
        if self.0.borrow().tape.is_none() {
            return self.real().read(process, address, buffer);
        }
        let question = ("read", process, address, buffer.len());
        let bytes = self.fetch(&question, |tracees| tracees.read(process, address, buffer).map(|()| buffer.into()))?;
        buffer.copy_from_slice(&bytes);
        Ok(())
    }

    pub fn string(&self, process: Pid, address: u64, limit: usize) -> Result<Vec<u8>, Errno> {
        self.fetch(&("string", process, address, limit), |tracees| tracees.string(process, address, limit))
    }

    pub fn write(&mut self, process: Pid, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        let Some(tape) = &mut self.0.get_mut().tape else { return self.real().write(process, address, bytes) };
        tape.bytes += bytes.len();
        self.order("write", (process, address, Rc::<[u8]>::from(bytes)), |tracees, (process, address, bytes)| {
            tracees.write(*process, *address, bytes)
        })
    }
}

/// What starts seldom need ends the tape.
impl Tracer for Processes {
    fn lower(&mut self) -> &mut dyn Lower {
        self.0.get_mut().tracees.lower()
    }

    fn shared_memory(&mut self) -> &mut dyn SharedMemory {
        self.0.get_mut().real().shared_memory()
    }

    fn execute(&mut self, id: Tid, call: Call) -> Result<u64, Errno> {
        self.order("execute", (id, call), |tracees, &(id, call)| tracees.execute(id, call))
    }

    fn map(&mut self, id: Tid, source: &Source, request: MapRequest) -> Result<u64, Errno> {
        self.order("map", (id, source.clone(), request), |tracees, (id, source, request)| {
            tracees.map(*id, source, *request)
        })
    }

    fn spawn(&mut self, id: Tid, spawn: Spawn) -> Result<(), Errno> {
        self.order("spawn", (id, spawn), |tracees, &(id, spawn)| tracees.spawn(id, spawn))
    }

    fn exec(&mut self, id: Tid, executable: &Executable) -> Result<(), Errno> {
        self.order("exec", (id, executable.clone()), |tracees, (id, executable)| tracees.exec(*id, executable))
    }

    fn enter_handler(&mut self, id: Tid, completion: Completion, handler: &Handler<'_>) -> Result<(), Errno> {
        self.real().enter_handler(id, completion, handler)
    }

    fn leave_handler(&mut self, id: Tid) -> Result<u64, Errno> {
        self.real().leave_handler(id)
    }

    fn limit_memory(&mut self, process: Pid, resource: u32, bytes: u64) -> Result<(), Errno> {
        self.order("limit", (process, resource, bytes), |tracees, &(process, resource, bytes)| {
            tracees.limit_memory(process, resource, bytes)
        })
    }

    fn memory_map(&self, process: Pid, name: &dyn Fn(Node) -> String) -> String {
        let text = self.fetch(&("maps", process), |tracees| Ok(tracees.memory_map(process, name).into()));
        String::from_utf8_lossy(&text.unwrap_or_default()).into()
    }

    fn command_line(&self, process: Pid) -> Vec<u8> {
        self.real().command_line(process)
    }

    fn auxiliary_vector(&self, process: Pid) -> Vec<u8> {
        self.real().auxiliary_vector(process)
    }

    fn remove_switch_point(&mut self, id: Tid) {
        self.real().remove_switch_point(id);
    }

    fn end_thread(&mut self, id: Tid) {
        self.real().end_thread(id);
    }

    fn end_process(&mut self, process: Pid) {
        _ = self.order("end", process, |tracees, process| {
            tracees.end_process(*process);
            Ok::<_, Errno>(())
        });
    }
}
