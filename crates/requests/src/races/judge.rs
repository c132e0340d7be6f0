//! Plays a scenario, and compares its outcome with those of the serial runs that would be correct.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rumormill_core::facts::Complaint;
use rumormill_core::plan::Judgement;

use super::difference::{Tree, differing_paths};
use super::message::words;
use super::oracle::Oracle;
use super::player::{Action, Answer, Outcome, Player, REPEATS_MAX, ROUNDS, Scene, Serial};
use super::scenario::{Scenario, Start};
use super::story::Story;
use super::tap::Slot;

/// The number of runs of one serial order, with other timing, from which noise is learned.
const VARIANTS: u32 = 3;

/// Conflict, Precondition Failed, Locked, Too Early and Too Many Requests.
const CONFLICTS: [u16; 5] = [409, 412, 423, 425, 429];

/// A correct way for a scenario to go.
#[derive(Clone)]
struct Order {
    /// How a sentence says it, such as `A then B`.
    name: &'static str,
    actions: Vec<Action>,
    /// The requests whose replies must match too.
    compared: Vec<Slot>,
}

/// A message that is compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Message {
    Read((usize, Option<Slot>)),
    Reply(Slot),
}

/// A field that has no correct value.
pub(super) struct Difference {
    pub message: Message,
    pub path: String,
    pub actual: Vec<String>,
    /// The name of each order, with the values that it gives.
    pub expected: Vec<(&'static str, Vec<String>)>,
}

/// Why a scenario does not end with a pass.
pub(super) enum Stop {
    /// It cannot be judged, since a serial run fails, or the services do not recover. The table reports such faults.
    Skipped,
    Failed(Complaint),
}

type Trees = BTreeMap<Message, Tree>;

/// Returns the scene of a scenario, or `None` if there is nothing to try.
pub(super) fn scene_of(scenario: Scenario, oracle: &Arc<Oracle>) -> Option<Scene> {
    match scenario {
        Scenario::Crash { call, .. } | Scenario::Retry { call } => Some(Scene::of(call)),
        Scenario::Race { held, other, start: Start::Earlier, .. } => {
            Some(Scene { start: held.min(other), calls: [held, other], repeats: None })
        }
        Scenario::Race { held, other, start: Start::Later, .. } => {
            Some(Scene { start: held.max(other), calls: [held, other], repeats: None })
        }
        Scenario::Race { held, start: Start::Limit, .. } => {
            let scene = Scene { repeats: Some(REPEATS_MAX), ..Scene::of(held) };
            let statuses = &oracle.outcome(&Serial { scene, actions: Vec::new(), variant: 0 })?.repeats;
            // A limit on the rate of requests protects no data.
            let [.., last_success, 400..=428 | 430..=499] = statuses[..] else { return None };
            if last_success < 400 { Some(Scene { repeats: Some(statuses.len() as u32 - 2), ..scene }) } else { None }
        }
    }
}

pub(super) struct Judge {
    player: Player,
    /// See [`Tree::of`].
    known: BTreeSet<String>,
}

impl Judge {
    pub fn new(player: Player) -> Self {
        let recording = player.oracle.recording();
        let mut known = recording.words_before(player.scene.start);
        for request in &player.requests {
            known.extend(
                words(&format!("{} {}", request.target, String::from_utf8_lossy(&request.body))).map(String::from),
            );
        }
        Self { player, known }
    }

    pub async fn play(mut self, scenario: Scenario) -> Result<Judgement, Stop> {
        let judgement = self.evidence()?;
        self.player.prepare().await;
        match scenario {
            Scenario::Race { step, .. } => self.race(step).await?,
            _ if judgement == Judgement::Unread => {}
            Scenario::Crash { victim, step, .. } => self.crash(victim, step).await?,
            Scenario::Retry { .. } => self.retry().await?,
        }
        Ok(judgement)
    }

    /// Checks that our own client can send the scene's writes, and returns whether the reads show each one's effect.
    fn evidence(&self) -> Result<Judgement, Stop> {
        let oracle = &self.player.oracle;
        let mut judgement = Judgement::Judged;
        for index in self.player.scene.calls {
            let call = &oracle.recording().calls[index];
            if !call.is_write() || !call.has_succeeded() {
                continue;
            }
            let alone = oracle.outcome_alone(index).ok_or(Stop::Skipped)?;
            if status_of(&alone.answers[&0]) != Some(call.reply.status.as_u16()) {
                return Err(Stop::Skipped);
            }
            let without = Serial { scene: Scene::of(index), actions: vec![Action::Read(0)], variant: 0 };
            let without = oracle.outcome(&without).ok_or(Stop::Skipped)?;
            if self.trees(&alone, &[]) == self.trees(&without, &[]) {
                judgement = Judgement::Unread;
            }
        }
        Ok(judgement)
    }

