//! Additions to the public API of `rumormill_run` in release 6e0076a.

mod root {
    use rumormill_run::{
        BY_HAND_MAX, Branched, Cause, Change, Checked, Effort, Failure, Found, Hand, InjectError, MANUAL_FAULTS_MAX,
        Measure, Mode, Nondeterminism, Observer, Order, PROCESSES_MAX, PeerCommand, PeerProcessError, Point, Progress,
        PropertyLine, Protocols, REAL_PEERS_MAX, REORDER_WINDOW, RUNS_MAX, Rechecked, Registry, ReorderBuffer,
        Replayed, Resolved, RunController, RunHandle, RunOfSweep, Runnable, Search, SimulateError, Simulated, Size,
        Speed, StartError, Step, Sweep, Swept, TRIES_MAX, Workbench, checks, cluster, peak_memory_bytes, rewind,
        settings_of,
    };

    use rumormill_check::TraceChecker;
    use rumormill_core::{Instant, ParameterError, plan::Plan, trace::Event};
    use rumormill_experiment::{Problem, Problems, Program};
    use rumormill_net::{AssignmentError, PeerError, cluster::Cluster};
    use rumormill_run::{
        cluster::Array, cluster::Job, cluster::JobEvent, cluster::Merged, cluster::Results, cluster::Shard,
        cluster::Work,
    };
    use rumormill_sim::{Settings, SettingsError, Simulate, search::Subject, testing::Summary};
    use rumormill_trace::{RecordError, RunFile};
    use serde::Serialize;
    use std::{
        fmt::Debug, fmt::Display, ops::RangeInclusive, path::Path, sync::Arc, sync::atomic::AtomicBool, time::Duration,
    };

