//! Turns the adaptive faults of a plan (nemesis, clients, roles and triggers) into concrete ones as the run proceeds.
//!
//! The director affects a run only by adding concrete faults (fixed time, fixed peers) to the timeline. Those faults
//! therefore reproduce the run without a director, and they are what gets recorded, shrunk and replayed.
//!
//! The plain run of a protocol's seed draws its faults only from a `swarm` configuration, so improvements of the search
//! leave its digest unchanged. Branches, and all runs of servers, draw theirs from `choices`. `readiness` holds back
//! the plan until the hosts are ready. `final_reads` works on the texts of calls, so it serves every workload.
//! `template` turns a test template into calls.
//!
//! # Glossary
//!
//! | Word | Meaning |
//! |-|-|
//! | entry | An item of a plan with its time: a fault, a recovery, a call or a wait. |
//! | generator | An entry that produces others: a nemesis, clients, or the drivers of a template. |
//! | signal | An action of a peer: it writes, sends, enters a state or reaches a named point. |
//! | site, visit | A place in a server's execution, such as "before the sync of this file", and one arrival there. |
//! | strike | A fault that hits a server during a visit. |
//! | [turn](Turn) | A branch point: the moment from which a run draws its faults and calls from a new seed. |
//! | [lead](Turn::lead) | The family of the first fault after a turn. |
//! | choice | A fault with its trigger, its targets and its duration, which is drawn after a turn. |
//! | [cue](Cue) | An event by which an entry can be timed, such as the reply to a call. |
//! | [tie](Tie) | The time of an entry relative to a cue: "2 ms after the reply to #61". |

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::behaviour::Behaviour;
use rumormill_core::dynamic::{Dynamic, Hosted};
use rumormill_core::facts::Complaint;
use rumormill_core::plan::{Fault, FaultKind, FinalReads, Peers, Plan, Servers, Timed};
use rumormill_core::time::nanos;

use crate::Settings;
use crate::engine::{CheckedEngine, Engine};
use crate::event::{Layout, Simulable};
use crate::faults::ScheduledFault;
use crate::steering::{Decided, MovedWait, RunView, one};
use clients::ActiveClients;
use final_reads::ActiveFinalReads;
use nemesis::ActiveNemesis;
use quiet::Quiet;
use readiness::Readiness;
use recovery::Recovery;
use template::{Closing, Drivers, Template};
use when::ArmedTrigger;

mod answers;
mod choices;
mod clients;
mod deferred;
mod final_reads;
mod goals;
mod nemesis;
mod quiet;
mod readiness;
mod recovery;
mod steer;
mod survey;
mod swarm;
mod template;
mod ties;
mod turns;
mod when;

pub use choices::Family;
pub use survey::{Sample, Survey};
pub use ties::{Cue, Follower, Heard, Pending, Tie};
pub use turns::{Style, Turn};

/// The adaptive entries of one run's plan, and what they have decided so far.
#[derive(Clone)]
pub struct Director {
    seed: u64,
    peers: u32,
    /// Whether messages travel in sessions, which keep their order.
    has_sessions: bool,
    /// The servers under test. `None` for a protocol.
    servers: Option<Servers>,
    /// Whether it is a [stress run](rumormill_core::plan::Stress).
    is_stress: bool,
    /// The rest of the plan, until the hosts are ready.
    readiness: Option<Readiness>,
    /// The latest turn. It is taken again when the hosts are ready, for the generators that have waited for them.
    last_turn: Turn,
    /// A turn that waits for its visit.
    next_turn: Option<Turn>,
    /// The end of the plan's shared start, if it has one.
    shared_until: Option<u64>,
    /// Faults that name a role, with their times.
    role_faults: Vec<(u64, Fault)>,
    triggers: Vec<ArmedTrigger>,
    nemeses: Vec<ActiveNemesis>,
    /// The visits of sites, if a search wants to go back to them.
    pub survey: Option<Survey>,
    clients: Vec<ActiveClients>,
    /// The waits for the clients that a branch has brought forward.
    earlier_waits: Vec<MovedWait>,
    /// Whether a branch may still end the calls early. A plan with fixed faults may need all calls to show a recovery.
    may_end_calls: bool,
    template: Option<Template>,
    drivers: Option<Drivers>,
    quiet: Quiet,
    final_reads: Option<ActiveFinalReads>,
    /// The cues so far, if [`Director::listen`] has asked for them.
    cue_log: Option<CueLog>,
    /// The entries that this run times by their cues, if [`Director::follow`] has given it some.
    follower: Option<Follower>,
    /// The id of the next client call.
    next_operation: u64,
    /// The states that each peer is in.
    roles: BTreeMap<u32, Vec<String>>,
    /// The last activation in which a trigger has fired before a send.
    muted: Muted,
    /// The role-targeted faults that matched no peer, and the triggers that the final reads have disarmed.
    missed: Vec<Timed>,
    /// Faults that have not been added to the timeline yet.
    decided: Decided,
    /// Like `decided`, for the calls of the final reads and their end. A concrete plan leaves them out.
    finals: Decided,
    /// The id and text of each client call in `decided` and `finals`.
    calls: Vec<(u64, String)>,
    /// Why the run cannot continue.
    failure: Option<Complaint>,
}

