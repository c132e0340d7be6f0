//! Epidemic dissemination of one update (Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", PODC
//! 1987).
//!
//! A site is susceptible, infective or removed, and contacts one random site per cycle. Anti-entropy never stops, so it
//! reaches every site. In rumor mongering, sites lose interest, which bounds the traffic but leaves a residue of
//! uninformed sites. Flooding sends the update once over every link of a fixed graph.

use rumormill::core::property::Peer;
use rumormill::prelude::*;

/// The length of a cycle. Cycles are synchronous, as in the paper, provided that a round trip is shorter.
pub const CYCLE: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Strategy {
    Flood,
    Push,
    Pull,
    /// Push the update until k consecutive recipients report that they already had it.
    PushCounter,
    /// Push without feedback, and stop with probability 1/k after each contact.
    BlindCoin,
    /// Respond to pull requests until no requester has needed the update for k consecutive cycles.
    PullCounter,
}

const STRATEGIES: [(Strategy, &str); 6] = [
    (Strategy::Flood, "flood"),
    (Strategy::Push, "push"),
    (Strategy::Pull, "pull"),
    (Strategy::PushCounter, "push-counter"),
    (Strategy::BlindCoin, "blind-coin"),
    (Strategy::PullCounter, "pull-counter"),
];

pub struct Config {
    pub peers: u32,
    pub strategy: Strategy,
    pub k: u64,
    /// Injected bug: a removed site becomes infective again on hearing the rumor, so the rumor never dies.
    pub reinfects: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    Update,
    Pull,
    /// Whether the update was new to its recipient.
    Feedback(bool),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

#[derive(Clone, Default, Serialize)]
pub struct Rumor {
    me: u32,
    /// The cycle in which this site first received the update.
    pub informed_in: Option<u64>,
    is_removed: bool,
    is_ticking: bool,
    /// The number of consecutive cycles in which every recipient already had the update.
    counter: u64,
    /// Whether the update was new to any recipient in this cycle, or `None` if no feedback has arrived.
    was_needed: Option<bool>,
    pub updates_sent: u64,
}

fn cycle(now: Instant) -> u64 {
    now.as_nanos() / CYCLE.as_nanos() as u64
}

impl Protocol for Rumor {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.show(cx);
        if self.me == 1 {
            self.infect(cx, None);
        }
        self.schedule(cx);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let Config { peers, strategy, k, .. } = *cx.config;
        self.is_ticking = false;
        if let Some(was_needed) = self.was_needed.take().filter(|_| self.is_infective()) {
            self.counter = if was_needed { 0 } else { self.counter + 1 };
            self.is_removed = self.counter >= k;
        }
        // Pick another site uniformly at random.
        let partner = 1 + (self.me + cx.rng.below(u64::from(peers) - 1) as u32) % peers;
        match strategy {
            Strategy::Pull if self.informed_in.is_some() => {}
            Strategy::Pull | Strategy::PullCounter => cx.send_to(partner, Message::Pull),
            _ if self.is_infective() => {
                self.send_update(cx, cx.peer_ids([partner]));
                self.is_removed = strategy == Strategy::BlindCoin && cx.rng.below(k) == 0;
            }
            _ => {}
        }
        self.show(cx);
        self.schedule(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        // Reply based on the state at the start of the cycle, ignoring an update that arrived since.
        let knew = self.informed_in.is_some_and(|informed_in| informed_in < cycle(cx.now));
        match message {
            Message::Update => {
                if matches!(cx.config.strategy, Strategy::PushCounter | Strategy::PullCounter) {
                    cx.send(from, Message::Feedback(!knew));
                }
                if self.informed_in.is_none() || (self.is_removed && cx.config.reinfects) {
                    self.infect(cx, Some(from));
                }
            }
            Message::Pull if knew && !self.is_removed => self.send_update(cx, vec![from]),
            Message::Pull => {}
            Message::Feedback(was_needed) => self.was_needed = self.was_needed.max(Some(was_needed)),
        }
    }
}

impl Rumor {
    fn is_infective(&self) -> bool {
        self.informed_in.is_some() && !self.is_removed
    }

    fn infect(&mut self, cx: &mut Context<'_, Self>, from: Option<PeerId>) {
        let is_first = self.informed_in.is_none();
        self.informed_in.get_or_insert(cycle(cx.now));
        (self.is_removed, self.counter) = (cx.config.strategy == Strategy::Flood, 0);
        if self.is_removed && is_first {
            self.send_update(cx, cx.neighbors.iter().copied().filter(|to| Some(*to) != from).collect());
        }
        cx.relate("infected by", from);
        cx.measure("cycle of arrival", cycle(cx.now));
        self.show(cx);
        self.schedule(cx);
    }

    fn send_update(&mut self, cx: &mut Context<'_, Self>, recipients: Vec<PeerId>) {
        self.updates_sent += recipients.len() as u64;
        cx.send_all(recipients, &Message::Update);
        cx.measure("traffic", self.updates_sent);
    }

    /// Sets a timer for the start of the next cycle, if this site has anything to do then.
    fn schedule(&mut self, cx: &mut Context<'_, Self>) {
        let is_active = match cx.config.strategy {
            Strategy::Pull => self.informed_in.is_none(),
            Strategy::PullCounter => true,
            _ => self.is_infective(),
        };
        if is_active && !std::mem::replace(&mut self.is_ticking, true) {
            cx.set_timer(CYCLE - Duration::from_nanos(cx.now.as_nanos() % CYCLE.as_nanos() as u64), ());
        }
    }

    fn show(&self, cx: &mut Context<'_, Self>) {
        let states = [
            ("susceptible", self.informed_in.is_none()),
            ("infective", self.is_infective()),
            ("removed", self.is_removed),
        ];
        for (name, is_current) in states {
            cx.measure(name, is_current.into());
            if is_current {
                cx.show_role(name, "");
            }
        }
    }
}

impl Launch for Rumor {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            peers: parameters::count(parameters, "peers", 50, 2..=1_000_000)? as u32,
            strategy: parameters::choice(parameters, "strategy", &STRATEGIES)?.unwrap_or(Strategy::PushCounter),
            k: parameters::count(parameters, "k", 2, 1..=100)?,
            reinfects: parameters::choice(parameters, "bug", &[((), "reinfects")])?.is_some(),
        })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { me: seat.peerid, ..Self::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        let is_informed = |peer: &Peer<'_, Self>| {
            !matches!(peer.config.strategy, Strategy::Push | Strategy::Pull) || peer.state.informed_in.is_some()
        };
        // Check only the counter strategies: coin tossing has no bound on its termination time.
        let has_stopped = |peer: &Peer<'_, Self>| {
            !matches!(peer.config.strategy, Strategy::PushCounter | Strategy::PullCounter) || !peer.state.is_infective()
        };
        vec![
            Property::eventually_each("anti_entropy_reaches_all", "push and pull inform every site", is_informed),
            Property::eventually_each("rumor_dies_out", "with counters, every site stops spreading", has_stopped),
        ]
    }
}