    async fn race(&mut self, step: usize) -> Result<(), Stop> {
        let may_have_timed_out = self.player.race(step).await;
        let statuses = [0, 1].map(|slot| status_of(&self.player.outcome.answers[&slot]));
        // A hold can exceed a timeout of a correct service, so its error says nothing about the race.
        if [0, 1].into_iter().any(|slot| may_have_timed_out[slot] && !is_definite(statuses[slot])) {
            return Err(Stop::Skipped);
        }
        // A read during a race may see a part of it, and an error of the server says nothing about its effect.
        let is_write = self.player.scene.calls.map(|index| self.player.oracle.recording().calls[index].is_write());
        let compared =
            Vec::from_iter([0, 1].into_iter().filter(|slot| is_write[*slot] && is_definite(statuses[*slot])));
        let order = |name, slots: &[Slot]| Order {
            name,
            actions: slots.iter().map(|slot| Action::Send(*slot)).collect(),
            compared: slots.iter().copied().filter(|slot| compared.contains(slot)).collect(),
        };
        let mut orders = vec![order("A then B", &[0, 1]), order("B then A", &[1, 0])];
        let [is_a_refused, is_b_refused] = [self.is_refused(0, &orders)?, self.is_refused(1, &orders)?];
        for (is_legal, name, slots) in [
            (is_b_refused, "A alone", &[0][..]),
            (is_a_refused, "B alone", &[1]),
            (is_a_refused && is_b_refused, "neither", &[]),
        ] {
            if is_legal {
                orders.push(order(name, slots));
            }
        }
        if let Some(differences) = self.lasting_differences(&orders).await? {
            return Err(Stop::Failed(Story::new(&self.player).of_race(&differences)));
        }

        for slot in [0, 1].into_iter().filter(|slot| statuses[*slot] == Some(500)) {
            let mut is_usual = false;
            for order in &orders[..2] {
                is_usual |= status_of(&self.outcome_of(order, 0, 0)?.answers[&slot]) == Some(500);
            }
            if !is_usual {
                return Err(Stop::Failed(Story::new(&self.player).of_error(slot)));
            }
        }
        Ok(())
    }

    /// Whether a request of a race may be left out: its reply asks the client to try again, or some order refuses it too.
    fn is_refused(&self, slot: Slot, orders: &[Order]) -> Result<bool, Stop> {
        let status = status_of(&self.player.outcome.answers[&slot]);
        if is_success(status) {
            return Ok(false);
        }
        let mut is_refused = !is_definite(status) || status.is_some_and(|status| CONFLICTS.contains(&status));
        for order in orders {
            is_refused = is_refused || !is_success(status_of(&self.outcome_of(order, 0, 0)?.answers[&slot]));
        }
        Ok(is_refused)
    }

    async fn crash(&mut self, victim: u32, step: usize) -> Result<(), Stop> {
        const ONE: &str = "one whole request";
        self.player.crash(victim, step).await;
        self.check_recovered()?;
        let first_answer = self.player.outcome.answers[&0].clone();
        let (send, restart) = (Action::Send(0), Action::Restart(victim));
        let order = |name, actions: &[Action]| Order { name, actions: actions.into(), compared: Vec::new() };
        // The serial runs restart the same host, so that they lose the same caches and sessions.
        let mut orders = vec![order(ONE, &[send, restart]), order(ONE, &[restart, send])];

        if !is_success(status_of(&first_answer)) {
            orders.insert(0, order("none of the request", &[restart]));
            self.player.perform(&[Action::Read(0)], 0).await;
            let is_whole = self.differences(&orders, 0)?.is_none();
            self.player.perform(&[send], 0).await;
            let is_retry_acknowledged = is_success(status_of(&self.player.outcome.answers[&0]));
            if is_whole && !is_retry_acknowledged {
                return Ok(());
            }
            let mut retried = Vec::new();
            for (name, order) in [ONE, "two", "two"].into_iter().zip(&orders) {
                retried.push(Order {
                    name,
                    actions: [&order.actions[..], &[Action::Read(0), send]].concat(),
                    compared: Vec::new(),
                });
            }
            if !is_retry_acknowledged {
                retried.append(&mut orders);
            }
            orders = retried;
        }
        let Some(differences) = self.lasting_differences(&orders).await? else { return Ok(()) };
        self.check_recovered()?;
        Err(Stop::Failed(Story::new(&self.player).of_crash(victim, &first_answer, &differences)))
    }

    fn check_recovered(&self) -> Result<(), Stop> {
        let has_recovered = self.player.outcome.reads.values().all(|read| is_definite(status_of(&read.answer)));
        if has_recovered { Ok(()) } else { Err(Stop::Skipped) }
    }

    async fn retry(&mut self) -> Result<(), Stop> {
        self.player.perform(&[Action::Send(0), Action::Send(1)], 0).await;
        let once = Order { name: "one request", actions: vec![Action::Send(0)], compared: Vec::new() };
        match self.lasting_differences(&[once]).await? {
            Some(differences) => Err(Stop::Failed(Story::new(&self.player).of_retry(&differences))),
            None => Ok(()),
        }
    }

