//! Safety and liveness properties over a protocol's peers and over the trace of a run.
//!
//! A protocol declares its properties in [`Launch::properties`](crate::Launch::properties), and an experiment names
//! those to check. `always`, `never` and `eventually` are the operators of temporal logic (Manna and Pnueli, "The
//! Temporal Logic of Reactive and Concurrent Systems", 1992), applied to one run. The guide "Properties"
//! (`docs/reference/properties.md`) shows how to write one.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::facts::Complaint;
use crate::key::Key;
use crate::trace::{Event, EventId, Kind};
use crate::{Instant, Protocol, Seat};

pub use crate::evidence::{Evidence, Gap};
pub use crate::facts::{REFUSED, UNDECIDED};

/// The built-in properties that stored files of release 0.1.3 and earlier name differently, as (stored, current).
const RENAMED: [(&str, &str); 4] = [
    ("committed_for_good", "one_entry_per_index"),
    ("down_is_silent", "inactive_while_down"),
    ("everyone_has_all", "eventual_delivery"),
    ("journals_differ", "state_machine_safety"),
];

/// Returns today's name of a property that a stored file names.
#[must_use]
pub fn current_name(stored: &str) -> &str {
    RENAMED.iter().find(|entry| entry.0 == stored).map_or(stored, |entry| entry.1)
}

/// Gives properties their [current names](current_name), if the version that has stored them had others.
pub fn rename_stored<'a>(version: Option<&str>, names: impl IntoIterator<Item = &'a mut String>) {
    if version.is_none_or(|version| version.starts_with("0.1.")) {
        for name in names {
            *name = current_name(name).into();
        }
    }
}

/// Returns these names of properties, separated by commas.
#[must_use]
pub fn listed<S: AsRef<str>>(names: &[S]) -> String {
    names.iter().map(AsRef::as_ref).collect::<Vec<_>>().join(", ")
}

/// Finds `wanted` in `known`. A saved experiment can have a property's former name.
#[must_use]
pub fn select<'a>(wanted: &str, known: &[&'a str]) -> Option<&'a str> {
    let names = || known.iter().copied();
    names().find(|&name| name == wanted).or_else(|| names().find(|&name| name == current_name(wanted)))
}

/// A condition that must hold in every run.
pub struct Property<P: Protocol> {
    /// The `snake_case` name by which experiments select the property.
    pub name: &'static str,
    /// A one-sentence description.
    pub about: &'static str,
    /// What the property checks, and when.
    pub rule: Rule<P>,
}

/// What a property checks, and when. A failing check returns an error that explains the violation.
#[non_exhaustive]
pub enum Rule<P: Protocol> {
    /// Checks a peer after each of its activations.
    Each(Arc<PeerCheck<P>>),
    /// Checks the global state after activations.
    Always(Arc<WorldCheck<P>>),
    /// Checks the global state at the end of the run.
    Eventually(Arc<WorldCheck<P>>),
    /// Checks the trace, event by event.
    Trace(Arc<NewMonitor>),
    /// A stateful check of the global state after each activation. Each run gets its own copy of the check's state.
    Incremental(Arc<dyn Invariant<P>>),
    /// Like [`Rule::Each`], for a peer that finds its own failures, as a host does when its process crashes.
    Reported(Arc<PeerComplaint<P>>),
}

/// A stateful invariant: see [`Property::stateful`].
pub trait Invariant<P: Protocol>: Send + Sync {
    /// Checks the global state after an activation of `peer`.
    ///
    /// # Errors
    /// A description of the violation.
    fn check(&mut self, peer: &Peer<'_, P>, world: &World<'_, P>) -> Result<(), String>;

    /// Returns an independent copy.
    fn fork(&self) -> Box<dyn Invariant<P>>;

    /// Returns bytes that identify the invariant's state. An exhaustive check needs them.
    fn key(&self) -> Option<Vec<u8>> {
        None
    }
}

/// An invariant's state, its check function, and the function that returns the state's key.
struct Stateful<S, F>(S, Arc<F>, fn(&S) -> Option<Vec<u8>>);

impl<P: Protocol, S: Clone + Send + Sync + 'static, F> Invariant<P> for Stateful<S, F>
where
    F: Fn(&mut S, &Peer<'_, P>, &World<'_, P>) -> Result<(), String> + Send + Sync + 'static,
{
    fn check(&mut self, peer: &Peer<'_, P>, world: &World<'_, P>) -> Result<(), String> {
        (self.1)(&mut self.0, peer, world)
    }

    fn fork(&self) -> Box<dyn Invariant<P>> {
        Box::new(Self(self.0.clone(), Arc::clone(&self.1), self.2))
    }

    fn key(&self) -> Option<Vec<u8>> {
        (self.2)(&self.0)
    }
}

