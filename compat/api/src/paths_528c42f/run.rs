//! Additions to the public API of `rumormill_run` in release 528c42f.

mod root {
    use rumormill_run::{
        Exhausted, Failure, Found, Order, Registry, Runnable, Search, Workbench, available_memory_bytes,
    };

    use rumormill_core::{Parameters, explanation::Explanation, plan::Plan, trace::Event};
    use rumormill_experiment::{Problem, Problems};
    use rumormill_sim::{search::Exhaustive, search::Inconclusive, search::Progress, search::Verdict};
    use rumormill_trace::RunFile;
    use std::{fmt::Debug, path::PathBuf, sync::atomic::AtomicBool, time::Duration};

    fn items() {
        fields! {
            Exhausted { verdict: Verdict, saved: Option<(PathBuf, String)> } Failure { branched_at_s: Option<f64> }
            Found { inconclusive: Option<Inconclusive> }
        }
        implements! { Exhausted: Clone + Debug + Send + Sync; }
        functions! { available_memory_bytes() -> Option<u64>; }
        methods! {
            Registry { on_warning(Registry, fn(&str)) -> Registry }
            Workbench {
                open(Workbench, &str) -> Result<Workbench, Problem>;
                explain(&Workbench, &RunFile, &dyn Fn() -> bool) -> Result<Option<Explanation>, Problem>;
                events(&Workbench, &RunFile, &mut dyn FnMut(&Event), &dyn Fn() -> bool) -> Result<(), Problem>;
            }
        }
    }

    fn generic_1<This: Runnable>() {
        methods! {
            This as Runnable {
                warnings(&This) -> &[String]; lacks_workload(&This, &Parameters) -> bool; aim(&This, &mut Plan);
            }
        }
    }

    fn generic_2<A1: FnOnce(Exhaustive<'_>) -> Exhaustive<'_>, A2: Fn(Progress<'_>) + Sync>() {
        methods! {
            Workbench {
                exhaust(&Workbench, &Order, (&Search<'_>, Option<Duration>), A1, A2, &AtomicBool) -> Result<Exhausted,
                    Problems>;
            }
        }
    }
}

mod cluster {
    use rumormill_run::cluster::{Array, JobEvent, is_array_too_large, with_advice};

    fn items() {
        methods! { Array { cancel_command(&Array) -> Vec<String>; has_results(&Array) -> bool } }
        variants! { JobEvent { Outage(&str) } }
    }
}

mod rewind {
    use rumormill_run::rewind::RewindError;

    fn items() {
        variants! { RewindError { Restart } }
    }
}
