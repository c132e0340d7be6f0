//! Additions to the public API of `rumormill_sim` in release 6e0076a.

mod root {
    use rumormill_sim::{
        Checks, Listed, LoadError, Report, Retrace, SaveError, Settings, SettingsError, Shrunk, Simulate, Simulation,
        catch_panic, determinism, lock_step, search, testing, tree,
    };

    use rumormill_core::{Launch, Protocol, dynamic::Hosted, plan::Plan, trace::Sink};
    use std::{any::Any, fmt::Debug};

    fn items() {
        fields! { Report { faults: u64 } }
        implements! {
            LoadError: From<SettingsError>; LoadError: From<SettingsError> + From<postcard::Error>;
            SaveError: From<postcard::Error>;
        }
    }

    fn generic_1<T: Clone>() {
        implements! { Listed<T>: Clone; }
    }

    fn generic_2<T: Debug>() {
        implements! { Listed<T>: Debug; }
    }

    fn generic_3<T: PartialEq>() {
        implements! { Listed<T>: PartialEq; }
    }

    fn generic_4<T: Eq>() {
        implements! { Listed<T>: Eq; }
    }

    fn generic_5<T>() {
        implements! { Listed<T>: Default; }
    }

    fn generic_6<P: Clone + Protocol>() {
        implements! { Checks<P>: Clone; }
    }

    fn generic_7<P: Debug + Protocol>() {
        implements! { Checks<P>: Debug; }
    }

    fn generic_8<T, A1: FnOnce() -> T>() {
        functions! { catch_panic<T>(A1) -> Result<T, String>; }
    }

    fn generic_9<P: Simulate + Clone>() {
        methods! { Retrace<P> { erase(Retrace<P>) -> Retrace<dyn Any> } }
    }

    fn generic_10<P: ?Sized>() {
        methods! {
            Retrace<P> {
                erased_before(&Retrace<P>) -> Option<&dyn Any>; erased_state(&Retrace<P>, u32) -> Option<&dyn Any>;
            }
        }
        implements! { Retrace<P>: Clone; }
    }

    fn generic_11<P: Hosted>() {
        methods! { Settings { validate_against<P>(&Settings, &P::Config) -> Result<(), SettingsError> } }
    }

    fn generic_12<C: Clone>() {
        implements! { Shrunk<C>: Clone; }
    }

    fn generic_13<C: Debug>() {
        implements! { Shrunk<C>: Debug; }
    }

    fn generic_14<C: PartialEq>() {
        implements! { Shrunk<C>: PartialEq; }
    }

    fn generic_15<C: Eq>() {
        implements! { Shrunk<C>: Eq; }
    }

    fn generic_16<P: Launch<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static>() {
        implements! { P: Simulate; }
    }

    fn generic_17<P: Simulate>() {
        methods! { Simulation<P> { monomorphized(P::Config, Settings) -> Result<Simulation<P>, SettingsError> } }
    }

    fn generic_18<P: Simulate, S: Sink>() {
        methods! {
            Simulation<P, S> {
                monomorphized_recorded(P::Config, Settings, S) -> Result<Simulation<P, S>, SettingsError>;
                concrete_plan(&Simulation<P, S>) -> Plan;
            }
        }
    }
}

mod determinism {
    use rumormill_sim::determinism::{RERUN_EVERY, Stepper, describe};

    use rumormill_core::{Instant, trace::Event};