/// A check of one peer.
pub type PeerCheck<P> = dyn Fn(&Peer<'_, P>) -> Result<(), String> + Send + Sync;

/// Returns what a peer has found wrong, if anything.
pub type PeerComplaint<P> = dyn Fn(&Peer<'_, P>) -> Option<Complaint> + Send + Sync;

/// A check of the global state.
pub type WorldCheck<P> = dyn Fn(&World<'_, P>) -> Result<(), String> + Send + Sync;

/// Creates the monitor for one run's trace.
pub type NewMonitor = dyn Fn() -> Box<dyn Monitor + Send> + Send + Sync;

/// Checks the trace of one run. Its memory use must be bounded.
pub trait Monitor {
    /// Processes the next event. A simulation's events arrive in (time, id) order, and those of real peers nearly so.
    ///
    /// # Errors
    /// A description of the violation that this event reveals.
    fn event(&mut self, event: &Event) -> Result<(), String>;

    /// Called when the run has completed or reached its time limit.
    ///
    /// # Errors
    /// A description of a violation found at the end of the run or, after [`UNDECIDED`], of why there is no verdict.
    fn end(&mut self) -> Result<(), String> {
        Ok(())
    }

    /// Like [`Monitor::end`], with the facts as values. A runtime calls only this, which by default reads that text.
    ///
    /// # Errors
    /// A violation, or why there is no verdict.
    fn conclude(&mut self) -> Result<(), Complaint> {
        self.end().map_err(Complaint::parse)
    }

    /// Returns whether the monitor needs events of this kind. Unrecorded runs skip kinds that no monitor needs.
    fn reads(&self, kind: Kind) -> bool {
        let _ = kind;
        true
    }

    /// Clones the monitor, if supported, so that a search can branch from a snapshot instead of replaying the run.
    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        None
    }

    /// Returns whether the run exercised the property. Ignored if the monitor [read](Monitor::reads) no events.
    fn evidence(&self) -> Evidence {
        Evidence::Seen
    }

    /// Returns true if a violation means that something did not happen. Shrinking then keeps the calls and recoveries
    /// that gave the protocol its chance. Otherwise a search infers the kind of the property from prefixes of the run.
    fn is_liveness(&self) -> bool {
        false
    }

    /// Returns true if the result depends only on the clients' calls, their replies, and which calls completed before
    /// which began. An exhaustive check evaluates only such monitors.
    fn reads_only_history(&self) -> bool {
        false
    }
}

impl<P: Protocol> Property<P> {
    /// Creates an invariant over the global state.
    #[must_use]
    pub fn always<V: CheckResult>(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&World<'_, P>) -> V + Send + Sync + 'static,
    ) -> Self {
        let check =
            move |world: &World<'_, P>| check(world).verdict().map_err(|why| message_or_expected(why, about, ""));
        Self { name, about, rule: Rule::Always(Arc::new(check)) }
    }

    /// Creates a per-peer invariant. It is cheap, because only the activated peer is checked.
    #[must_use]
    pub fn always_each<V: CheckResult>(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&Peer<'_, P>) -> V + Send + Sync + 'static,
    ) -> Self {
        let check = move |peer: &Peer<'_, P>| check(peer).verdict().map_err(|why| message_or_expected(why, about, ""));
        Self { name, about, rule: Rule::Each(Arc::new(check)) }
    }

    /// Creates the invariant that no peer has a complaint: see [`Rule::Reported`].
    #[must_use]
    pub fn reported(
        name: &'static str,
        about: &'static str,
        complaint: impl Fn(&P) -> Option<Complaint> + Send + Sync + 'static,
    ) -> Self {
        Self { name, about, rule: Rule::Reported(Arc::new(move |peer| complaint(peer.state))) }
    }

    /// Creates a stateful global invariant. The check also receives the activated peer and a state `S` that survives
    /// crashes, so it can refer to the run's history and skip unchanged peers.
    #[must_use]
    pub fn stateful<S: Clone + Default + Serialize + Send + Sync + 'static, V: CheckResult>(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&mut S, &Peer<'_, P>, &World<'_, P>) -> V + Send + Sync + 'static,
    ) -> Self {
        Self::with_state(name, about, check, |state| Some(Key::of(state).ok()?.bytes))
    }

    /// Like [`Property::stateful`], for a state that is not `Serialize`. An exhaustive check cannot evaluate it.
    #[must_use]
    pub fn incremental<S: Clone + Default + Send + Sync + 'static, V: CheckResult>(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&mut S, &Peer<'_, P>, &World<'_, P>) -> V + Send + Sync + 'static,
    ) -> Self {
        Self::with_state(name, about, check, |_| None)
    }

    fn with_state<S: Clone + Default + Send + Sync + 'static, V: CheckResult>(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&mut S, &Peer<'_, P>, &World<'_, P>) -> V + Send + Sync + 'static,
        key: fn(&S) -> Option<Vec<u8>>,
    ) -> Self {
        let check = move |memory: &mut S, peer: &Peer<'_, P>, world: &World<'_, P>| {
            check(memory, peer, world).verdict().map_err(|why| message_or_expected(why, about, ""))
        };
        Self { name, about, rule: Rule::Incremental(Arc::new(Stateful(S::default(), Arc::new(check), key))) }
    }

    /// Asserts that a condition on the global state is never true.
    #[must_use]
    pub fn never<S: Sighting>(
        name: &'static str,
        about: &'static str,
        seen: impl Fn(&World<'_, P>) -> S + Send + Sync + 'static,
    ) -> Self {
        let check = move |world: &World<'_, P>| match seen(world).sighting() {
            Some(what) => Err(message_or_forbidden(what, about)),
            None => Ok(()),
        };
        Self { name, about, rule: Rule::Always(Arc::new(check)) }
    }

    /// Asserts that a condition is never true of any peer. This is cheap, because only the activated peer is checked.
    #[must_use]
    pub fn never_each<S: Sighting>(
        name: &'static str,
        about: &'static str,
        seen: impl Fn(&Peer<'_, P>) -> S + Send + Sync + 'static,
    ) -> Self {
        let check = move |peer: &Peer<'_, P>| match seen(peer).sighting() {
            Some(what) => Err(message_or_forbidden(what, about)),
            None => Ok(()),
        };
        Self { name, about, rule: Rule::Each(Arc::new(check)) }
    }

    /// Asserts that a condition on the global state holds when the run completes or reaches its time limit.
    #[must_use]
    pub fn eventually<V: CheckResult>(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&World<'_, P>) -> V + Send + Sync + 'static,
    ) -> Self {
        let check = move |world: &World<'_, P>| {
            check(world).verdict().map_err(|why| message_or_expected(why, about, " at the end"))
        };
        Self { name, about, rule: Rule::Eventually(Arc::new(check)) }
    }

    /// Asserts that a condition holds for every live peer at the end of the run.
    #[must_use]
    pub fn eventually_each<V: CheckResult>(
        name: &'static str,
        about: &'static str,
        check: impl Fn(&Peer<'_, P>) -> V + Send + Sync + 'static,
    ) -> Self {
        Self::eventually(name, about, move |world| {
            world.peers().try_for_each(|peer| {
                let tell = |why: String| {
                    let peerid = peer.seat.peerid;
                    if why.is_empty() {
                        message_or_expected(why, about, &format!(" for peer {peerid}"))
                    } else {
                        format!("peer {peerid}: {why}")
                    }
                };
                check(&peer).verdict().map_err(tell)
            })
        })
    }

    /// Creates a trace property, which works in every mode and on recordings. `monitor` creates one monitor per run.
    #[must_use]
    pub fn on_trace<M: Monitor + Send + 'static>(
        name: &'static str,
        about: &'static str,
        monitor: impl Fn() -> M + Send + Sync + 'static,
    ) -> Self {
        Self { name, about, rule: Rule::Trace(Arc::new(move || Box::new(monitor()))) }
    }
}

