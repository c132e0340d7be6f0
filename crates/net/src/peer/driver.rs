//! The event loop of one peer: passes one input at a time to the protocol and applies its effects.
//!
//! The effects of an activation that wrote to the disk are held until the write is durable, and all later effects of
//! the peer queue behind them. Timers are set immediately: they do not survive the process, so no other peer can
//! observe the difference.
//!
//! If the application's indication channel is full, the driver takes no further input. This back-pressure eventually
//! slows down the sending peers.

use std::collections::{BTreeMap, VecDeque};
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use rumormill_core::dynamic::Hosted;
use rumormill_core::trace::{EventId, Kind};
use rumormill_core::{Activation, Context, Instant, PeerId, Rng, Wire as _, WireError};
use tokio::sync::mpsc;

use super::activation::{Effect, EffectBuffer};
use super::host::NodeHost;
use super::{Command, Inspected, Inspection, PeerFailure, RequestChannel, World};
use crate::PeerKey;
use crate::book::{AddressBook, Contact};
use crate::clock::{PeerClock, RunClock};
use crate::deadline_queue::DeadlineQueue;
use crate::disk::{Disk, Held};
use crate::emitter::{TraceEmitter, brief, name_of};
use crate::link::{Input, Links, Outgoing};
use crate::loopback::{LocalMessage, Port};
use crate::node::{LinkStatus, NodeStatus};
use crate::queue::{Queue, yield_to_tasks};
use crate::timer::{PreciseTimer, ReusableSleep};

pub(super) struct Parts<P: Hosted> {
    pub state: P,
    pub me: PeerId,
    pub peerid: u32,
    pub incarnation: u64,
    pub neighbors: Vec<PeerId>,
    pub world: Rc<World<P>>,
    pub host: NodeHost,
    pub book: AddressBook,
    pub disk: Disk,
    pub links: Links,
    pub emitter: TraceEmitter,
    pub inbox: Queue<Input>,
    pub port: Port<P>,
    pub command_queue: mpsc::Receiver<Command>,
    pub peer_clock: PeerClock,
    pub channel: Option<RequestChannel<P>>,
}

/// Maximum number of messages or requests handled before yielding, so that each link can flush its output in one write.
/// This is far below the capacity of a link's queue.
pub(super) const AT_ONCE: usize = 256;

pub(super) struct Driver<P: Hosted> {
    pub(super) parts: Parts<P>,
    pub(super) clock: RunClock,
    activations: u64,
    timers: DeadlineQueue<(P::Timer, Option<EventId>)>,
    /// Fires when the next protocol timer is due.
    sleeper: ReusableSleep,
    /// Messages that the fault injector delays.
    pub(super) delayed: DeadlineQueue<Outgoing>,
    /// Fires when the next delayed message is due.
    departures: PreciseTimer,
    /// The latest scheduled send time per destination, used to keep delayed messages in FIFO order.
    pub(super) last_departure: BTreeMap<PeerId, Instant>,
    pub(super) held: Held<(Option<EventId>, Vec<Effect<P>>)>,
    /// Indications waiting for room in the application's channel. Input is paused meanwhile, which bounds this queue.
    pub(super) undelivered: VecDeque<P::Indication>,
    slow_by: Duration,
    /// The input that a slow peer is processing, and the time at which it finishes.
    working: Option<(Instant, Work<P>)>,
    paused: bool,
    /// Whether the next wake-up checks the inbox before polling anything else.
    inbox_is_next: bool,
    /// Reusable buffers, which are empty between uses.
    effects: EffectBuffer<P>,
    pub(super) body: Vec<u8>,
    pub(super) mentions: Vec<PeerId>,
}

/// An input for the protocol: a message, link event, timer or request.
enum Work<P: Hosted> {
    Input(Input),
    LocalMessage(LocalMessage<P>),
    Timer(P::Timer, Option<EventId>),
    Request(P::Request),
}

/// The reason that the event loop woke up.
enum Wake<P: Hosted> {
    Command(Option<Command>),
    Durable(u64),
    Departure,
    Worked,
    /// The indication channel has free capacity, or the application has dropped its receiver.
    Room,
    /// There are messages or link events.
    Inbox,
    Work(Work<P>),
    Again,
}

/// Waits until `until`, or forever if that is `None`.
async fn sleep(clock: RunClock, now: Instant, until: Option<Instant>, sleeper: &mut ReusableSleep) {
    match until {
        // Return at once if overdue: a tokio timer would fire 1 ms late, and a steady message stream could starve it.
        Some(moment) if moment <= now => {}
        Some(moment) => sleeper.until(clock, moment).await,
        None => pending().await,
    }
}