    /// Reads in rounds until the outcome matches an order, since jobs may be late and caches expire. Returns the
    /// differences of the last round if it never does.
    async fn lasting_differences(&mut self, orders: &[Order]) -> Result<Option<Vec<Difference>>, Stop> {
        let mut differences = None;
        for round in 0..ROUNDS {
            self.player.perform(&[Action::Read(round)], 0).await;
            differences = self.differences(orders, round)?;
            if differences.is_none() {
                break;
            }
        }
        Ok(differences)
    }

    fn outcome_of(&self, order: &Order, round: usize, variant: u32) -> Result<Arc<Outcome>, Stop> {
        let actions = order.actions.iter().copied().chain((0..=round).map(Action::Read)).collect();
        self.player.oracle.outcome(&Serial { scene: self.player.scene, actions, variant }).ok_or(Stop::Skipped)
    }

    fn trees(&self, outcome: &Outcome, compared: &[Slot]) -> Trees {
        let mut trees = Trees::new();
        for (name, read) in &outcome.reads {
            trees.insert(Message::Read(*name), Tree::of(read.answer.as_deref(), &self.known));
        }
        for slot in compared {
            trees.insert(Message::Reply(*slot), Tree::of(outcome.answers[slot].as_deref(), &self.known));
        }
        trees
    }

    /// Returns how the outcome so far differs from the nearest order, or `None` if it matches one.
    fn differences(&self, orders: &[Order], round: usize) -> Result<Option<Vec<Difference>>, Stop> {
        // Most outcomes match at once, and need none of the runs that show the noise.
        let mut noise = BTreeMap::new();
        let mut expected = Vec::new();
        for order in orders {
            let trees = self.trees(&*self.outcome_of(order, round, 0)?, &order.compared);
            if self.fields_unlike(order, &trees, &noise).is_empty() {
                return Ok(None);
            }
            expected.push(trees);
        }
        for (order, trees) in orders.iter().zip(&expected) {
            for variant in 1..VARIANTS {
                let other = self.trees(&*self.outcome_of(order, round, variant)?, &order.compared);
                for (message, tree) in trees {
                    let paths = other.get(message).map(|other| differing_paths(&tree.facts(), &other.facts()));
                    noise.entry(*message).or_insert_with(BTreeSet::new).extend(paths.unwrap_or_default());
                }
            }
        }
        let unlike = orders.iter().zip(&expected).map(|(order, trees)| self.fields_unlike(order, trees, &noise));
        let nearest = unlike.min_by_key(Vec::len).unwrap_or_default();
        if nearest.is_empty() {
            return Ok(None);
        }

        let actual = self.trees(&self.player.outcome, &Vec::from_iter(self.player.outcome.answers.keys().copied()));
        let mut differences = Vec::new();
        for (message, path) in nearest {
            let values = |trees: &Trees| Some(trees.get(&message)?.facts().remove(&path).unwrap_or_default());
            let of_orders =
                orders.iter().zip(&expected).filter_map(|(order, trees)| Some((order.name, values(trees)?)));
            let (actual, expected) = (values(&actual).unwrap_or_default(), of_orders.collect());
            differences.push(Difference { message, path, actual, expected });
        }
        Ok(Some(differences))
    }

    /// Returns the fields in which the outcome so far differs from that of an order. A read that only one of them has
    /// is left out, since it needs the ids of a reply that the other has not had.
    fn fields_unlike(
        &self,
        order: &Order,
        expected: &Trees,
        noise: &BTreeMap<Message, BTreeSet<String>>,
    ) -> Vec<(Message, String)> {
        let mut fields = Vec::new();
        for (message, ours) in self.trees(&self.player.outcome, &order.compared) {
            let noise = noise.get(&message).cloned().unwrap_or_default();
            let theirs = expected.get(&message).and_then(|tree| tree.without(&noise, ""));
            let (Some(ours), Some(theirs)) = (ours.without(&noise, ""), theirs) else { continue };
            // A status that varies takes the body with it.
            if ours != theirs && !noise.contains(".status") {
                let paths = outermost(&differing_paths(&ours.facts(), &theirs.facts()));
                fields.extend(paths.into_iter().map(|path| (message, path)));
            }
        }
        fields
    }
}

/// Leaves out the paths that follow from another: those in a list of another length, and a body with another status.
fn outermost(paths: &BTreeSet<String>) -> Vec<String> {
    if paths.contains(".status") {
        return vec![".status".into()];
    }
    // Without any, the same values are combined into other entries.
    if paths.is_empty() {
        return vec![".body".into()];
    }
    let is_inner = |path: &&String| paths.iter().any(|list| path.starts_with(&format!("{list}[]")));
    paths.iter().filter(|path| !is_inner(path)).cloned().collect()
}

pub(super) fn status_of(answer: &Answer) -> Option<u16> {
    Some(answer.as_ref()?.status.as_u16())
}

fn is_success(status: Option<u16>) -> bool {
    status.is_some_and(|status| status < 400)
}

/// Whether a reply says what has become of its request.
fn is_definite(status: Option<u16>) -> bool {
    status.is_some_and(|status| status < 500)
}