    fn items() {
        constants! { RERUN_EVERY: u64; }
        aliases! { Stepper<'static> = Box<dyn FnMut(Instant, &mut Vec<Event>) -> bool + 'static>; }
        functions! { describe(&dyn Fn() -> Option<Stepper<'static>>) -> String; }
    }
}

mod limits {
    use rumormill_sim::limits::{
        CLIENTS, PENDING_EVENTS, PENDING_EVENTS_PER_PEER, SHORT_TIMERS_PER_MILLISECOND, WRITE_BEHIND_LAG,
    };

    use std::time::Duration;

    fn items() {
        constants! {
            WRITE_BEHIND_LAG: Duration; CLIENTS: u32; SHORT_TIMERS_PER_MILLISECOND: u32; PENDING_EVENTS: u64;
            PENDING_EVENTS_PER_PEER: u64;
        }
    }
}

mod lock_step {
    use rumormill_sim::lock_step::{serve, wire};

    use rumormill_core::Launch;
    use serde::Serialize;

    fn generic_1<P: Launch + Clone + Serialize>() {
        functions! { serve<P>() -> Result<(), String>; }
    }
}

mod lock_step_wire {
    use rumormill_sim::lock_step::wire::{
        Check, Command, Description, Disk, Effect, Handle, Hello, LINE_BYTES_MAX, Octets, PropertyInfo, Query, Reply,
        Scope, VERSION,
    };

    use rumormill_core::{Parameters, Rng, trace::Event, trace::Kind};
    use rumormill_sim::tree::Tree;
    use serde::{Serialize, de::DeserializeOwned};
    use serde_json::{Value, value::RawValue};
    use std::{borrow::Cow, fmt::Debug};

    fn items() {
        constants! { VERSION: u32; LINE_BYTES_MAX: u64; }
        aliases! { Handle = u64; <Octets as TryFrom<String>>::Error = &'static str; }
        literals! {
            Hello {
                lock_step: u32, properties: Vec<PropertyInfo>, workload: Option<String>, draws_operations: bool,
                batches: bool, test: String,
            }
            PropertyInfo { name: String, about: String, scope: Scope, reads: Vec<Kind> }
            Disk { entries: Vec<(Octets, Octets)>, rolled_back: bool }
            Check {
                property: usize, memory: Handle, config: Handle, now: u64, seed: u64, peer: Option<Handle>,
                world: Vec<(Handle, bool)>,
            }
            Description { text: String, bytes: u32, hash: u64 } Octets { 0: Vec<u8> }
        }
        implements! {
            Hello: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            PropertyInfo: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Scope: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Command<'_>: Debug + Send + Serialize + Sync;
            Disk: Debug + Default + DeserializeOwned + Send + Serialize + Sync;
            Check, Reply, Effect, Query: Debug + DeserializeOwned + Send + Serialize + Sync;
            Description: Clone + Debug + DeserializeOwned + Send + Serialize + Sync;
            Octets: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + TryFrom<String>; String: From<Octets>;
        }
        enums! {
            Scope { Each, Always, Eventually, Incremental, Trace }
            Command {
                Configure(Handle, Cow<'_, Parameters>), New { peer: Handle, config: Handle, number: u32, random: Rng },
                Environment { peer: Handle, config: Handle, neighbors: Vec<u32> }, Copy(Handle, Handle), Drop(Handle),
                Start(Handle, u64, Rng, Disk), Message(Handle, u64, Rng, u32, Cow<'_, RawValue>),
                Timer(Handle, u64, Rng, Cow<'_, RawValue>), Request(Handle, u64, Rng, Cow<'_, str>),
                Link(Handle, u64, Rng, u32, bool), Stop(Handle, u64, Rng), Accepts(Cow<'_, str>),
                Operation { config: Handle, random: Rng, id: u64 }, Check(Check),
                Event { property: usize, memory: Handle, event: Option<Cow<'_, Event>> }, State(Handle),
                Answer(Vec<Octets>),
            }
            Reply {
                Effects(Vec<Effect>), Ok(bool), Operation(Option<String>, Option<Rng>), State(Value), Tree(Tree),
                Error(String), Query(Query),
            }
            Effect {
                Send { to: Vec<u64>, kind: String, body: Box<RawValue>, description: Option<Description> },
                Timer { after: u64, body: Box<RawValue>, text: Option<String> },
                Write { key: Octets, value: Option<Octets>, wait: bool }, Progress(String, u64, u64), Done,
                Complete(u64, String), Indicate(String), Note(String), Warn(String), Halt(String), Reach(String),
                Enter(String), Exit(String), Join(String), Measure(String, u64), Relate(String, Vec<u64>),
                Place(f64, f64), Cover(Vec<(f64, f64)>), Publish(String, u64, String),
            }
            Query {
                Stored(Octets), Scan(Octets), PublicKey, Sign(Octets), Verify(u64, Octets, Octets),
                VerifyKey(Octets, Octets, Octets),
            }
        }
        methods! { Octets as From<&[u8]> { from(&[u8]) -> Octets } }
    }
}

mod search {
    use rumormill_sim::search::{
        Cause, Counterexample, Finding, Findings, Part, Progress, SHRINK_TRIES_MAX, Search, Subject,
    };

    use rumormill_core::{Outcome, ParameterError, Parameters, property::Property};
    use rumormill_sim::{Report, Settings, Simulate, testing::Failure, testing::Summary};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        fmt::Debug, fmt::Display, ops::RangeInclusive, path::Path, path::PathBuf, sync::atomic::AtomicBool,
        time::Duration,
    };

    fn items() {
        constants! { SHRINK_TRIES_MAX: u32; }
        fields! {
            Cause { cause: String, count: u64, seeds: Vec<u64> }
            Findings { summary: Summary, finding: Option<Finding>, causes: Vec<Cause>, is_cancelled: bool }
            Counterexample {
                settings: Settings, report: Report, reason: String, explanation: Vec<String>, json: String, tries: u32,
                is_minimal: bool,
            }
        }
        implements! {
            Cause: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Part: Clone + Debug + Default + DeserializeOwned + Send + Serialize + Sync; Subject: Send + Sync;
            Search<'_>: Sync; Progress<'_>: Copy + Debug + Send + Sync; Findings, Finding: Clone + Debug + Send + Sync;
            Counterexample: Clone + Debug + Display + Send + Sync;
        }
        methods! {
            Part { has_failure(&Part) -> bool }
            Subject { sampling(Subject, &[&str]) -> Subject; test_line(&Subject, &Path) -> String }
            Search<'_> {
                guided(Search<'_>, bool) -> Search<'_>; time_budget(Search<'_>, Option<Duration>) -> Search<'_>;
                threads(Search<'_>, u32) -> Search<'_>; all_seeds(Search<'_>, bool) -> Search<'_>;
                run(&Search<'_>) -> Findings; run_part(&Search<'_>, RangeInclusive<u64>) -> Part;
                merge(&Search<'_>, Vec<Part>) -> Findings; check(&Search<'_>) -> Result<Summary, Failure>;
            }
        }
        variants! {
            Progress {
                Tried { seed: u64, outcome: Outcome }, Shrinking { tries: u32, settings: &Settings, report: &Report },
            }
        }
        enums! {
            Finding {
                Counterexample(Box<Counterexample>), Nondeterminism { seed: u64, text: String },
                Invalid { seed: u64, text: String },
            }
        }
    }

    fn generic_1<P: Simulate>() {
        methods! { Subject { new<P>(Vec<Property<P>>) -> Subject } }
    }

    fn generic_2<P: Simulate, A1: Fn(&Parameters) -> Result<P::Config, ParameterError> + Send + Sync + 'static>() {
        methods! { Subject { configured_by<P>(Subject, A1, &[Property<P>]) -> Subject } }
    }

    fn generic_3<P: Simulate + Clone>() {
        methods! { Subject { with_snapshots<P>(Subject) -> Subject } }
    }

    fn generic_4<'a, P: Simulate + Clone, A1: Fn(u64) -> Settings + Sync + 'a>() {
        methods! { Search<'a> { new<P>(RangeInclusive<u64>, A1) -> Search<'a> } }
    }

    fn generic_5<'a, A1: Fn(u64) -> Settings + Sync + 'a>() {
        methods! { Search<'a> { of(Subject, RangeInclusive<u64>, A1) -> Search<'a> } }
    }

    fn generic_6<A1: Into<PathBuf>>() {
        methods! { Search<'_> { save_to(Search<'_>, A1) -> Search<'_> } }
    }

    fn generic_7<'a, A1: Fn(&Settings) -> Vec<Settings> + Sync + 'a>() {
        methods! { Search<'a> { smaller(Search<'a>, A1) -> Search<'a> } }
    }

    fn generic_8<'a, A1: Fn(Progress<'_>) + Sync + 'a>() {
        methods! { Search<'a> { watch(Search<'a>, A1, &'a AtomicBool) -> Search<'a> } }
    }
}

mod testing {
    use rumormill_sim::testing::{Failure, Summary, check_seeds, replay};

    use rumormill_sim::{Report, Settings, Simulate};
    use serde::Serialize;
    use std::{fmt::Debug, fmt::Display, ops::RangeInclusive, path::Path, path::PathBuf};

    fn items() {
        fields! {
            Summary {
                seeds: u64, branches: u64, events: u64, sent: u64, dropped: u64, crashes: u64, faults_planned: u64,
                faults_applied: u64, properties: Vec<&'static str>, message_orders: u64,
                states: Vec<(&'static str, u64)>, assertions: Vec<(&'static str, u64)>,
            }
        }
        methods! { Summary { never_reached(&Summary) -> Vec<&'static str>; coverage(&Summary) -> String } }
        implements! {
            Summary: Clone + Debug + Default + Display + Eq + Send + Serialize + Sync;
            Failure: Clone + Eq + Send + Sync + std::error::Error;
        }
        variants! {
            Failure {
                NoSeeds, NoProperties, Seed { seed: u64, reason: String }, Replay { file: PathBuf, reason: String },
            }
        }
    }

    fn generic_1<P: Simulate, A1: Fn(u64) -> Settings + Sync>() {
        functions! { check_seeds<P>(RangeInclusive<u64>, A1) -> Result<Summary, Failure>; }
    }

    fn generic_2<P: Simulate, A1: AsRef<Path>>() {
        functions! { replay<P>(A1) -> Result<Report, Failure>; }
    }
}

mod tree {
    use rumormill_sim::tree::{Tree, bytes_text, tree};

    use serde::{Serialize, de::DeserializeOwned};

    fn items() {
        functions! { bytes_text(&[u8]) -> String; }
        implements! { Tree: DeserializeOwned; }
    }

    fn generic_1<T: Serialize + ?Sized>() {
        functions! { tree<T>(&T) -> Tree; }
    }
}
