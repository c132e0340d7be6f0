//! A host as the simulator sees it: a peer that forwards its inputs to its program's supervisor.

mod actions;
mod assertions;
mod birth;
mod config;
mod endings;
mod endpoints;
pub(crate) mod events;
pub(crate) mod http_client;
pub(crate) mod inspect;
mod launch;
pub(crate) mod log;
mod novelty;
mod recovery;
mod startup;
pub(crate) mod tail;
mod traffic;
mod turn;

use std::any::Any;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, Weak};

use rumormill_core::behaviour::Behaviour;
use rumormill_core::facts::{ClientCall, Complaint, Refusal};
use rumormill_core::plan::{Ending, Judgement, Timing};
use rumormill_core::{Context, Duration, Instant, Never, PeerId, Protocol, Rng};
use rumormill_kernel::driver::{Driver, Input};
use rumormill_kernel::net::Packet;
use rumormill_kernel::state::HostState;
use serde_json::Value;

use crate::deployment::HostSpec;
use crate::deployment::policy::Fate;
use crate::lock;
use crate::machine::Machine;
use crate::machine::activation::Cause;
use crate::machine::job::Action;
use crate::reuse::lives::Lives;
use crate::reuse::shared_start::Starting;
use crate::roles::{Next, Role, Start};
use events::{Body, Message, Timer};
use tail::Tail;

pub use assertions::Seen;
pub use config::Config;

/// The field of a call that says why the user's file could not draw it. Only a host can end a search, and a concrete
/// plan must end in the same way, so the mistake travels in the call.
const WORKLOAD_ERROR: &str = "workload_error";

/// A peer that is an unmodified program.
pub struct Supervised {
    pub(crate) number: u32,
    /// What it is to the test, once it has started.
    roles: Vec<Box<dyn Role>>,
    rng: Rng,
    driver: Driver,
    /// Where its machine is, once it has started.
    lives: Weak<Mutex<Lives>>,
    /// A hash of its system calls.
    calls: u64,
    /// Their number in this life.
    steps: u64,
    /// A loop that has begun before this step delays the end of the run.
    awaits_loops_before: u64,
    /// The uncommon [code](crate::code_coverage) that its latest turn has reached.
    reached: Vec<u64>,

    /// The timing of the run when its machine was last seeded.
    timing: Timing,
    /// The same for [`Script::seed`](crate::Script::seed).
    script_seed: u64,
    starting: Option<Starting>,
    /// Whether it is under test in a stress run, and its threads have yet to [interleave](Cause::Interleave).
    awaits_interleaving: bool,
    startup: startup::Startup,
    /// Whether its command has come to rest in this life.
    has_rested: bool,
    pub(crate) fate: Fate,
    /// The monotonic time at which the command was last started.
    pub(crate) started_at: Instant,
    /// The delay before that start.
    pub(crate) restart_delay: Duration,
    /// How long the command had run when it last ended, and how a process has last failed since that start.
    pub(crate) ran_for: Duration,
    pub(crate) last_exit: Option<String>,
    /// Whether the command has exited with 0 at some time in this life.
    pub(crate) has_ended_well: bool,
    /// Whether the others have started without it, since it is optional and has not got ready.
    pub(crate) is_left_out: bool,
    /// The ports at which other hosts can connect.
    pub(crate) ports: Vec<u16>,
    /// The time that it has to recover, once the faults have ended.
    pub(crate) calm: Option<Range<Instant>>,
    is_recovering: bool,
    /// Whether its processes are [frozen](rumormill_core::facts::health::FREEZE).
    is_frozen: bool,
    alarm: recovery::Alarm,
    commands: actions::Commands,
    /// See [`Supervised::end_rehearsal`].
    pub(crate) rehearsal: Option<Result<http_client::Rehearsed, String>>,
    /// See [`Supervised::end_script`].
    pub(crate) verdict: Option<Result<Judgement, Complaint>>,

    pub(crate) tail: Tail,
    assertions: assertions::Assertions,
    error: Option<Complaint>,
    /// Why its next activation ends the search.
    refusal: Option<String>,
}

/// Splits a call such as `#7 {"f":"read"}`.
fn parse_call(text: &str) -> Option<(u64, Value)> {
    let ClientCall { id, operation } = ClientCall::parse(text)?;
    let operation: Value = serde_json::from_str(operation).ok()?;
    operation["f"].is_string().then_some((id, operation))
}

