//! Our own client, which takes the place of the tests once they are cut off. It sends a scene's requests in turn or at
//! once, and then the reads that show their effect.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use futures_util::future::join;
use rumormill_core::Duration;

use super::message::{Request, ids_in};
use super::oracle::Oracle;
use super::tap::{HOLD_MAX, Slot, Step, Tap};
use crate::reply::Reply;
use crate::world::{Event, World};
use crate::{http, lock};

/// The pauses before the first two rounds of reads. The last round waits until a difference counts as lasting.
const PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(15)];
pub(super) const ROUNDS: usize = PAUSES.len() + 1;

/// Each further variant of a serial run waits this much longer before each action, and has other random numbers.
const VARIANT_DELAY: Duration = Duration::from_millis(700);

/// A step is held for this many times [`HOLD_MAX`] if the other request goes on all that time, as a slow one does.
const HOLD_PERIODS_MAX: u32 = 6;

/// How often the tap is asked whether it holds a step.
const POLL: Duration = Duration::from_millis(2);

/// The time in which a host surely gets the message that restarts it.
const RESTART_TIME: Duration = Duration::from_millis(50);

/// How often a read is sent until it works. After a crash or a pause, a pool may fail once for each of its connections.
const ATTEMPTS_MAX: u32 = 24;
const ATTEMPT_PAUSE: Duration = Duration::from_millis(250);

/// The most repeats of a request in the search for a limit.
pub(super) const REPEATS_MAX: u32 = 20;

/// The two requests of a scenario, and the state from which they start.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Scene {
    /// The call before which the tests are cut off.
    pub start: usize,
    pub calls: [usize; 2],
    /// With a number, that many [copies](Request::copy) of the first call come first, and the next two are the requests.
    pub repeats: Option<u32>,
}

impl Scene {
    /// Returns the scene in which both requests are one call.
    pub const fn of(call: usize) -> Self {
        Self { start: call, calls: [call; 2], repeats: None }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Action {
    Send(Slot),
    /// Kills the host with this number, and starts it again.
    Restart(u32),
    /// Sends the reads, after the pause of this round.
    Read(usize),
}

/// A serial run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Serial {
    pub scene: Scene,
    pub actions: Vec<Action>,
    pub variant: u32,
}

/// A request's reply, or `None` if it has had none.
pub(super) type Answer = Option<Arc<Reply>>;

/// What a client has seen.
#[derive(Clone, Default)]
pub(super) struct Outcome {
    /// The status of each repeat, up to the first that differs.
    pub repeats: Vec<u16>,
    /// The latest answer to each request that has been sent.
    pub answers: BTreeMap<Slot, Answer>,
    /// The latest reads. Each is named by its call, and by the request whose ids it has.
    pub reads: BTreeMap<(usize, Option<Slot>), Read>,
    /// The steps of the first request, or of a race.
    pub steps: Vec<Step>,
}

#[derive(Clone)]
pub(super) struct Read {
    /// The method and the target.
    pub line: String,
    pub answer: Answer,
}

pub(super) struct Player {
    pub oracle: Arc<Oracle>,
    pub scene: Scene,
    pub requests: [Request; 2],
    pub outcome: Outcome,
    world: World,
    tap: Arc<Mutex<Tap>>,
}

impl Player {
    pub fn new(oracle: Arc<Oracle>, scene: Scene, world: World, tap: Arc<Mutex<Tap>>) -> Self {
        let requests = [0, 1].map(|slot| {
            let number = scene.repeats.map_or(0, |repeats| repeats + slot as u32);
            copy_of(&oracle, scene, slot, number)
        });
        Self { oracle, scene, requests, outcome: Outcome::default(), world, tap }
    }

    /// Sends the repeats of its scene.
    pub async fn prepare(&mut self) {
        for number in 0..self.scene.repeats.unwrap_or(0) {
            let answer = self.send(&copy_of(&self.oracle, self.scene, 0, number)).await;
            self.outcome.repeats.push(answer.map_or(0, |reply| reply.status.as_u16()));
            if self.outcome.repeats.last() != self.outcome.repeats.first() {
                return;
            }
        }
    }

    pub async fn perform(&mut self, actions: &[Action], variant: u32) {
        for action in actions {
            self.world.sleep(VARIANT_DELAY * variant).await;
            match *action {
                Action::Send(slot) => self.send_alone(slot).await,
                Action::Restart(host) => {
                    self.restart(host).await;
                    self.send_reads().await;
                }
                Action::Read(round) => {
                    let rest = self.oracle.time_to_settle().saturating_sub(PAUSES.iter().sum());
                    self.world.sleep(PAUSES.get(round).copied().unwrap_or(rest)).await;
                    self.send_reads().await;
                }
            }
        }
    }

    /// Holds the first request after a step, until the second has ended or seems to wait for it. Returns for each
    /// request whether the hold may have ended it by a timeout.
    pub async fn race(&mut self, step: usize) -> [bool; 2] {
        self.start_watch(step);
        let have_ended = [const { AtomicBool::new(false) }; 2];
        let first = async {
            let answer = self.send_and_tell(0, &have_ended[0]).await;
            (answer, lock(&self.tap).is_reply_delayed())
        };
        let hold = async {
            let is_long = self.release_after(&have_ended[1]).await;
            is_long && have_ended[1].load(Ordering::Relaxed)
        };
        let second = async {
            self.await_hold(&have_ended[0]).await;
            lock(&self.tap).set_running(Some(1));
            join(self.send_and_tell(1, &have_ended[1]), hold).await
        };
        let ((first, has_first_given_up), (second, has_second_waited_long)) = join(first, second).await;
        self.outcome.answers = [(0, first), (1, second)].into();
        self.outcome.steps = lock(&self.tap).end_watch();
        [has_first_given_up, has_second_waited_long]
    }

