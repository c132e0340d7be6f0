//! The public API of `rumormill_core` at fd13aca: the crate root, chart, escape, plan, property, rng.

mod root {
    use rumormill_core::{
        Activation, Context, Duration, Effects, Host, Instant, Launch, Link, MAX_PEERS, Measure, Never, Observation,
        Outcome, ParameterError, Parameters, PeerId, Protocol, Rng, Seat, Signature, Stacks, Topology, Value, Wire,
        WireError, chart, escape, plan, property, rng, roll, testing, time, trace,
    };

    use rumormill_core::{chart::Chart, property::Property};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Arguments, fmt::Debug, fmt::Display, hash::Hash, ops::Sub, sync::Arc};

    use crate::value;

    fn items() {
        variants! {
            Observation {
                Joined(&'static str), Entered(&str), Exited(&str), Placed { x: f64, y: f64 },
                Covers { ranges: &[(f64, f64)] }, Measured { name: &str, value: u64 },
                Related { name: &str, peers: &[PeerId] }, Note(Arguments),
            }
            ParameterError {
                Missing { name: String }, Type { name: String, expected: &'static str },
                Range { name: String, why: String },
            }
            Value { Count(u64), Number(f64), Flag(bool), Text(String), Span(std::time::Duration), PerPeer(Arc<[u64]>) }
            Outcome { Completed, TimeLimit, Stopped, Violated, Failed }
            Topology { Full, Random { degree: u32 }, Ring { reach: u32 }, Grid }
            WireError { TooLong { bytes: usize, limit: usize }, Trailing { bytes: usize }, Malformed(_) }
        }
        literals! {
            Signature { 0: [u8; 64] }
            PeerId { 0: u64 }
            Parameters { 0: BTreeMap<String, Value> }
            Seat { peerid: u32, peers: u32 }
            Measure { bytes: u32, hash: u64 }
        }
        functions! {
            Signature([u8; 64]) -> Signature; PeerId(u64) -> PeerId; Parameters(BTreeMap<String, Value>) -> Parameters;
        }
        methods! {
            PeerId { to_bytes(PeerId) -> [u8; 8]; from_bytes([u8; 8]) -> PeerId }
            Parameters {
                peers(&Parameters) -> Result<u32, ParameterError>;
                count(&Parameters, &str) -> Result<u64, ParameterError>;
                number(&Parameters, &str) -> Result<f64, ParameterError>;
                flag(&Parameters, &str) -> Result<bool, ParameterError>;
                text(&Parameters, &str) -> Result<&str, ParameterError>;
                span(&Parameters, &str) -> Result<std::time::Duration, ParameterError>;
                per_peer(&Parameters, &str) -> Result<Arc<[u64]>, ParameterError>;
                get(&Parameters, &str) -> Result<&Value, ParameterError>;
            }
            Outcome { name(Outcome) -> &'static str }
            Rng {
                new(u64) -> Rng; for_activation(u64, PeerId, u64) -> Rng; next_u64(&mut Rng) -> u64;
                below(&mut Rng, u64) -> u64; unit(&mut Rng) -> f64; chance(&mut Rng, f64) -> bool;
                between(&mut Rng, std::time::Duration, std::time::Duration) -> std::time::Duration;
            }
            Instant {
                from_nanos(u64) -> Instant; as_nanos(Instant) -> u64; as_secs_f64(Instant) -> f64;
                since(Instant, Instant) -> std::time::Duration;
            }
            Topology { neighbors(Topology, u64, u32, u32, &mut Vec<u32>) }
        }
        constants! { MAX_PEERS: u32; Instant::ZERO: Instant; Instant::MAX: Instant; }
        enums! {
            Link { Up, Down }
            Never { }
        }
        implements! {
            Signature, Seat: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            PeerId: Copy + Debug + Default + DeserializeOwned + Display + Hash + Ord + Send + Serialize + Sync;
            ParameterError: Clone + Eq + Send + Sync + std::error::Error;
            Parameters: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Value: Clone + Debug + DeserializeOwned + Display + PartialEq + Send + Serialize + Sync;
            Outcome: Copy + Debug + DeserializeOwned + Display + Eq + Hash + Send + Serialize + Sync;
            Link, Measure: Copy + Debug + Eq + Send + Sync;
            Never: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync + Wire;
            Rng: Clone + Debug + Send + Sync;
            Instant: Copy + Debug + Default + DeserializeOwned + Hash + Ord + Send + Serialize + Sub + Sync;
            Topology: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            WireError: Send + Sync + std::error::Error;
        }
    }

    fn generic_1<P: Protocol>() {
        literals! {
            Activation<P> {
                me: PeerId, now: Instant, neighbors: &[PeerId], rng: Rng, config: &P::Config, host: &dyn Host,
            }
        }
        fields! { Context<P> { me: PeerId, now: Instant, neighbors: &[PeerId], rng: Rng, config: &P::Config } }
        methods! {
            Context<P> {
                new(Activation<P>, &mut dyn Effects<P>) -> Context<P>; send(&mut Context<P>, PeerId, P::Message);
                set_timer(&mut Context<P>, std::time::Duration, P::Timer); indicate(&mut Context<P>, P::Indication);
                persist(&mut Context<P>, &[u8], &[u8]); forget(&mut Context<P>, &[u8]);
                write(&mut Context<P>, Vec<u8>, Option<Vec<u8>>);
                write_behind(&mut Context<P>, Vec<u8>, Option<Vec<u8>>); stored(&Context<P>, &[u8]) -> Option<Vec<u8>>;
                sign(&Context<P>, &[u8]) -> Signature; verify(&Context<P>, PeerId, &[u8], &Signature) -> bool;
                public_key(&Context<P>) -> [u8; 32]; verify_key(&Context<P>, &[u8; 32], &[u8], &Signature) -> bool;
                progress(&mut Context<P>, &'static str, u64, u64); done(&mut Context<P>);
                place(&mut Context<P>, f64, f64); measure(&mut Context<P>, &str, u64);
                join(&mut Context<P>, &'static str); enter(&mut Context<P>, &str); exit(&mut Context<P>, &str);
            }
        }
    }

    fn generic_2<P: Protocol, A1: IntoIterator<Item = PeerId>>() {
        methods! { Context<P> { send_all(&mut Context<P>, A1, &P::Message); relate(&mut Context<P>, &str, A1) } }
    }

    fn generic_3<P: Protocol, A1: FnMut(&[u8], &[u8])>() {
        methods! { Context<P> { scan(&Context<P>, &[u8], A1) } }
    }

    fn generic_4<P: Protocol, A1: Display>() {
        methods! { Context<P> { note(&mut Context<P>, A1) } }
    }

    fn generic_5<P: Protocol, A1: IntoIterator<Item = (f64, f64)>>() {
        methods! { Context<P> { cover(&mut Context<P>, A1) } }
    }

    fn generic_6<P: Protocol, Inner, A1: FnOnce(&mut Context<'_, Inner>)>()
    where
        Inner: Protocol,
        P: Stacks<Inner>,
    {
        methods! { Context<P> { embed<Inner>(&mut Context<P>, A1) -> Vec<<Inner as Protocol>::Indication> } }
    }

    fn generic_7<P: Protocol, This: Effects<P>>() {
        methods! {
            This as Effects<P> {
                send(&mut This, PeerId, P::Message); set_timer(&mut This, std::time::Duration, P::Timer);
                indicate(&mut This, P::Indication); persist(&mut This, &[u8], Option<&[u8]>);
                write(&mut This, Vec<u8>, Option<Vec<u8>>); write_behind(&mut This, Vec<u8>, Option<Vec<u8>>);
                progress(&mut This, &'static str, u64, u64); done(&mut This); observe(&mut This, Observation);
                recording(&This) -> bool;
            }
        }
    }

    fn generic_8<This: Host>() {
        methods! {
            This as Host {
                sign(&This, PeerId, &[u8]) -> Signature; verify(&This, PeerId, &[u8], &Signature) -> bool;
                public_key(&This, PeerId) -> [u8; 32]; verify_key(&This, &[u8; 32], &[u8], &Signature) -> bool;
                stored(&This, PeerId, &[u8]) -> Option<Vec<u8>>;
                scan(&This, PeerId, &[u8], &mut dyn FnMut(&[u8], &[u8]));
            }
        }
    }

    fn generic_9<This: Launch>() {
        methods! {
            This as Launch {
                config(&Parameters) -> Result<This::Config, ParameterError>; peer(&This::Config, Seat) -> This;
                request(&str) -> Option<This::Request>; chart() -> Option<Chart>; properties() -> Vec<Property<This>>;
            }
        }
    }

    fn generic_10<This: Protocol>() {
        aliases! {
            This::Config = <This as Protocol>::Config; This::Message = <This as Protocol>::Message;
            This::Timer = <This as Protocol>::Timer; This::Request = <This as Protocol>::Request;
            This::Indication = <This as Protocol>::Indication;
        }
        methods! {
            This as Protocol {
                on_start(&mut This, &mut Context<This>);
                on_message(&mut This, &mut Context<This>, PeerId, This::Message);
                on_timer(&mut This, &mut Context<This>, This::Timer);
                on_request(&mut This, &mut Context<This>, This::Request);
                on_link(&mut This, &mut Context<This>, PeerId, Link);
            }
        }
    }

    fn generic_11<T>() {
        methods! { Rng { choose<T>(&mut Rng, &[T]) -> Option<&T>; shuffle<T>(&mut Rng, &mut [T]) } }
    }

    fn generic_12<T: Copy>() {
        methods! { Rng { sample<T>(&mut Rng, &[T], usize) -> _ } }
    }

    fn generic_13<Inner: Protocol, This: Stacks<Inner>>() {
        constants! { This::DISK_PREFIX: &'static str; }
        methods! {
            This as Stacks<Inner> {
                config(&This::Config) -> &<Inner as Protocol>::Config;
                message(<Inner as Protocol>::Message) -> This::Message;
                timer(<Inner as Protocol>::Timer) -> This::Timer;
            }
        }
    }

    fn generic_14<This: Wire>() {
        constants! { This::MAX_BYTES: usize; }
        methods! {
            This as Wire {
                kind(&This) -> &'static str; community(&This) -> &'static str; mentions(&This, &mut dyn FnMut(PeerId));
                may_be_lost(&This) -> bool; encode(&This, &mut Vec<u8>); decode(&[u8]) -> Result<This, WireError>;
                measure(&This) -> Measure;
            }
        }
    }

    struct UserEffects<This>(This);
    impl<P: Protocol, This: Effects<P>> Effects<P> for UserEffects<This> {
        fn send(&mut self, _: PeerId, _: P::Message) {}
        fn set_timer(&mut self, _: std::time::Duration, _: P::Timer) {}
        fn indicate(&mut self, _: P::Indication) {}
        fn persist(&mut self, _: &[u8], _: Option<&[u8]>) {}
        fn progress(&mut self, _: &'static str, _: u64, _: u64) {}
        fn done(&mut self) {}
        fn observe(&mut self, _: Observation<'_>) {}
        fn recording(&self) -> bool {
            value()
        }
    }

    struct UserHost<This>(This);
    impl<This: Host> Host for UserHost<This> {
        fn sign(&self, _: PeerId, _: &[u8]) -> Signature {
            value()
        }
        fn verify(&self, _: PeerId, _: &[u8], _: &Signature) -> bool {
            value()
        }
        fn public_key(&self, _: PeerId) -> [u8; 32] {
            value()
        }
        fn verify_key(&self, _: &[u8; 32], _: &[u8], _: &Signature) -> bool {
            value()
        }
        fn stored(&self, _: PeerId, _: &[u8]) -> Option<Vec<u8>> {
            value()
        }
        fn scan(&self, _: PeerId, _: &[u8], _: &mut dyn FnMut(&[u8], &[u8])) {}
    }

    struct UserLaunch<This>(This);
    impl<This: Launch> Launch for UserLaunch<This>
    where
        Self: Protocol,
    {
        fn config(_: &Parameters) -> Result<Self::Config, ParameterError> {
            value()
        }
        fn peer(_: &Self::Config, _: Seat) -> Self {
            value()
        }
    }

    struct UserProtocol<This>(This);
    impl<This: Protocol> Protocol for UserProtocol<This>
    where
        Self: Sized,
    {
        type Config = This::Config;
        type Message = This::Message;
        type Timer = This::Timer;
        type Request = This::Request;
        type Indication = This::Indication;
        fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Self::Message) {}
        fn on_request(&mut self, _: &mut Context<'_, Self>, _: Self::Request) {}
    }

    struct UserStacks<This>(This);
    impl<Inner: Protocol, This: Stacks<Inner>> Stacks<Inner> for UserStacks<This>
    where
        Self: Protocol,
    {
        const DISK_PREFIX: &'static str = This::DISK_PREFIX;
        fn config(_: &Self::Config) -> &<Inner as Protocol>::Config {
            value()
        }
        fn message(_: <Inner as Protocol>::Message) -> Self::Message {
            value()
        }
        fn timer(_: <Inner as Protocol>::Timer) -> Self::Timer {
            value()
        }
    }

    struct UserWire<This>(This);
    impl<This: Wire> Wire for UserWire<This> where Self: Serialize + DeserializeOwned + Clone + Debug {}
}

mod chart {
    use rumormill_core::chart::{Chart, Entry, State, Transition};

    use serde::{Serialize, de::DeserializeOwned};
    use std::{borrow::Cow, fmt::Debug};

    fn items() {
        literals! {
            Chart { name: Cow<str>, initial: Cow<str>, states: Vec<State>, transitions: Vec<Transition> }
            State {
                name: Cow<str>, parent: Option<Cow<str>>, region: Option<Cow<str>>, initial: Vec<Cow<str>>,
                is_final: bool, hooks: Vec<Cow<str>>,
            }
            Transition { from: Cow<str>, to: Cow<str>, trigger: Cow<str>, is_guarded: bool, entry: Entry }
        }
        enums! { Entry { Initial, ShallowHistory, DeepHistory } }
        implements! {
            Chart, State, Transition: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Entry: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: Into<Cow<'static, str>>, A2: Into<Cow<'static, str>>>() {
        methods! { Chart { new(A1, A2) -> Chart; state_in(Chart, A1, A2) -> Chart } }
    }

    fn generic_2<A1: Into<Cow<'static, str>>>() {
        methods! { Chart { state(Chart, A1) -> Chart } }
    }

    fn generic_3<A1: Into<Cow<'static, str>>, A2: Into<Cow<'static, str>>, A3: Into<Cow<'static, str>>>() {
        methods! { Chart { transition(Chart, A1, A2, A3) -> Chart } }
    }
}

mod escape {
    use rumormill_core::escape::{dot, mermaid, xml};

    fn items() {
        functions! { xml(&str) -> _; dot(&str) -> _; mermaid(&str) -> _; }
    }
}

mod plan {
    use rumormill_core::plan::{
        Churn, Conditions, Disk, DiskFate, Fault, Latency, Matrix, Network, Peers, Plan, Regions, Timed, words,
    };

    use rumormill_core::Parameters;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, sync::Arc, time::Duration};

    fn items() {
        literals! {
            Plan { network: Network, disk: Disk, faults: Vec<Timed>, churn: Option<Churn> }
            Network { latency: Latency, conditions: Conditions }
            Matrix { sites: u32, round_trip_us: Vec<u32> }
            Regions { names: Vec<String>, latency: Vec<Duration>, jitter: f64 }
            Conditions {
                loss: f64, duplication: f64, reordering: f64, reordering_by: Duration, delay: Duration,
                bandwidth: Option<u64>, upload: Option<u64>,
            }
            Disk { latency: Duration, keeps_unsynced: f64 }
            Timed { at: Duration, fault: Fault }
        }
        methods! {
            Plan { schedule(&Plan) -> Vec<&Timed> }
            Fault { name(&Fault) -> &'static str }
            Peers { resolve(&Peers, u64, u32) -> Vec<u32> }
        }
        variants! {
            Latency {
                Constant(Duration), Uniform { min: Duration, max: Duration },
                LogNormal { min: Duration, median: Duration, sigma: f64 }, Matrix(Arc<Matrix>), Regions(Arc<Regions>),
            }
            Fault {
                Partition { groups: Vec<Peers> }, Cut { from: Peers, to: Peers, both: bool }, Heal,
                Link { from: Peers, to: Peers, conditions: Option<Conditions> }, Conditions(Conditions),
                Crash { peers: Peers }, Restart { peers: Peers, disk: DiskFate }, Pause { peers: Peers },
                Resume { peers: Peers }, Slow { peers: Peers, by: Duration },
                Clock { peers: Peers, offset_ns: i64, drift_ppm: i32 }, Join { peers: Peers },
                Request { peers: Peers, text: String }, Set { parameters: Parameters },
            }
            Peers { All, Numbers(Vec<u32>), Share { from: f64, to: f64 }, Random { count: u32, draw: u32 } }
            Churn {
                Exponential { mean_up: Duration, mean_down: Duration, peers: Peers, disk: DiskFate, until: Duration },
                Schedule { absences: Vec<(u32, Duration, Duration)>, disk: DiskFate },
            }
        }
        enums! { DiskFate { Kept, Lost } }
        implements! {
            Plan, Network: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Latency: Clone + Debug + Default + DeserializeOwned + Display + PartialEq + Send + Serialize + Sync;
            Matrix, Regions, Timed, Churn: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Conditions: Copy + Debug + Default + DeserializeOwned + Display + PartialEq + Send + Serialize + Sync;
            Disk: Copy + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Fault, Peers: Clone + Debug + DeserializeOwned + Display + PartialEq + Send + Serialize + Sync;
            DiskFate: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }
}

mod plan_words {
    use rumormill_core::plan::words::{span, trimmed};

    use std::time::Duration;

    fn items() {
        functions! { span(Duration) -> String; trimmed(f64) -> String; }
    }
}

mod property {
    use rumormill_core::property::{
        Monitor, NewMonitor, Peer, PeerCheck, Peers, Property, Rule, Sighting, Verdict, Violation, World, WorldCheck,
    };

    use rumormill_core::{Instant, Protocol, Seat, trace::Event, trace::EventId};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, sync::Arc};

    use crate::value;

    fn items() {
        aliases! { NewMonitor = dyn Fn() -> Box<dyn Monitor + Send> + Send + Sync; }
        literals! { Violation { property: String, time: Instant, event: Option<EventId>, peer: u32, text: String } }
        implements! { Violation: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync; }
    }

    fn generic_1<P: Protocol>() {
        literals! {
            Property<P> { name: &'static str, about: &'static str, rule: Rule<P> }
            Peer<P> { seat: Seat, is_up: bool, state: &P, config: &P::Config, time: Instant }
        }
        variants! {
            Rule<P> {
                Each(Arc<PeerCheck<P>>), Always(Arc<WorldCheck<P>>), Eventually(Arc<WorldCheck<P>>),
                Trace(Arc<NewMonitor>),
            }
        }
        methods! {
            Rule<P> { name(&Rule<P>) -> &'static str }
            World<P> {
                new(Instant, u64, &P::Config, &dyn Peers<P>) -> World<P>; count(&World<P>) -> u32;
                peer(&World<P>, u32) -> Option<Peer<P>>; peers(&World<P>) -> _; all(&World<P>) -> _;
            }
        }
        fields! { World<P> { time: Instant, seed: u64, config: &P::Config } }
    }

    fn generic_2<P: Protocol, V: Verdict, A1: Fn(&World<'_, P>) -> V + Send + Sync + 'static>() {
        methods! {
            Property<P> {
                always<V>(&'static str, &'static str, A1) -> Property<P>;
                eventually<V>(&'static str, &'static str, A1) -> Property<P>;
            }
        }
    }

    fn generic_3<P: Protocol, V: Verdict, A1: Fn(&Peer<'_, P>) -> V + Send + Sync + 'static>() {
        methods! {
            Property<P> {
                always_each<V>(&'static str, &'static str, A1) -> Property<P>;
                eventually_each<V>(&'static str, &'static str, A1) -> Property<P>;
            }
        }
    }

    fn generic_4<P: Protocol, S: Sighting, A1: Fn(&World<'_, P>) -> S + Send + Sync + 'static>() {
        methods! { Property<P> { never<S>(&'static str, &'static str, A1) -> Property<P> } }
    }

    fn generic_5<P: Protocol, S: Sighting, A1: Fn(&Peer<'_, P>) -> S + Send + Sync + 'static>() {
        methods! { Property<P> { never_each<S>(&'static str, &'static str, A1) -> Property<P> } }
    }

    fn generic_6<P: Protocol, M: Monitor + Send + 'static, A1: Fn() -> M + Send + Sync + 'static>() {
        methods! { Property<P> { on_trace<M>(&'static str, &'static str, A1) -> Property<P> } }
    }

    fn generic_7<P: Protocol>() {
        aliases! {
            PeerCheck<P> = dyn Fn(&Peer<P>) -> Result<(), String> + Send + Sync;
            WorldCheck<P> = dyn Fn(&World<P>) -> Result<(), String> + Send + Sync;
        }
    }

    fn generic_8<This: Monitor>() {
        methods! {
            This as Monitor { event(&mut This, &Event) -> Result<(), String>; end(&mut This) -> Result<(), String> }
        }
    }

    fn generic_9<This: Verdict>() {
        methods! { This as Verdict { verdict(This) -> Result<(), String> } }
    }

    fn generic_10<This: Sighting>() {
        methods! { This as Sighting { sighting(This) -> Option<String> } }
    }

    fn generic_11<P: Protocol, This: Peers<P>>() {
        methods! { This as Peers<P> { count(&This) -> u32; peer(&This, u32) -> (&P, bool) } }
    }

    struct UserMonitor<This>(This);
    impl<This: Monitor> Monitor for UserMonitor<This> {
        fn event(&mut self, _: &Event) -> Result<(), String> {
            value()
        }
    }

    struct UserVerdict<This>(This);
    impl<This: Verdict> Verdict for UserVerdict<This> {
        fn verdict(self) -> Result<(), String> {
            value()
        }
    }

    struct UserSighting<This>(This);
    impl<This: Sighting> Sighting for UserSighting<This> {
        fn sighting(self) -> Option<String> {
            value()
        }
    }

    struct UserPeers<This>(This);
    impl<P: Protocol, This: Peers<P>> Peers<P> for UserPeers<This> {
        fn count(&self) -> u32 {
            value()
        }
        fn peer(&self, _: u32) -> (&P, bool) {
            value()
        }
    }
}

mod rng {
    use rumormill_core::rng::{Rng, mix};

    fn items() {
        functions! { mix(u64) -> u64; }
    }
}