impl<P: Hosted + 'static> Driver<P> {
    pub fn new(parts: Parts<P>) -> Self {
        let activations = parts.incarnation << 40;
        let effects = EffectBuffer::new(parts.emitter.recording());
        Self {
            parts,
            clock: RunClock::new(0),
            activations,
            timers: DeadlineQueue::default(),
            sleeper: ReusableSleep::default(),
            delayed: DeadlineQueue::default(),
            departures: PreciseTimer::default(),
            last_departure: BTreeMap::new(),
            held: Held::default(),
            undelivered: VecDeque::new(),
            slow_by: Duration::ZERO,
            working: None,
            paused: false,
            inbox_is_next: false,
            effects,
            body: Vec::new(),
            mentions: Vec::new(),
        }
    }

    /// Waits for the run to start, boots the peer, and runs its event loop until it is told to stop.
    pub async fn run(mut self) -> Result<(), PeerFailure> {
        loop {
            match self.parts.command_queue.recv().await {
                Some(Command::Go { clock }) => {
                    self.clock = clock;
                    break;
                }
                Some(Command::Stop) | None => return Ok(()),
                Some(other) => self.handle_command(other),
            }
        }
        self.parts.links.open(self.clock);
        self.boot()?;
        loop {
            match self.wake().await? {
                Wake::Command(Some(Command::Stop) | None) => break,
                Wake::Command(Some(Command::Request(text))) => self.request(&text)?,
                Wake::Command(Some(Command::Activate(handler))) => {
                    if let Ok(handler) = handler.downcast::<super::Handler<P>>() {
                        self.activate(None, *handler)?;
                    }
                }
                Wake::Command(Some(command)) => self.handle_command(command),
                Wake::Durable(ticket) => self.release(ticket).await,
                Wake::Departure => self.depart(),
                Wake::Room => self.deliver_indications(),
                Wake::Worked => {
                    if let Some((_, work)) = self.working.take() {
                        self.handle(work)?;
                    }
                }
                Wake::Work(work) => {
                    self.begin(work)?;
                    self.take_requests()?;
                    yield_to_tasks().await;
                }
                Wake::Inbox => {
                    self.take_inputs()?;
                    // Lets the links drain their queues before the next batch adds to them.
                    yield_to_tasks().await;
                }
                Wake::Again => {}
            }
        }
        self.activate(None, P::on_stop)?;
        while self.parts.disk.busy() {
            let ticket = self.parts.disk.committed().await?;
            self.release(ticket).await;
        }
        self.parts.emitter.event(self.clock.now(), Kind::Stopped, |_| {});
        self.parts.links.close();
        Ok(())
    }

    /// Waits for the next event. Ready sources are chosen at random, so that none is starved.
    async fn wake(&mut self) -> Result<Wake<P>, PeerFailure> {
        // Fast path: most events are messages, and polling all sources costs as much as handling a message. On
        // alternate wake-ups, a non-empty inbox is therefore served without polling the other sources.
        let idle = self.idle();
        if idle && std::mem::replace(&mut self.inbox_is_next, true) {
            let has_some = self.parts.inbox.len() + self.parts.port.inbox().len() > 0;
            self.inbox_is_next = !has_some;
            if has_some {
                return Ok(Wake::Inbox);
            }
        }
        let (awake, all_delivered) = (!self.paused, self.undelivered.is_empty());
        let now = self.clock.now();
        let (clock, mut slow) = (self.clock, ReusableSleep::default());
        let worked = sleep(clock, now, self.working.as_ref().map(|(until, _)| *until), &mut slow);
        let (next, departures) = (self.delayed.next(), &mut self.departures);
        let departure = async move {
            match next {
                Some(moment) if moment <= now => {}
                Some(moment) => departures.wait_until(clock, moment).await,
                None => pending().await,
            }
        };
        let timer = sleep(clock, now, self.timers.next(), &mut self.sleeper);
        let Parts { command_queue, inbox, port, disk, channel, .. } = &mut self.parts;
        let (requests, indications) =
            channel.as_mut().map(|channel| (&mut channel.requests, &channel.indications)).unzip();
        let request = async {
            match requests {
                Some(requests) => requests.recv().await,
                None => pending().await,
            }
        };
        let room = async {
            match indications {
                Some(indications) => drop(indications.reserve().await),
                None => pending().await,
            }
        };
        Ok(tokio::select! {
            command = command_queue.recv() => Wake::Command(command),
            ticket = disk.committed() => Wake::Durable(ticket?),
            () = room, if !all_delivered => Wake::Room,
            () = departure, if awake => Wake::Departure,
            () = worked, if awake => Wake::Worked,
            () = timer, if idle => match self.timers.due(self.clock.now()) {
                Some((timer, set_by)) => Wake::Work(Work::Timer(timer, set_by)),
                None => Wake::Again,
            },
            // A closed request channel means that the last handle was dropped, so the peer stops.
            request = request, if idle => request.map_or(Wake::Command(None), |request| Wake::Work(Work::Request(request))),
            () = inbox.filled(), if idle => Wake::Inbox,
            () = port.inbox().filled(), if idle => Wake::Inbox,
        })
    }

    /// Whether the peer can take input.
    fn idle(&self) -> bool {
        let awake = !self.paused && self.working.is_none();
        awake && self.undelivered.is_empty() && !self.held.full() && !self.parts.disk.full()
    }

    /// Handles a batch of inputs from the inboxes.
    fn take_inputs(&mut self) -> Result<(), PeerFailure> {
        for turn in 0..AT_ONCE {
            match self.idle().then(|| self.next_input(turn)).flatten() {
                Some(input) => self.begin(input)?,
                None => break,
            }
        }
        Ok(())
    }

    /// Returns the next message or link event, alternating between the links' inbox and the in-memory one.
    fn next_input(&self, turn: usize) -> Option<Work<P>> {
        let linked = || self.parts.inbox.take().map(Work::Input);
        let local = || self.parts.port.inbox().take().map(Work::LocalMessage);
        if turn.is_multiple_of(2) { linked().or_else(local) } else { local().or_else(linked) }
    }

    fn take_requests(&mut self) -> Result<(), PeerFailure> {
        for _ in 0..AT_ONCE {
            if !self.idle() {
                break;
            }
            let waiting = self.parts.channel.as_mut().filter(|channel| !channel.requests.is_empty());
            match waiting.and_then(|channel| channel.requests.try_recv().ok()) {
                Some(request) => self.begin(Work::Request(request))?,
                None => break,
            }
        }
        Ok(())
    }

    /// Handles an input immediately or, if a fault has slowed the peer, after the injected processing delay.
    fn begin(&mut self, work: Work<P>) -> Result<(), PeerFailure> {
        if self.slow_by.is_zero() {
            return self.handle(work);
        }
        self.working = Some((self.clock.now() + self.slow_by, work));
        Ok(())
    }

    fn handle_command(&mut self, command: Command) {
        match command {
            Command::Slow { by } => self.slow_by = by,
            Command::Clock { skew } => self.parts.peer_clock = PeerClock::Run(skew),
            Command::Pause(paused) => self.paused = paused,
            Command::Admit { number, contact, answer } => {
                self.admit(number, contact);
                let _ = answer.send(());
            }
            Command::Expel { key, answer } => drop(answer.send(self.expel(&key))),
            Command::Status { answer } => drop(answer.send(self.status())),
            Command::Contacts { peers, answer } => {
                let contacts = peers.into_iter().map(|peer| self.parts.book.contact(peer));
                let _ = answer.send(contacts.collect());
            }
            Command::Inspect(Inspection(inspect)) => inspect(&Inspected {
                state: &self.parts.state,
                links: &self.parts.links,
                storage: self.parts.disk.storage(),
            }),
            Command::Go { .. } | Command::Request(_) | Command::Activate(_) | Command::Stop => {}
        }
    }

    /// Adds or updates a member. The link to a member with known addresses is kept connected.
    fn admit(&mut self, number: u32, contact: Contact) {
        let (parts, id) = (&mut self.parts, contact.key.id());
        if let Some(former) = parts.world.members.admit(number, contact.key) {
            parts.links.expel(former.id());
        }
        let dialled = !contact.addresses.is_empty();
        parts.book.place(contact);
        if dialled {
            parts.links.keep(id);
        }
        self.update_neighbors();
    }

    fn expel(&mut self, key: &PeerKey) -> bool {
        let was_member = self.parts.world.members.expel(key);
        self.parts.links.expel(key.id());
        self.update_neighbors();
        was_member
    }

    /// Sets the node's neighbors to all other members.
    fn update_neighbors(&mut self) {
        let (me, ids) = (self.parts.me, self.parts.world.members.ids());
        self.parts.neighbors = ids.into_iter().filter(|&id| id != me).collect();
    }

    fn status(&self) -> NodeStatus {
        let parts = &self.parts;
        let link = |(peer, connected, waiting)| LinkStatus {
            peer,
            number: parts.world.members.number(peer),
            connected,
            waiting,
            refusal: parts.links.refusal(peer),
        };
        let counts = parts.emitter.counts();
        let (commits, writes) = parts.disk.counts();
        NodeStatus {
            sent: counts.sent,
            sent_bytes: counts.bytes,
            delivered: counts.delivered,
            dropped: counts.dropped,
            misbehaved: counts.bad_frames,
            activations: counts.activations,
            commits,
            writes,
            refused: parts.links.refused(),
            links: parts.links.states().into_iter().map(link).collect(),
        }
    }

    fn boot(&mut self) -> Result<(), PeerFailure> {
        let kind = if self.parts.incarnation == 0 { Kind::Started } else { Kind::Restarted };
        let started = self.parts.emitter.event(self.clock.now(), kind, |event| {
            event.text = format!("process {}", std::process::id());
        });
        self.parts.emitter.event(self.clock.now(), Kind::Joined, |event| {
            event.cause = started;
            event.name = event.community.clone();
        });
        self.activate(started, P::on_start)
    }

    fn request(&mut self, text: &str) -> Result<(), PeerFailure> {
        match P::parse_request(&self.parts.world.config, text) {
            Some(request) => self.activate(None, |state, cx| state.on_request(cx, request)),
            None => Ok(()),
        }
    }

    fn handle(&mut self, work: Work<P>) -> Result<(), PeerFailure> {
        match work {
            Work::Timer(timer, set_by) => {
                let fired = self.parts.emitter.event(self.clock.now(), Kind::Timer, |event| {
                    event.cause = set_by;
                    event.text = brief(&timer);
                    event.name = name_of(&event.text);
                });
                self.activate(fired, |state, cx| state.on_timer(cx, timer))
            }
            Work::Request(request) => self.activate(None, |state, cx| state.on_request(cx, request)),
            Work::Input(Input::Link { peer, link }) => self.activate(None, |state, cx| state.on_link(cx, peer, link)),
            Work::Input(Input::Message { from, cause, body }) => {
                match P::decode_message(&self.parts.world.config, &body) {
                    Ok(message) => self.deliver(from, cause, message, body.len()),
                    Err(error) => {
                        let why: &WireError = &error;
                        self.parts.links.misbehaved(from, &why.to_string());
                        Ok(())
                    }
                }
            }
            // As on links, messages from non-members are ignored.
            Work::LocalMessage(LocalMessage { from, .. }) if self.parts.world.members.number(from).is_none() => Ok(()),
            Work::LocalMessage(LocalMessage { from, cause, message }) => self.deliver(from, cause, message, 0),
        }
    }

    fn deliver(
        &mut self,
        from: PeerId,
        cause: Option<EventId>,
        message: P::Message,
        bytes: usize,
    ) -> Result<(), PeerFailure> {
        let emitter = &self.parts.emitter;
        emitter.count(|counts| counts.delivered += 1);
        let delivered = emitter.event(self.clock.now(), Kind::Delivered, |event| {
            event.other = emitter.number(from);
            event.cause = cause;
            if !message.community().is_empty() {
                event.community = message.community().into();
            }
            event.name = message.kind().into();
            event.bytes = bytes as u64;
        });
        self.activate(delivered, |state, cx| state.on_message(cx, from, message))
    }

    /// Runs a handler, and applies its effects or holds them until the preceding writes are durable.
    fn activate(
        &mut self,
        cause: Option<EventId>,
        run: impl FnOnce(&mut P, &mut Context<'_, P>),
    ) -> Result<(), PeerFailure> {
        let now = self.clock.now();
        let parts = &mut self.parts;
        self.activations += 1;
        parts.emitter.count(|counts| counts.activations += 1);
        let fresh = EffectBuffer::new(parts.emitter.recording());
        let mut effects = std::mem::replace(&mut self.effects, fresh);
        let activation = Activation {
            me: parts.me,
            now: parts.peer_clock.read(now),
            neighbors: &parts.neighbors,
            rng: Rng::for_activation(parts.world.seed, parts.me, self.activations),
            config: &parts.world.config,
            host: &parts.host,
        };
        run(&mut parts.state, &mut Context::new(activation, &mut effects));
        if let Some(failure) = parts.host.failure() {
            return Err(failure.into());
        }
        if let Some(why) = effects.halted.take() {
            return Err(PeerFailure::Halted(why));
        }
        for (after, timer) in effects.timers.drain(..) {
            if let Some((timer, _)) = self.timers.push(now + self.parts.peer_clock.real(after), (timer, cause)) {
                self.note("timer queue full", || brief(&timer));
            }
        }
        let ticket = std::mem::take(&mut effects.is_awaited).then(|| self.parts.disk.write(effects.writes.drain(..)));
        if !effects.writes.is_empty() {
            self.parts.disk.write_behind(effects.writes.drain(..));
        }
        if ticket.is_none() && self.held.is_empty() {
            self.apply_effects(now, cause, effects.rest.drain(..));
        } else if ticket.is_some() || !effects.rest.is_empty() {
            let back = self.held.hold(ticket, (cause, std::mem::take(&mut effects.rest)));
            debug_assert!(back.is_none(), "an activation's effects were not held");
        }
        self.effects = effects;
        Ok(())
    }

    pub(super) fn note(&self, name: &'static str, text: impl FnOnce() -> String) {
        self.parts.emitter.event(self.clock.now(), Kind::Note, |event| {
            event.name = name.into();
            event.text = text();
        });
    }
}
