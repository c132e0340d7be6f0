//! The public API of `rumormill_lab` at fd13aca: the crate root, compare, experiment, networks, reporter, run, server.

mod root {
    use rumormill_lab::{
        PeerProcessError, PropertyLine, Registry, SimulateError, compare, experiment, networks, reporter, run, server,
        view,
    };
}

mod compare {
    use rumormill_lab::compare::{Asked, Compared, Difference, RUNS_MAX, Total, compare};

    use rumormill_lab::{view::RunLine, view::log::LogLine};
    use rumormill_trace::{Aligned, Meter, Run};
    use serde::Serialize;
    use std::fmt::Debug;

    fn items() {
        fields! {
            Asked { name: String, values: Vec<serde_json::Value> }
            Total { name: String, unit: &'static str, values: Vec<Option<f64>>, ratios: Vec<Option<f64>> }
            Compared {
                runs: Vec<RunLine>, totals: Vec<Total>, difference: Option<Difference>,
                differences: Vec<Option<Difference>>, same: Vec<u64>, aligned: Vec<Aligned>, parameters: Vec<Asked>,
                notes: Vec<String>,
            }
            Difference {
                with: String, n: u64, t: f64, left: Option<LogLine>, right: Option<LogLine>, before: Vec<LogLine>,
                same: u64, aligned: Aligned,
            }
        }
        constants! { RUNS_MAX: usize; }
        functions! { compare(&[(RunLine, Run)], &mut [Meter]) -> Compared; }
        implements! {
            Asked, Total, Difference: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Compared: Clone + Debug + Send + Serialize + Sync;
        }
    }
}

mod experiment {
    use rumormill_lab::experiment::{
        COUNT_MAX, Embedded, Entry, Experiment, Expression, FaultInWords, Gallery, Kind, Parameter, Problem, Problems,
        Setup, Stop, Values, Written, did_you_mean, fuzz_experiment, fuzz_expression, read_fault,
    };

    use rumormill_core::{Parameters, Topology, Value, plan::Fault, plan::Plan};
    use rumormill_lab::run::Mode;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, fmt::Display, path::Path, path::PathBuf, sync::Arc, time::Duration};

