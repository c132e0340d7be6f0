//! The untimed step function: what one input does to one peer.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use rumormill_core::dynamic::{Dynamic, Hosted, Message, Timer};
use rumormill_core::facts::Complaint;
use rumormill_core::time::nanos;
use rumormill_core::trace::{COMPLETED, Kind, REACHED};
use rumormill_core::view::INVOKED;
use rumormill_core::{Activation, Context, Init, Instant, PeerId, Protocol, Rng, Seat, Wire, WireError};
use rumormill_sim::panics::catch;
use rumormill_sim::peers::disk::{Disk, Write};
use rumormill_sim::peers::targets::Targets;
use rumormill_sim::recording::{Kinds, text_of};
use rumormill_sim::shard::buffer::{Effect, EffectBuffer, ShardHost};
use rumormill_sim::subject::{Identity, RunError};
use serde::Serialize;

use crate::ExhaustiveError;
use crate::draws::Draw;
use crate::history::{Entry, Phase, id_of};
use crate::model::Model;

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) enum Status {
    Unstarted,
    Up,
    Crashed,
    /// It has stopped itself.
    Halted,
}

/// A peer's protocol state, and all else that belongs to it.
pub(crate) struct Local {
    pub state: Dynamic,
    pub rest: Rest,
}

#[derive(Clone, Serialize)]
pub(crate) struct Rest {
    pub peer: u32,
    pub status: Status,
    #[serde(skip)]
    pub state_key: Vec<u8>,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The writes that are not durable. A crash leaves them here, and the restart decides how many were lost.
    pub pending: Vec<Write>,
    pub timers: Vec<PendingTimer>,
    pub clock: u64,
    incarnation: u64,
    /// The number of the plan's requests that it has received.
    requests: usize,
}

#[derive(Clone, Serialize)]
pub(crate) struct PendingTimer {
    pub text: String,
    deadline: u64,
    /// Its duration in nanoseconds. Without clocks, timers that differ only in it are equal.
    #[serde(skip)]
    pub after: u64,
    #[serde(skip)]
    timer: Timer,
}

#[derive(Clone)]
pub(crate) enum Action {
    /// Starts or restarts the peer, without the last `lost` of its pending writes.
    Start {
        lost: usize,
    },
    /// Delivers a message from this peer.
    Deliver(u32, Message),
    /// Fires the timer with this index.
    Timer(usize),
    Request {
        text: String,
        is_planned: bool,
    },
    Crash,
}

/// The nondeterministic inputs of a handler.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Choice {
    /// The index of its random stream.
    pub sample: usize,
    /// The number of pending writes that have become durable before it.
    pub durable: usize,
    /// The fault points that fire.
    pub fired: Vec<String>,
}

/// What a step does besides changing its peer, and which inputs it has used.
#[derive(Clone, Default)]
pub(crate) struct Output {
    pub sends: Vec<(u32, Message)>,
    /// The timers that it sets, with their durations in nanoseconds.
    pub timers: Vec<(String, u64)>,
    pub entries: Vec<Entry>,
    pub reached: Vec<String>,
    pub writes: usize,
    /// Whether its messages wait for its writes.
    pub waits: bool,
    pub panic: Option<Complaint>,
    pub has_drawn: bool,
    /// See [`Identity::draws`].
    pub draws: Option<Vec<Draw>>,
    pub has_read_disk: bool,
    pub has_targets: bool,
    pub has_read_clock: bool,
    /// The fault points that it has reached, and that did not fire.
    pub points: Vec<String>,
    pub incomplete: Option<&'static str>,
}

impl Rest {
    pub fn key(&self) -> Vec<u8> {
        [&postcard::serialize_with_flavor(self, vec![b'l']).unwrap_or_default()[..], &self.state_key].concat()
    }

    /// Makes this many of the pending writes durable.
    pub fn flush(&mut self, count: usize) {
        for (key, value) in self.pending.drain(..count) {
            _ = match value {
                Some(value) => self.disk.insert(key, value),
                None => self.disk.remove(&key),
            };
        }
    }

    pub fn stop(&mut self, status: Status) {
        self.status = status;
        self.timers.clear();
    }
}

impl Action {
    /// Describes what a peer does, as in "peer 2 ...".
    pub fn describe(&self, before: &Rest) -> String {
        match self {
            Self::Start { .. } if before.status == Status::Unstarted => "starts".into(),
            Self::Start { lost: 0 } => "restarts".into(),
            Self::Start { lost } => format!("restarts without the last {lost} of its pending writes"),
            Self::Deliver(from, message) => format!("receives from peer {from}: {}", text_of(message)),
            Self::Timer(index) => format!("handles its timer {}", before.timers[*index].text),
            Self::Request { text, .. } => format!("is asked: {text}"),
            Self::Crash => "crashes".into(),
        }
    }
}