/// A recording of a run's cues.
#[derive(Clone)]
struct CueLog {
    cues: Heard,
    /// The time at which the recording ends.
    until: u64,
}

/// A peer and an instant. All messages that the peer sends at that instant are dropped.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Muted {
    peer: u32,
    time: u64,
}

/// Returns the victims of a nemesis in a run of a Compose file. Every third seed keeps `all`, and the other seeds
/// rotate through single victims.
///
/// If all services restart, the run cannot show that one of them never reconnects to another.
fn victims_of_seed(all: &Peers, seed: u64, peers: u32) -> Peers {
    let numbers = all.resolve(seed, peers);
    if seed.is_multiple_of(3) || numbers.is_empty() {
        return all.clone();
    }
    let single_victim_seeds = seed - seed / 3;
    one(numbers[(single_victim_seeds % numbers.len() as u64) as usize])
}

/// Creates a run at time zero, with a director if its plan needs one. The settings must be valid.
pub(crate) fn start<P: Simulable, F: Layout<P>>(config: P::Config, settings: Settings) -> Engine<P, F> {
    let mut engine = Engine::<P, F>::without_plan(config, settings);
    let Engine { settings, shards, .. } = &mut engine;
    let mut schedule = settings.plan.schedule();
    let readiness = Readiness::take_from(&mut schedule, settings);
    let mut adaptive = Vec::new();
    let mut timeline = Vec::new();
    for timed in schedule {
        if timed.fault.needs_director() {
            adaptive.push(timed);
        } else {
            let scheduled = ScheduledFault::new(nanos(timed.at), timed.fault.clone(), settings.seed, settings.peers);
            timeline.push(Arc::new(scheduled));
        }
    }
    for shard in shards.iter_mut() {
        shard.plan(&timeline);
    }
    if !adaptive.is_empty() || readiness.is_some() {
        let [shard] = &mut shards[..] else { panic!("a run with a director has one shard") };
        let servers = P::tested_servers(&shard.config);
        let director = Director::new(settings, &adaptive, readiness, shard.sessions.is_some(), servers);
        shard.director = Some(Box::new(director));
        // The empty call schedules the director's first decisions and its first wake-up.
        shard.direct(|_, _| {});
    }
    engine
}

impl Director {
    /// Returns the director of a run, if it has one.
    pub fn of(run: &CheckedEngine) -> Option<&Self> {
        <dyn Any>::downcast_ref(run.shards[0].director.as_deref()?)
    }

    /// Changes the director of a run, if it has one, and schedules what follows from that.
    pub fn instruct<T>(run: &mut CheckedEngine, change: impl FnOnce(&mut Self) -> T) -> Option<T> {
        let mut result = None;
        run.shards[0].direct(|director, _| result = <dyn Any>::downcast_mut(director).map(change));
        result
    }

    /// Like [`Director::instruct`], for a run that has not begun, and that gets a director if it has none.
    fn install(run: &mut CheckedEngine, change: impl FnOnce(&mut Self)) {
        let shard = &mut run.shards[0];
        if shard.director.is_none() {
            let servers = <Dynamic as Hosted>::tested_servers(&shard.config);
            shard.director = Some(Box::new(Self::new(&run.settings, &[], None, shard.sessions.is_some(), servers)));
        }
        Self::instruct(run, change);
    }

