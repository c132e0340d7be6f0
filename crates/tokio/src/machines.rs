//! The hosts of one run, inside that run's process. An activation goes in, and its effects come out.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::plan::Situation;
use rumormill_host::Errno;
use rumormill_host::fs::{FileSystem, Record};
use rumormill_host::linux::{self, Kernel, Process, Step, Stop};
use rumormill_host::net::Packet;
use rumormill_sim::lock_step::wire::HUNG;
use serde::{Deserialize, Serialize};

use crate::guest::{CLUSTER, Service};
use crate::sys::{self, Request, Thread};

/// The distance between the first descriptors of two hosts, or of two starts of a host.
const DESCRIPTORS: i32 = 1 << 12;

/// The maximum number of notes of one activation, and the maximum length of a line of output.
const NOTES_MAX: usize = 200;
const LINE_MAX: usize = 4096;

/// The maximum number of requests that a thread makes between two system calls.
const SERVICES_MAX: u32 = 100_000;

#[derive(Serialize, Deserialize)]
pub(crate) struct Activation {
    pub host: u32,
    pub monotonic: u64,
    pub realtime: u64,
    pub input: Input,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Input {
    Boot {
        rng: Rng,
        journal: Vec<Vec<u8>>,
        situation: Situation,
    },
    Packet(u32, Packet),
    Timer,
    Call(String),
    /// Ends the process, which closes its connections.
    Kill,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Effect {
    Send(u32, Packet),
    Write(Record),
    WakeAt(u64),
    Note(String),
    Reach(String),
    Publish(String),
    Complete(u64, String),
    GiveUp(u64, String),
    Done,
    Fail(String),
    Violate(String),
    /// The run cannot be simulated, for this reason.
    Refuse(String),
    /// The run has hung, and none of its other steps took longer than this.
    LongestStep(Duration),
}

#[derive(Default)]
pub(crate) struct Machines {
    hosts: BTreeMap<u32, (Kernel, Program)>,
    boots: i32,
    /// Whether a thread was stopped at a point from which the process cannot go on.
    has_failed: bool,
}

#[derive(Default)]
struct Program {
    threads: Vec<Thread>,
    calls: VecDeque<String>,
    /// The incomplete last line of its output.
    line: Vec<u8>,
}

impl Machines {
    pub fn activate(&mut self, activation: Activation, fault_point: &mut dyn FnMut(&str) -> bool) -> Vec<Effect> {
        let (Activation { host, monotonic, realtime, input }, mut effects) = (activation, Vec::new());
        if let (Input::Boot { rng, journal, situation }, false) = (&input, self.has_failed) {
            self.boot(host, rng.clone(), journal, *situation, &mut effects);
        }
        let Some((kernel, program)) = self.hosts.get_mut(&host).filter(|_| !self.has_failed) else { return effects };
        kernel.set_clocks(monotonic, realtime);
        let mut running = Running { program, effects, notes: 0, fault_point };
        match input {
            Input::Packet(from, packet) => kernel.network.receive(from, packet),
            Input::Call(text) => {
                running.program.calls.push_back(text);
                kernel.unpark();
            }
            Input::Kill => kernel.kill_all(&mut running),
            Input::Boot { .. } | Input::Timer => {}
        }
        let (result, mut effects) = (kernel.run(&mut running), running.effects);
        effects.extend(kernel.files.journal.drain(..).map(Effect::Write));
        effects.extend(kernel.network.outbox.drain(..).map(|(to, packet)| Effect::Send(to, packet)));
        self.has_failed = result.is_err();
        effects.extend(match result {
            Ok(deadline) => deadline.map(Effect::WakeAt),
            Err(Stop::Failed(why)) => Some(Effect::Fail(why)),
            Err(Stop::Unsupported(what)) => Some(Effect::Refuse(format!(
                "used {what}, which is not simulated. Replace that part of the program in the test"
            ))),
        });
        effects
    }

    fn boot(
        &mut self,
        number: u32,
        mut rng: Rng,
        journal: &[Vec<u8>],
        situation: Situation,
        effects: &mut Vec<Effect>,
    ) {
        let index = number as usize - 1;
        let Some((cluster, main)) = CLUSTER.get().zip(Thread::main(index)) else {
            self.has_failed = true;
            return effects.push(Effect::Refuse("could not start its thread, for lack of memory".into()));
        };
        self.boots += 1;
        let machine = linux::Machine {
            number,
            hosts: cluster.hosts.len() as u32,
            name: cluster.hosts[index].name.clone(),
            first_descriptor: self.boots * DESCRIPTORS,
            has_disk_errors: cluster.disk_errors,
        };
        let (files, losses) = FileSystem::mount(&[], journal, situation, rng.next_u64());
        effects.extend(losses.into_iter().take(NOTES_MAX).map(Effect::Note));
        let kernel = Kernel::new(machine, files, rng, main.identity);
        self.hosts.insert(number, (kernel, Program { threads: vec![main], ..Program::default() }));
    }
}

/// A host during an activation.
struct Running<'a> {
    program: &'a mut Program,
    effects: Vec<Effect>,
    notes: usize,
    fault_point: &'a mut dyn FnMut(&str) -> bool,
}

impl Running<'_> {
    fn note(&mut self, text: String) {
        self.notes += 1;
        self.effects.extend((self.notes <= NOTES_MAX).then_some(Effect::Note(text)));
    }
}

