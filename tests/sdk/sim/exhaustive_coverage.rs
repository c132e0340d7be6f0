//! Compares the states that an exhaustive check reaches with a naive enumeration and the simulator, on random protocols.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use rumormill_core::coverage::hash;
use rumormill_core::plan::{Nemesis, Plan};
use rumormill_core::property::{Property, World};
use rumormill_core::{
    Context, Duration, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng, Seat, Value, Wire,
};
use rumormill_search::{Budgets, Exhaustive, Search, Subject};
use rumormill_sim::{Checks, Settings, Simulation};
use rumormill_test_kit::scaled;
use serde::{Deserialize, Serialize};

/// A message: a payload, and the number of replies that it may still cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Token(u8, u8);

impl Wire for Token {}

#[derive(Clone, Copy, Hash)]
enum Input {
    /// With the values of the two keys on the disk.
    Start([u8; 2]),
    Message(u32, Token),
    Timer(u8),
}

#[derive(Default)]
struct Reaction {
    value: u8,
    send: Option<(u32, Token)>,
    timer: Option<u8>,
    /// Keys, each of which gets the new value.
    writes: Vec<u8>,
    waits: bool,
}

/// The handlers of the protocol with this number, as a random table.
fn react(protocol: u64, seat: Seat, value: u8, input: Input, coin: impl FnOnce() -> bool) -> Reaction {
    let mut rng = Rng::new(hash(&(protocol, seat.peerid, value, input)));
    let ttl = match input {
        Input::Message(_, Token(_, ttl)) => ttl,
        Input::Start(_) => 2,
        Input::Timer(_) => 1,
    };
    if !matches!(input, Input::Start(_)) && rng.chance(0.25) {
        return Reaction { value, ..Reaction::default() };
    }
    let value = 1 + (rng.below(12) as u8 + u8::from(rng.chance(0.1) && coin())) % 12;
    let send =
        (ttl > 0 && rng.chance(0.8)).then(|| (1 + rng.below(seat.peers.into()) as u32, Token(value % 2, ttl - 1)));
    let timer = rng.chance(if let Input::Message(..) = input { 0.1 } else { 0.4 }).then_some(value % 2);
    Reaction {
        value,
        send,
        timer,
        writes: [&[][..], &[], &[0], &[1, 0]][rng.below(4) as usize].into(),
        waits: rng.chance(0.6),
    }
}

/// Each peer's value, and whether it is up.
type View = Vec<(u8, bool)>;

#[derive(Clone, Serialize)]
struct Random {
    seat: Seat,
    value: u8,
}

#[derive(Default)]
struct Config {
    protocol: u64,
    /// What a simulation has spent.
    spent: Mutex<Spent>,
}

#[derive(Default)]
struct Spent {
    timeouts: u32,
    starts: u32,
    duplicates: u32,
    in_flight: BTreeMap<(u32, u32, Token), u32>,
}

impl Random {
    fn handle(&mut self, cx: &mut Context<'_, Self>, input: Input) {
        let reaction = react(cx.config.protocol, self.seat, self.value, input, || cx.rng.chance(0.5));
        let (spent, me) = (&mut *cx.config.spent.lock().unwrap(), self.seat.peerid);
        match input {
            Input::Start(_) => spent.starts += 1,
            Input::Timer(_) => spent.timeouts += 1,
            Input::Message(from, token) => match spent.in_flight.entry((from, me, token)).or_default() {
                0 => spent.duplicates += 1,
                count => *count -= 1,
            },
        }
        self.value = reaction.value;
        for key in reaction.writes {
            let write = if reaction.waits { Context::write } else { Context::write_behind };
            write(cx, vec![key], Some(vec![self.value]));
        }
        if let Some((to, token)) = reaction.send {
            *spent.in_flight.entry((me, to, token)).or_default() += 1;
            cx.send_to(to, token);
        }
        reaction.timer.into_iter().for_each(|timer| cx.set_timer(Duration::from_millis(30 << timer), timer));
    }
}

impl Protocol for Random {
    type Config = Config;
    type Message = Token;
    type Timer = u8;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.handle(cx, Input::Start([0, 1].map(|key| cx.stored(&[key]).map_or(0, |value| value[0]))));
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, token: Token) {
        self.handle(cx, Input::Message(from.0 as u32, token));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: u8) {
        self.handle(cx, Input::Timer(timer));
    }
}

