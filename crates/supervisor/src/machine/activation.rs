//! What goes into a host and what comes out. The outcomes of one life depend on nothing but its activations, and on
//! the answers to its questions.

use std::hash::{Hash, Hasher};
use std::mem::discriminant;
use std::sync::Arc;

use nix::sys::signal::Signal;
use rumormill_core::Wire;
use rumormill_core::facts::{ExitStatus, Site, Symptom};
use rumormill_core::plan::{SiteSet, Strike};
use rumormill_kernel::driver::{Boot, Clocks, Effects, Input};
use rumormill_kernel::fs::{Record, SetUpFiles};
use rumormill_kernel::linux::{Pid, Remains, SafeguardsUsed, VolumeUpdate};
use rumormill_kernel::net::{HostQuery, Port};

use super::job::{Job, JobEnd, Purpose};
use crate::deployment::HostSpec;
use crate::deployment::policy::Fate;
use crate::peer::inspect::Watch;
use crate::reuse::cache::Key;

/// About what a packet, a record or a line takes besides its data.
const ITEM_BYTES: usize = 128;

#[derive(Clone, Hash)]
pub(crate) struct Activation {
    pub clocks: Clocks,
    pub cause: Cause,
    pub watched: SiteSet,
    /// Whether it belongs to a start that seeds share.
    pub is_shared: bool,
    /// What has happened in the host's shared volumes since it last ran.
    pub updates: Vec<Arc<VolumeUpdate>>,
}

impl Activation {
    pub fn new(clocks: Clocks, cause: Cause) -> Self {
        Self { clocks, cause, watched: SiteSet::default(), is_shared: false, updates: Vec::new() }
    }
}

/// Where a host asks the simulator for a fault, in the middle of an activation.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Question {
    FaultPoint(Arc<str>),
    Site(Site),
    /// What its name server must know of another host. Only a host that asks thus depends on it.
    Host(HostQuery),
}

/// A fault point that fires, and a query about a host that is true, have the answer [`Strike::Fail`].
pub(crate) type Answer = Option<Strike>;

#[derive(Clone)]
pub(crate) enum Cause {
    Boot(Box<Birth>),
    /// Starts the command, on a machine that is up.
    Restart(Pid),
    Input(Input),
    Job(Job),
    /// Kills the jobs with these purposes.
    KillJobs(Vec<Purpose>),
    /// Ends what the set-up has left running, and makes its files durable.
    EndSetup,
    SetFrozen(bool),
    /// For the process of the host's command.
    Signal(Signal),
    /// A line for a [hosted](crate::roles::hosted) program.
    Order(String),
    /// Ends a [shared start](crate::reuse::shared_start).
    Reseed(u64),
    /// Lets the threads of a host in a stress run be late, and lose their turns at locks, in a way that this seed draws.
    Interleave(u64),
    /// The host has gone down, and its next life needs the remains.
    End,
}

/// What a life begins with.
#[derive(Clone)]
pub(crate) struct Birth {
    pub host: HostSpec,
    pub boot: Boot,
    pub remains: Remains,
    pub pid: Pid,
    /// Set for a restart that takes only the programs' entropy from `boot`, and all else from this seed.
    pub own_seed: Option<u64>,
    /// The first order of a hosted program.
    pub order: Option<String>,
    /// Whether the command starts only later.
    pub is_idle: bool,
    /// What a debugger wants to know, on which no outcome depends.
    pub watch: Option<Arc<Watch>>,
}

impl Hash for Cause {
    fn hash<H: Hasher>(&self, state: &mut H) {
        discriminant(self).hash(state);
        match self {
            Self::Boot(birth) => {
                let Birth {
                    host,
                    boot: Boot { journal, situation, power_cut_seed, rng },
                    remains,
                    pid,
                    own_seed,
                    order,
                    is_idle,
                    watch: _,
                } = &**birth;
                (
                    host,
                    journal,
                    situation,
                    power_cut_seed,
                    rng.clone().next_u64(),
                    remains,
                    pid,
                    own_seed,
                    order,
                    is_idle,
                )
                    .hash(state);
            }
            Self::Restart(pid) => pid.hash(state),
            Self::SetFrozen(is_frozen) => is_frozen.hash(state),
            Self::Input(input) => {
                discriminant(input).hash(state);
                match input {
                    Input::Packet(from, packet) => {
                        let mut bytes = Vec::new();
                        packet.encode(&mut bytes);
                        (from, bytes).hash(state);
                    }
                    Input::Text(text) => text.hash(state),
                    Input::Time | Input::Unpark | Input::Terminate | Input::Kill => {}
                    Input::ResetConnections | Input::ForgetConnections => {}
                }
            }
            Self::Order(order) => order.hash(state),
            Self::Reseed(seed) | Self::Interleave(seed) => seed.hash(state),
            Self::Job(job) => job.hash(state),
            Self::KillJobs(purposes) => purposes.hash(state),
            Self::Signal(signal) => signal.hash(state),
            Self::EndSetup | Self::End => {}
        }
    }
}

