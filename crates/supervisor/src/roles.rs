//! What a host is to a test. It can have several roles, as a client in a container does.
//!
//! A new role needs its file here, a line in [`cast`] and, if experiments choose it, a field of
//! [`Declared`](crate::deployment::declared::Declared).

mod client;
pub(crate) mod container;
pub(crate) mod hosted;
pub(crate) mod scripted;
pub(crate) mod self_tested;
pub(crate) mod server;
pub(crate) mod tester;
mod watched;

use std::any::Any;
use std::sync::Arc;

use rumormill_core::Context;
use rumormill_kernel::linux::VolumeUpdate;
use rumormill_kernel::net::Packet;
use serde_json::Value;

use crate::machine::activation::Cause;
use crate::machine::job::{Job, JobEnd, Purpose};
use crate::{Config, Supervised, Timer};

/// The stream on which a program answers its role.
pub const STANDARD_OUTPUT: u8 = 1;

pub(crate) type Cx<'a> = Context<'a, Supervised>;

/// Returns the roles for one life of a host, in the order in which they are asked.
pub(crate) fn cast(config: &Config, number: u32) -> Vec<Box<dyn Role>> {
    let deployment = &config.deployment;
    let declared = deployment.declared(number);
    let mut roles: Vec<Box<dyn Role>> = vec![match &config.cluster {
        Some(cluster) => Arc::clone(cluster).role(number),
        None if deployment.code.is_some() => Box::new(hosted::Hosted::default()),
        None if let Some(client) = deployment.http_client(number, config.is_rehearsal) => client,
        None if declared.client => Box::new(client::Client::default()),
        None => Box::new(server::Server::default()),
    }];
    if deployment.judge_themselves() {
        roles.push(Box::new(self_tested::SelfTested));
    }
    if let Some(script) = config.script.get() {
        roles.push(Box::new(scripted::Restartable));
        if deployment.tester() == Some(number) {
            roles.push(Arc::clone(script).role());
        }
    } else if declared.has_tests() && deployment.own_tests.trial.is_some() && !config.is_rehearsal {
        roles.push(Box::new(tester::Tester::default()));
    }
    let is_watched = deployment.judge_themselves() || config.watches_health && declared.from_compose;
    if is_watched && declared.is_under_test() && !declared.may_die {
        roles.push(Box::new(watched::Watched::default()));
    }
    if let Some(container) = &declared.container {
        roles.push(Box::new(container::Contained::new(Arc::clone(container))));
    }
    roles
}

/// What the host does once a role has handled an event. A role cannot run the programs itself.
pub enum Next {
    /// Nothing.
    Rest,
    /// It passes on the [input](Role::take_input).
    Resume,
    /// It starts a command beside its own.
    Start(Job),
    /// It kills such commands.
    Kill(Purpose),
}

impl Next {
    pub(crate) fn into_cause(self) -> Option<Cause> {
        match self {
            Self::Rest | Self::Resume => None,
            Self::Start(job) => Some(Cause::Job(job)),
            Self::Kill(purpose) => Some(Cause::KillJobs(vec![purpose])),
        }
    }
}

/// One role of a host, for one life. A method that returns an `Option` leaves the matter to the next role with `None`.
/// An error fails the run, and continues the sentence after the host's name.
#[allow(unused_variables, reason = "the names document the arguments")]
pub trait Role: Any + Send + Sync {
    /// Whether the role says when the host is done. Otherwise it is as soon as it is ready.
    fn has_own_target(&self) -> bool {
        false
    }

    /// Whether the role goes on while the host is being stopped.
    fn outlives_stop(&self) -> bool {
        true
    }

    /// Returns the process id of the host's command, if that is the same at each start.
    fn fixed_pid(&self) -> Option<u32> {
        None
    }

    /// The host starts. No program has run yet.
    fn on_boot(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {}

    /// Its command is about to start.
    fn on_command_start(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, start: Start) {}

    /// The plan has a client's call for it, such as `{"f":"read"}`.
    fn on_call(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, id: u64, call: &Value) -> Option<Next> {
        None
    }

    /// A timer is due that some role has set.
    fn on_timer(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, timer: &Timer) -> Option<Next> {
        None
    }

    /// The role of another host has sent a [message](Supervised::message).
    fn on_message(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, line: &str) {}

    /// Returns whether a packet is for the role's own sockets, and not for the host's kernel.
    fn takes_packet(&mut self, cx: &Cx<'_>, from: u32, packet: &Packet) -> bool {
        false
    }

    /// The programs have nothing to do. Returns a command that is to start or to end now.
    fn step(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Option<Next> {
        None
    }

    /// Whether the faults are over, and the run must go on until the role has its verdict.
    fn is_recovering(&self) -> bool {
        false
    }

    /// The faults are over, and so is the time to recover from them.
    fn on_recovery_due(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {}

    /// The host's programs get their turn.
    fn on_wake(&mut self) {}

    /// Takes the text for the standard input of its command.
    fn take_input(&mut self) -> String {
        String::new()
    }

    /// Returns what has changed in shared volumes since the programs last ran.
    fn missed_updates(&self, config: &Config) -> Option<Vec<Arc<VolumeUpdate>>> {
        None
    }

    /// The programs have run. They have printed these lines, each to a stream, and made these updates.
    fn on_outcome(&mut self, host: &Supervised, cx: &Cx<'_>, lines: &[(u8, String)], updates: &[Arc<VolumeUpdate>]) {}

    /// Returns whether a line is meant for this role, and so is no part of the host's log.
    fn takes_line(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        false
    }

    /// A command has ended that some role has [started](Next::Start).
    fn on_job_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, purpose: Purpose, end: &JobEnd) {}

    /// A process has failed, which is about to fail the run.
    fn on_failure(&mut self, host: &Supervised, cx: &Cx<'_>, why: &str) {}

    /// Follows each turn after which the host has no process.
    fn judge_absence(&mut self, host: &Supervised, cx: &Cx<'_>) -> Result<(), &'static str> {
        Ok(())
    }

    /// The last process has just ended.
    fn on_command_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {}

    /// Follows that if nobody has asked it to end, and nothing will start it again.
    fn judge_final_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Result<(), &'static str> {
        Ok(())
    }
}

/// Why a host's command starts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// The host has booted.
    Boot,
    /// The host has waited for others, or has run its set-up.
    Delayed,
    /// The restart policy says so.
    Restart,
}
