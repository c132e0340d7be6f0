//! Additions to the public API of `rumormill_programs` in release 6e0076a.

mod root {
    use rumormill_programs::{Invocation, lock_step, maelstrom, python, reporter};

    use std::{fmt::Debug, path::PathBuf};

    fn items() {
        literals! { Invocation { command: Vec<String>, folder: PathBuf, environment: Vec<(String, String)> } }
        constants! { Invocation::PREBUILT: &str; }
        methods! { Invocation { is_cargo_run(&Invocation) -> bool; build(&Invocation) -> std::io::Result<PathBuf> } }
        implements! { Invocation: Clone + Debug + Default + Send + Sync; }
    }
}

mod lock_step {
    use rumormill_programs::lock_step::{Config, Host, Message, Remote, TIMEOUT, Timer, fuzz, intern};

    use rumormill_core::{Launch, ParameterError, Parameters, Protocol, Wire, property::Property};
    use rumormill_programs::Invocation;
    use rumormill_sim::tree::Tree;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, sync::Arc, time::Duration};

    fn items() {
        implements! {
            Config, Host: Send + Sync; Remote: Clone + Launch + Protocol + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + Wire;
            Timer: Clone + Debug + Send + Sync;
        }
        methods! {
            Remote { tree(&Remote) -> Tree }
            Host {
                properties(&Arc<Host>) -> Vec<Property<Remote>>;
                config(&Arc<Host>, &Parameters, bool) -> Result<Config, ParameterError>;
                start(Invocation, Duration) -> Result<Arc<Host>, String>; test_line(&Host, &str) -> String;
            }
        }
        aliases! {
            <Remote as Protocol>::Config = Config; <Remote as Protocol>::Message = Message;
            <Remote as Protocol>::Timer = Timer;
        }
        functions! { fuzz(&[u8]); intern(&str) -> Result<&'static str, String>; }
        constants! { TIMEOUT: Duration; }
    }
}

mod maelstrom {
    use rumormill_programs::maelstrom::{
        Counts, Distribution, FaultKind, NODES_MAX, Options, Results, Topology, Traffic, WORKERS_MAX, Workload, fuzz,
        run,
    };

    use rumormill_check::{jepsen::Analysis, jepsen::Consistency, jepsen::History};
    use rumormill_core::{plan::Timed, trace::Sink};
    use serde::Serialize;
    use std::{collections::BTreeMap, fmt::Debug, path::Path, time::Duration};

    fn items() {
        literals! {
            Counts { ok: u64, fail: u64, info: u64 }
            Results {
                valid: Option<bool>, analysis: Analysis, operations: BTreeMap<String, Counts>, availability: f64,
                messages: Traffic, msgs_per_op: f64, server_msgs_per_op: f64, stable_latencies: BTreeMap<String, u64>,
                seconds: f64, peers: u32, faults: Vec<Timed>, history: History,
            }
            Traffic { clients: u64, servers: u64, delivered: u64, dropped: u64, bytes: u64 }
            Options {
                workload: Workload, command: Vec<String>, nodes: Vec<String>, time_limit: Duration,
                recovery_time: Duration, rate: f64, concurrency: usize, latency: Duration, latency_dist: Distribution,
                nemesis: Vec<FaultKind>, nemesis_interval: Duration, topology: Topology, availability: Option<f64>,
                consistency: Vec<Consistency>, key_count: Option<u32>, max_txn_length: u32, max_writes_per_key: u32,
                log_stderr: bool, log_net_send: bool, log_net_recv: bool, seed: u64,
            }
        }
        implements! {
            Counts, Traffic: Copy + Debug + Default + Send + Serialize + Sync;
            Results: Clone + Debug + Default + Send + Serialize + Sync;
            Distribution, FaultKind, Topology, Workload: Copy + Debug + Eq + Send + Sync;
            Options: Clone + Debug + Send + Sync;
        }
        functions! { fuzz(&[u8]); run(&Options, &Path, &mut dyn Sink, &dyn Fn() -> bool) -> Result<Results, String>; }
        enums! {
            Distribution { Constant, Uniform, Exponential } FaultKind { Partition, Kill, Pause }
            Topology { Grid, Line, Tree, Tree2, Tree3, Tree4, Total }
            Workload { Echo, UniqueIds, Broadcast, GSet, GCounter, PnCounter, LinKv, ListAppend, RwRegister, Kafka }
        }
        constants! {
            Distribution::ALL: &[(&str, Distribution)]; FaultKind::ALL: &[(&str, FaultKind)]; NODES_MAX: usize;
            Topology::ALL: &[(&str, Topology)]; WORKERS_MAX: usize; Workload::ALL: &[(&str, Workload)];
        }
        methods! {
            Distribution { name(Distribution) -> &'static str } FaultKind { name(FaultKind) -> &'static str }
            Topology { name(Topology) -> &'static str } Workload { name(Workload) -> &'static str }
        }
    }
}

mod python {
    use rumormill_programs::python::invocation;

    use rumormill_programs::Invocation;
    use std::path::Path;

    fn items() {
        functions! { invocation(&str, &Path) -> Invocation; }
    }
}

mod reporter {
    use rumormill_programs::reporter::{Launcher, Totals, parser};

    use rumormill_core::{Instant, plan::Fault, trace::Sink};
    use rumormill_programs::Invocation;
    use std::{collections::BTreeMap, fmt::Debug, path::Path, time::Duration};

    fn items() {
        methods! {
            Launcher<'_> {
                new(Invocation, &[u64], &Path, &mut dyn Sink) -> Result<Launcher<'_>, String>;
                now(&mut Launcher<'_>) -> Instant; supports(&Fault) -> bool;
                start(&mut Launcher<'_>, u32) -> Result<(), String>;
                apply(&mut Launcher<'_>, &Fault, u64) -> Result<(), String>;
                step(&mut Launcher<'_>, Duration) -> Result<(), String>; is_up(&Launcher<'_>, u32) -> bool;
                totals(&Launcher<'_>) -> Totals; release(Launcher<'_>) -> Result<(), String>;
            }
        }
        literals! {
            Totals { records: u64, messages: u64, targets: BTreeMap<String, (u64, u64)>, done: u32, pids: Vec<u32> }
        }
        implements! { Totals: Clone + Debug + Default + Send + Sync; }
    }
}

mod reporter_parser {
    use rumormill_programs::reporter::parser::{
        BadRecord, BadRecordKind, Parser, RECORD_BYTES_MAX, Record, fuzz_reporter,
    };

    use std::{fmt::Debug, fmt::Display};

    fn items() {
        enums! {
            Record {
                Joined { id: i64, community: String }, Message { from: i64, to: i64, community: String },
                Target { id: i64, target: String, current: u64, goal: u64 }, End { id: i64 },
            }
        }
        implements! {
            Record: Clone + Debug + Eq + Send + Sync; BadRecord: Clone + Debug + Display + Eq + Send + Sync;
            BadRecordKind: Copy + Debug + Eq + Send + Sync; Parser: Debug + Default + Send + Sync;
        }
        literals! { BadRecord { what: BadRecordKind, record: String } }
        variants! { BadRecordKind { Unknown, Fields, Number, TooLong, NotText } }
        methods! { Parser { push(&mut Parser, &[u8]) -> Vec<Result<Record, BadRecord>> } }
    }
}