impl Supervised {
    /// Creates the host with this number, before its start.
    #[must_use]
    pub fn new(number: u32, rng: Rng) -> Self {
        Self {
            number,
            rng,
            driver: Driver::default(),
            calls: 0,
            steps: 0,
            awaits_loops_before: 0,
            reached: Vec::new(),
            tail: Tail::default(),
            error: None,
            refusal: None,
            fate: Fate::default(),
            started_at: Instant::ZERO,
            restart_delay: Duration::ZERO,
            ran_for: Duration::ZERO,
            last_exit: None,
            has_ended_well: false,
            is_left_out: false,
            ports: Vec::new(),
            calm: None,
            is_recovering: false,
            is_frozen: false,
            alarm: Default::default(),
            timing: Timing::default(),
            script_seed: 0,
            starting: None,
            awaits_interleaving: false,
            startup: Default::default(),
            has_rested: false,
            commands: Default::default(),
            rehearsal: None,
            verdict: None,
            assertions: Default::default(),
            lives: Weak::new(),
            roles: Vec::new(),
        }
    }

    /// Returns its number, from 1.
    #[must_use]
    pub const fn number(&self) -> u32 {
        self.number
    }

    /// Calls a function with the host's machine, also after the host has failed or gone down.
    pub(crate) fn visit<T: Send + 'static>(
        &self,
        visit: impl FnOnce(&mut Machine) -> T + Send + 'static,
    ) -> Result<T, String> {
        lock(&*self.lives.upgrade().ok_or("has not started yet")?).visit(self.number, visit).map_err(Refusal::into_why)
    }

    /// Returns what the host has now. That does not change its run.
    ///
    /// # Errors
    /// When its processes cannot be restored.
    pub fn state(&self) -> Result<HostState, String> {
        if self.lives.strong_count() == 0 {
            return Ok(HostState::default());
        }
        self.visit(Machine::state).map_err(|why| format!("the host {why}"))
    }

    /// Says where its threads wait, such as `2 threads wait in read, 1 thread waits in accept`.
    #[must_use]
    pub fn waits(&self) -> Option<String> {
        let mut counts = BTreeMap::<String, usize>::new();
        for thread in self.state().ok()?.processes.into_iter().flat_map(|process| process.threads) {
            thread.call.into_iter().for_each(|call| *counts.entry(call).or_default() += 1);
        }
        let named = counts.iter().map(|(call, count)| {
            let threads = if *count == 1 { "1 thread waits".into() } else { format!("{count} threads wait") };
            // futex(2) is what locks, condition variables and joins are built on.
            let place = if call == "futex" { "for a lock or another thread".into() } else { format!("in {call}") };
            format!("{threads} {place}")
        });
        Some(Vec::from_iter(named).join(", ")).filter(|calls| !calls.is_empty())
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.error.is_some() || self.fate.has_failed
    }

    /// Returns how the host's programs have failed, if they have.
    #[must_use]
    pub fn complaint(&self) -> Option<Complaint> {
        self.error.clone()
    }

    pub(crate) fn spec<'a>(&self, config: &'a Config) -> &'a HostSpec {
        &config.hosts[self.number as usize - 1]
    }

    pub(crate) fn name<'a>(&self, config: &'a Config) -> &'a str {
        &self.spec(config).name
    }

    /// Whether the experiment accepts that its programs crash or end.
    pub fn may_die(&self, config: &Config) -> bool {
        self.spec(config).policy.may_die
    }

    /// Whether it has been a server at some time in the run.
    pub(crate) fn has_served(&self, config: &Config) -> bool {
        lock(&config.lives).has_served(self.number)
    }

    /// Wraps a line of JSON for the [role](Role::on_message) of another host. A trace shows its field `body`.
    pub fn message(&self, kind: String, line: String) -> Message {
        Message(Body::Json(kind, line), self.calls)
    }

    pub(crate) fn role<R: Role>(&self) -> Option<&R> {
        self.roles.iter().find_map(|role| <dyn Any>::downcast_ref(&**role))
    }

    pub(crate) fn role_mut<R: Role>(&mut self) -> Option<&mut R> {
        self.roles.iter_mut().find_map(|role| <dyn Any>::downcast_mut(&mut **role))
    }

    /// Asks one role after the other, until one has an answer.
    fn ask_roles<T>(&mut self, mut ask: impl FnMut(&mut dyn Role, &mut Self) -> Option<T>) -> Option<T> {
        let mut roles = std::mem::take(&mut self.roles);
        let answer = roles.iter_mut().find_map(|role| ask(&mut **role, self));
        assert!(self.roles.is_empty(), "a role does not boot its host");
        self.roles = roles;
        answer
    }

    fn tell_roles(&mut self, mut tell: impl FnMut(&mut dyn Role, &mut Self)) {
        self.ask_roles(|role, host| {
            tell(role, host);
            None::<()>
        });
    }

    fn proceed(&mut self, cx: &mut Context<'_, Self>, next: Next) {
        if !matches!(next, Next::Rest) {
            self.activate(cx, next.into_cause(), None);
        }
    }

    /// Passes a packet to the role that has its own sockets, or else to the kernel.
    fn receive(&mut self, cx: &mut Context<'_, Self>, from: u32, mut packet: Packet) {
        if self.is_behind_nat(cx.config) {
            packet.translate(false, false);
        }
        let is_taken = self.roles.iter_mut().any(|role| role.takes_packet(cx, from, &packet));
        self.run(cx, if is_taken { None } else { Some(Input::Packet(from, packet)) });
    }

    pub(crate) fn order(&mut self, cx: &mut Context<'_, Self>, order: String) {
        self.activate(cx, Some(Cause::Order(order)), None);
    }

    /// Tells the final reads that the host is a client, or the summary whether its program is still running.
    pub fn report_status(&self, cx: &mut Context<'_, Self>, note: &'static str) {
        if cx.situation().has(Behaviour::StatusNotes) {
            cx.publish(note, (!self.fate.has_ended).into(), format_args!("{}", self.name(cx.config)));
        }
    }
}