    fn items() {
        literals! { Protocols { 0: fn(Registry) -> Registry } }
        implements! {
            Protocols: Send + Sync; Effort: Copy + Debug + Default + Send + Sync;
            Nondeterminism: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Search<'_>: Clone + Debug + Send + Sync; (): Observer; Speed: Display;
            Checked<'_>: Copy + Debug + Send + Sync; PeerProcessError: From<AssignmentError> + From<PeerError>;
            SimulateError: From<ParameterError> + From<SettingsError>; ReorderBuffer: Default + Send + Sync;
            StartError: From<Problem> + From<RecordError>;
        }
        fields! {
            Effort { time_budget: Option<Duration>, is_guided: bool }
            Failure { error: Option<String>, explanation: Vec<String>, test: String }
            Found {
                nondeterminism: Option<Nondeterminism>, causes: Vec<Cause>, checked: Vec<String>, faults_planned: u64,
                faults_applied: u64, summary: Summary,
            }
            Nondeterminism { seed: u64, text: String }
        }
        constants! { MANUAL_FAULTS_MAX: u32; REORDER_WINDOW: Duration; }
        methods! {
            RunController { speed(&RunController) -> Option<Speed>; set_speed(&RunController, Speed) }
            RunHandle { controller(&RunHandle) -> RunController }
            ReorderBuffer { push(&mut ReorderBuffer, Event); next(&mut ReorderBuffer, Instant) -> Option<Event> }
            Workbench {
                serve_as_agent(&Workbench) -> std::io::Result<()>;
                create_array(&Workbench, &Job, &Cluster, &Path) -> Result<Array, Problems>;
                run_array_task(&Workbench, &Path, u32) -> Result<(), Problems>;
                job(&Workbench, &Order, RangeInclusive<u64>, Work) -> Result<Job, Problems>;
                run_on_agents(&Workbench, &mut Results, &Cluster, Option<&Path>, &dyn Fn(JobEvent<'_>), &AtomicBool)
                    -> Result<(), Problems>;
                on_cluster(Workbench, Cluster) -> Workbench;
                protocol_of_run(&Workbench, &RunFile) -> Result<Arc<dyn Runnable>, Problem>;
                program_of_run(&Workbench, &RunFile) -> Result<Option<Program>, Problem>;
                wait_for(&Workbench, Resolved, &AtomicBool) -> Option<RunFile>;
                watchable_speed(&Workbench, &Resolved) -> Speed; with_concrete_plan(&Workbench, Resolved) -> Resolved;
            }
        }
        let _: Option<&dyn Observer> = None;
        let _: Option<&dyn Runnable> = None;
        let _: Option<&dyn Simulated> = None;
        variants! { PeerProcessError { Program(String) } SimulateError { Opaque } }
        functions! { settings_of(&RunFile, u32) -> Settings; }
    }

    fn generic_1<P: Simulate>() {
        methods! { Registry { opaque_protocol<P>(Registry, &'static str) -> Registry } }
    }

    fn generic_2<P: Simulate + Clone + Serialize>() {
        methods! { Registry { protocol_monomorphized<P>(Registry, &'static str) -> Registry } }
    }

    fn generic_3<This: Runnable>() {
        methods! {
            This as Runnable {
                subject(&This, &[String]) -> Option<Subject>; program(&This) -> Option<&Program>;
                test_line(&This, &Path) -> Option<String>; trace_checker(&This, &[String]) -> TraceChecker;
            }
        }
    }

    fn generic_4<This: Simulated>() {
        methods! { This as Simulated { concrete_plan(&This) -> Option<Plan> } }
    }

    fn generic_5<A1: Fn() + Sync>() {
        methods! {
            Workbench { run_shard(&Workbench, &Job, u32, u32, A1, &AtomicBool) -> Result<Option<Shard>, Problems> }
        }
    }

    fn generic_6<A1: Fn(Step) + Sync>() {
        methods! {
            Workbench {
                merge(&Workbench, Results, Option<&Path>, &Path, A1, &AtomicBool) -> Result<Merged, Problems>;
                explore_with(&Workbench, &Order, &Search<'_>, Effort, A1, &AtomicBool) -> Result<Found, Problems>;
            }
        }
    }
}

mod checks {
    use rumormill_run::checks::{recorded, resolve};

    use rumormill_core::property::Violation;
    use rumormill_experiment::Problem;
    use rumormill_run::PropertyLine;

    fn items() {
        functions! {
            resolve(&[String], &[PropertyLine]) -> Result<Vec<String>, Problem>;
            recorded(&Violation) -> rumormill_trace::Violation;
        }
    }
}

mod cluster {
    use rumormill_run::cluster::{
        Array, Capacity, Cluster, EXTENSION, Engine, Followed, Job, JobEvent, Merged, Results, SHARDS_MAX, Shard, Work,
    };

    use rumormill_experiment::Problems;
    use rumormill_net::cluster::Watchdog;
    use rumormill_run::{Found, RunOfSweep, Sweep};
    use serde::{Serialize, de::DeserializeOwned};
    use serde_json::Value;
    use std::{fmt::Debug, path::Path, path::PathBuf, sync::atomic::AtomicBool, time::Duration};

    fn items() {
        methods! {
            Array {
                open(&Path) -> Result<Array, Problems>; folder(&Array) -> &Path; files(&Array) -> PathBuf;
                job(&Array) -> &Job; cluster(&Array) -> &Cluster; id(&Array) -> Option<&str>;
                log(&Array, u32) -> String; submit(&mut Array, &[u32]) -> Result<Watchdog, Problems>; cancel(&Array);
                follow(&Array, &mut Results, &dyn Fn(JobEvent<'_>), &AtomicBool) -> Result<Followed, Problems>;
            }
            Job {
                in_shards(Job, u32) -> Job; shards(&Job) -> u32; runs(&Job) -> u64;
                time_budget(&Job) -> Option<Duration>; name(&Job) -> String;
            }
            Results {
                new(Job) -> Results; of(Shard) -> Results; job(&Results) -> &Job;
                add(&mut Results, Shard) -> Result<(), Problems>; missing(&Results) -> Vec<u32>;
            }
            Shard {
                has_failure(&Shard) -> bool; write(&Shard, &Path) -> Result<(), Problems>;
                read(&Path) -> Result<Shard, Problems>;
            }
        }
        implements! {
            Array: Debug + DeserializeOwned + Send + Serialize + Sync; Followed: Copy + Debug + Eq + Send + Sync;
            Job, Work: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            JobEvent<'_>: Copy + Debug + Send + Sync; Merged, Results: Debug + Send + Sync;
            Shard: Clone + Debug + Send + Sync;
        }
        enums! {
            Followed { Complete, Ended, NotShared, Cancelled }
            Work {
                Explore { is_guided: bool, all: bool, time_budget: Option<Duration> },
                Sweep { parameter: String, points: Vec<Value> },
            }
            Merged { Found(Box<Found>), Swept(Box<Sweep>, Vec<RunOfSweep>) }
        }
        constants! { SHARDS_MAX: u32; EXTENSION: &str; }
        variants! { JobEvent { Progress(u64), Note(&str) } }
    }
}

mod rewind {
    use rumormill_run::rewind::{At, Rewind, RewindError, Rewinder, Seen, Tree};

    use rumormill_sim::Simulate;
    use serde::Serialize;

    fn items() {
        methods! { Seen { seconds(&Seen) -> f64 } }
        let _: Option<&dyn Rewind> = None;
    }

    fn generic_1<P: Simulate + Clone + Serialize>() {
        implements! { Rewinder<P>: Rewind; }
    }
}
