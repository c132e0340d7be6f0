//! Runs a peer of a lock-step child on a simulated Linux machine, in the deprecated mode whose hosts share the child.
//!
//! The kernel is here, and the threads are in the child. In an activation the host resumes one thread at a time, and
//! the child replies with that thread's next system call.

use std::collections::BTreeMap;

use rumormill_core::facts::Complaint;
use rumormill_core::{Context, Rng};
use rumormill_kernel::Errno;
use rumormill_kernel::driver::{self, Driver};
use rumormill_kernel::linux::{self, Call, Completion, Guest, Kernel, NewThread, Pid, Remains, Step, Stop, Tenant};
use rumormill_sim::lock_step::wire::{Handle, Octets, Reply};
use serde::{Deserialize, Serialize};
use serde_json::value::to_raw_value;

use super::packets::{HOSTS_MAX, message, packet_of};
use super::remote::{Input, answer};
use super::{Object, Remote, Timer};

/// The first descriptor of host 0. No real descriptor is as high.
const FIRST_DESCRIPTOR: i32 = 1 << 20;

/// The value of `EFAULT`.
const BAD_ADDRESS: Errno = 14;

pub(super) struct SharedMachine {
    number: u32,
    kernel: Kernel,
    driver: Driver,
    /// The arguments of the threads' calls that are buffers, by the upper half of their addresses.
    buffers: BTreeMap<u64, Buffer>,
}