impl Protocol for Supervised {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = String;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.boot(cx, None);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, Message(body, _): Message) {
        match body {
            Body::Packet(packet) => self.receive(cx, from.0 as u32, packet),
            Body::Json(_, line) => {
                self.tell_roles(|role, host| role.on_message(host, cx, &line));
                self.run(cx, None);
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Kernel(time) => self.activate(cx, Some(Cause::Input(Input::Time)), Some(time)),
            Timer::Recovery(number) if number != self.alarm.number => {}
            Timer::Recovery(_) => {
                self.alarm.time = None;
                self.run(cx, None);
            }
            Timer::Node(_) => {
                let next = self.ask_roles(|role, host| role.on_timer(host, cx, &timer));
                self.proceed(cx, next.unwrap_or(Next::Resume));
            }
            Timer::Restart => {
                self.begin_command(cx, Start::Restart);
                self.activate(cx, Some(Cause::Restart(self.next_pid(cx))), None);
            }
            Timer::StopTimeout => self.run(cx, Some(Input::Kill)),
            Timer::Stopped => cx.halt("shut down by the plan"),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, text: String) {
        if let Some(Ok(action)) = Action::parse(&text) {
            return self.act(cx, action);
        }
        let call = parse_call(&text);
        if let Some(why) = call.as_ref().and_then(|(_, operation)| operation[WORKLOAD_ERROR].as_str()) {
            self.refuse(cx.config, format!("gets no call: {why}"));
        }
        let next = call.and_then(|(id, call)| self.ask_roles(|role, host| role.on_call(host, cx, id, &call)));
        match next {
            Some(next) => self.proceed(cx, next),
            None => cx.note("this host is not a client, and ignores calls"),
        }
    }

    /// Ends the processes while the machine is still up, so that their connections close and their files survive.
    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        // Docker thaws a container before it stops it. A kill leaves it no further step.
        if self.is_frozen && cx.situation().ending != Ending::Kill {
            self.act(cx, Action::SetFrozen(false));
        }
        self.roles.retain(|role| role.outlives_stop());
        self.fate.is_stopping = true;
        let has_command = self.startup.has_started_command() && !self.fate.has_ended;
        if cx.situation().ending == Ending::Kill || !cx.situation().has(Behaviour::OrderlyStops) || !has_command {
            self.set_has_left(cx.config, true);
            return self.run(cx, Some(Input::Kill));
        }
        self.run(cx, Some(Input::Terminate));
        if !self.fate.has_ended {
            cx.delay_stop();
            cx.set_timer(self.spec(cx.config).stop_timeout, Timer::StopTimeout);
        }
    }
}
