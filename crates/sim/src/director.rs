//! Turns the adaptive faults of a plan (nemesis, clients, roles and triggers) into concrete ones as the run proceeds.
//!
//! The director affects a run only by adding concrete faults (fixed time, fixed peers) to the timeline. Those faults
//! therefore reproduce the run without a director, and they are what gets recorded, shrunk and replayed.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::{Fault, FaultKind, Intercept, Messages, Peers, Servers, Timed, Trigger};
use rumormill_core::rng::mix;
use rumormill_core::trace::{COMPLETED, STOP_FAULTS};
use rumormill_core::{Rng, time::nanos};

mod aims;
mod answers;
mod campaign;
mod chains;
mod clients;
mod episodes;
mod final_reads;
mod ghosts;
mod goals;
mod nemesis;
mod outage;
mod quiet;
mod readiness;
mod schedulers;
mod sites;
mod survey;
mod swarm;
mod template;

pub(crate) use aims::{Aimed, Lone};
pub(crate) use campaign::Aim;
use clients::{ActiveClients, Ration};
use final_reads::ActiveFinalReads;
pub(crate) use ghosts::GhostCommand;
use nemesis::ActiveNemesis;
use quiet::Quiet;
pub(crate) use readiness::Readiness;
pub(crate) use survey::{Chosen, CrashPoint, Sample, Survey, Surveyed};
pub(crate) use swarm::Style;
use template::{Closing, Drivers, Template};

use crate::Settings;
use crate::shard::buffer::Observed;

/// The director's read-only view of the run.
pub(crate) trait RunView {
    fn is_up(&self, peer: u32) -> bool;
    /// Returns the number of these peers that are still up during a graceful stop.
    fn stopping(&self, peers: &mut dyn Iterator<Item = u32>) -> usize;
    /// Returns the texts of the requests so far, oldest first.
    fn requests(&self) -> Vec<&str>;
    /// Returns a time until which the timeline, churn or a graceful stop has work to do within the time limit.
    fn busy_until(&self, time: u64) -> u64;
    /// Returns whether a fault has not ended.
    fn has_active_faults(&self, time: u64) -> bool;
    /// Returns whether the timeline has no fault in a period that begins now.
    fn is_calm(&self, period: std::ops::Range<u64>) -> bool;
    /// Returns whether an event of this source is pending at the current `time`.
    fn is_pending(&self, time: u64, source: u32) -> bool;
    /// See [`Launch::operation`](rumormill_core::Launch::operation).
    fn operation(&self, rng: &mut Rng, id: u64) -> Option<String>;
    /// See [`Launch::think_time`](rumormill_core::Launch::think_time).
    fn think_time(&self) -> Option<std::time::Duration>;
}

