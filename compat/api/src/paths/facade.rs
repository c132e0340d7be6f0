//! The public API of `rumormill` at fd13aca.

mod root {
    use rumormill::{
        Lab, check, core, experiment, fuzz_answer, lab, movies, new, prelude, properties, protocols, run, sim, trace,
    };

    use rumormill_lab::experiment::Embedded;
    use rumormill_sim::Simulate;
    use serde::Serialize;
    use std::{path::PathBuf, process::ExitCode};

    fn items() {
        methods! { Lab { embedded(Lab, &[Embedded]) -> Lab; main(Lab) -> ExitCode } }
        functions! { lab() -> Lab; fuzz_answer(&[u8]); }
        implements! { Lab: Send + Sync; }
    }

    fn generic_1<P: Simulate + Clone + Serialize>() {
        methods! { Lab { protocol<P>(Lab, &'static str) -> Lab } }
    }

    fn generic_2<A1: Into<PathBuf>>() {
        methods! { Lab { experiments(Lab, A1) -> Lab } }
    }
}

mod check {
    use rumormill::check::{
        DeliveredWasSent, DoneMeansTargetsMet, Judge, NobodyActsWhileDown, PENDING_MAX, SENT_MAX, general, history,
    };
}

mod core {
    use rumormill::core::{
        Activation, Context, Duration, Effects, Host, Instant, Launch, Link, MAX_PEERS, Measure, Never, Observation,
        Outcome, ParameterError, Parameters, PeerId, Protocol, Rng, Seat, Signature, Stacks, Topology, Value, Wire,
        WireError, chart, escape, plan, property, rng, roll, testing, time, trace,
    };
}

mod experiment {
    use rumormill::experiment::{
        COUNT_MAX, Embedded, Entry, Experiment, Expression, FaultInWords, Gallery, Kind, Parameter, Problem, Problems,
        Setup, Stop, Values, Written, did_you_mean, fuzz_experiment, fuzz_expression, read_fault,
    };
}

mod movies {
    use rumormill::movies::{Embedded, Remote, Servers, Trouble, data};

    use rumormill_protocols::{
        store::Service, store::apps::ratings::Answer, store::apps::ratings::Query, store::apps::ratings::Update,
    };
    use std::{fmt::Debug, fmt::Display};

    use crate::value;

    fn items() {
        methods! {
            Embedded { start(f64, u64) -> Result<Embedded, Trouble> }
            Remote { at(&str) -> Result<Remote, Trouble> }
        }
        variants! { Trouble { Busy, NoSuchServer { number: u32, servers: u32 }, Other(String) } }
        implements! {
            Embedded: Send + Servers; Remote: Send + Servers + Sync;
            Trouble: Clone + Eq + Send + Sync + std::error::Error;
        }
    }

    fn generic_1<This: Servers>() {
        methods! {
            This as Servers {
                update(&mut This, Update) -> Result<Answer, Trouble>;
                query(&mut This, Query) -> Result<Answer, Trouble>;
                services(&mut This) -> Result<Vec<Service>, Trouble>;
                switch(&mut This, u32, Service) -> Result<(), Trouble>;
            }
        }
    }

    struct UserServers<This>(This);
    impl<This: Servers> Servers for UserServers<This> {
        fn update(&mut self, _: Update) -> Result<Answer, Trouble> {
            value()
        }
        fn query(&mut self, _: Query) -> Result<Answer, Trouble> {
            value()
        }
        fn services(&mut self) -> Result<Vec<Service>, Trouble> {
            value()
        }
        fn switch(&mut self, _: u32, _: Service) -> Result<(), Trouble> {
            value()
        }
    }
}

mod movies_data {
    use rumormill::movies::data::{Data, DataError, MOVIES, RATINGS, Summary};

    use rumormill_protocols::{store::apps::ratings::Movie, store::apps::ratings::Row};
    use serde::Serialize;
    use std::{fmt::Debug, fmt::Display, path::Path};

    fn items() {
        constants! { MOVIES: &str; RATINGS: &str; }
        literals! {
            Data { movies: Vec<Movie>, ratings: Vec<Row> }
            Summary {
                movies: usize, without_year: usize, unrated: usize, ratings: usize, users: usize, strangers: usize,
            }
        }
        methods! {
            Data {
                read(&Path, &mut dyn FnMut(u64, u64)) -> Result<Data, DataError>; sample() -> Result<Data, DataError>;
                summary(&Data) -> Summary;
            }
        }
        variants! {
            DataError {
                File { file: String, error: std::io::Error },
                Column { file: String, column: &'static str, found: String },
                Line { file: String, line: u64, expected: &'static str, found: String },
            }
        }
        implements! {
            Data: Clone + Debug + Default + Eq + Send + Sync;
            Summary: Copy + Debug + Default + Eq + Send + Serialize + Sync; DataError: Send + Sync + std::error::Error;
        }
    }
}

mod new {
    use rumormill::new::{NewError, Options, create};

    use std::{fmt::Debug, fmt::Display, path::PathBuf};

    fn items() {
        literals! { Options { name: String, parent: PathBuf, checkout: Option<PathBuf> } }
        variants! {
            NewError {
                Name { name: String, why: String }, Exists { path: PathBuf }, Checkout { path: PathBuf },
                Write { path: PathBuf, source: std::io::Error },
            }
        }
        functions! { create(&Options) -> Result<PathBuf, NewError>; }
        implements! { Options: Clone + Debug + Send + Sync; NewError: Send + Sync + std::error::Error; }
    }
}

mod prelude {
    use rumormill::prelude::{
        Context, Deserialize, Duration, Instant, Launch, Measure, Monitor, Never, ParameterError, Parameters, PeerId,
        Property, Protocol, Rng, Seat, Serialize, Stacks, Value, Wire, WireError,
    };
}

mod properties {
    use rumormill::properties;
}

mod protocols {
    use rumormill::protocols::{
        Depot, Dht, Election, Flood, Membership, Overlay, Raft, Router, Swim, content, depot, dht, election, flood,
        membership, overlay, raft, ring, router, store, tracker,
    };
}

mod run {
    use rumormill::run::{
        BY_HAND_MAX, Branched, Change, Failure, Found, Hand, InjectError, Measure, Mode, Observer, Order,
        PROCESSES_MAX, PeerCommand, Point, Progress, REAL_PEERS_MAX, RUNS_MAX, Rechecked, Replayed, Resolved,
        RunHandle, RunOfSweep, Search, Size, Speed, StartError, Step, Sweep, Swept, TRIES_MAX, Workbench,
        peak_memory_bytes,
    };
}

mod sim {
    use rumormill::sim::{
        Body, Checks, Clock, Digest, DigestError, DiskEntry, DiskView, EXACT_PEERS, Exploration, Explored, Found,
        Inspection, LATENCY_MIN, LOOK_PEERS, Listed, LoadError, Messages, PeerStatus, Pending, Report, Retrace,
        SaveError, Settings, SettingsError, Shrunk, Simulate, Simulation, Snapshot, Status, StopRule, TargetReport,
        Unrecorded, Verdict, What, explore, lighter_plans, limits, shrink,
    };
}

mod trace {
    use rumormill::trace::{
        Activity, Aligned, Build, COLUMNS_MAX, COLUMNS_USUAL, Charts, ChartsSoFar, Comparison, Cone, Damage,
        DeleteError, Density, Difference, EVENTS_SHOWN_MAX, Events, Exported, FIND_MAX, FaultLine, Follow, Format,
        Found, Frontier, Histogram, LINK_TIMES_MAX, Link, LinkTimes, Listed, Machine, Message, MessageCount, Messages,
        Meter, Metrics, Mode, OpenError, PATH_MAX, PATTERN_BYTES_MAX, Parent, Part, Pattern, PatternError, Picture,
        Place, RESULTS_MAX, ROWS_MAX, ReadError, RecordError, Recorder, Run, RunFile, SCANNED_MAX, SearchQuery,
        SeenChart, SeenState, SeenTransition, Series, SeriesKind, Slow, Spacetime, SpacetimeQuery, State, Summary,
        Target, TargetCount, Took, UnknownFormat, Violation, compare, delete, export, folders, fuzz_pattern, fuzz_read,
        list, report,
    };
}