impl Launch for Random {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config { protocol: parameters.count("protocol")?, ..Config::default() })
    }

    fn peer(_: &Config, seat: Seat) -> Self {
        Self { seat, value: 0 }
    }
}

/// Returns a property that collects the views in which all peers have started, if `counts` is true.
fn collector(
    counts: impl Fn(&World<'_, Random>) -> bool + Send + Sync + 'static,
) -> (Property<Random>, Arc<Mutex<BTreeSet<View>>>) {
    let views = Arc::new(Mutex::new(BTreeSet::new()));
    let own = Arc::clone(&views);
    let collect = move |world: &World<'_, Random>| {
        let view = View::from_iter(world.all().map(|peer| (peer.state.value, peer.is_up)));
        own.lock().unwrap().extend(Some(view).filter(|view| view.iter().all(|peer| peer.0 > 0) && counts(world)));
        true
    };
    (Property::always("collects", "", collect), views)
}

fn checked(protocol: u64, peers: u32, budgets: Budgets) -> BTreeSet<View> {
    // The random walks before the search have no budgets, so only views after the first progress report count.
    // Nor do those of the cross-check's simulations, in which time passes.
    let is_searching = Arc::new(std::sync::atomic::AtomicBool::new(false));
    let (flag, never) = (Arc::clone(&is_searching), false.into());
    let (property, views) =
        collector(move |world| world.time.as_nanos() == 0 && flag.load(std::sync::atomic::Ordering::Relaxed));
    let subject = Subject::new(vec![property]).with_snapshots::<Random>().with_serialized_states::<Random>();
    let parameters = Parameters([("protocol".into(), Value::Count(protocol))].into());
    let search = Search::of(subject, 1..=1, move |seed| Settings {
        parameters: parameters.clone(),
        ..Settings::new(seed, peers)
    });
    let search = search.watch(|_| is_searching.store(true, std::sync::atomic::Ordering::Relaxed), &never);
    let verdict = Exhaustive::of(search).budgets(budgets).threads(1 + protocol as u32 % 3).run().unwrap();
    assert_eq!(verdict.completed.len(), 1, "{verdict}");
    std::mem::take(&mut views.lock().unwrap())
}

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct NaivePeer {
    value: u8,
    is_up: bool,
    disk: [u8; 2],
    pending: Vec<(u8, u8)>,
    timers: Vec<u8>,
}

/// A global state of the naive enumeration, which has a step for each loss and skips nothing.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Naive {
    peers: Vec<NaivePeer>,
    messages: Vec<(u32, usize, Token)>,
    /// The timeouts, crashes and duplicates that are left.
    left: [u32; 3],
}

impl Naive {
    fn spending(&self, budget: usize) -> Option<Self> {
        let mut next = self.clone();
        next.left[budget] = self.left[budget].checked_sub(1)?;
        Some(next)
    }

    fn crashes(&self, peer: usize) -> Vec<Self> {
        let crash = |kept: usize| {
            let mut next = self.spending(1)?;
            let NaivePeer { value, mut disk, ref pending, .. } = next.peers[peer];
            pending[..kept].iter().for_each(|&(key, value)| disk[usize::from(key)] = value);
            next.peers[peer] = NaivePeer { value, disk, ..NaivePeer::default() };
            Some(next)
        };
        (0..=self.peers[peer].pending.len()).filter_map(crash).collect()
    }

    fn activations(&self, protocol: u64, peer: usize, input: Input) -> Vec<Self> {
        let (seat, mut all) = (Seat { peerid: peer as u32 + 1, peers: self.peers.len() as u32 }, Vec::new());
        for coin in [false, true] {
            let mut next = self.clone();
            let it = &mut next.peers[peer];
            let reaction = react(protocol, seat, if it.is_up { it.value } else { 0 }, input, || coin);
            (it.value, it.is_up) = (reaction.value, true);
            it.pending.extend(reaction.writes.iter().map(|key| (*key, reaction.value)));
            it.timers.extend(reaction.timer);
            it.timers.sort_unstable();
            if reaction.waits && !reaction.writes.is_empty() {
                all.extend(next.crashes(peer));
                let it = &mut next.peers[peer];
                it.pending.drain(..).for_each(|(key, value)| it.disk[usize::from(key)] = value);
            }
            next.messages.extend(reaction.send.map(|(to, token)| (seat.peerid, to as usize - 1, token)));
            next.messages.sort_unstable();
            all.push(next);
        }
        all
    }

