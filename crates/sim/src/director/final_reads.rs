//! The final reads: calls that follow the last fault, and go on until the service has answered them.
//!
//! They depend only on the seed and on the run so far, so a concrete plan repeats them from its one entry. The property
//! `recovers` gives the verdict: it is violated if calls go unanswered for the whole of `within`. Where an answer cannot
//! be demanded, the calls therefore end after half of that time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rumormill_check::workload::success_of;
use rumormill_core::facts::Complaint;
use rumormill_core::plan::words::span;
use rumormill_core::plan::{Fault, FinalReads, Timed};
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;
use rumormill_core::trace::{CLIENT, COMPLETED, GAVE_UP};
use rumormill_core::{Duration, Rng};

use super::answers::Answers;
use super::goals::{self, Goal, Planner};
use super::recovery::Recovery;
use super::template::Closing;
use crate::event::Observed;
use crate::steering::{RunView, one};

/// The maximum number of peers that one round calls, unless it reads.
const CALLEES_MAX: usize = 5;

/// How often each read is made per server. Clients that pick their servers at random then leave out a given one with
/// a probability below e⁻³, or 5 %.
const READS_PER_SERVER: usize = 3;

/// The pause after a first round that failed. It doubles until `within` has room for `ROUNDS` rounds. Many are needed,
/// because a client may pick one of several servers at random, of which only the leader answers.
const FIRST_PAUSE: u64 = 50_000_000;
const ROUNDS: u64 = 60;

/// How long a round waits for a reply at least, if `within` has room for that.
const REPLY_TIME: u64 = 500_000_000;

/// The number of refusals that count as an answer to a read that has never succeeded. Its key may not exist.
const REFUSALS_MAX: u32 = 3;

/// The state of the final reads during a run. They work through a list of [goals](Goal), each in rounds of calls.
#[derive(Clone)]
pub(super) struct ActiveFinalReads {
    plan: FinalReads,
    peers: Vec<u32>,
    /// The reads that the workload asks for. Without any, they are guessed from its calls.
    pub(super) declared: Vec<String>,
    /// In a test of servers: the number of its hosts, with those of the clients.
    pub(super) hosts: Option<usize>,
    /// See [`Fault::Convergence`].
    pub(super) convergence: Option<Duration>,
    /// What takes the place of the reads in a run of a test template.
    pub(super) closing: Option<Closing>,
    /// The wait for the services' recovery, which follows a closing command or precedes the reads.
    pub(super) recovery: Option<Recovery>,
    /// Those of `peers` that have declared themselves clients of the service.
    clients: BTreeMap<u32, Client>,
    /// Whether the reads wait for the other entries of an adaptive plan. In a concrete plan they keep their time.
    pub(super) is_postponed: bool,
    has_begun: bool,
    has_given_up: bool,
    due: Option<u64>,
    rng: Rng,
    next_id: u64,
    answers: Answers,
    /// Whether the run has had a fault.
    is_disturbed: bool,
    /// What is left to do. `None` if that is still to be planned.
    goals: Option<VecDeque<Goal>>,
    attempt: Attempt,
    unanswered: Option<Unanswered>,
    /// The number of rounds so far.
    rounds: usize,
}

/// The times of the first and the last round since the last success or fault, as `recovers` sees them.
#[derive(Clone, Copy)]
struct Unanswered {
    first: u64,
    last: u64,
}

/// The work on the first goal.
#[derive(Clone, Default)]
struct Attempt {
    /// The ids of the calls that have not ended.
    calls: BTreeSet<u64>,
    /// The ids of the last round's calls that have not ended.
    awaited: BTreeSet<u64>,
    /// The time between the end of a round and the next round.
    pause: u64,
    refusals: u32,
}

/// A host that runs a client, with what an error must say if it hangs.
#[derive(Clone, Default)]
struct Client {
    name: String,
    last_note: Option<String>,
    /// Whether the client has ended a call since the reads began.
    has_replied: bool,
    /// The time and the text of the first call since the client last ended one.
    silent_since: Option<(u64, String)>,
}

impl Client {
    /// Returns for how long the client has had a call without ending any.
    fn silence(&self, time: u64) -> u64 {
        self.silent_since.as_ref().map_or(0, |(since, _)| time - since)
    }
}

/// The entries that the final reads add to the timeline, and an error that ends the run.
#[derive(Default)]
pub(super) struct Output {
    /// The plan's own entry, if the reads begin now.
    pub begins: Option<Fault>,
    pub entries: Vec<Fault>,
    /// The id and the text of each call among the entries.
    pub calls: Vec<(u64, String)>,
    pub failure: Option<Complaint>,
}