    /// Makes a new run record its cues, up to the last entry of its plan.
    pub fn listen(run: &mut CheckedEngine, settings: &Settings) {
        let entries = settings.plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding());
        let until = entries.map(|timed| nanos(timed.at)).max().unwrap_or(0);
        Self::install(run, |director| director.cue_log = Some(CueLog { cues: Vec::new(), until }));
    }

    /// Ends the recording that [`Director::listen`] has begun, and returns its cues.
    pub fn take_heard(run: &mut CheckedEngine) -> Heard {
        match Self::instruct(run, |director| director.cue_log.take()) {
            Some(Some(log)) => log.cues,
            _ => Vec::new(),
        }
    }

    /// Gives a new run entries that are timed by their cues. The final reads wait for the last of them.
    pub fn follow(run: &mut CheckedEngine, follower: Follower) {
        Self::install(run, |director| {
            director.follower = Some(follower);
            if let Some(final_reads) = &mut director.final_reads {
                final_reads.is_postponed = true;
            }
        });
    }

    /// Whether an entry from [`Director::follow`] is tied to a cue for which this run has had no similar event.
    pub fn misses_cues(run: &CheckedEngine) -> bool {
        let Some(director) = Self::of(run) else { return false };
        director.follower.as_ref().is_some_and(Follower::misses_cues)
    }

    /// Whether the log or the follower has a use for a cue at this time.
    fn wants_cues(&self, time: u64) -> bool {
        self.cue_log.as_ref().is_some_and(|log| time <= log.until)
            || self.follower.as_ref().is_some_and(|follower| follower.due().is_some() || follower.misses_cues())
    }

    /// Passes a cue to the follower and the log. Cues allocate, so callers first ask [`Director::wants_cues`].
    fn on_cue(&mut self, time: u64, cue: Cue) {
        if let Some(follower) = &mut self.follower {
            follower.on_cue(time, &cue);
        }
        if let Some(log) = &mut self.cue_log {
            log.cues.push((time, cue));
        }
    }

    /// Returns the follower, unless the plan still waits for its hosts.
    fn active_follower(&self) -> Option<&Follower> {
        if self.readiness.is_some() { None } else { self.follower.as_ref() }
    }

    /// Creates a director for the adaptive entries `faults`.
    fn new(
        settings: &Settings,
        faults: &[&Timed],
        mut readiness: Option<Readiness>,
        has_sessions: bool,
        servers: Option<Servers>,
    ) -> Self {
        let Settings { seed, peers, ref plan, .. } = *settings;
        let commands = servers.as_ref().and_then(|servers| servers.commands.as_ref());
        let template = commands.map(|commands| Template::choose(commands, seed));
        if let Some(readiness) = &mut readiness
            && let Some(servers) = &servers
        {
            readiness.awaits_setup = servers.awaits_setup;
            readiness.is_compose_file = servers.is_compose_file;
            readiness.first_command = template.as_ref().and_then(Template::first_command);
        }
        let mut director = Self {
            seed,
            peers,
            has_sessions,
            is_stress: plan.situation(seed).is_stress,
            servers,
            readiness,
            last_turn: Turn::default(),
            next_turn: None,
            shared_until: plan.shared_start(seed).map(|start| start.until),
            role_faults: Vec::new(),
            triggers: Vec::new(),
            nemeses: Vec::new(),
            survey: None,
            clients: Vec::new(),
            earlier_waits: Vec::new(),
            may_end_calls: !plan.faults.iter().any(|timed| timed.fault.is_explicit()),
            template,
            drivers: None,
            quiet: Quiet::default(),
            final_reads: None,
            cue_log: None,
            follower: None,
            next_operation: 1,
            roles: BTreeMap::new(),
            muted: Muted::default(),
            missed: Vec::new(),
            decided: Vec::new(),
            finals: Vec::new(),
            calls: Vec::new(),
            failure: None,
        };
        for &timed in faults {
            if let Fault::FinalReads(reads) = &timed.fault {
                director.add_final_reads(nanos(timed.at).max(1), reads, plan);
            } else {
                director.add(timed.clone());
            }
        }
        director.take_turn(&Turn { seed, ..Turn::default() });
        director
    }

    /// Adds the plan's final reads, which begin no earlier than `from`.
    fn add_final_reads(&mut self, from: u64, reads: &FinalReads, plan: &Plan) {
        let mut active = ActiveFinalReads::new(reads.clone(), from, plan.is_adaptive(), self.seed, self.peers);
        active.convergence = plan.convergence();
        if let Some(template) = &self.template {
            active.closing = Some(Closing::new(template.clone(), nanos(reads.within)));
        }
        if let Some(servers) = &self.servers {
            active.declared.extend(servers.final_calls.iter().cloned());
            active.hosts = Some(self.peers as usize);
            let watches_health =
                servers.watches_health && plan.situation(self.seed).has(Behaviour::ContinualHealthChecks);
            if active.closing.is_some() || watches_health {
                active.recovery = Some(Recovery::new(reads.within));
            }
        }
        self.final_reads = Some(active);
    }

    /// Adds any entry of the plan other than the final reads.
    fn add(&mut self, Timed { at, fault }: Timed) {
        let Self { seed, peers, has_sessions, .. } = *self;
        // A planned fault at time zero applies before peers boot. Generated faults cannot, so they start at 1 ns.
        let from = nanos(at).max(1);
        match fault {
            Fault::Nemesis(_) if self.is_stress => {}
            Fault::Nemesis(mut nemesis) => {
                if has_sessions {
                    nemesis.kinds.retain(|&kind| kind != FaultKind::Duplicate);
                }
                if self.servers.as_ref().is_some_and(|servers| servers.is_compose_file) {
                    nemesis.peers = victims_of_seed(&nemesis.peers, seed, peers);
                }
                let hazards = self.servers.as_ref().map(|servers| servers.hazards);
                let mut nemesis = ActiveNemesis::new(nemesis, nanos(at), seed, peers, has_sessions, hazards);
                nemesis.suspend(from, self.quiet.until);
                self.nemeses.push(nemesis);
            }
            Fault::Clients(clients) if let Some(template) = &self.template => {
                self.drivers = Some(Drivers::new(template, &clients, from));
            }
            Fault::Clients(clients) => {
                self.decided.push((nanos(at + clients.duration + clients.timeout), Fault::Wait));
                let mut clients = ActiveClients::new(&clients, from, seed, peers, self.servers.is_some());
                clients.is_stress = self.is_stress;
                self.clients.push(clients);
            }
            Fault::When { trigger, peers, nth, faults } => {
                self.triggers.push(ArmedTrigger { from: nanos(at), trigger, peers, nth, remaining: nth, faults });
            }
            fault if fault.is_adaptive() => self.role_faults.push((from, fault)),
            fault => self.decided.push((from, fault)),
        }
    }

    /// Ends the calls early once a branch has ended its faults early. The clients go on for as long after the faults as
    /// they do in the plan.
    fn end_calls_early(&mut self, time: u64) {
        let Some(window) = self.fault_window() else { return };
        let planned_end = self.nemeses.iter().map(|nemesis| nemesis.scope.end).max().unwrap_or(0);
        if !self.may_end_calls || time < window.end || time >= planned_end {
            return;
        }
        self.may_end_calls = false;
        for clients in &mut self.clients {
            self.earlier_waits.extend(clients.end_earlier(time, planned_end - time));
        }
    }

    /// Returns the interval from the first nemesis's start to the last one's end.
    pub fn fault_window(&self) -> Option<std::ops::Range<u64>> {
        self.nemeses.iter().map(ActiveNemesis::window).reduce(|a, b| a.start.min(b.start)..a.end.max(b.end))
    }

    /// Returns the longest duration of a nemesis, by its plan.
    pub fn planned_duration(&self) -> u64 {
        self.nemeses.iter().map(|nemesis| nemesis.scope.duration).max().unwrap_or(0)
    }

    /// Returns what is known of the services' recovery, if the run waits for one.
    pub fn recovery(&self) -> Option<&Recovery> {
        self.final_reads.as_ref()?.recovery.as_ref()
    }

    /// Returns whether the run tests servers rather than a protocol.
    pub fn has_servers(&self) -> bool {
        self.servers.is_some()
    }

    /// Returns the next time at which `wake` has work to do.
    fn due(&self) -> Option<u64> {
        let other = match &self.readiness {
            Some(readiness) => readiness.deadline,
            None => self.final_reads.as_ref().and_then(ActiveFinalReads::due),
        };
        self.adaptive_due().chain(other).chain(self.quiet.due).min()
    }

    /// Returns the next time of each generator, of the follower, and of each fault that names a role.
    fn adaptive_due(&self) -> impl Iterator<Item = u64> {
        let nemeses = self.nemeses.iter().filter_map(ActiveNemesis::due);
        let clients = self.clients.iter().filter_map(ActiveClients::due);
        let drivers = self.drivers.as_ref().and_then(Drivers::due);
        let follower = self.active_follower().and_then(Follower::due);
        let role_faults = self.role_faults.iter().map(|(at, _)| *at);
        nemeses.chain(clients).chain(drivers).chain(follower).chain(role_faults)
    }

    /// Suspends the nemeses for the time without faults that programs have asked for.
    fn suspend_nemeses(&mut self, time: u64) {
        for nemesis in &mut self.nemeses {
            nemesis.suspend(time, self.quiet.until);
        }
    }

    /// Lets the final reads do what is due, and takes over the entries that they add.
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
        if self.failure.is_none() {
            self.failure = output.failure;
        }
    }
}