    fn items() {
        methods! {
            Expression {
                parse(&str, &[String]) -> Result<Expression, Problem>; bind(&mut Expression, &str, f64, bool);
                values(&mut Expression, u32) -> Result<Arc<[u64]>, Problem>;
            }
            Gallery {
                new() -> Gallery; empty() -> Gallery; with_embedded(Gallery, &[Embedded]) -> Gallery;
                home(&Gallery) -> Option<&Path>; entries(&Gallery) -> Vec<Entry>;
                find(&Gallery, &str) -> Result<Experiment, Problem>;
            }
            Parameter {
                read(&Parameter, &serde_json::Value) -> Result<Value, Problem>;
                evaluate(&Parameter, &serde_json::Value, u32, &BTreeMap<String, Value>) -> Result<Arc<[u64]>, Problem>;
            }
            Problem { at(Problem, u32, u32) -> Problem }
            Experiment {
                resolve(&Experiment, &Values) -> Result<Setup, Problems>;
                write(&Experiment, &str, &str, &Values, &Setup) -> Written;
                parameter(&Experiment, &str) -> Option<&Parameter>;
            }
        }
        functions! {
            fuzz_expression(&[u8]); read_fault(&str) -> Result<Fault, Problem>; Problems(Vec<Problem>) -> Problems;
            fuzz_experiment(&[u8]);
        }
        aliases! { Embedded = (&'static str, &'static str); Values = BTreeMap<String, serde_json::Value>; }
        literals! {
            Entry { name: String, experiment: Result<Experiment, Problem> }
            Parameter {
                name: String, kind: Kind, default: serde_json::Value, help: String, min: Option<f64>, max: Option<f64>,
                choices: Vec<String>, variables: Vec<String>,
            }
            Problem {
                field: Option<String>, file: Option<String>, line: Option<u32>, column: Option<u32>, message: String,
                next: Option<String>,
            }
            Problems { 0: Vec<Problem> }
            Setup {
                parameters: Parameters, peers: u32, topology: Topology, plan: Plan, stop: Stop,
                totals: BTreeMap<String, u64>,
            }
            Stop { targets_met: bool, time_limit: Duration }
            Written { text: String, matrix: Option<(String, String)> }
            Experiment {
                name: String, title: String, about: String, protocol: String, modes: Vec<Mode>,
                parameters: Vec<Parameter>, check: Vec<String>, network: String, faults: Vec<FaultInWords>,
                stop: String, source: Arc<str>, path: Option<PathBuf>,
            }
            FaultInWords { at_s: f64, text: String }
        }
        constants! { COUNT_MAX: u64; }
        variants! { Kind { Count, Number, Flag, Text, Choice, Span, Expression } }
        implements! {
            Expression: Debug + Send + Sync; Entry: Clone + Debug + Send + Sync;
            Gallery: Clone + Debug + Default + Send + Sync; Kind: Copy + Debug + Eq + Send + Serialize + Sync;
            Parameter, FaultInWords: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Problem: Clone + Default + DeserializeOwned + Eq + Send + Serialize + Sync + std::error::Error;
            Problems: Clone + DeserializeOwned + Eq + Send + Serialize + Sync + std::error::Error;
            Setup: Clone + Debug + PartialEq + Send + Sync; Stop: Copy + Debug + Eq + Send + Sync;
            Written: Clone + Debug + Eq + Send + Sync; Experiment: Clone + Debug + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: Into<PathBuf>>() {
        methods! { Gallery { with_folder(Gallery, A1) -> Gallery } }
    }

    fn generic_2<A1: Into<String>>() {
        methods! { Problem { new(A1) -> Problem; next(Problem, A1) -> Problem; in_file(Problem, A1) -> Problem } }
    }

    fn generic_3<A1: Into<String>, A2: Into<String>>() {
        methods! { Problem { field(A1, A2) -> Problem } }
    }

    fn generic_4<'a, A1: IntoIterator<Item = &'a str>>() {
        functions! { did_you_mean(&str, A1) -> Option<&str>; }
    }

    fn generic_5<A1: Into<Arc<str>>>() {
        methods! { Experiment { read(&str, A1, Option<PathBuf>) -> Result<Experiment, Problem> } }
    }
}

mod networks {
    use rumormill_lab::networks::{
        About, Ear, Hearing, Hears, JoinError, Network, Networks, RECORDED_MAX, Secret, Wanted,
    };

    use rumormill_core::{chart::Chart, trace::Sink};
    use rumormill_lab::experiment::Problems;
    use serde::de::DeserializeOwned;
    use std::{fmt::Debug, fmt::Display, pin::Pin, time::SystemTime};

    use crate::value;

    fn items() {
        methods! {
            Ear { began(&Ear) -> SystemTime; publish(&Ear, &Chart) }
            Secret { new(String) -> Secret; reveal(&Secret) -> &str }
        }
        variants! { JoinError { Run(String), Thread(std::io::Error) } }
        constants! { RECORDED_MAX: u64; }
        literals! {
            About { name: &'static str, title: &'static str, facts: Vec<(&'static str, String)>, recorded_max: u64 }
            Wanted { place: Secret, hears: Hears, key: Secret }
        }
        aliases! { Hearing = Pin<Box<dyn Future<Output = Result<(), String>>>>; }
        enums! { Hears { Trace, Spy, Both } }
        implements! {
            Ear: Clone + Sink; JoinError: Send + Sync + std::error::Error; About: Clone + Debug + Eq + Send + Sync;
            Wanted: Clone + Debug + DeserializeOwned + Send + Sync;
            Hears: Copy + Debug + Default + DeserializeOwned + Eq + Send + Sync;
            Secret: Clone + Debug + DeserializeOwned + Eq + Send + Sync;
        }
    }

    fn generic_1<This: Networks>() {
        methods! { This as Networks { find(&This, &Wanted) -> Result<Box<dyn Network>, Problems> } }
    }

    fn generic_2<This: Network>() {
        methods! { This as Network { about(&This) -> About; hear(Box<This>, Ear) -> Hearing } }
    }

    struct UserNetworks<This>(This);
    impl<This: Networks> Networks for UserNetworks<This>
    where
        Self: Send + Sync,
    {
        fn find(&self, _: &Wanted) -> Result<Box<dyn Network>, Problems> {
            value()
        }
    }

    struct UserNetwork<This>(This);
    impl<This: Network> Network for UserNetwork<This>
    where
        Self: Send,
    {
        fn about(&self) -> About {
            value()
        }
        fn hear(self: Box<Self>, _: Ear) -> Hearing {
            value()
        }
    }
}

mod reporter {
    use rumormill_lab::reporter::{CLIENTS_MAX, RECORD_BYTES_MAX, fuzz_reporter};

    fn items() {
        constants! { CLIENTS_MAX: usize; RECORD_BYTES_MAX: usize; }
        functions! { fuzz_reporter(&[u8]); }
    }
}

mod run {
    use rumormill_lab::run::{
        BY_HAND_MAX, Branched, Change, Failure, Found, Hand, InjectError, Measure, Mode, Observer, Order,
        PROCESSES_MAX, PeerCommand, Point, Progress, REAL_PEERS_MAX, RUNS_MAX, Rechecked, Replayed, Resolved,
        RunHandle, RunOfSweep, Search, Size, Speed, StartError, Step, Sweep, Swept, TRIES_MAX, Workbench,
        peak_memory_bytes,
    };

    use rumormill_core::{Instant, Outcome, plan::Fault, plan::Timed, trace::Event};
    use rumormill_lab::{
        experiment::Experiment, experiment::Gallery, experiment::Problem, experiment::Problems, experiment::Setup,
        experiment::Values,
    };
    use rumormill_registry::{PropertyLine, Registry};
    use rumormill_sim::Settings;
    use rumormill_trace::{Messages, Parent, RecordError, Run, RunFile, Target, Violation};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        collections::BTreeMap, fmt::Debug, fmt::Display, hash::Hash, ops::RangeInclusive, path::Path, path::PathBuf,
        str::FromStr, sync::atomic::AtomicBool, time::Duration,
    };

    fn items() {
        literals! {
            Branched { parent: Parent, at: Duration, by_hand: u32 }
            Change { faults: Vec<Fault>, values: Values, time_limit: Option<Duration> }
            Search { seeds: RangeInclusive<u64>, threads: u32, folder: &Path, all: bool }
            Size { peers: u32, faults: usize, total: u64, seconds: f64 }
            Progress {
                virtual_seconds: f64, wall_seconds: f64, events: u64, messages: Messages,
                targets: BTreeMap<String, Target>, peers: u32, up: u32, done: u32, pids: Vec<u32>, trace_dropped: u64,
            }
            Order {
                experiment: String, values: Values, mode: Mode, seed: u64, threads: u32, speed: Speed,
                record: Option<PathBuf>, check: Option<Vec<String>>, time_limit: Option<Duration>,
                peers_per_process: u32, branch: Option<Branched>,
            }
            Resolved { order: Order, experiment: Experiment, setup: Setup }
            Sweep { order: Order, parameter: String, points: Vec<serde_json::Value>, seeds: RangeInclusive<u64> }
            Workbench { gallery: Gallery, registry: Registry, peer: PeerCommand }
            PeerCommand { binary: PathBuf, args: Vec<String> }
        }
        fields! {
            Failure {
                seed: u64, outcome: Outcome, violation: Option<Violation>, file: PathBuf, peers: u32, faults: usize,
                was: Size, now: Size, tries: u32, minimal: bool,
            }
            Found { held: u64, cancelled: bool, failure: Option<Failure> }
            Rechecked {
                run: String, outcome: Option<Outcome>, checked: Vec<PropertyLine>, not_checked: Vec<PropertyLine>,
                events: u64, violations: Vec<Violation>,
            }
            Replayed {
                same: bool, recorded: String, replayed: String, recorded_outcome: Option<Outcome>,
                replayed_outcome: Outcome, same_version: bool,
            }
            Measure { unit: &'static str, mean: f64, sd: f64, min: f64, p50: f64, max: f64, values: Vec<f64> }
            Point {
                value: serde_json::Value, runs: u64, done: u64, outcomes: BTreeMap<&'static str, u64>,
                failing: Vec<u64>, measures: BTreeMap<String, Measure>,
            }
            RunOfSweep { point: usize, seed: u64, outcome: Outcome, measures: Vec<(String, &'static str, f64)> }
            Swept {
                experiment: String, mode: Mode, parameter: String, seeds: [u64; 2], points: Vec<Point>,
                measures: Vec<String>, cancelled: bool,
            }
        }
        variants! {
            Step { Tried { seed: u64, outcome: Outcome }, Shrinking { seed: u64, tries: u32, was: Size, now: Size } }
            InjectError { Early, Over, Late, Full, Wrong { field: String, why: String }, Fixed }
            Mode { Sim, Processes }
            StartError { Record(RecordError), Protocol(Problem), Thread(std::io::Error) }
        }
        constants! {
            TRIES_MAX: u32; BY_HAND_MAX: u32; PROCESSES_MAX: u32; REAL_PEERS_MAX: u32; Mode::ALL: [Mode; 2];
            RUNS_MAX: u64;
        }
        methods! {
            Hand { stop(&Hand); inject(&Hand, Fault) -> Result<Timed, InjectError> }
            RunHandle {
                stop(&RunHandle); stopper(&RunHandle) -> _; hand(&RunHandle) -> Hand; progress(&RunHandle) -> Progress;
                file(&RunHandle) -> &RunFile; folder(&RunHandle) -> Option<&Path>; is_ended(&RunHandle) -> bool;
                wait(RunHandle) -> RunFile;
            }
            Mode { name(Mode) -> &'static str }
            Resolved {
                new(Order, &Gallery, &Registry) -> Result<Resolved, Problems>;
                of(Experiment, Order, &Registry) -> Result<Resolved, Problems>; settings(&Resolved) -> Settings;
                run_file(&Resolved) -> RunFile;
            }
            Sweep { summary(&Sweep, &[RunOfSweep], bool) -> Swept; csv(&Sweep, &[RunOfSweep]) -> String }
            Workbench {
                branch(&Workbench, &RunFile, Duration, &Change) -> Result<Resolved, Problems>;
                branch_time(&Workbench, &RunFile, Duration) -> Result<Duration, Problem>;
                check_recorded(&Workbench, &Run, &[String]) -> Result<Rechecked, Problems>; replay(&Workbench, &RunFile,
                u32, &mut dyn FnMut(Duration), &AtomicBool) -> Result<Option<Replayed>, Problem>;
                check_sweep(&Workbench, &Sweep) -> Result<Vec<Resolved>, Problems>;
                resolve(&Workbench, Order) -> Result<Resolved, Problems>;
                start(&Workbench, Resolved, Box<dyn Observer>) -> Result<RunHandle, StartError>;
            }
            PeerCommand { this_program() -> std::io::Result<PeerCommand> }
        }
        functions! { peak_memory_bytes() -> Option<u64>; }
        enums! { Speed { Max, Times(f64) } }
        implements! {
            Branched: Clone + Debug + PartialEq + Send + Sync; Change: Clone + Debug + Default + Send + Sync;
            Failure, Found, Rechecked, Measure, Point, RunOfSweep, Swept: Clone + Debug + PartialEq + Send +
                Serialize + Sync;
            Size: Copy + Debug + PartialEq + Send + Serialize + Sync; Step: Copy + Debug + PartialEq + Send + Sync;
            Hand, Order, Resolved, Sweep, PeerCommand: Clone + Debug + Send + Sync;
            InjectError: Clone + Eq + Send + Sync + std::error::Error; RunHandle: Debug + Send + Sync;
            Mode: Copy + Debug + Default + DeserializeOwned + Display + Eq + FromStr + Hash + Send + Serialize + Sync;
            Progress: Clone + Debug + Default + PartialEq + Send + Serialize + Sync;
            Speed: Copy + Debug + Default + FromStr + PartialEq + Send + Sync;
            Replayed: Clone + Debug + Eq + Send + Serialize + Sync; StartError: Send + Sync + std::error::Error;
            Workbench: Clone + Send + Sync;
        }
    }

    fn generic_1<This: Observer>() {
        methods! {
            This as Observer {
                wants_events(&This) -> bool; event(&mut This, &Event); planned(&mut This, &Timed);
                clock(&mut This, Instant, &Progress); ended(&mut This, &RunFile);
            }
        }
    }

    fn generic_2<A1: Into<String>>() {
        methods! { Order { new(A1) -> Order } }
    }

    fn generic_3<A1: Fn(Step) + Sync>() {
        methods! { Workbench { explore(&Workbench, &Order, &Search, A1, &AtomicBool) -> Result<Found, Problems> } }
    }

    fn generic_4<A1: Fn(&RunOfSweep) + Sync>() {
        methods! { Workbench { sweep(&Workbench, &Sweep, u32, A1, &AtomicBool) -> Result<Vec<RunOfSweep>, Problems> } }
    }

    struct UserObserver<This>(This);
    impl<This: Observer> Observer for UserObserver<This> where Self: Send {}
}

mod server {
    use rumormill_lab::server::{
        AnnounceError, Announcement, LabOptions, LabStartError, NamedService, RunningService, RunsFull, ServeError,
        ServiceAddress, ServiceAddressError, ServiceKind, ServiceOptions, Serving, announcements, fuzz_announcement,
        running_services, serve,
    };

    use rumormill_lab::{
        experiment::Problems, networks::JoinError, networks::Network, networks::Networks, run::Order, run::StartError,
        run::Workbench,
    };
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, net::SocketAddr, path::PathBuf, str::FromStr, sync::Arc};

    async fn items() {
        variants! {
            AnnounceError { NoFolder { folders: Vec<PathBuf> }, Write { path: PathBuf, source: std::io::Error } }
            ServiceAddressError { Malformed { text: String }, NotLoopback { address: SocketAddr } }
            LabStartError { Order(Problems), Full(RunsFull), Start(StartError), Panicked(String) }
            ServeError {
                NotLoopback { address: SocketAddr, option: &'static str },
                Taken { address: SocketAddr, option: &'static str },
                Listen { address: SocketAddr, option: &'static str, source: std::io::Error }, Token(_),
            }
        }
        methods! {
            Announcement { new(&RunningService, &[PathBuf]) -> Result<Announcement, AnnounceError> }
            ServiceAddress { of_listener(SocketAddr) -> Option<ServiceAddress> }
            Serving {
                listen(&Serving) -> SocketAddr; token(&Serving) -> &str; address(&Serving) -> String;
                address_of(&Serving, &str) -> String; address_of_states(&Serving, &str) -> String;
                address_of_service(&Serving, NamedService) -> String; reporter(&Serving) -> Option<SocketAddr>;
                start(&Serving, Order).await -> Result<String, LabStartError>;
                join(&Serving, Box<dyn Network>).await -> Result<String, JoinError>; stop(Serving).await -> bool;
            }
        }
        literals! {
            NamedService { kind: ServiceKind, address: ServiceAddress }
            RunningService {
                kind: ServiceKind, pid: u32, folder: Option<PathBuf>, about: String, addresses: Vec<ServiceAddress>,
            }
            ServiceOptions { named: Vec<NamedService>, announced: Vec<PathBuf> }
            LabOptions {
                listen: SocketAddr, reporter: Option<SocketAddr>, runs_dir: PathBuf, workbench: Workbench,
                services: ServiceOptions, networks: Arc<dyn Networks>,
            }
        }
        enums! { ServiceKind { Store, Tracker } }
        functions! {
            announcements() -> Vec<PathBuf>; fuzz_announcement(&[u8]);
            running_services(&[PathBuf]) -> Vec<RunningService>; serve(LabOptions).await -> Result<Serving, ServeError>;
        }
        implements! {
            AnnounceError, LabStartError, RunsFull, ServeError: Send + Sync + std::error::Error;
            Announcement: Debug + Send + Sync; NamedService: Copy + Debug + Eq + Send + Sync;
            RunningService: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            ServiceAddress: Copy + Debug + DeserializeOwned + Display + FromStr + Hash + Ord + Send + Serialize + Sync;
            ServiceAddressError: Clone + Eq + Send + Sync + std::error::Error;
            ServiceKind: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            ServiceOptions: Clone + Debug + Default + Send + Sync; LabOptions: Clone + Send + Sync;
            Serving: Send + Sync;
        }
    }
}