/// An action that a peer has just performed.
#[derive(Clone, Copy, Hash)]
pub(crate) enum Signal<'a> {
    Wrote,
    /// The peer sent a message of this kind.
    Sent(Kinds),
    Entered(&'a str),
    Reached(&'a str),
}

/// A message's current kind, and its kind in earlier releases.
#[derive(Clone, Copy)]
pub(crate) struct Kinds {
    pub(crate) current: &'static str,
    pub(crate) former: &'static str,
}

/// Hashes only the former kind, so that splitting a message kind does not change the nemesis's choices.
impl std::hash::Hash for Kinds {
    fn hash<H: std::hash::Hasher>(&self, hasher: &mut H) {
        self.former.hash(hasher);
    }
}

#[derive(Clone, Copy)]
pub(crate) struct InFlight {
    pub(crate) from: u32,
    pub(crate) to: u32,
    pub(crate) kind: &'static str,
    pub(crate) arrives: u64,
}

impl InFlight {
    /// Returns a fault that intercepts only this message, provided that it is applied at the message's arrival time.
    pub(crate) fn intercept(self, action: Intercept) -> Fault {
        let messages = Messages { from: one(self.from), to: one(self.to), kind: Some(self.kind.into()) };
        Fault::Intercept { messages, action }
    }
}

pub(crate) fn one(peer: u32) -> Peers {
    Peers::Numbers(vec![peer])
}

/// Concrete faults and their times, in the order in which they were chosen.
pub(crate) type Decided = Vec<(u64, Fault)>;

#[derive(Clone)]
pub(crate) struct Director {
    seed: u64,
    peers: u32,
    has_sessions: bool,
    servers: Option<Servers>,
    /// The rest of the plan, until the hosts are ready.
    readiness: Option<Readiness>,
    /// The seed and the style of the latest reseeding. Delayed generators begin with these.
    reseeding: (u64, Style),
    /// The end of the plan's shared start, if it has one.
    shared_until: Option<u64>,
    /// Faults that name a role, with their times.
    role_faults: Vec<(u64, Fault)>,
    triggers: Vec<Armed>,
    nemeses: Vec<ActiveNemesis>,
    /// Set by a search that wants to know the run's crash points.
    pub(crate) survey: Option<Survey>,
    /// Those at which this run has yet to strike, with the next one last.
    chosen: Vec<Chosen>,
    clients: Vec<ActiveClients>,
    ration: Option<Ration>,
    template: Option<Template>,
    drivers: Option<Drivers>,
    quiet: Quiet,
    final_reads: Option<ActiveFinalReads>,
    next_operation: u64,
    /// The states that each peer is in.
    roles: BTreeMap<u32, Vec<String>>,
    /// The (peer, time) at which [`Trigger::BeforeSend`] last fired. Messages that the peer sends then are dropped.
    muted: (u32, u64),
    /// The role-targeted faults that matched no peer, and the triggers that the final reads have disarmed.
    missed: Vec<Timed>,
    /// Faults that have not been added to the timeline yet.
    pub(crate) decided: Decided,
    /// Like `decided`, for the calls of the final reads and their end. A concrete plan leaves them out.
    pub(crate) finals: Decided,
    /// The id and text of each client call in `decided` and `finals`.
    pub(crate) calls: Vec<(u64, String)>,
    /// Why the run cannot continue.
    pub(crate) failure: Option<String>,
}

/// A [`Fault::When`] that has not fired.
#[derive(Clone)]
struct Armed {
    from: u64,
    trigger: Trigger,
    peers: Peers,
    nth: u32,
    remaining: u32,
    faults: Vec<Timed>,
}

impl Armed {
    fn entry(&self) -> Timed {
        let Self { from, trigger, peers, nth, faults, .. } = self.clone();
        Timed { at: Duration::from_nanos(from), fault: Fault::When { trigger, peers, nth, faults } }
    }
}

impl Director {
    pub(crate) fn new(
        settings: &Settings,
        faults: &[&Timed],
        mut readiness: Option<Readiness>,
        has_sessions: bool,
        servers: Option<Servers>,
    ) -> Self {
        let Settings { seed, peers, ref plan, .. } = *settings;
        let template = servers.as_ref().and_then(|servers| Some(Template::choose(servers.commands.as_ref()?, seed)));
        if let Some(readiness) = &mut readiness {
            readiness.awaits_setup = servers.as_ref().is_some_and(|servers| servers.awaits_setup);
            readiness.first = template.as_ref().and_then(Template::first);
        }
        let mut director = Self {
            seed,
            peers,
            has_sessions,
            servers,
            readiness,
            reseeding: (seed, Style::Independent),
            shared_until: plan.shared_start(seed).map(|start| start.until),
            role_faults: Vec::new(),
            triggers: Vec::new(),
            nemeses: Vec::new(),
            survey: None,
            chosen: Vec::new(),
            clients: Vec::new(),
            ration: None,
            template,
            drivers: None,
            quiet: Quiet::default(),
            final_reads: None,
            next_operation: 1,
            roles: BTreeMap::new(),
            muted: (0, 0),
            missed: Vec::new(),
            decided: Vec::new(),
            finals: Vec::new(),
            calls: Vec::new(),
            failure: None,
        };
        for &timed in faults {
            if let Fault::FinalReads(reads) = timed.fault.clone() {
                let from = nanos(timed.at).max(1);
                let closing = director.template.clone().map(|template| Closing::new(template, nanos(reads.within)));
                let mut reads = ActiveFinalReads::new(reads, from, plan.is_adaptive(), seed, peers);
                reads.declared.extend(director.servers.iter().flat_map(|servers| servers.final_calls.clone()));
                reads.hosts = director.has_servers().then_some(peers as usize);
                reads.closing = closing;
                director.final_reads = Some(reads);
            } else {
                director.add(timed.clone());
            }
        }
        director.reseed(seed, 1, None);
        director
    }

    fn add(&mut self, Timed { at, fault }: Timed) {
        let Self { seed, peers, has_sessions, .. } = *self;
        // A planned fault at time zero applies before peers boot. Generated faults cannot, so they start at 1 ns.
        let from = nanos(at).max(1);
        match fault {
            Fault::Nemesis(mut nemesis) => {
                nemesis.kinds.retain(|&kind| !has_sessions || kind != FaultKind::Duplicate);
                let mut nemesis = ActiveNemesis::new(nemesis, nanos(at), seed, peers, has_sessions);
                nemesis.suspend(from, self.quiet.until);
                self.nemeses.push(nemesis.aiming(self.servers.as_ref().map(|servers| servers.hazards), seed));
            }
            Fault::Clients(clients) if let Some(template) = &self.template => {
                self.drivers = Some(Drivers::new(template, &clients, from));
            }
            Fault::Clients(clients) => {
                self.decided.push((nanos(at + clients.duration + clients.timeout), Fault::Wait));
                self.clients.push(ActiveClients::new(&clients, from, seed, peers, self.servers.is_some()));
            }
            Fault::When { trigger, peers, nth, faults } => {
                self.triggers.push(Armed { from: nanos(at), trigger, peers, nth, remaining: nth, faults });
            }
            fault if fault.is_adaptive() => self.role_faults.push((from, fault)),
            fault => self.decided.push((from, fault)),
        }
    }

    /// Lets the plan go on as if the last host had become ready at this time, unless it already does.
    pub(crate) fn release(&mut self, time: u64) {
        let Some(readiness) = self.readiness.take() else { return };
        let delay = readiness.delay(time);
        self.failure = readiness.overrun(delay);
        self.shared_until = self.shared_until.map(|until| readiness.shared_until(until, delay));
        self.final_reads.iter_mut().for_each(|final_reads| final_reads.postpone(nanos(delay), time + 1));
        readiness.delayed_by(delay).for_each(|timed| self.add(timed));
        let (seed, style) = self.reseeding;
        self.reseed(seed, time + 1, None);
        self.start_style(time + 1, style);
    }

    /// Returns the end of the shared start, which lasts at least until the hosts are ready.
    pub(crate) fn shared_until(&self) -> Option<u64> {
        self.shared_until.map(|until| if self.readiness.is_some() { u64::MAX } else { until })
    }

    /// Returns the entries that wait for the hosts.
    pub(crate) fn held(&self) -> &[Timed] {
        self.readiness.as_ref().map_or(&[], Readiness::held)
    }

    /// Reseeds all random decisions from `time` on. If given, the nemesis's first faults favor the peer `focus`.
    pub(crate) fn reseed(&mut self, seed: u64, time: u64, focus: Option<u32>) {
        self.reseeding = (seed, Style::Independent);
        let mut streams = Rng::new(mix(seed ^ 0x6e65_6d65_7369_7321));
        self.nemeses.iter_mut().for_each(|nemesis| nemesis.reseed(streams.next_u64(), time, focus));
        self.clients.iter_mut().for_each(|clients| clients.reseed(streams.next_u64(), time));
        self.drivers.iter_mut().for_each(|drivers| drivers.reseed(streams.next_u64(), time));
    }

    /// Makes every nemesis inject faults of this style until it is reseeded.
    pub(crate) fn start_style(&mut self, time: u64, style: Style) {
        self.reseeding.1 = style;
        for nemesis in &mut self.nemeses {
            match style {
                Style::Independent => {}
                Style::Episodes => nemesis.start_episodes(time),
                Style::Schism => nemesis.start_schism(time),
                Style::Lone(lone) => nemesis.start_lone(lone),
            }
        }
    }

    /// Returns those that some nemesis allows.
    pub(crate) fn lone_faults(&self) -> Vec<Lone> {
        Lone::ALL.into_iter().filter(|lone| self.nemeses.iter().any(|nemesis| nemesis.allows(*lone))).collect()
    }

    /// Makes every nemesis heal at `time` at the latest.
    pub(crate) fn heal_by(&mut self, time: u64) {
        self.nemeses.iter_mut().for_each(|nemesis| nemesis.heal_by(time));
    }

    /// Returns the interval from the first nemesis's start to the last one's end.
    pub(crate) fn fault_window(&self) -> Option<std::ops::Range<u64>> {
        self.nemeses.iter().map(ActiveNemesis::window).reduce(|a, b| a.start.min(b.start)..a.end.max(b.end))
    }

    /// Whether hosts are starting, or a nemesis or the final reads are active, in which case the run must not complete.
    pub(crate) fn is_busy(&self) -> bool {
        self.readiness.is_some()
            || self.nemeses.iter().any(ActiveNemesis::is_busy)
            || self.final_reads.iter().any(|it| it.due().is_some())
    }

    /// Whether the final reads have ended without an answer.
    pub(crate) fn has_given_up(&self) -> bool {
        self.final_reads.as_ref().is_some_and(ActiveFinalReads::has_given_up)
    }

    pub(crate) fn has_template(&self) -> bool {
        self.template.is_some()
    }

    pub(crate) fn has_servers(&self) -> bool {
        self.servers.is_some()
    }

    /// Returns the name of a template's closing command, if that has not ended in time.
    pub(crate) fn unfinished_command(&self) -> Option<&str> {
        self.final_reads.as_ref()?.closing.as_ref()?.unfinished()
    }

    /// Returns the next time at which [`Director::wake`] has work to do.
    pub(crate) fn due(&self) -> Option<u64> {
        let other = match &self.readiness {
            Some(readiness) => readiness.deadline,
            None => self.final_reads.as_ref().and_then(ActiveFinalReads::due),
        };
        self.adaptive_due().chain(other).chain(self.quiet.due).min()
    }

    /// Returns the next time of each generator and aimed fault.
    fn adaptive_due(&self) -> impl Iterator<Item = u64> {
        let generators = self.nemeses.iter().map(ActiveNemesis::due).chain(self.clients.iter().map(ActiveClients::due));
        let generators = generators.chain(self.drivers.iter().map(Drivers::due));
        generators.flatten().chain(self.role_faults.iter().map(|(at, _)| *at))
    }

    /// Generates all faults and client calls that are due.
    pub(crate) fn wake(&mut self, time: u64, run_view: &dyn RunView) {
        for (at, aimed) in self.role_faults.extract_if(.., |(at, _)| *at <= time) {
            let (mut fault, mut is_hit) = (aimed.clone(), true);
            for peers in fault.peers_mut() {
                if let Peers::Role(role) = peers {
                    let has_role =
                        |(peer, states): &(&u32, &Vec<String>)| run_view.is_up(**peer) && states.contains(role);
                    let numbers: Vec<u32> = self.roles.iter().filter(has_role).map(|(&peer, _)| peer).collect();
                    is_hit &= !numbers.is_empty();
                    *peers = Peers::Numbers(numbers);
                }
            }
            if is_hit {
                self.decided.push((time, fault));
            } else {
                self.missed.push(Timed { at: Duration::from_nanos(at), fault: aimed });
            }
        }
        self.quiet.wake(time, run_view, &mut self.finals);
        self.suspend_nemeses(time);
        self.nemeses.iter_mut().for_each(|nemesis| nemesis.wake(time, run_view, &mut self.decided));
        for burst in self.nemeses.iter_mut().flat_map(|nemesis| nemesis.bursts.drain(..)) {
            self.clients.iter_mut().for_each(|clients| clients.hurry(time, burst));
        }
        self.ration = self.nemeses.iter_mut().find_map(|nemesis| nemesis.ration.take()).or(self.ration.take());
        let mut call = |peer, rng: &mut Rng| {
            let id = self.next_operation;
            let mut draw = || run_view.operation(rng, id);
            let text = match &mut self.ration {
                Some(ration) => ration.draw(time, draw)?,
                None => draw()?,
            };
            self.next_operation += 1;
            self.calls.push((id, text.clone()));
            self.decided.push((time, Fault::Request { peers: one(peer), text }));
            Some(id)
        };
        for clients in &mut self.clients {
            if clients.wake(time, run_view, &mut call).is_none() {
                self.failure =
                    Some("the plan has clients, but the protocol does not implement Launch::operation".into());
            }
        }
        if let Some(command) = self.drivers.as_mut().and_then(|it| it.wake(time, run_view, self.next_operation)) {
            self.decided.push((time, template::call(&command, self.next_operation)));
            self.next_operation += 1;
        }
        match &mut self.readiness {
            Some(readiness) => self.failure = self.failure.take().or(readiness.expire(time)),
            None => self.wake_final_reads(time, run_view),
        }
    }

    fn suspend_nemeses(&mut self, time: u64) {
        self.nemeses.iter_mut().for_each(|nemesis| nemesis.suspend(time, self.quiet.until));
    }

    fn wake_final_reads(&mut self, time: u64, run_view: &dyn RunView) {
        let window_end = self.fault_window().map(|window| window.end);
        let decided = self.decided.iter().map(|(at, _)| *at);
        let others_end = self.adaptive_due().chain(window_end).chain(decided).max();
        let Some(final_reads) = &mut self.final_reads else { return };
        let output = final_reads.wake(time, others_end, run_view);
        if let Some(entry) = output.begins {
            // No fault may follow the final reads, or a concrete plan could not repeat them.
            self.missed.extend(self.triggers.drain(..).map(|armed| armed.entry()));
            self.decided.push((time, entry));
        }
        self.finals.extend(output.entries.into_iter().map(|entry| (time, entry)));
        self.calls.extend(output.calls);
        self.failure = self.failure.take().or(output.failure);
    }

    /// Records that a fault or a recovery has been applied. One that affects only some messages `is_minor`.
    pub(crate) fn disturbed(&mut self, time: u64, is_minor: bool) {
        self.final_reads.iter_mut().for_each(|final_reads| final_reads.disturbed(time, is_minor));
    }

    /// Records that a peer has left a state, or all states for `None`.
    pub(crate) fn exited(&mut self, peer: u32, state: Option<&str>) {
        if let Some(states) = self.roles.get_mut(&peer) {
            states.retain(|known| state.is_some_and(|state| state != known));
        }
    }

    /// Returns whether [`Director::noted`] can react to a note of this name.
    pub(crate) fn watches_note(&self, name: &str) -> bool {
        matches!(name, COMPLETED | STOP_FAULTS) || self.final_reads.is_some() || self.readiness.is_some()
    }

    /// Reacts to a note, such as the reply to a call.
    pub(crate) fn noted(&mut self, time: u64, peer: u32, note: &Observed) {
        if note.name == COMPLETED {
            self.clients.iter_mut().for_each(|clients| clients.completed(time, note.value));
        } else if note.name == STOP_FAULTS && self.servers.is_some() {
            self.quiet.ask(time, peer, note.value);
            self.suspend_nemeses(time);
        }
        self.drivers.iter_mut().for_each(|drivers| drivers.noted(time, peer, note));
        self.final_reads.iter_mut().for_each(|final_reads| final_reads.noted(time, peer, note));
        if self.readiness.as_mut().is_some_and(|readiness| readiness.noted(time, peer, note, &mut self.finals)) {
            self.release(time);
        }
    }

    /// Returns whether [`Director::signal`] can react to a sent message at this time.
    pub(crate) fn watches_sends(&self, time: u64) -> bool {
        !self.triggers.is_empty() || self.muted.1 == time || self.nemeses.iter().any(|it| it.watches_signals(time))
    }

    /// Reacts to a peer's action. `flight` is the message that the peer sent, unless it is already lost.
    pub(crate) fn signal(&mut self, time: u64, peer: u32, signal: Signal<'_>, flight: Option<InFlight>) {
        if let Signal::Entered(state) = signal {
            self.exited(peer, Some(state));
            self.roles.entry(peer).or_default().push(state.into());
        }
        if !self.triggers.is_empty() {
            self.fire(time, peer, signal);
        }
        if let Some(flight) = flight.filter(|_| self.muted == (peer, time)) {
            self.decided.push((flight.arrives, flight.intercept(Intercept::DropNext)));
        }
        self.nemeses.iter_mut().for_each(|nemesis| nemesis.signal(time, peer, signal, flight, &mut self.decided));
    }

    fn fire(&mut self, time: u64, peer: u32, signal: Signal<'_>) {
        let fires = |armed: &mut Armed| {
            let matches = match (&armed.trigger, signal) {
                (Trigger::AfterWrite, Signal::Wrote) | (Trigger::BeforeSend(None), Signal::Sent(_)) => true,
                (Trigger::BeforeSend(Some(wanted)), Signal::Sent(kinds)) => {
                    wanted == kinds.current || wanted == kinds.former
                }
                (Trigger::Entered(wanted), Signal::Entered(name))
                | (Trigger::Reached(wanted), Signal::Reached(name)) => wanted == name,
                _ => false,
            };
            let counts = || match &armed.peers {
                Peers::All => true,
                Peers::Role(role) => self.roles.get(&peer).is_some_and(|states| states.contains(role)),
                peers => peers.resolve(self.seed, self.peers).contains(&peer),
            };
            armed.remaining -= u32::from(matches && time >= armed.from && counts());
            armed.remaining == 0
        };
        for armed in self.triggers.extract_if(.., fires) {
            if let Signal::Sent(_) = signal {
                self.muted = (peer, time);
            }
            for Timed { at, mut fault } in armed.faults {
                let triggering = fault.peers_mut().into_iter().filter(|peers| **peers == Peers::Triggering);
                triggering.for_each(|peers| *peers = one(peer));
                let list = if fault.is_adaptive() { &mut self.role_faults } else { &mut self.decided };
                list.push((time + 1 + nanos(at), fault));
            }
        }
    }

    /// Returns whether a nemesis makes this fault point fire. The answer depends on nothing that the run changes.
    pub(crate) fn fires(&self, time: u64, peer: u32, point: &str) -> bool {
        self.nemeses.iter().any(|nemesis| nemesis.fires(time, peer, point))
    }

    /// Takes the nemeses' new instructions about ghosts.
    pub(crate) fn take_ghost_commands(&mut self) -> impl Iterator<Item = GhostCommand> {
        self.nemeses.iter_mut().flat_map(ActiveNemesis::take_ghost_commands)
    }

    /// Returns the entries that are not on the timeline yet, such as the nemeses' recoveries.
    pub(crate) fn outstanding(&self) -> impl Iterator<Item = Timed> {
        let faults = self.decided.iter().cloned().chain(self.nemeses.iter().flat_map(ActiveNemesis::outstanding));
        faults.map(|(at, fault)| Timed { at: Duration::from_nanos(at), fault })
    }

    /// Returns the final reads if they have not begun, at their earliest time.
    pub(crate) fn outstanding_final_reads(&self) -> Option<Timed> {
        let (at, fault) = self.final_reads.as_ref()?.outstanding()?;
        Some(Timed { at: Duration::from_nanos(at), fault })
    }

    /// Returns the role-targeted and triggered faults that have not been applied.
    pub(crate) fn unapplied(&self) -> impl Iterator<Item = Timed> {
        let aimed = self.role_faults.iter().map(|(at, it)| Timed { at: Duration::from_nanos(*at), fault: it.clone() });
        self.missed.iter().cloned().chain(aimed).chain(self.triggers.iter().map(Armed::entry))
    }
}

fn pick<T: Copy, const N: usize>(rng: &mut Rng, options: [T; N]) -> T {
    options[rng.below(N as u64) as usize]
}

/// Samples a log-uniform duration between `low` and `high`.
pub(crate) fn log_uniform(rng: &mut Rng, low: u64, high: u64) -> u64 {
    let (low, high) = (low.max(1) as f64, high.max(1) as f64);
    (low * libm::pow(high / low, rng.unit())) as u64
}
