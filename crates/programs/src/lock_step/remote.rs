//! A proxy protocol whose peer states and handlers live in a lock-step child.

use std::borrow::Cow;
use std::sync::{Arc, Mutex};

use rumormill_core::behaviour::Behaviour;
use rumormill_core::coverage::hash;
use rumormill_core::dynamic::{self, Dynamic};
use rumormill_core::facts::{ClientCall, Complaint};
use rumormill_core::trace::{CLIENT, GAVE_UP, OUTPUT};
use rumormill_core::view::NOTES;
use rumormill_core::{
    Announced, Announcement, Context, Duration, Init, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Rng,
    Signature,
};
use rumormill_search::lock_step::wire::{Command, Disk, Effect, Handle, Octets, Query, Reply};
use rumormill_sim::subject::Identity;
use rumormill_sim::tree::Tree;
use rumormill_supervisor::texts::intern;
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::connection::Inquiry;
use super::extensions::Keyed;
use super::hosted::{Hosts, Process};
use super::values::{Message, Text, Timer};
use super::{ChildPool, Object, interleave, lock};

/// A run's configuration, stored in the child that the run has leased.
pub struct Config {
    pub(super) host: Arc<ChildPool>,
    pub(super) object: Object,
    batches: bool,
    /// Whether the disks of simulated machines can fail.
    has_disk_errors: bool,
    /// The processes of the peers, if they have their own.
    hosts: Option<Hosts>,
}

impl ChildPool {
    /// Leases a child for one run. With `may_batch`, a peer's state can be one activation ahead of the simulation, so
    /// other peers' states must not be inspected while the simulation advances.
    ///
    /// # Errors
    /// When the child cannot start, or rejects the parameters.
    pub fn config(self: &Arc<Self>, parameters: &Parameters, may_batch: bool) -> Result<Config, ParameterError> {
        let object = self.lease().map_err(|why| ParameterError::Range { name: "protocol".into(), why })?;
        lock(&object.child).is_interactive = false;
        lock(&object.child).may_watch = true;
        let batches = may_batch && self.hello.batches && !interleave::is_active();
        let has_disk_errors = parameters.flag("disk_errors") == Ok(true);
        Config { host: Arc::clone(self), object, batches, has_disk_errors, hosts: None }.load(parameters)
    }
}

impl Config {
    /// Marks this as the user's own run rather than a rerun, so that it stops at
    /// [breakpoints](super::allow_breakpoints).
    #[must_use]
    pub fn interactive(self) -> Self {
        lock(&self.object.child).is_interactive = true;
        self
    }

    /// Lets peers that are processes reuse the activations and snapshots of other runs that do.
    #[must_use]
    pub fn reusing(self) -> Self {
        Self { hosts: self.hosts.map(Hosts::reusing), ..self }
    }

    fn load(mut self, parameters: &Parameters) -> Result<Self, ParameterError> {
        let supervisors = self.host.supervisors.as_ref();
        self.hosts = supervisors.map(|supervisors| supervisors.hosts(parameters, self.has_disk_errors)).transpose()?;
        let Err(text) = self.object.call(&Command::Configure(self.object.handle, Cow::Borrowed(parameters))) else {
            return Ok(self);
        };
        let text = text.to_string();
        let named = text.split_once(": ").filter(|(name, _)| parameters.0.contains_key(*name));
        let (name, why) = named.unwrap_or(("parameters", &text));
        Err(ParameterError::Range { name: name.into(), why: why.into() })
    }
}

/// A peer whose state is in a lock-step child.
#[derive(Clone)]
pub struct Remote {
    pub(super) object: Object,
    /// The configuration handle and a hash of the neighbor list, as last sent to the child for this peer.
    environment: (Handle, u64),
    /// If the next activation was already sent to the child in a batch, its time and its first random number.
    announced: Option<(u64, u64)>,
    number: u32,
    /// A program that has machines refuses to copy its peers, so a clone never uses this.
    process: Option<Arc<Mutex<Process>>>,
}