impl ActiveFinalReads {
    pub(super) fn new(plan: FinalReads, at: u64, is_postponed: bool, seed: u64, peers: u32) -> Self {
        Self {
            peers: plan.peers.resolve(seed, peers),
            declared: Vec::new(),
            hosts: None,
            closing: None,
            recovery: None,
            convergence: None,
            clients: BTreeMap::new(),
            plan,
            is_postponed,
            has_begun: false,
            has_given_up: false,
            due: Some(at),
            rng: Rng::new(mix(seed ^ 0x0066_696e_616c)),
            next_id: 0,
            answers: Answers::default(),
            is_disturbed: false,
            goals: None,
            attempt: Attempt::default(),
            unanswered: None,
            rounds: 0,
        }
    }

    pub(super) fn due(&self) -> Option<u64> {
        self.due
    }

    /// Delays the reads by `delay`, and at least until `earliest`.
    pub(super) fn postpone(&mut self, delay: u64, earliest: u64) {
        self.due = self.due.map(|due| earliest.max(due + delay));
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.has_given_up
    }

    /// Returns the entry of the plan at its earliest time, until the reads begin.
    pub(super) fn outstanding(&self) -> Option<Timed> {
        if self.has_begun {
            return None;
        }
        Some(Timed { at: Duration::from_nanos(self.due?), fault: Fault::FinalReads(self.plan.clone()) })
    }

    /// Records a fault or a recovery. The reads must follow the last one, so they start over unless it `is_minor`.
    pub(super) fn disturbed(&mut self, time: u64, is_minor: bool) {
        self.is_disturbed = true;
        self.unanswered = None;
        self.answers.disturbed();
        if self.has_begun && !is_minor {
            self.goals = None;
            self.attempt = Attempt::default();
            self.has_given_up = false;
            self.due = Some(time + 1);
        }
    }

    /// Takes in a peer's note.
    pub(super) fn noted(&mut self, time: u64, peer: u32, note: &Observed) {
        if let Some(recovery) = &mut self.recovery {
            recovery.noted(time, peer, note);
        }
        if let Some(closing) = &mut self.closing {
            closing.noted(peer, note);
            return;
        }
        match (note.name.as_str(), self.clients.get_mut(&peer)) {
            (name @ (COMPLETED | GAVE_UP), client) => {
                if let Some(client) = client {
                    client.has_replied = self.has_begun;
                    client.silent_since = None;
                }
                let is_success = if name == COMPLETED { success_of(&note.text) } else { None };
                self.call_ended(time, peer, note, is_success);
            }
            (CLIENT, None) if self.peers.contains(&peer) => {
                self.clients.insert(peer, Client { name: note.text.clone(), ..Client::default() });
            }
            ("", Some(client)) => client.last_note = Some(note.text.clone()),
            _ => {}
        }
    }

    /// Handles the end of a call: a success, a refusal, or `None` if its outcome is unknown.
    fn call_ended(&mut self, time: u64, peer: u32, note: &Observed, is_success: Option<bool>) {
        let id = note.value;
        if is_success == Some(true) {
            self.answers.succeeded(id, peer);
            self.unanswered = None;
        }
        if self.due.is_none() {
            return;
        }
        let Some(goals) = &mut self.goals else { return };
        let is_own = self.attempt.calls.remove(&id);
        let was_awaited = self.attempt.awaited.remove(&id);
        if is_own && is_success == Some(false) {
            self.attempt.refusals += 1;
        }
        let is_met = match goals.front_mut() {
            Some(Goal::Reply(client)) => *client == peer,
            Some(Goal::Converge(_)) => false,
            Some(Goal::Read { has_succeeded: false, .. }) if self.attempt.refusals >= REFUSALS_MAX => true,
            Some(goal) if is_own && is_success == Some(true) => {
                let is_met = goal.is_met_by(&note.text);
                self.attempt.pause = if goal.has_found_nothing() { REPLY_TIME } else { 0 };
                is_met
            }
            _ => false,
        };
        if is_met {
            goals.pop_front();
            // The rest of the round gets its time too: a slower peer may be the one that has lost something.
            self.attempt = Attempt { awaited: std::mem::take(&mut self.attempt.awaited), ..Attempt::default() };
        }
        if (is_met || was_awaited) && self.attempt.awaited.is_empty() {
            self.due = Some(time + self.attempt.pause.max(1));
        }
    }

