//! The public API of `rumormill_sim` at fd13aca.

mod root {
    use rumormill_sim::{
        Body, Checks, Clock, Digest, DigestError, DiskEntry, DiskView, EXACT_PEERS, Exploration, Explored, Found,
        Inspection, LATENCY_MIN, LOOK_PEERS, Listed, LoadError, Messages, PeerStatus, Pending, Report, Retrace,
        SaveError, Settings, SettingsError, Shrunk, Simulate, Simulation, Snapshot, Status, StopRule, TargetReport,
        Unrecorded, Verdict, What, explore, lighter_plans, limits, shrink,
    };

    use rumormill_core::{
        Instant, Launch, Outcome, Parameters, PeerId, Protocol, Topology, plan::Fault, plan::Plan, property::Property,
        property::Violation, trace::Event, trace::EventId, trace::Sink,
    };
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        collections::BTreeMap, fmt::Debug, fmt::Display, hash::Hash, ops::RangeInclusive, str::FromStr,
        sync::atomic::AtomicBool, time::Duration,
    };

    fn items() {
        literals! {
            Digest { 0: [u64; 2] }
            Exploration { failing: Option<(u64, String)>, held: u64, cancelled: bool }
            Explored { tried: u64, total: u64, failing: Option<u64> }
            Clock { offset_ns: i64, drift_ppm: i32 }
            DiskEntry { key: Vec<u8>, value: Option<Vec<u8>>, durable_at: Option<Instant> }
            DiskView { entries: Listed<DiskEntry>, bytes: u64 }
            Pending { at: Option<Instant>, what: What, from: Option<PeerId>, name: String, text: String, bytes: u32 }
            Messages { sent: u64, delivered: u64, dropped: u64, duplicated: u64, bytes: u64 }
            TargetReport { met: u32, peers: u32 }
            Found { event: Event, message: Option<Body> }
            Settings {
                seed: u64, peers: u32, topology: Topology, plan: Plan, parameters: Parameters, threads: u32,
                time_limit: Duration, stop: StopRule, community: &'static str, check_codec: bool,
            }
            Body { bytes: Vec<u8>, text: String }
        }
        functions! { Digest([u64; 2]) -> Digest; lighter_plans(&Plan) -> Vec<Plan>; }
        constants! {
            DigestError: DigestError; EXACT_PEERS: u32; LOOK_PEERS: u32; LATENCY_MIN: Duration; Unrecorded: Unrecorded;
        }
        enums! { Verdict { Holds, Fails(String) } }
        fields! {
            Inspection {
                status: PeerStatus, activations: u32, recorded: u64, clock: Clock, timers: Listed<Pending>,
                inbox: Listed<Pending>, waiting: Listed<Pending>, disk: DiskView,
            }
            Report {
                outcome: Outcome, failure: Option<String>, virtual_time: Duration, events: u64, messages: Messages,
                targets: BTreeMap<String, TargetReport>, up: u32, done: u32, digest: Digest, violations: Vec<Violation>,
                well_at: Option<u64>,
            }
            Status {
                now: Instant, events: u64, peers: u32, up: u32, done: u32, expected: u32, messages: Messages,
                targets: BTreeMap<String, TargetReport>,
            }
        }
        variants! {
            PeerStatus { Up, Paused, Slow, Down, Away, Absent }
            What { Message, Timer, Request }
            SettingsError {
                Peers { peers: u32 }, Threads { threads: u32 }, Topology { peers: u32, degree: u64 },
                Probability { field: String, value: f64 }, Ended, Value { field: String, why: String },
            }
            StopRule { TargetsMet, TimeLimit }
            LoadError { Version { found: u8 }, Malformed(_), Inconsistent(&'static str), Settings(SettingsError) }
        }
        methods! {
            PeerStatus { name(PeerStatus) -> &'static str }
            Settings { validate(&Settings) -> Result<(), SettingsError>; new(u64, u32) -> Settings }
            SettingsError { field(&SettingsError) -> &str }
        }
        implements! {
            Digest: Copy + Debug + Default + DeserializeOwned + Display + FromStr + Hash + Ord + Send + Serialize +
                Sync;
            DigestError: Copy + Eq + Send + Sync + std::error::Error;
            Exploration, Verdict, DiskEntry, Inspection, Pending, Body: Clone + Debug + Eq + Send + Sync;
            Explored, Clock, PeerStatus, What: Copy + Debug + Eq + Send + Sync;
            DiskView: Clone + Debug + Default + Eq + Send + Sync;
            Messages, TargetReport, StopRule: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Report, Status: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Found, Settings: Clone + Debug + PartialEq + Send + Sync;
            SettingsError: Clone + PartialEq + Send + Sync + std::error::Error;
            LoadError, SaveError: Send + Sync + std::error::Error;
            Unrecorded: Copy + Debug + Default + Send + Sink + Sync;
        }
    }

    fn generic_1<A1: Fn(u64) -> Verdict + Sync, A2: Fn(Explored) + Sync>() {
        functions! { explore(RangeInclusive<u64>, u32, A1, A2, &AtomicBool) -> Exploration; }
    }

    fn generic_2<P: Protocol>() {
        literals! { Checks<P> { properties: Vec<Property<P>>, exactly_from: Option<u64> } }
        methods! {
            Checks<P> {
                new(Vec<Property<P>>) -> Checks<P>; need_trace(&Checks<P>) -> bool; need_one_thread(&Checks<P>) -> bool;
            }
        }
    }

    fn generic_3<T>() {
        literals! { Listed<T> { items: Vec<T>, more: u64 } }
    }

    fn generic_4<P: Simulate + Clone>() {
        methods! {
            Retrace<P> {
                new(P::Config, Settings) -> Result<Retrace<P>, SettingsError>;
                run_until(&mut Retrace<P>, Instant) -> Option<Outcome>;
                run_some(&mut Retrace<P>, Instant, u64) -> Option<Outcome>; events(&Retrace<P>) -> u64;
                go_to(&mut Retrace<P>, EventId, Instant) -> Option<Found>; watch(&mut Retrace<P>, u32);
                before(&Retrace<P>) -> Option<&P>; state(&Retrace<P>, u32) -> Option<&P>;
                inspect(&Retrace<P>, u32, usize) -> Option<Inspection>; activations(&Retrace<P>, u32) -> u32;
                recorded(&Retrace<P>, u32) -> u64; now(&Retrace<P>) -> Instant; next_fault_at(&Retrace<P>) -> Instant;
                status(&Retrace<P>) -> Status; report(&Retrace<P>) -> Report;
            }
            Snapshot<P> { branch(&Snapshot<P>) -> Simulation<P> }
        }
    }

    fn generic_5<P: Launch>() {
        methods! { Settings { validate_for<P>(&Settings) -> Result<(), SettingsError> } }
    }

    fn generic_6<C>() {
        literals! { Shrunk<C> { case: C, steps: u32, tries: u32, minimal: bool } }
    }

    fn generic_7<C, A1: FnMut(&C) -> Vec<C>, A2: FnMut(&C) -> bool>() {
        functions! { shrink<C>(C, A1, A2, u32) -> Shrunk<C>; }
    }

    fn generic_8<P: Simulate, S: Sink>() {
        methods! {
            Simulation<P, S> {
                checked(P::Config, Settings, &Checks<P>, S) -> Result<Simulation<P, S>, SettingsError>;
                recorded(P::Config, Settings, S) -> Result<Simulation<P, S>, SettingsError>;
                run(&mut Simulation<P, S>) -> Report; run_until(&mut Simulation<P, S>, Instant) -> Option<Outcome>;
                run_for(&mut Simulation<P, S>, Duration) -> Option<Outcome>; now(&Simulation<P, S>) -> Instant;
                inject(&mut Simulation<P, S>, Fault) -> Result<Duration, SettingsError>;
                request(&mut Simulation<P, S>, u32, P::Request); state(&Simulation<P, S>, u32) -> Option<&P>;
                is_up(&Simulation<P, S>, u32) -> bool; report(&Simulation<P, S>) -> Report;
                status(&Simulation<P, S>) -> Status; sink(&mut Simulation<P, S>) -> &mut S;
                into_sink(Simulation<P, S>) -> S;
            }
        }
    }

    fn generic_9<P: Simulate>() {
        methods! {
            Simulation<P> {
                checked_only(P::Config, Settings, &Checks<P>) -> Result<Simulation<P>, SettingsError>;
                new(P::Config, Settings) -> Result<Simulation<P>, SettingsError>;
            }
        }
    }

    fn generic_10<P: Simulate>()
    where
        P: DeserializeOwned,
        P::Timer: DeserializeOwned,
    {
        methods! { Simulation<P> { load(P::Config, &[u8], u32) -> Result<Simulation<P>, LoadError> } }
    }

    fn generic_11<P: Simulate, S: Sink>()
    where
        P: Clone,
    {
        methods! {
            Simulation<P, S> {
                snapshot(&Simulation<P, S>) -> Snapshot<P>; restore(&mut Simulation<P, S>, &Snapshot<P>);
            }
        }
    }

    fn generic_12<P: Simulate, S: Sink>()
    where
        P: Serialize,
        P::Timer: Serialize,
    {
        methods! { Simulation<P, S> { save(&Simulation<P, S>) -> Result<Vec<u8>, SaveError> } }
    }
}

mod limits {
    use rumormill_sim::limits::{
        HELD_PER_PEER, NEIGHBORS_TOTAL, PEERS_IN_FULL_TOPOLOGY, QUEUED_BYTES_PER_LINK, THREADS, TRACE_TEXT,
        WAITING_PER_PEER,
    };

    fn items() {
        constants! {
            WAITING_PER_PEER: usize; HELD_PER_PEER: usize; QUEUED_BYTES_PER_LINK: u64; NEIGHBORS_TOTAL: u64;
            PEERS_IN_FULL_TOPOLOGY: u32; TRACE_TEXT: usize; THREADS: u32;
        }
    }
}