    /// Kills a host after a step of the first request.
    pub async fn crash(&mut self, victim: u32, step: usize) {
        self.start_watch(step);
        let has_ended = AtomicBool::new(false);
        let kill = async {
            self.await_hold(&has_ended).await;
            let steps = lock(&self.tap).end_watch();
            self.restart(victim).await;
            lock(&self.tap).release();
            steps
        };
        let (answer, steps) = join(self.send_and_tell(0, &has_ended), kill).await;
        self.outcome.answers.insert(0, answer);
        self.outcome.steps = steps;
        self.send_reads().await;
    }

    async fn send_alone(&mut self, slot: Slot) {
        let is_first = self.outcome.answers.is_empty();
        if is_first {
            self.start_watch(0);
        }
        let answer = self.send(&self.requests[slot]).await;
        self.outcome.answers.insert(slot, answer);
        if is_first {
            self.outcome.steps = lock(&self.tap).end_watch();
        }
    }

    fn start_watch(&self, hold: usize) {
        let has_store = self.oracle.recording().calls[self.scene.calls[0]].has_store();
        lock(&self.tap).start_watch(hold, !has_store);
    }

    async fn await_hold(&self, has_ended: &AtomicBool) {
        while !lock(&self.tap).has_held() && !has_ended.load(Ordering::Relaxed) {
            self.world.sleep(POLL).await;
        }
    }

    /// Returns whether the step was held for more than one period.
    async fn release_after(&self, has_ended: &AtomicBool) -> bool {
        let mut ended = None;
        let mut periods = 0;
        while periods < HOLD_PERIODS_MAX {
            periods += 1;
            let steps_before = lock(&self.tap).watched_steps();
            ended =
                self.world.wait(HOLD_MAX, |_| if has_ended.load(Ordering::Relaxed) { Some(()) } else { None }).await;
            if ended.is_some() || lock(&self.tap).watched_steps() == steps_before {
                break;
            }
        }
        let mut tap = lock(&self.tap);
        tap.set_running(ended.map(|()| 0));
        tap.release();
        periods > 1
    }

    async fn restart(&self, host: u32) {
        self.world.report(Event::Restart(host));
        self.world.sleep(RESTART_TIME).await;
    }

    async fn send_and_tell(&self, slot: Slot, has_ended: &AtomicBool) -> Answer {
        let answer = self.send(&self.requests[slot]).await;
        has_ended.store(true, Ordering::Relaxed);
        answer
    }

    async fn send(&self, request: &Request) -> Answer {
        let result = http::exchange(&self.world, request.encode()?).await;
        let ending = match &result {
            Ok(response) => format!("is answered with {}", response.status().as_u16()),
            Err(error) => format!("fails: {error}"),
        };
        self.world.log(format!("{} {} {ending}", request.method, request.target));
        Some(Arc::new(Reply::new(String::new(), result.ok()?)))
    }

    async fn send_reads(&mut self) {
        self.outcome.reads.clear();
        for (name, request) in self.reads() {
            let mut answer = self.send(&request).await;
            for attempt in 1..ATTEMPTS_MAX {
                if answer.as_ref().is_some_and(|reply| !reply.status.is_server_error()) {
                    break;
                }
                self.world.sleep(ATTEMPT_PAUSE * attempt).await;
                answer = self.send(&request).await;
            }
            self.outcome.reads.insert(name, Read { line: format!("{} {}", request.method, request.target), answer });
        }
    }

    /// Returns the reads of the scene. One that names what a request has created is sent with the ids of this run.
    fn reads(&self) -> Vec<((usize, Option<Slot>), Request)> {
        let recording = self.oracle.recording();
        let known = recording.ids_before(self.scene.start);
        let mut reads = Vec::new();
        for index in recording.reads_after(self.scene.start, self.scene.calls) {
            let request = recording.request_at(self.scene.start, index);
            let needed = Vec::from_iter(recording.calls[index].named.iter().filter(|id| !known.contains(id)));
            let creates =
                |slot: &Slot| needed.iter().any(|id| recording.calls[self.scene.calls[*slot]].returned.contains(*id));
            let creators = Vec::from_iter([0, 1].into_iter().filter(creates));
            if creators.is_empty() {
                reads.push(((index, None), self.with_ids_of(0, &request).unwrap_or(request)));
                continue;
            }
            for slot in creators {
                reads.extend(self.with_ids_of(slot, &request).map(|request| ((index, Some(slot)), request)));
            }
        }
        reads
    }

    /// Returns a read with the new ids and tokens of a request's reply, or `None` if that request has not succeeded.
    fn with_ids_of(&self, slot: Slot, read: &Request) -> Option<Request> {
        let reply = self.outcome.answers.get(&slot)?.as_ref().filter(|reply| reply.status.as_u16() < 400)?;
        let recording = self.oracle.recording();
        let (known, actual) = (recording.ids_before(self.scene.start), ids_in(reply));
        let mut read = read.clone();
        let mut replacements = BTreeMap::new();
        for (place, recorded) in ids_in(&recording.calls[self.scene.calls[slot]].reply) {
            if let Some(id) = actual.get(&place)
                && !known.contains(&recorded)
            {
                replacements.insert(recorded, id);
            }
        }
        for (recorded, id) in replacements {
            read.replace(&recorded, id);
        }
        Some(read)
    }
}

fn copy_of(oracle: &Oracle, scene: Scene, slot: Slot, number: u32) -> Request {
    let recording = oracle.recording();
    recording.request_at(scene.start, scene.calls[slot]).copy(number, &recording.values_before(scene.start))
}
