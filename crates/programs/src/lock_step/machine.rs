//! Runs a peer of a lock-step child as a process on a simulated Linux machine.
//!
//! The kernel is here, and the threads are in the child. In an activation the host resumes one thread at a time, and
//! the child replies with that thread's next system call.

use std::collections::BTreeMap;

use rumormill_core::{Context, Duration, Measure, Rng, Wire};
use rumormill_host::Errno;
use rumormill_host::fs::FileSystem;
use rumormill_host::linux::{self, Call, Kernel, NewThread, Process, Step, Stop};
use rumormill_host::net::Packet;
use rumormill_sim::lock_step::wire::{Description, Handle, Octets, REFUSED, Reply};
use serde::{Deserialize, Serialize};
use serde_json::value::to_raw_value;

use super::remote::{Input, answer, id};
use super::{Message, Object, Remote, Timer};

/// The first descriptor of host 0. No real descriptor is as high.
const FIRST_DESCRIPTOR: i32 = 1 << 20;

/// The maximum number of hosts.
const HOSTS_MAX: u32 = 250;

/// The value of `EFAULT`.
const BAD_ADDRESS: Errno = 14;

pub(super) struct Machine {
    number: u32,
    kernel: Kernel,
    /// The monotonic times of the timers that are set.
    timers: Vec<u64>,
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

impl Machine {
    pub(super) fn boot(cx: &mut Context<'_, Remote>, number: u32) -> Result<Self, String> {
        let (hosts, mut journal) = (cx.config.peers, Vec::new());
        if hosts > HOSTS_MAX {
            return Err(format!("{REFUSED}a run has at most {HOSTS_MAX} simulated hosts; lower `peers`"));
        }
        cx.scan(b"", |_, record| journal.push(record.into()));
        let (files, losses) = FileSystem::mount(&[], &journal, cx.situation(), cx.rng.next_u64());
        losses.into_iter().for_each(|loss| cx.note(loss));
        let (name, first_descriptor) = (format!("n{number}"), FIRST_DESCRIPTOR + ((number as i32) << 12));
        let machine =
            linux::Machine { number, hosts, name, first_descriptor, has_disk_errors: cx.config.has_disk_errors };
        let kernel = Kernel::new(machine, files, Rng::new(cx.rng.next_u64()), NewThread { id: 1, exit_word: 0 });
        Ok(Self { number, kernel: kernel.without_preemption(), timers: Vec::new(), buffers: BTreeMap::new() })
    }

    /// Runs the threads until all of them wait, and returns the child's reply, which has its own effects.
    pub(super) fn activate(
        &mut self,
        cx: &mut Context<'_, Remote>,
        object: &Object,
        input: Input<'_>,
    ) -> Result<Reply, String> {
        let mut monotonic = cx.monotonic().as_nanos();
        if let Input::Timer(timer) = input {
            let time = timer.body.get().parse().unwrap_or(0);
            self.timers.retain(|set| *set > time);
            monotonic = monotonic.max(time);
        }
        let kernel = &mut self.kernel;
        kernel.set_clocks(monotonic, cx.now.as_nanos());
        match input {
            Input::Message(from, message) => {
                let packet = serde_json::from_str(message.body().get()).map(|Octets(bytes)| Packet::decode(&bytes));
                packet.into_iter().flatten().for_each(|packet| kernel.network.receive(from, packet));
            }
            Input::Request => kernel.unpark(),
            Input::Start | Input::Timer(_) | Input::Kill => {}
        }
        let clocks = [0, 1].map(|id| kernel.clock(id));
        let mut threads = Threads { cx, object, clocks, buffers: &mut self.buffers };
        if let Input::Kill = input {
            kernel.kill_all(&mut threads);
        }
        let result = kernel.run(&mut threads);
        let deadline = result.map_err(|stop| match stop {
            Stop::Failed(why) => why,
            Stop::Unsupported(what) => format!(
                "{REFUSED}n{} used {what}, which is not simulated. Replace that part of the program in the test",
                self.number
            ),
        })?;
        kernel.files.journal.drain(..).for_each(|record| record.store(cx));
        for (to, packet) in kernel.network.outbox.drain(..) {
            cx.send(id(cx, to.into()), message(&packet)?);
        }
        if let Some(time) = deadline.filter(|time| self.timers.iter().all(|set| set > time)) {
            self.timers.push(time);
            // Explanations do not show the payload of a timer that has none.
            let timer = Timer { body: to_raw_value(&time).map_err(|it| it.to_string())?, text: Some("()".into()) };
            cx.set_timer(Duration::from_nanos(time.saturating_sub(monotonic)), timer);
        }
        object.submit(&Command::Idle(object.handle, cx.now.as_nanos())).reply_to_single(object.handle, &|_| Vec::new())
    }
}

fn message(packet: &Packet) -> Result<Message, String> {
    let (Measure { bytes, hash }, mut encoded) = (packet.measure(), Vec::new());
    packet.encode(&mut encoded);
    let body = to_raw_value(&Octets(encoded)).map_err(|error| error.to_string())?;
    Message::new(packet.kind(), body, Some(Description { text: format!("{packet:?}"), bytes, hash }))
}

/// A peer's threads during an activation.
struct Threads<'a, 'b> {
    cx: &'a mut Context<'b, Remote>,
    object: &'a Object,
    clocks: [u64; 2],
    buffers: &'a mut BTreeMap<u64, Buffer>,
}

impl Process for Threads<'_, '_> {
    fn resume(&mut self, thread: u32, result: i64) -> Step {
        let (first, Self { cx, object, .. }) = (u64::from(thread) << 3, &*self);
        let (handle, now) = (object.handle, cx.now.as_nanos());
        let written = (0..6).filter_map(|index| {
            self.buffers.remove(&(first + index)).filter(|it| it.is_written).map(|it| (index, Octets(it.bytes)))
        });
        let command = Command::Resume(handle, now, self.clocks, thread, result, written.collect());
        let step = match self.object.submit(&command).reply_to_single(handle, &|it| answer(self.cx, it)) {
            Ok(Reply::State(step)) => serde_json::from_value(step).ok(),
            Ok(_) => None,
            Err(why) => return Step::Failed(why),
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
            None => Step::Failed("the program's reply to `resume` is not a step".into()),
        }
    }

    /// The lowest 4 GiB read as zeros, so that any such address can name a futex.
    fn read(&self, address: u64, target: &mut [u8]) -> Result<(), Errno> {
        if address >> 32 == 0 {
            target.fill(0);
            return Ok(());
        }
        let (buffer, start) = (self.buffers.get(&(address >> 32)).ok_or(BAD_ADDRESS)?, address as u32 as usize);
        target.copy_from_slice(buffer.bytes.get(start..start + target.len()).ok_or(BAD_ADDRESS)?);
        Ok(())
    }

    /// A buffer grows as needed, so the child need not send one that the call only writes.
    fn write(&mut self, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        let (buffer, start) = (self.buffers.get_mut(&(address >> 32)).ok_or(BAD_ADDRESS)?, address as u32 as usize);
        buffer.bytes.resize(buffer.bytes.len().max(start + bytes.len()), 0);
        buffer.bytes[start..start + bytes.len()].copy_from_slice(bytes);
        buffer.is_written = true;
        Ok(())
    }

    fn fault_point(&mut self, name: &str) -> bool {
        self.cx.fault_point(name)
    }

    fn output(&mut self, _: u8, text: &[u8]) {
        self.cx.note(String::from_utf8_lossy(text.trim_ascii_end()));
    }
}
