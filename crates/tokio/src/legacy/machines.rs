//! The hosts of one run, inside that run's process. An activation goes in, and its effects come out.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::facts::Symptom;
use rumormill_kernel::Errno;
use rumormill_kernel::driver::{Boot, Clocks, Effects, Input};
use rumormill_kernel::linux::{self, Completion, Guest, Kernel, Pid, Remains, Step, Stop, Tenant};
use rumormill_sim::lock_step::wire::HUNG;
use serde::{Deserialize, Serialize};

use super::sys::{self, Request, Thread};
use crate::effect::Effect;
use crate::guest::{CLUSTER, Service};

/// The maximum number of notes of one activation, and the maximum length of a line of output.
const NOTES_MAX: usize = 200;
const LINE_MAX: usize = 4096;

/// The maximum number of requests that a thread makes between two system calls.
const SERVICES_MAX: u32 = 100_000;

#[derive(Serialize, Deserialize)]
pub(crate) struct Activation {
    pub host: u32,
    pub clocks: Clocks,
    pub cause: Cause,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Cause {
    Boot(Boot),
    Call(String),
    Input(Input),
}

#[derive(Default)]
pub(crate) struct Machines {
    hosts: BTreeMap<u32, (Kernel, Program)>,
    boots: u32,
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
        let Activation { host, clocks, cause } = activation;
        let (input, call) = match cause {
            _ if self.has_failed => return Vec::new(),
            Cause::Boot(boot) => match self.boot(host, boot) {
                Some(()) => (Input::Time, None),
                None => {
                    self.has_failed = true;
                    return vec![Effect::Refuse("could not start its thread, for lack of memory".into())];
                }
            },
            Cause::Call(text) => (Input::Unpark, Some(text)),
            Cause::Input(input) => (input, None),
        };
        let Some((kernel, program)) = self.hosts.get_mut(&host) else { return Vec::new() };
        program.calls.extend(call);
        kernel.set_clocks(clocks);
        let mut running = Running { program, effects: Vec::new(), has_hung: false, notes: 0, fault_point };
        let result = kernel.run(&mut running, input);
        let Running { mut effects, has_hung, .. } = running;
        let mut of_kernel = kernel.take_effects();
        // What a power cut has lost comes before what the program makes of it.
        if !of_kernel.losses.is_empty() {
            effects.insert(
                0,
                Effect::Kernel(Effects { losses: std::mem::take(&mut of_kernel.losses), ..Effects::default() }),
            );
        }
        effects.push(Effect::Kernel(of_kernel));
        self.has_failed = result.is_err();
        effects.extend(result.err().map(|stop| match stop {
            Stop::Failed(why) if has_hung => Effect::Fail(Symptom::Hang, why),
            Stop::Failed(why) => Effect::Fail(Symptom::parse(&why), why),
            Stop::Unsupported(what) => Effect::Refuse(format!(
                "used {what}, which is not simulated. Replace that part of the program in the test"
            )),
        }));
        effects
    }

    fn boot(&mut self, number: u32, boot: Boot) -> Option<()> {
        let index = number as usize - 1;
        let (cluster, main) = CLUSTER.get().zip(Thread::main(index))?;
        self.boots += 1;
        let machine = linux::MachineSpec {
            number,
            hosts: cluster.hosts.len() as u32,
            name: cluster.hosts[index].name.clone(),
            disk_bytes: linux::DISK_BYTES,
            has_disk_errors: cluster.disk_errors,
            tenant: Tenant::Threads {
                main: main.identity,
                first_descriptor: (self.boots * linux::DESCRIPTORS_PER_HOST).cast_signed(),
                is_preemptive: true,
            },
        };
        let kernel = Kernel::boot(machine, boot, Remains::default());
        self.hosts.insert(number, (kernel, Program { threads: vec![main], ..Program::default() }));
        Some(())
    }
}

fn failed(why: String) -> Step {
    Step::Stopped(Stop::Failed(why))
}

/// A host during an activation.
struct Running<'a> {
    program: &'a mut Program,
    effects: Vec<Effect>,
    notes: usize,
    has_hung: bool,
    fault_point: &'a mut dyn FnMut(&str) -> bool,
}

impl Running<'_> {
    fn note(&mut self, text: String) {
        self.notes += 1;
        self.effects.extend((self.notes <= NOTES_MAX).then_some(Effect::Note(text)));
    }
}

impl Guest for Running<'_> {
    fn resume(&mut self, id: u32, completion: Completion) -> Step {
        let mut result = completion.value();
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
                    return failed("overflowed its stack or used an invalid address".into());
                }
                Request::Signal(signal) => return failed(format!("was killed by signal {signal}")),
                Request::Hung => {
                    self.has_hung = true;
                    self.effects.push(Effect::LongestStep(sys::longest_step()));
                    return failed(format!(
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
                Service::Fail(why) => return failed(why.into()),
                Service::Violate { location, why } => {
                    self.effects.push(Effect::Violate { location: location.into(), why: why.into() });
                    return failed(why.into());
                }
            }
        }
        failed(format!("is in a loop: it logged, published or asked {SERVICES_MAX} times without a system call"))
    }

    fn read(&self, _: Pid, address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
        sys::read(address, buffer)
    }

    fn write(&mut self, _: Pid, address: u64, bytes: &[u8]) -> Result<(), Errno> {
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