/// An activation that the host's processes have yet to perform.
#[derive(Clone)]
pub(crate) struct Task {
    pub activation: Activation,
    /// The keys of the host's inputs before the activation, and with it.
    pub before: Key,
    pub key: Key,
    /// The answers to its first questions, if the simulator has already given them.
    pub answers: Vec<Answer>,
}

#[derive(Clone, Default)]
pub(crate) struct Outcome {
    pub effects: Effects,
    pub updates: Vec<Arc<VolumeUpdate>>,
    /// The lines of the standard output (1) and error (2), and the streams of the [harness](super::harness).
    pub lines: Vec<(u8, String)>,
    /// A hash of the host's system calls and output so far.
    pub calls: u64,
    /// The number of those calls, and of the other steps of its threads.
    pub steps: u64,
    /// The [code](crate::code_coverage) that its processes have reached for the first time. It may include common code.
    pub reached: Vec<u64>,
    pub fate: Fate,
    /// The ends of processes that the host's policy accepts, although they are failures.
    pub accepted: Vec<String>,
    /// Whether the host has been a server in this life.
    pub has_served: bool,
    /// Whether it listens at the port of `ready` or, as a client without `ready`, waits for a call.
    pub is_listening: bool,
    /// The ports at which other hosts can connect to a container.
    pub ports: Vec<u16>,
    /// Those of all its sockets, if it shares its network.
    pub shared_ports: Vec<Port>,
    pub ended_jobs: Vec<(Job, JobEnd)>,
    /// The monotonic time to which its work has moved its clocks.
    pub ended_at: u64,
    /// Whether it will go on working without any input.
    pub is_busy: bool,
    /// The step at which a thread has entered a loop that may be endless, and is still in it.
    pub oldest_loop: Option<u64>,
    /// Whether [`Cause::End`] could find anything, and what it has found.
    pub may_leave_remains: bool,
    pub remains: Remains,
    /// The result of [`Cause::EndSetup`].
    pub set_up: Option<SetUpFiles>,
    /// If a process has ended: the answers shortly before that Linux might not have given.
    pub recent_omissions: Vec<String>,
    /// Those that have mattered for the first time in this life.
    pub safeguards: SafeguardsUsed,
    /// How the program has failed.
    pub failure: Option<Breakdown>,
}

/// The failure of a program, before its host's name and its last lines are added.
#[derive(Clone)]
pub(crate) struct Breakdown {
    pub symptom: Symptom,
    /// What follows the name, such as `was killed by signal 11`.
    pub why: String,
}

impl Breakdown {
    /// `place` is where the process has stood at its end.
    pub fn of_exit(status: ExitStatus, place: Option<rumormill_core::facts::Place>, why: String) -> Self {
        Self { symptom: Symptom::Exit { status, reported_at: None, place: place.unwrap_or_default().into() }, why }
    }
}

impl Outcome {
    /// Returns about how much memory it takes.
    pub fn bytes(&self) -> usize {
        let Effects { journal, packets, losses, .. } = &self.effects;
        let records =
            journal.iter().chain(&self.remains.records).map(|Record { key, value, .. }| key.len() + value.len());
        let packets = packets.iter().map(|(_, packet)| packet.measure().bytes as usize);
        let texts = self.lines.iter().map(|(_, line)| line).chain(losses).map(String::len);
        let updates = self.updates.iter().map(|update| update.bytes());
        size_of::<Self>()
            + size_of_val(&*self.reached)
            + self.set_up.as_ref().map_or(0, SetUpFiles::memory_bytes)
            + records.chain(updates).chain(packets).chain(texts).map(|bytes| ITEM_BYTES + bytes).sum::<usize>()
    }
}