    fn successors(&self, protocol: u64) -> Vec<Self> {
        let mut all = Vec::new();
        for (place, &(from, to, token)) in self.messages.iter().enumerate() {
            let mut without = self.clone();
            without.messages.remove(place);
            let repeating = self.spending(2).filter(|_| from as usize != to + 1);
            for next in repeating.iter().chain([&without]).filter(|_| self.peers[to].is_up) {
                all.extend(next.activations(protocol, to, Input::Message(from, token)));
            }
            all.push(without);
        }
        for (peer, it) in self.peers.iter().enumerate() {
            all.extend(if it.is_up {
                self.crashes(peer)
            } else {
                self.activations(protocol, peer, Input::Start(it.disk))
            });
            for (place, mut next) in (0..it.timers.len()).filter_map(|place| Some((place, self.spending(0)?))) {
                let timer = next.peers[peer].timers.remove(place);
                all.extend(next.activations(protocol, peer, Input::Timer(timer)));
            }
        }
        all
    }
}

fn enumerated(protocol: u64, peers: u32, budgets: Budgets) -> BTreeSet<View> {
    let left = [budgets.timeouts, budgets.crashes, budgets.duplicates];
    let mut stack = vec![Naive { peers: vec![NaivePeer::default(); peers as usize], messages: Vec::new(), left }];
    for peer in 0..peers as usize {
        stack = stack.iter().flat_map(|state| state.activations(protocol, peer, Input::Start([0; 2]))).collect();
    }
    let mut seen = BTreeSet::from_iter(stack.clone());
    while let Some(state) = stack.pop() {
        stack.extend(state.successors(protocol).into_iter().filter(|next| seen.insert(next.clone())));
    }
    seen.iter().map(|state| state.peers.iter().map(|peer| (peer.value, peer.is_up)).collect()).collect()
}

fn simulated(protocol: u64, peers: u32, budgets: Budgets) -> BTreeSet<View> {
    let (property, views) = collector(move |world| {
        let spent = world.config.spent.lock().unwrap();
        let crashes = spent.starts - world.peers().count() as u32;
        spent.timeouts <= budgets.timeouts && crashes <= budgets.crashes && spent.duplicates <= budgets.duplicates
    });
    for seed in 0..100 {
        let plan = Plan::default().with_nemesis(Nemesis::new(Duration::from_millis(150)));
        let settings = Settings { plan, time_limit: Duration::from_millis(400), ..Settings::new(seed, peers) };
        let (config, checks) = (Config { protocol, ..Config::default() }, Checks::new(vec![property.clone()]));
        _ = Simulation::<Random>::checked_only(config, settings, &checks).unwrap().run();
    }
    std::mem::take(&mut views.lock().unwrap())
}

#[test]
fn the_check_reaches_the_states_of_a_naive_enumeration_and_those_of_the_simulator() {
    let (mut all, mut in_simulations) = (0, 0);
    for protocol in 0..scaled(40, 400) {
        let mut rng = Rng::new(protocol);
        let (peers, mut counts) = (2 + u32::from(rng.chance(0.3)), [0; 3]);
        (0..[2, 1][peers as usize - 2]).for_each(|_| counts[rng.below(3) as usize] += 1);
        let budgets = Budgets { timeouts: counts[0], crashes: counts[1], duplicates: counts[2], operations: 0 };
        let views = checked(protocol, peers, budgets);
        assert_eq!(views, enumerated(protocol, peers, budgets), "protocol {protocol}, {budgets}");
        let simulated = simulated(protocol, peers, budgets);
        assert_eq!(simulated.difference(&views).next(), None, "protocol {protocol}, {budgets}");
        (all, in_simulations) = (all + views.len(), in_simulations + simulated.len());
    }
    assert!(in_simulations > 500 && all > in_simulations, "{in_simulations} of {all}");
}
