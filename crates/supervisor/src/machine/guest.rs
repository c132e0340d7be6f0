//! A host's processes as its kernel sees them, with their output and the hash that reveals nondeterminism.

use std::collections::BTreeMap;
use std::sync::Arc;

use nix::libc;
use rumormill_core::coverage::hash;
use rumormill_core::facts::{Place, Site};
use rumormill_kernel::Errno;
use rumormill_kernel::linux::{
    ClockPage, Completion, Exit, Guest, JOB_STREAMS, Pid, REPORT_STREAM, Step, Stop, Tid, Tracer,
};

use super::activation::{Answer, Question};
use super::function_sites::FunctionSites;
use super::harness::Harness;
use super::preemption::Preemption;
use crate::inquiry::Output;
use crate::peer::inspect::Watch;
use crate::reuse::divergence::Mark;
use crate::reuse::tape::Processes;
use crate::tracer::{LockChoice, Time};

/// The maximum length of a line of output, and of all output in one life of a host.
const LINE_BYTES_MAX: usize = 16 << 20;
const OUTPUT_BYTES_MAX: usize = 1 << 30;

/// The most steps of one activation among which a divergence is located.
const MARKS_MAX: usize = 1 << 18;

#[derive(Clone, Default)]
pub(crate) struct Program {
    pub time: Time,
    /// A hash of all that it has done.
    pub calls: u64,
    /// The number of its system calls and other steps.
    pub steps: u64,
    /// Those of the current activation.
    pub marks: Vec<Mark>,
    /// The threads that have stopped at a call which lists a directory.
    listing: Vec<Tid>,
    /// The incomplete last line of each stream.
    partial: BTreeMap<u8, Vec<u8>>,
    pub lines: Vec<(u8, String)>,
    output_bytes: usize,
    report_pieces: super::sdk::Pieces,
    /// Which limit its output has exceeded.
    pub excess: Option<String>,
    pub harness: Option<Box<Harness>>,
    pub watch: Option<Arc<Watch>>,
    /// Takes the output of jobs in place of `lines`.
    pub job_output: Option<Output>,
    pub last_thread: Tid,
    /// Where the processes have stood whose failures are not judged yet.
    pub ends: BTreeMap<Pid, Place>,
    pub functions: FunctionSites,
    /// Set once its threads [interleave](super::activation::Cause::Interleave).
    pub locks: Option<LockChoice>,
    pub preemption: Preemption,
}

impl Program {
    pub fn of(harness: Option<Harness>) -> Self {
        Self { harness: harness.map(Box::new), ..Self::default() }
    }

    fn count_output(&mut self, bytes: usize) {
        self.output_bytes += bytes;
        if self.output_bytes > OUTPUT_BYTES_MAX {
            self.excess = Some(format!("printed more than {} MiB; lower its level of logging", OUTPUT_BYTES_MAX >> 20));
        }
    }

    pub fn add_line(&mut self, stream: u8, line: String) {
        self.count_output(line.len());
        self.lines.extend(self.excess.is_none().then_some((stream, line)));
    }

    fn end_line(&mut self, stream: u8) {
        let line = self.partial.remove(&stream).unwrap_or_default();
        self.lines.push((stream, String::from_utf8_lossy(line.trim_ascii_end()).into()));
    }

    /// Takes what the processes have printed without a line break before they ended.
    pub fn end_lines(&mut self, streams: [u8; 2]) {
        streams.into_iter().for_each(|stream| self.end_line(stream));
    }
}

/// A program during an activation.
pub(crate) struct Running<'a> {
    pub program: &'a mut Program,
    pub processes: &'a mut Processes,
    pub ask: &'a mut dyn FnMut(&Question) -> Answer,
}

/// Describes a step for the diagnostic log.
fn describe(step: &Step, place: u64) -> String {
    match step {
        Step::Call(call) => format!("{} {:x?} at {place:x}", call.name(), call.1),
        Step::Fault { signal, .. } => format!("a fault with the signal {signal} at {place:x}"),
        Step::SwitchPoint { .. } => format!("the switch point at {place:x}"),
        _ => "no call".into(),
    }
}