/// Returns `why`, or a default message built from the property's description if `why` is empty.
fn message_or_expected(why: String, about: &str, scope: &str) -> String {
    if why.is_empty() { format!("expected \"{about}\", but the check failed{scope}") } else { why }
}

fn message_or_forbidden(what: String, about: &str) -> String {
    if what.is_empty() { format!("forbidden state reached: {about}") } else { what }
}

impl<P: Protocol> Clone for Property<P> {
    fn clone(&self) -> Self {
        Self { name: self.name, about: self.about, rule: self.rule.clone() }
    }
}

impl<P: Protocol> fmt::Debug for Property<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Property").field("name", &self.name).field("rule", &self.rule.name()).finish()
    }
}

impl<P: Protocol> Rule<P> {
    /// Returns the rule's scope: `each peer`, `all peers`, `the end` or `the trace`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Each(_) | Self::Reported(_) => "each peer",
            Self::Always(_) | Self::Incremental(_) => "all peers",
            Self::Eventually(_) => "the end",
            Self::Trace(_) => "the trace",
        }
    }
}

impl<P: Protocol> Clone for Rule<P> {
    fn clone(&self) -> Self {
        match self {
            Self::Reported(complaint) => Self::Reported(Arc::clone(complaint)),
            Self::Each(check) => Self::Each(Arc::clone(check)),
            Self::Always(check) => Self::Always(Arc::clone(check)),
            Self::Eventually(check) => Self::Eventually(Arc::clone(check)),
            Self::Trace(check) => Self::Trace(Arc::clone(check)),
            Self::Incremental(check) => Self::Incremental(Arc::clone(check)),
        }
    }
}