/// What starts an activation of a machine.
pub(super) enum Input<'a> {
    Start,
    Message(u32, &'a Message),
    Timer(&'a Timer),
    Request(&'a str),
    /// Ends the process, which closes its connections.
    Stop,
}

fn number(cx: &Context<'_, Remote>, id: PeerId) -> u32 {
    cx.peer_number(id).unwrap_or(0)
}

pub(super) fn id(cx: &Context<'_, Remote>, number: u64) -> PeerId {
    number.try_into().ok().and_then(|number| cx.peer_id(number)).unwrap_or(PeerId(number))
}

impl Remote {
    /// Returns what its host has now, if that has processes of its own.
    pub(crate) fn host_state(&self) -> Option<Result<crate::HostState, String>> {
        Some(lock(self.process.as_ref()?).state())
    }

    /// Returns the state for display.
    #[must_use]
    pub fn tree(&self) -> Tree {
        match self.object.call(&Command::State(self.object.handle)) {
            Ok(Reply::Tree(tree)) => tree,
            Ok(Reply::State(state)) => to_tree(&state),
            other => Tree::leaf(other.err().map(String::from).unwrap_or_default()),
        }
    }

    /// Identifies the state of a type-erased `Remote` for an exhaustive check.
    ///
    /// # Errors
    /// When the child fails, or cannot copy the state.
    pub fn identify(state: &Dynamic) -> Result<Identity, String> {
        let Keyed { key, random, clock, draws, timers } = state.downcast_ref::<Self>().object.key()?;
        let is_pending = move |timer: &dynamic::Timer| {
            let body = timer.downcast_ref::<Self>().body.get();
            timers.as_ref().is_none_or(|timers| serde_json::from_str(body).is_ok_and(|body| timers.contains(&body)))
        };
        let inputs = Some((random, clock));
        let is_pending = Some(Box::new(is_pending) as _);
        Ok(Identity { key: key.into(), incomplete: None, inputs, draws, is_pending })
    }

    fn update_environment(&mut self, config: &Config, neighbors: &[PeerId], number: impl Fn(PeerId) -> u32) {
        let environment = (config.object.handle, hash(neighbors));
        if std::mem::replace(&mut self.environment, environment) != environment {
            let neighbors = neighbors.iter().copied().map(number).collect();
            self.object.push(&Command::Environment { peer: self.object.handle, config: environment.0, neighbors });
        }
    }

    fn activate<'a>(&mut self, cx: &mut Context<'_, Self>, command: impl FnOnce(Handle, u64, Rng) -> Command<'a>) {
        let handle = self.object.handle;
        let now = cx.now.as_nanos();
        let reply = if let Some(announced) = self.announced.take() {
            assert_eq!(announced, (now, cx.rng.next_u64()), "the simulator announced another activation");
            lock(&self.object.child).collect(handle)
        } else {
            self.update_environment(cx.config, cx.neighbors, |id| number(cx, id));
            self.object
                .submit(&command(handle, now, cx.rng.clone()))
                .reply_to_single(handle, &|question| answer(cx, question))
        };
        apply_reply(cx, reply);
    }

    /// Runs the peer's machine, and returns whether it has one.
    fn run_machine(&self, cx: &mut Context<'_, Self>, input: Input<'_>) -> bool {
        let (Some(process), Some(hosts)) = (&self.process, &cx.config.hosts) else { return false };
        let reply = lock(process).activate(cx, hosts, &self.object, input);
        apply_reply(cx, reply);
        true
    }
}

fn apply_reply(cx: &mut Context<'_, Remote>, reply: Result<Reply, Complaint>) {
    let applied = match reply {
        Ok(Reply::Effects(effects)) => effects.into_iter().try_for_each(|effect| apply(cx, effect)),
        Ok(_) => Err("the program's reply to an activation is not a list of effects".into()),
        Err(complaint) => complaint.raise(),
    };
    applied.unwrap_or_else(|why| Complaint::failure(why).raise());
}

/// Converts a child's JSON state to a display tree, truncating long lists and objects.
fn to_tree(value: &Value) -> Tree {
    const ITEMS_MAX: usize = 100;
    let more = |count: usize| count.saturating_sub(ITEMS_MAX) as u64;
    match value {
        Value::Array(items) => {
            Tree::List { items: items.iter().take(ITEMS_MAX).map(to_tree).collect(), more: more(items.len()) }
        }
        Value::Object(fields) => {
            let entries = fields.iter().take(ITEMS_MAX).map(|(name, value)| (name.clone(), to_tree(value)));
            Tree::Map { entries: entries.collect(), more: more(fields.len()) }
        }
        other => Tree::leaf(other.to_string()),
    }
}

fn entries(cx: &Context<'_, Remote>, prefix: &[u8]) -> Vec<(Octets, Octets)> {
    let mut entries = Vec::new();
    cx.scan(prefix, |key, value| entries.push((key.into(), value.into())));
    entries
}

fn answer(cx: &Context<'_, Remote>, inquiry: Inquiry) -> Vec<Octets> {
    let query = match inquiry {
        Inquiry::Query(query) => query,
        Inquiry::FaultPoint(name) => return cx.fault_point(&name).then(|| Octets(Vec::new())).into_iter().collect(),
        Inquiry::ClockSteps => {
            let steps = cx.now.as_nanos().wrapping_sub(cx.monotonic().as_nanos()) as i64;
            return vec![Octets(steps.to_string().into())];
        }
        Inquiry::Situation => return serde_json::to_vec(&cx.situation()).map(Octets).into_iter().collect(),
    };
    let signature = |octets: Octets| octets.0.try_into().ok().map(Signature);
    let answer = match query {
        Query::Scan(prefix) => return entries(cx, &prefix.0).into_iter().flat_map(<[_; 2]>::from).collect(),
        Query::Stored(key) => cx.stored(&key.0),
        Query::PublicKey => Some(cx.public_key().into()),
        Query::Sign(bytes) => Some(cx.sign(&bytes.0).0.into()),
        Query::Verify(author, bytes, signed) => {
            signature(signed).filter(|signed| cx.verify(id(cx, author), &bytes.0, signed)).map(|_| Vec::new())
        }
        Query::VerifyKey(key, bytes, signed) => {
            let both = <[u8; 32]>::try_from(key.0).ok().zip(signature(signed));
            both.filter(|(key, signed)| cx.verify_key(key, &bytes.0, signed)).map(|_| Vec::new())
        }
    };
    answer.map(Octets).into_iter().collect()
}

pub(super) fn apply(cx: &mut Context<'_, Remote>, effect: Effect) -> Result<(), String> {
    let masks = cx.config.host.masks();
    match effect {
        Effect::Send { to, kind, body, description } => {
            let message = Message::new(&kind, body, description, Some(masks))?;
            to.into_iter().for_each(|to| cx.send(id(cx, to), message.clone()));
        }
        Effect::Timer { after, body, text } => cx.set_timer(Duration::from_nanos(after), Timer { body, text }),
        Effect::Write { key, value, wait: true } => cx.write(key.0, value.map(|value| value.0)),
        Effect::Write { key, value, wait: false } => cx.write_behind(key.0, value.map(|value| value.0)),
        Effect::Progress(target, current, goal) => cx.progress(intern(&target)?, current, goal),
        Effect::Done => cx.done(),
        Effect::Complete(id, result) => cx.complete(id, &result),
        Effect::Indicate(text) => cx.indicate(Text(text)),
        Effect::Note(text) => cx.note(masks.mask(&text)),
        Effect::Warn(text) => cx.warn(masks.mask(&text)),
        Effect::Halt(why) => cx.halt(why),
        Effect::Reach(point) => cx.reach(intern(&point)?),
        Effect::Enter(state) => cx.enter(&state),
        Effect::Exit(state) => cx.exit(&state),
        Effect::Join(community) => cx.join(intern(&community)?),
        Effect::Measure(name, value) => cx.measure(&name, value),
        Effect::Relate(name, peers) => {
            let peers: Vec<PeerId> = peers.into_iter().map(|peer| id(cx, peer)).collect();
            cx.relate(&name, peers);
        }
        Effect::Place(x, y) => cx.place(x, y),
        Effect::Cover(ranges) => cx.cover(ranges),
        Effect::Publish(name, ..) if name == CLIENT && !cx.situation().has(Behaviour::StatusNotes) => {}
        Effect::Publish(name, value, text) => {
            let known = NOTES.into_iter().chain(["", CLIENT, GAVE_UP, OUTPUT]).find(|known| *known == name);
            let name = known.ok_or_else(|| format!("cannot publish {name:?}; expected one of {}", NOTES.join(", ")))?;
            cx.publish(name, value, format_args!("{text}"));
        }
    }
    Ok(())
}

impl Protocol for Remote {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Text;
    type Indication = Text;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let entries = if cx.config.host.hello.batches { entries(cx, &[]) } else { Vec::new() };
        let disk = Disk { entries, rolled_back: cx.is_rolled_back() };
        self.activate(cx, |peer, now, rng| Command::Start(peer, now, rng, disk));
        if cx.config.hosts.is_some() {
            self.process = Some(Arc::new(Process::new(cx, self.number).into()));
        }
        self.run_machine(cx, Input::Start);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let from = number(cx, from);
        if !self.run_machine(cx, Input::Message(from, &message)) {
            self.activate(cx, |peer, now, rng| Command::Message(peer, now, rng, from, Cow::Borrowed(message.body())));
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        if !self.run_machine(cx, Input::Timer(&timer)) {
            self.activate(cx, |peer, now, rng| Command::Timer(peer, now, rng, Cow::Owned(timer.body)));
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Text) {
        self.activate(cx, |peer, now, rng| Command::Request(peer, now, rng, request.0.as_str().into()));
        self.run_machine(cx, Input::Request(&request.0));
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, other: PeerId, link: Link) {
        let other = number(cx, other);
        self.activate(cx, |peer, now, rng| Command::Link(peer, now, rng, other, link == Link::Up));
    }

    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        if !cx.situation().has(Behaviour::OrderlyStops) || !self.run_machine(cx, Input::Stop) {
            self.activate(cx, Command::Stop);
        }
    }
}

impl Launch for Remote {
    fn config(_: &Parameters) -> Result<Config, ParameterError> {
        Err(ParameterError::Range { name: "protocol".into(), why: "only Host::config can configure it".into() })
    }

    fn config_after(old: &Config, parameters: &Parameters) -> Result<Config, ParameterError> {
        Config { host: Arc::clone(&old.host), object: Object::new(&old.object.child), hosts: None, ..*old }
            .load(parameters)
    }

    fn init(config: &Config, init: Init) -> Self {
        let object = Object::new(&config.object.child);
        let peer = object.handle;
        let number = init.seat.peerid;
        object.push(&Command::New { peer, config: config.object.handle, number, random: init.rng });
        Self { object, environment: (0, 0), announced: None, number, process: None }
    }

    fn request_with(config: &Config, text: &str) -> Option<Text> {
        if config.host.extensions.accepts_calls && ClientCall::parse(text).is_some() {
            return Some(Text(text.into()));
        }
        // If the child has failed, accept the request, so that its activation reports the failure.
        let is_refused = matches!(config.object.call(&Command::Accepts(text.into())), Ok(Reply::Ok(false)));
        (!is_refused).then(|| Text(text.into()))
    }

    fn operation(config: &Config, rng: &mut Rng, id: u64) -> Option<String> {
        if !config.host.hello.draws_operations {
            return Some(config.host.workload.as_ref()?.draw(rng, id));
        }
        match config.object.call(&Command::Operation { config: config.object.handle, random: rng.clone(), id }) {
            Ok(Reply::Operation(text, next)) => {
                *rng = next.unwrap_or_else(|| Rng::new(rng.next_u64()));
                text
            }
            // The child has failed, and the activation that caused this has already reported it.
            Err(_) if lock(&config.object.child).is_broken() => Some(format!("#{id}")),
            other => other.err().unwrap_or_else(|| Complaint::failure("the program generated no operation")).raise(),
        }
    }

    fn all_operations(config: &Config, id: u64) -> Option<Vec<String>> {
        let workload = config.host.workload.as_ref().filter(|_| !config.host.hello.draws_operations)?;
        workload.all_calls(id)
    }

    fn batches(config: &Config) -> bool {
        config.batches
    }

    fn announce(&mut self, config: &Config, Announcement { now, rng, input }: Announcement<'_, Self>) {
        let peer = self.object.handle;
        let now = now.as_nanos();
        let check = rng.clone().next_u64();
        let command = match input {
            _ if self.announced.is_some() => return,
            Announced::Start { neighbors } => {
                self.update_environment(config, neighbors, |id| id.0 as u32);
                Command::Start(peer, now, rng, Disk::default())
            }
            _ if self.environment.0 != config.object.handle => return,
            Announced::Message(from, message) => {
                Command::Message(peer, now, rng, from.0 as u32, Cow::Borrowed(message.body()))
            }
            Announced::Timer(timer) => Command::Timer(peer, now, rng, Cow::Borrowed(&timer.body)),
        };
        self.announced = lock(&self.object.child).announce(peer, &command).then_some((now, check));
    }
}

/// Serializes the state's [tree](Remote::tree).
impl Serialize for Remote {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.tree().serialize(serializer)
    }
}