impl Running<'_> {
    pub fn resume_process(&mut self, thread: Tid, completion: Completion) -> Step {
        self.program.last_thread = thread;
        let (step, place) = self.resume_for_slice(thread, completion).unwrap_or_else(|errno| {
            let what =
                format!("a process that could not be traced, or that this machine has killed ({})", errno.desc());
            (Step::Stopped(Stop::Unsupported(what)), 0)
        });
        let Program { time, calls, steps, listing, marks, .. } = &mut *self.program;
        *steps += 1;
        // Python lists the experiment's folder, which has more files when a saved failure is run. The digest ignores that.
        let has_listed = listing.extract_if(.., |lister| *lister == thread).count() > 0;
        let call = if let Step::Call(call) = step { Some(call) } else { None };
        *calls = hash(&(
            *calls,
            thread,
            (!has_listed).then_some(completion),
            call.map(|call| call.0),
            place,
            time.page.monotonic,
        ));
        marks.extend((marks.len() < MARKS_MAX).then(|| Mark::new(&step, *calls)));
        listing.extend(call.is_some_and(|call| call.0 == libc::SYS_getdents64).then_some(thread));
        tracing::trace!("{thread} {completion:?}, then {}", describe(&step, place));
        step
    }
}

impl Guest for Running<'_> {
    fn resume(&mut self, thread: Tid, completion: Completion) -> Step {
        let Some(mut harness) = self.program.harness.take() else { return self.resume_server(thread, completion) };
        let step = self.resume_hosted(&mut harness, thread, completion);
        self.program.harness = Some(harness);
        step
    }

    fn read(&self, process: Pid, address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
        self.processes.read(process, address, buffer)
    }

    fn string(&self, process: Pid, address: u64, limit: usize) -> Result<Vec<u8>, Errno> {
        self.processes
            .string(process, address, limit)
            .inspect(|text| tracing::trace!("with \"{}\"", text.escape_ascii()))
    }

    fn write(&mut self, process: Pid, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        self.processes.write(process, address, bytes)
    }

    fn fault_point(&mut self, name: &str) -> bool {
        (self.ask)(&Question::FaultPoint(name.into())).is_some()
    }

    fn visit(&mut self, site: &Site) -> Answer {
        (self.ask)(&Question::Site(site.clone()))
    }

    fn output(&mut self, stream: u8, text: &[u8]) {
        let program = &mut *self.program;
        if let Some(output) = program.job_output.filter(|_| JOB_STREAMS.contains(&stream)) {
            return output(stream == JOB_STREAMS[1], text);
        }
        if stream == REPORT_STREAM {
            let reports = program.report_pieces.add(program.last_thread, text);
            return reports.into_iter().for_each(|report| program.add_line(stream, report));
        }
        program.count_output(text.len());
        for part in text.split_inclusive(|byte| *byte == b'\n') {
            let partial = program.partial.entry(stream).or_default();
            if partial.len() + part.len() > LINE_BYTES_MAX {
                program.excess = Some(format!("printed a line of more than {} MiB", LINE_BYTES_MAX >> 20));
            }
            if program.excess.is_some() {
                return;
            }
            partial.extend(part);
            if part.ends_with(b"\n") {
                program.end_line(stream);
            }
        }
    }

    fn answer(&mut self, query: rumormill_kernel::net::HostQuery) -> bool {
        (self.ask)(&Question::Host(query)).is_some()
    }

    fn waiting_on_futex(&mut self, thread: Tid, is_spurious: bool) {
        self.program.harness.iter_mut().for_each(|harness| harness.note_wait(thread, is_spurious));
    }

    fn ending(&mut self, exit: Exit) {
        if exit.crash_signal().is_some() || exit.fails_the_command() && exit.signal().is_none() {
            let (mut tracees, thread) = (self.processes.real(), self.program.last_thread);
            // A process that another one kills has no place of its own.
            if tracees.process_id(thread) == exit.pid()
                && let Some(place) = tracees.place_of_end(thread, exit.status())
            {
                self.program.ends.insert(exit.pid(), place);
            }
        }
        if let Some(watch) = &self.program.watch {
            watch.ending(exit, &mut self.processes.real(), self.program.last_thread);
        }
    }

    fn clock_page(&mut self) -> Option<&mut ClockPage> {
        Some(&mut self.program.time.page)
    }

    fn tracer(&mut self) -> Option<&mut dyn Tracer> {
        Some(self.processes)
    }
}
