//! The code of a test as supervised hosts, inside another protocol: tokio's hosts, and asyncio's.
//!
//! All hosts run one command, which forks from a [template](crate::machine::template). It learns what to be from its first order,
//! and talks to that protocol through [requests](crate::machine::harness).
//!
//! Each life is a child of that fork in a new kernel. The command is the test's own executable, which stops before its
//! `main`, or a Python that has imported the libraries. Python's lock-step child then runs no host: it describes the
//! classes, and checks properties on the attributes that the hosts report.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{Context, PeerId, Protocol};
use rumormill_kernel::net::Packet;

use super::{Cx, Role};
use crate::machine::harness::REPORTS;
use crate::{Config, Message, Supervised, Timer};

/// The program of all hosts.
pub struct Code {
    /// The absolute path of an executable, and its arguments.
    pub command: Vec<String>,
    /// Variables besides those that every program gets.
    pub environment: BTreeMap<String, String>,
    /// The lines that it reads before it is [prepared](crate::Request::Prepared).
    pub greeting: String,
    /// Where a thread can lose its turn between two system calls.
    pub switch_points: Arc<[SwitchPoint]>,
    /// The CPU time after which a thread that makes no system call is in an endless loop.
    pub timeout: Duration,
    /// Where a user sets that.
    pub timeout_setting: &'static str,
}

/// An instruction that uses memory which other threads may share.
pub struct SwitchPoint {
    /// Its distance from the executable's entry point.
    pub offset: i64,
    /// The name of its function.
    pub function: Arc<str>,
    /// What a run must have to stop there, if an earlier release lacked this point.
    pub needs: Option<rumormill_core::behaviour::Behaviour>,
}

/// Why a hosted program runs.
pub enum Stimulus {
    /// Its host starts, and this is its first order.
    Start(String),
    /// The protocol has a line for it.
    Order(String),
    /// A packet has come from this peer.
    Packet(PeerId, Packet),
    /// One of its timers is due.
    Timer(Timer),
    /// Its host is killed or shut down.
    Stop,
}

/// What a hosted program has told its protocol in one activation.
pub struct Reaction {
    /// Its [reports](crate::Request::Report).
    pub reports: Vec<String>,
    /// How it has failed, starting with its host's name.
    pub error: Option<String>,
    /// Whether no process is left, and none will be started again.
    pub has_ended: bool,
}

#[derive(Default)]
pub(super) struct Hosted {
    /// What the program has reported in this activation.
    reports: Vec<String>,
}

impl Role for Hosted {
    fn has_own_target(&self) -> bool {
        true
    }

    fn takes_line(&mut self, _: &mut Supervised, _: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        if stream == REPORTS {
            self.reports.push(line.into());
        }
        stream == REPORTS
    }
}

impl Supervised {
    /// Activates the host as a part of the protocol `P`. `message` and `timer` wrap what comes back as a [`Stimulus`].
    pub fn react<P: Protocol>(
        &mut self,
        cx: &mut Context<'_, P>,
        config: &Config,
        stimulus: Stimulus,
        message: impl Fn(Packet) -> P::Message,
        timer: impl Fn(Timer) -> P::Timer,
    ) -> Reaction {
        let message = |inner: Message| message(inner.into_packet().expect("only nodes send anything else"));
        cx.embed_instance(config, "", message, timer, |cx| self.handle(cx, stimulus));
        let reports = self.role_mut::<Hosted>().map(|hosted| std::mem::take(&mut hosted.reports));
        Reaction {
            reports: reports.unwrap_or_default(),
            error: self.complaint().map(String::from),
            has_ended: self.fate.has_ended && !self.spec(config).policy.restarts(self.fate),
        }
    }

    fn handle(&mut self, cx: &mut Context<'_, Self>, stimulus: Stimulus) {
        match stimulus {
            Stimulus::Start(order) => self.boot(cx, Some(order)),
            Stimulus::Order(order) => self.order(cx, order),
            Stimulus::Packet(from, packet) => self.on_message(cx, from, packet.into()),
            Stimulus::Timer(timer) => self.on_timer(cx, timer),
            Stimulus::Stop => self.on_stop(cx),
        }
    }
}