/// The return type of a check: `bool`, or a `Result` whose error explains the violation.
pub trait CheckResult {
    /// Converts to a result. An empty error text selects the property's default message.
    ///
    /// # Errors
    /// When the property is violated.
    fn verdict(self) -> Result<(), String>;
}

impl CheckResult for bool {
    fn verdict(self) -> Result<(), String> {
        if self { Ok(()) } else { Err(String::new()) }
    }
}

impl<E: fmt::Display> CheckResult for Result<(), E> {
    fn verdict(self) -> Result<(), String> {
        self.map_err(|why| why.to_string())
    }
}

/// The return type of a check for a bad state: `bool`, or an `Option` that describes what was found.
pub trait Sighting {
    /// Describes the bad state, or returns `None` if there is none. An empty string selects the default message.
    fn sighting(self) -> Option<String>;
}

impl Sighting for bool {
    fn sighting(self) -> Option<String> {
        self.then(String::new)
    }
}

impl<T: fmt::Display> Sighting for Option<T> {
    fn sighting(self) -> Option<String> {
        self.map(|what| what.to_string())
    }
}

/// One peer's state, as passed to a property's check.
pub struct Peer<'a, P: Protocol> {
    /// The peer's number and the total number of peers.
    pub seat: Seat,
    /// Whether the peer is up. A crashed peer keeps its last state until it restarts.
    pub is_up: bool,
    /// The peer's state.
    pub state: &'a P,
    /// The configuration shared by all peers.
    pub config: &'a P::Config,
    /// The time on the run's clock.
    pub time: Instant,
}

impl<P: Protocol> Clone for Peer<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P: Protocol> Copy for Peer<'_, P> {}

/// Access to the peers of a [`World`], implemented by a runtime.
pub trait Peers<P: Protocol> {
    /// Returns the number of peers. They are numbered from 1.
    fn count(&self) -> u32;
    /// Returns the state of a peer, which must exist, and whether it is up.
    fn peer(&self, peerid: u32) -> (&P, bool);
}

/// A property's view of the global state: all peers at one time.
pub struct World<'a, P: Protocol> {
    /// The time on the run's clock.
    pub time: Instant,
    /// The run's seed.
    pub seed: u64,
    /// The configuration shared by all peers.
    pub config: &'a P::Config,
    pub(crate) peers: &'a dyn Peers<P>,
}

impl<'a, P: Protocol> World<'a, P> {
    /// Creates a view of these peers. Only runtimes call this.
    #[must_use]
    pub fn new(time: Instant, seed: u64, config: &'a P::Config, peers: &'a dyn Peers<P>) -> Self {
        Self { time, seed, config, peers }
    }

    /// Returns the number of peers, including those that are down.
    #[must_use]
    pub fn count(&self) -> u32 {
        self.peers.count()
    }

    /// Returns the peer with this number, 1 to N.
    #[must_use]
    pub fn peer(&self, peerid: u32) -> Option<Peer<'a, P>> {
        let peers = self.peers.count();
        (1..=peers).contains(&peerid).then(|| {
            let (state, is_up) = self.peers.peer(peerid);
            Peer { seat: Seat { peerid, peers }, is_up, state, config: self.config, time: self.time }
        })
    }

    /// Iterates over the peers that are up, in ascending order.
    pub fn peers(&self) -> impl Iterator<Item = Peer<'a, P>> {
        self.all().filter(|peer| peer.is_up)
    }

    /// Iterates over all peers, including those that are down.
    pub fn all(&self) -> impl Iterator<Item = Peer<'a, P>> {
        (1..=self.count()).filter_map(|peerid| self.peer(peerid))
    }
}