impl Process for Running<'_> {
    fn resume(&mut self, id: u32, mut result: i64) -> Step {
        let Program { threads, .. } = &self.program;
        let index =
            threads.binary_search_by_key(&id, |it| it.identity.id).expect("the kernel has this thread from here");
        for _ in 0..SERVICES_MAX {
            let service = match self.program.threads[index].resume(std::mem::take(&mut result)) {
                Request::Call(call) => return Step::Call(call),
                Request::Spawned(thread) => {
                    let step = Step::Spawned(thread.identity);
                    self.program.threads.push(thread);
                    return step;
                }
                Request::Signal(libc::SIGSEGV) => {
                    return Step::Failed("overflowed its stack or used an invalid address".into());
                }
                Request::Signal(signal) => return Step::Failed(format!("was killed by signal {signal}")),
                Request::Hung => {
                    self.effects.push(Effect::LongestStep(sys::longest_step()));
                    return Step::Failed(format!(
                        "is in a loop that makes no system call ({HUNG}); \
                         if it is only slow, raise Cluster::loop_timeout"
                    ));
                }
                Request::Service(service) => service,
            };
            match service {
                Service::Note(text) => {
                    let text = text.into();
                    self.note(text);
                }
                Service::Reach(name) => self.effects.push(Effect::Reach(name.into())),
                Service::FaultPoint(name) => result = (self.fault_point)(name).into(),
                Service::Publish(json) => self.effects.push(Effect::Publish(json.into())),
                Service::NextCall(buffer) => {
                    let Some(text) = self.program.calls.front() else { return Step::Parked };
                    result = text.len() as i64;
                    if let Some(buffer) = buffer.get_mut(..text.len()) {
                        buffer.copy_from_slice(text.as_bytes());
                        self.program.calls.pop_front();
                    }
                }
                Service::Complete(id, reply) => self.effects.push(Effect::Complete(id, reply.into())),
                Service::GiveUp(id, why) => self.effects.push(Effect::GiveUp(id, why.into())),
                Service::Done => self.effects.push(Effect::Done),
                Service::Fail(why) => return Step::Failed(why.into()),
                Service::Violate(why) => {
                    self.effects.push(Effect::Violate(why.into()));
                    return Step::Failed(why.into());
                }
            }
        }
        Step::Failed(format!("is in a loop: it logged, published or asked {SERVICES_MAX} times without a system call"))
    }

    fn read(&self, address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
        sys::read(address, buffer)
    }

    fn write(&mut self, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        sys::write(address, bytes)
    }

    fn fault_point(&mut self, name: &str) -> bool {
        (self.fault_point)(name)
    }

    fn output(&mut self, _: u8, text: &[u8]) {
        for part in text.split_inclusive(|byte| *byte == b'\n') {
            self.program.line.extend(part);
            if part.ends_with(b"\n") || self.program.line.len() >= LINE_MAX {
                let line = std::mem::take(&mut self.program.line);
                self.note(String::from_utf8_lossy(line.trim_ascii_end()).into());
            }
        }
    }
}