    /// Does what is due. `others_end` is a time until which the other generators of the plan are busy.
    pub(super) fn wake(&mut self, time: u64, others_end: Option<u64>, run_view: &dyn RunView) -> Output {
        let mut output = Output::default();
        if self.due.is_none_or(|due| due > time) {
            return output;
        }
        if !self.has_begun {
            let busy_until = run_view.busy_until(time).max(others_end.unwrap_or(0));
            if self.is_postponed && busy_until >= time {
                self.due = Some(busy_until + 1);
                return output;
            }
            self.has_begun = true;
            output.begins = Some(Fault::FinalReads(self.plan.clone()));
        }
        if let Some(due) = self.wake_closing_or_recovery(time, run_view, &mut output.entries) {
            self.due = Some(due);
        } else if self.closing.is_some() {
            // A template's closing command takes the place of the reads.
            self.finish(&mut output);
        } else {
            self.pursue_goals(time, run_view, &mut output);
        }
        output
    }

    /// Takes the next step of the closing command, or after that of the recovery. Returns when the following step is
    /// due, or `None` if both are over.
    fn wake_closing_or_recovery(&mut self, time: u64, run_view: &dyn RunView, entries: &mut Vec<Fault>) -> Option<u64> {
        if let Some(closing) = &mut self.closing
            && let Some(due) = closing.wake(time, run_view, entries)
        {
            return Some(due);
        }
        self.recovery.as_mut()?.wake(time, run_view, entries)
    }

    /// Ends the final reads, with an entry that marks their end.
    fn finish(&mut self, output: &mut Output) {
        self.due = None;
        output.entries.push(Fault::Wait);
    }

    /// Works on the first goal that is left. Finishes if there is none, or if its time is up.
    fn pursue_goals(&mut self, time: u64, run_view: &dyn RunView, output: &mut Output) {
        let mut goals = self.goals.take().unwrap_or_else(|| self.plan_goals(run_view));
        while goals.front().is_some_and(|goal| self.is_needless(time, goal, run_view)) {
            goals.pop_front();
            self.attempt = Attempt::default();
        }
        match goals.front() {
            Some(&Goal::Converge(pause)) => {
                goals.pop_front();
                // The entry tells a checker that the reads after it are final.
                output.entries.push(Fault::Convergence(pause));
                self.attempt = Attempt::default();
                self.unanswered = None;
                self.due = Some(time + nanos(pause).max(1));
            }
            Some(goal) if self.is_time_up(time, goal, run_view) => {
                output.failure = self.hung_client(time, goal, run_view);
                self.has_given_up = true;
                self.finish(output);
            }
            Some(goal) => self.call_round(time, goal, run_view, output),
            None => {
                self.has_given_up = false;
                self.finish(output);
            }
        }
        self.goals = Some(goals);
    }

    fn plan_goals(&mut self, run_view: &dyn RunView) -> VecDeque<Goal> {
        let requests = run_view.requests();
        self.next_id = self.next_id.max(goals::last_id(&requests) + 1);
        let planner = Planner::new(&requests, &self.declared, &self.answers, &mut self.rng, run_view);
        let mut goals = planner.plan(self.rounds_to_reach_servers(), self.convergence);
        goals.extend(self.clients.keys().map(|&client| Goal::Reply(client)));
        goals
    }

    /// Returns how often each read is repeated so that it probably reaches every server. Only one replica may have lost
    /// something, and the clients choose which one they read.
    fn rounds_to_reach_servers(&self) -> usize {
        let servers = self.hosts.map_or(0, |hosts| hosts - self.clients.len());
        if servers < 2 {
            return 1;
        }
        (READS_PER_SERVER * servers).div_ceil(self.clients.len().max(1))
    }

    /// Returns whether a goal for one peer is already met, or cannot be demanded.
    fn is_needless(&self, time: u64, goal: &Goal, run_view: &dyn RunView) -> bool {
        match *goal {
            Goal::Reply(client) => self.clients[&client].has_replied || !run_view.is_up(client),
            Goal::Server { peer, .. } => {
                let must_recover = self.plan.is_required && self.is_disturbed && self.peers.contains(&peer);
                self.answers.has_recovered(peer)
                    || !must_recover
                    || !run_view.is_up(peer)
                    || run_view.has_active_faults(time)
            }
            Goal::Read { .. } | Goal::Other { .. } | Goal::Drain { .. } | Goal::Converge(_) => false,
        }
    }