impl Output {
    /// Returns bytes that identify what other peers and the clients can see of the step.
    pub fn key(&self) -> Vec<u8> {
        postcard::to_vec(&(&self.sends, &self.entries, self.panic.is_some())).unwrap_or_default()
    }
}

impl Model<'_> {
    pub fn new_state(&self, peer: u32, incarnation: u64) -> Dynamic {
        let seat = Seat { peerid: peer, peers: self.settings.peers };
        Dynamic::new_peer(&self.config, Init::new(seat, PeerId(peer.into()), self.settings.seed, incarnation))
    }

    pub fn unstarted(&self, peer: u32) -> Result<Local, ExhaustiveError> {
        let state = self.new_state(peer, 0);
        let state_key = (self.identify)(&state).map_err(ExhaustiveError::Unidentified)?.key;
        let status = Status::Unstarted;
        Ok(Local {
            state,
            rest: Rest {
                peer,
                status,
                state_key,
                disk: Default::default(),
                pending: Default::default(),
                timers: Default::default(),
                clock: Default::default(),
                incarnation: 0,
                requests: Default::default(),
            },
        })
    }

    pub fn copy(&self, local: &Local) -> Local {
        Local { state: (self.clone)(&local.state), rest: local.rest.clone() }
    }

    /// Returns what can happen to a peer, apart from deliveries and the clients' operations.
    pub fn own_actions(&self, rest: &Rest) -> Vec<Action> {
        if rest.status != Status::Up {
            return (0..=rest.pending.len()).map(|lost| Action::Start { lost }).collect();
        }
        let role = &self.roles[rest.peer as usize - 1];
        let request =
            role.requests.get(rest.requests).map(|text| Action::Request { text: text.clone(), is_planned: true });
        (0..rest.timers.len())
            .map(Action::Timer)
            .chain(request)
            .chain(if role.may_crash { Some(Action::Crash) } else { None })
            .collect()
    }

    /// Applies an action to a copy of a peer, whose clock is set forward by `skew`. Its writes are left pending.
    pub fn step(
        &self,
        local: &Local,
        action: &Action,
        choice: &Choice,
        skew: u64,
    ) -> Result<(Local, Output), ExhaustiveError> {
        let mut rest = local.rest.clone();
        let mut output = Output::default();
        rest.flush(choice.durable);
        if self.has_random_init && matches!(rest.status, Status::Crashed | Status::Halted) {
            rest.incarnation += 1;
        }
        let is_start = matches!(action, Action::Start { .. });
        let mut state = if is_start { self.new_state(rest.peer, rest.incarnation) } else { (self.clone)(&local.state) };
        let mut timer = None;
        match action {
            &Action::Start { lost } => {
                rest.flush(rest.pending.len() - lost);
                rest.pending = Vec::new();
                rest.status = Status::Up;
            }
            &Action::Timer(index) => {
                let pending = rest.timers.remove(index);
                rest.clock = rest.clock.max(pending.deadline);
                timer = Some(pending.timer);
            }
            Action::Request { text, is_planned } => {
                if *is_planned {
                    rest.requests += 1;
                }
                let invoked = |id| Entry { phase: Phase::Requested, id, peer: rest.peer, text: text.clone() };
                output.entries.extend(id_of(text).map(invoked));
            }
            Action::Deliver(..) => {}
            Action::Crash => {
                rest.stop(Status::Crashed);
                return Ok((Local { state, rest }, output));
            }
        }
        let handler = |cx: &mut Context<'_, Dynamic>| match action {
            Action::Deliver(from, message) => state.on_message(cx, PeerId((*from).into()), message.clone()),
            Action::Timer(_) => {
                if let Some(timer) = timer {
                    state.on_timer(cx, timer);
                }
            }
            Action::Request { text, .. } => {
                if let Some(request) = Dynamic::parse_request(cx.config, text) {
                    state.on_request(cx, request);
                }
            }
            _ => state.on_start(cx),
        };
        let effects = self.activate(&rest, choice, skew, &mut output, handler);
        match &output.panic {
            Some(Complaint::Refused(refusal)) => return Err(RunError::Refused(refusal.why().into()).into()),
            Some(_) => return Ok((Local { state, rest }, output)),
            None => {}
        }
        self.apply(effects, &mut rest, &mut output)?;
        let Identity { key, incomplete, inputs, draws, is_pending } =
            (self.identify)(&state).map_err(ExhaustiveError::Unidentified)?;
        rest.timers.retain(|timer| is_pending.as_ref().is_none_or(|is_pending| is_pending(&timer.timer)));
        rest.timers.sort_by(|one, other| (&one.text, one.deadline).cmp(&(&other.text, other.deadline)));
        (output.has_drawn, output.has_read_clock) = inputs.unwrap_or((output.has_drawn, output.has_read_clock));
        rest.state_key = key;
        output.incomplete = incomplete;
        output.draws = draws;
        Ok((Local { state, rest }, output))
    }

    /// Calls a handler with the context that the simulator would give it.
    fn activate(
        &self,
        rest: &Rest,
        choice: &Choice,
        skew: u64,
        output: &mut Output,
        handler: impl FnOnce(&mut Context<'_, Dynamic>),
    ) -> Vec<Effect<Dynamic>> {
        let mut effects = Vec::new();
        let mut targets = Targets::new(0);
        let asked = RefCell::new(Vec::<String>::new());
        let fault_point = |name: &str| {
            let mut asked = asked.borrow_mut();
            let name = name.to_string();
            if asked.contains(&name) {
                return false;
            }
            let fires = choice.fired.contains(&name);
            asked.push(name);
            fires
        };
        let host = ShardHost {
            keys: &self.keys,
            disks: &[(0, Disk::<()>::restore(rest.disk.clone(), []))].into_iter().collect(),
            first: rest.peer,
            peers: self.settings.peers,
            fault_point: &fault_point,
            watched_sites: &Default::default,
            visit_site: &|_| None,
            clock_steps: &|| 0,
            command: &|| None,
            situation: Default::default(),
            delays_stop: &false.into(),
            delay_end: &|| {},
            is_past_end: false,
            has_read: Cell::new(false),
        };
        let mut rng = Rng::new(self.samples[choice.sample].into());
        let parts = Activation {
            me: PeerId(rest.peer.into()),
            now: Instant::from_nanos(rest.clock.saturating_add(skew)),
            neighbors: &self.roles[rest.peer as usize - 1].neighbors,
            rng: rng.clone(),
            config: &self.config,
            host: &host,
        };
        let mut buffer = EffectBuffer::<Dynamic, true>::new(&mut effects, &mut targets, Kinds::NONE);
        let mut cx = Context::new(parts, &mut buffer);
        output.panic = catch(|| handler(&mut cx)).err();
        output.has_drawn = cx.rng.next_u64() != rng.next_u64();
        output.has_read_clock = cx.has_read_clock();
        output.has_read_disk = host.has_read.get();
        output.points = asked.take().into_iter().filter(|name| !choice.fired.contains(name)).collect();
        effects
    }

    fn apply(
        &self,
        effects: Vec<Effect<Dynamic>>,
        rest: &mut Rest,
        output: &mut Output,
    ) -> Result<(), ExhaustiveError> {
        if effects.iter().any(|effect| matches!(effect, Effect::Observe(seen) if seen.kind == Kind::Crashed)) {
            rest.stop(Status::Halted);
            return Ok(());
        }
        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    let fits = message.measure().bytes as usize <= Dynamic::max_message_bytes(&self.config);
                    if fits && (1..=self.settings.peers.into()).contains(&to.0) {
                        output.sends.push((to.0 as u32, self.through_codec(message)?));
                    }
                }
                Effect::SetTimer { after, timer } => {
                    let deadline = if self.is_timed { rest.clock.saturating_add(nanos(after)) } else { 0 };
                    output.timers.push((format!("{timer:?}"), nanos(after)));
                    rest.timers.push(PendingTimer { text: format!("{timer:?}"), deadline, after: nanos(after), timer });
                }
                Effect::Persist(write, is_awaited) => {
                    rest.pending.push(*write);
                    output.writes += 1;
                    output.waits = output.waits || is_awaited;
                }
                Effect::Progress { .. } => output.has_targets = true,
                Effect::Observe(note) if note.kind == Kind::Note => {
                    let id = note.value;
                    let peer = rest.peer;
                    let text = note.text;
                    match &*note.name {
                        COMPLETED => output.entries.push(Entry { phase: Phase::Completed, id, peer, text }),
                        INVOKED => output.entries.push(Entry { phase: Phase::Published, id, peer, text }),
                        REACHED => output.reached.push(text),
                        _ => {}
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the message as its receiver decodes it, so that its bytes identify it.
    fn through_codec(&self, message: Message) -> Result<Message, ExhaustiveError> {
        let mut bytes = Vec::new();
        message.encode(&mut bytes);
        match Dynamic::decode_message(&self.config, &bytes) {
            Err(WireError::NoCodec) => Ok(message),
            decoded => {
                decoded.map_err(|error| ExhaustiveError::Codec { message: text_of(&message), why: error.to_string() })
            }
        }
    }
}