/// A violation of a property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The property's name.
    pub property: String,
    /// The time on the run's clock.
    pub time: Instant,
    /// The event that revealed the violation, or `None` if it was found at the end of the run.
    pub event: Option<EventId>,
    /// The peer at which it was found, or 0 for the run as a whole.
    pub peer: u32,
    /// A human-readable explanation.
    pub text: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Context, Never, PeerId, Wire};

    struct Number(u32);

    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Nothing;

    impl Wire for Nothing {}

    impl Protocol for Number {
        type Config = u32;
        type Message = Nothing;
        type Timer = ();
        type Request = Never;
        type Indication = ();

        fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Nothing) {}
    }

    struct Numbers(Vec<Number>);

    impl Peers<Number> for Numbers {
        fn count(&self) -> u32 {
            self.0.len() as u32
        }

        fn peer(&self, peerid: u32) -> (&Number, bool) {
            // Peer 3 is down.
            (&self.0[peerid as usize - 1], peerid != 3)
        }
    }

    fn check_with(property: &Property<Number>, numbers: &[u32]) -> Result<(), String> {
        let numbers = Numbers(numbers.iter().map(|&number| Number(number)).collect());
        let world = World::new(Instant::ZERO, 7, &10, &numbers);
        match &property.rule {
            Rule::Always(check) | Rule::Eventually(check) => check(&world),
            Rule::Each(check) => world.peers().try_for_each(|peer| check(&peer)),
            _ => unreachable!("these tests use no other rule"),
        }
    }

    #[test]
    fn global_state_distinguishes_live_peers_from_crashed_ones() {
        let numbers = Numbers(vec![Number(1), Number(2), Number(3)]);
        let world = World::new(Instant::ZERO, 7, &10, &numbers);
        let up: Vec<u32> = world.peers().map(|peer| peer.seat.peerid).collect();
        assert_eq!((up, world.all().count(), world.count()), (vec![1, 2], 3, 3));
        assert!(world.peer(0).is_none() && world.peer(4).is_none());
        assert!(world.peer(3).is_some_and(|peer| !peer.is_up && peer.state.0 == 3 && peer.seat.peers == 3));
    }

    #[test]
    fn only_stored_names_of_built_in_properties_are_translated() {
        let known = ["state_machine_safety", "down_is_silent", "inactive_while_down"];
        assert_eq!(select("journals_differ", &known), Some("state_machine_safety"));
        assert_eq!(select("down_is_silent", &known), Some("down_is_silent"));
        assert_eq!(select("eventual_delivery", &known), None);
        for (version, expected) in [
            (None, "state_machine_safety"),
            (Some("0.1.3"), "state_machine_safety"),
            (Some("0.2.0"), "journals_differ"),
        ] {
            let mut names = ["journals_differ", "agreement"].map(String::from);
            rename_stored(version, &mut names);
            assert_eq!(names, [expected, "agreement"]);
        }
    }

    #[test]
    fn violated_property_returns_explanation() {
        let bounded = Property::always_each("bounded", "numbers are small", |peer: &Peer<'_, Number>| {
            if peer.state.0 <= *peer.config { Ok(()) } else { Err(format!("{} is large", peer.state.0)) }
        });
        assert_eq!(check_with(&bounded, &[1, 10, 99]), Ok(()), "peer 3 is down");
        assert_eq!(check_with(&bounded, &[1, 11]), Err("11 is large".into()));
        let same = |world: &World<'_, Number>| world.peers().all(|peer| peer.state.0 == 1);
        assert_eq!(
            check_with(&Property::always("same", "all are one", same), &[2]),
            Err("expected \"all are one\", but the check failed".into())
        );
        let never = Property::never("none", "all are one", same);
        assert_eq!(check_with(&never, &[1]), Err("forbidden state reached: all are one".into()));
        assert_eq!(check_with(&never, &[2]), Ok(()));
        let end = Property::eventually_each("end", "it is one", |peer: &Peer<'_, Number>| peer.state.0 == 1);
        assert_eq!(check_with(&end, &[1, 2]), Err("expected \"it is one\", but the check failed for peer 2".into()));
        assert_eq!((end.rule.name(), bounded.rule.name()), ("the end", "each peer"));
    }
}