    /// Whether the calls have gone unanswered for all of `within`, or for half of it if no answer can be demanded.
    fn is_time_up(&self, time: u64, goal: &Goal, run_view: &dyn RunView) -> bool {
        let Some(Unanswered { first, last }) = self.unanswered else { return false };
        let within = nanos(self.plan.within);
        if last - first >= within {
            return true;
        }
        time - first >= within / 2 && !self.is_demanded(time, goal, run_view)
    }

    /// Whether the service is at fault if it never meets this goal.
    fn is_demanded(&self, time: u64, goal: &Goal, run_view: &dyn RunView) -> bool {
        let is_expected = match goal {
            // A service that has never answered, although nothing has disturbed it, has nothing to recover from.
            Goal::Read { has_succeeded, .. } | Goal::Other { has_succeeded, .. } => *has_succeeded || self.is_disturbed,
            Goal::Drain { .. } => self.is_disturbed,
            Goal::Server { .. } => true,
            Goal::Reply(_) | Goal::Converge(_) => false,
        };
        self.plan.is_required && is_expected && !run_view.has_active_faults(time)
    }

    /// Returns the peers that the next round calls. Successive rounds begin with different peers.
    fn callees(&self, goal: &Goal, run_view: &dyn RunView) -> Vec<u32> {
        let mut peers: Vec<u32> = match goal.peer() {
            Some(peer) => vec![peer],
            None if self.clients.is_empty() => self.peers.clone(),
            None => self.clients.keys().copied().collect(),
        };
        peers.retain(|&peer| run_view.is_up(peer));
        let first = self.rounds * CALLEES_MAX % peers.len().max(1);
        peers.rotate_left(first);
        // A read goes to all peers, because any one replica may be the only one that has lost the item.
        if !matches!(goal, Goal::Read { .. }) {
            peers.truncate(CALLEES_MAX);
        }
        peers
    }

    /// Makes one round of calls, and schedules the next round.
    fn call_round(&mut self, time: u64, goal: &Goal, run_view: &dyn RunView, output: &mut Output) {
        self.attempt.awaited.clear();
        for peer in self.callees(goal, run_view) {
            let id = self.next_id;
            let Some(text) = goal.text(id, self.rounds, &mut self.rng, run_view) else {
                output.failure =
                    Some(Complaint::failure("final_reads needs a protocol that implements Launch::operation"));
                break;
            };
            self.next_id += 1;
            self.attempt.calls.insert(id);
            self.attempt.awaited.insert(id);
            if let Some(client) = self.clients.get_mut(&peer) {
                client.silent_since.get_or_insert_with(|| (time, text.clone()));
            }
            output.calls.push((id, text.clone()));
            output.entries.push(Fault::Request { peers: one(peer), text });
        }
        let longest = (nanos(self.plan.within) / ROUNDS).max(1);
        self.attempt.pause = (2 * self.attempt.pause).max(FIRST_PAUSE).min(longest);
        let first = self.unanswered.map_or(time, |unanswered| unanswered.first);
        self.unanswered = Some(Unanswered { first, last: time });
        self.due = Some(time + self.attempt.pause.max(REPLY_TIME.min(10 * longest)));
        self.rounds += 1;
    }

    /// Returns an error if a goal is unmet because its clients hang. The service may then be fine, or broken.
    fn hung_client(&self, time: u64, goal: &Goal, run_view: &dyn RunView) -> Option<Complaint> {
        let called: Vec<&Client> = match goal.peer() {
            Some(peer) => self.clients.get(&peer).into_iter().collect(),
            None => self.clients.values().collect(),
        };
        let client = *called.first()?;
        // One call may take a while, but a client with a timeout ends several in this time.
        let patience = nanos(self.plan.within) / 3;
        if called.iter().any(|client| client.silence(time) < patience) || run_view.has_active_faults(time) {
            return None;
        }
        // A service that promises no recovery may keep a client waiting.
        if self.is_disturbed && !self.plan.is_required {
            return None;
        }
        let (_, call) = client.silent_since.as_ref()?;
        let Client { name, last_note, .. } = client;
        let last_line = last_note.as_ref().map(|note| format!(" Its last line was: {note}")).unwrap_or_default();
        Some(Complaint::invalid(format!(
            "{name} hangs: no operation has completed for {}, and {call} still waits. A client must give \
             each call a timeout, after which its outcome is unknown, and flush each reply.{last_line}",
            span(Duration::from_millis(client.silence(time) / 1_000_000))
        )))
    }
}