struct Buffer {
    bytes: Vec<u8>,
    is_written: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Command {
    /// The peer, its clock, the values of `CLOCK_REALTIME` and `CLOCK_MONOTONIC`, the thread, the result of its last
    /// step, and the buffers that the step has written, with their positions among the arguments.
    Resume(Handle, u64, [u64; 2], u32, i64, Vec<(u64, Octets)>),
    Idle(Handle, u64),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum ChildStep {
    Call(i64, Vec<Argument>),
    Spawned(u32),
    Parked,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Argument {
    Number(i64),
    Buffer(Octets),
}

impl SharedMachine {
    pub(super) fn boot(cx: &mut Context<'_, Remote>, number: u32) -> Result<Self, Complaint> {
        let hosts = cx.config.peers;
        if hosts > HOSTS_MAX {
            return Err(Complaint::invalid(format!("a run has at most {HOSTS_MAX} simulated hosts; lower `peers`")));
        }
        let machine = linux::MachineSpec {
            number,
            hosts,
            name: format!("n{number}"),
            disk_bytes: linux::DISK_BYTES,
            has_disk_errors: cx.config.has_disk_errors,
            tenant: Tenant::Threads {
                main: NewThread { id: 1, exit_word: 0 },
                first_descriptor: FIRST_DESCRIPTOR + (number * linux::DESCRIPTORS_PER_HOST).cast_signed(),
                is_preemptive: false,
            },
        };
        let power_cut_seed = cx.rng.next_u64();
        let rng = Rng::new(cx.rng.next_u64());
        let mut driver = Driver::default();
        let kernel = Kernel::boot(machine, driver.boot(cx, power_cut_seed, rng), Remains::default());
        Ok(Self { number, kernel, driver, buffers: BTreeMap::new() })
    }

    /// Runs the threads until all of them wait, and returns the child's reply, which has its own effects.
    pub(super) fn activate(
        &mut self,
        cx: &mut Context<'_, Remote>,
        object: &Object,
        input: Input<'_>,
    ) -> Result<Reply, Complaint> {
        let fired = if let Input::Timer(timer) = input { timer.body.get().parse().ok() } else { None };
        self.kernel.set_clocks(self.driver.clocks(cx, fired));
        let input = match input {
            Input::Message(from, message) if let Some(packet) = packet_of(message) => {
                driver::Input::Packet(from, packet)
            }
            Input::Request(_) => driver::Input::Unpark,
            Input::Stop => driver::Input::Kill,
            Input::Start | Input::Timer(_) | Input::Message(..) => driver::Input::Time,
        };
        let mut threads = Threads { cx, object, clocks: self.kernel.shown_clocks(), buffers: &mut self.buffers };
        self.kernel.run(&mut threads, input).map_err(|stop| match stop {
            Stop::Failed(why) => Complaint::parse(why),
            Stop::Unsupported(what) => Complaint::invalid(format!(
                "n{} used {what}, which is not simulated. Replace that part of the program in the test",
                self.number
            )),
        })?;
        self.driver.apply(cx, self.kernel.take_effects(), message, timer);
        object.submit(&Command::Idle(object.handle, cx.now.as_nanos())).reply_to_single(object.handle, &|_| Vec::new())
    }
}

/// Explanations do not show the payload of a timer that has none.
fn timer(time: u64) -> Timer {
    Timer { body: to_raw_value(&time).expect("a number is JSON"), text: Some("()".into()) }
}

/// A peer's threads during an activation.
struct Threads<'a, 'b> {
    cx: &'a mut Context<'b, Remote>,
    object: &'a Object,
    clocks: [u64; 2],
    buffers: &'a mut BTreeMap<u64, Buffer>,
}

impl Guest for Threads<'_, '_> {
    fn resume(&mut self, thread: u32, completion: Completion) -> Step {
        let first = u64::from(thread) << 3;
        let Self { cx, object, .. } = &*self;
        let handle = object.handle;
        let now = cx.now.as_nanos();
        let written = (0..6).filter_map(|index| {
            self.buffers
                .remove(&(first + index))
                .filter(|buffer| buffer.is_written)
                .map(|buffer| (index, Octets(buffer.bytes)))
        });
        let command = Command::Resume(handle, now, self.clocks, thread, completion.value(), written.collect());
        let step = match self.object.submit(&command).reply_to_single(handle, &|question| answer(self.cx, question)) {
            Ok(Reply::State(step)) => serde_json::from_value(step).ok(),
            Ok(_) => None,
            Err(why) => return Step::Stopped(Stop::Failed(why.into())),
        };
        match step {
            Some(ChildStep::Call(number, given)) => {
                let mut arguments = [0; 6];
                for ((argument, key), given) in arguments.iter_mut().zip(first..).zip(given) {
                    *argument = match given {
                        Argument::Number(number) => number as u64,
                        Argument::Buffer(Octets(bytes)) => {
                            self.buffers.insert(key, Buffer { bytes, is_written: false });
                            key << 32
                        }
                    };
                }
                Step::Call(Call(number, arguments))
            }
            Some(ChildStep::Spawned(id)) => Step::Spawned(NewThread { id, exit_word: 0 }),
            Some(ChildStep::Parked) => Step::Parked,
            None => Step::Stopped(Stop::Failed("the program's reply to `resume` is not a step".into())),
        }
    }

    /// The lowest 4 GiB read as zeros, so that any such address can name a futex.
    fn read(&self, _: Pid, address: u64, target: &mut [u8]) -> Result<(), Errno> {
        if address >> 32 == 0 {
            target.fill(0);
            return Ok(());
        }
        let buffer = self.buffers.get(&(address >> 32)).ok_or(BAD_ADDRESS)?;
        let start = address as u32 as usize;
        target.copy_from_slice(buffer.bytes.get(start..start + target.len()).ok_or(BAD_ADDRESS)?);
        Ok(())
    }

    /// A buffer grows as needed, so the child need not send one that the call only writes.
    fn write(&mut self, _: Pid, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        let buffer = self.buffers.get_mut(&(address >> 32)).ok_or(BAD_ADDRESS)?;
        let start = address as u32 as usize;
        buffer.bytes.resize(buffer.bytes.len().max(start + bytes.len()), 0);
        buffer.bytes[start..start + bytes.len()].copy_from_slice(bytes);
        buffer.is_written = true;
        Ok(())
    }

    fn fault_point(&mut self, name: &str) -> bool {
        self.cx.fault_point(name)
    }

    fn output(&mut self, _: u8, text: &[u8]) {
        self.cx.note(rumormill_core::secrets::mask(&String::from_utf8_lossy(text.trim_ascii_end())));
    }
}
