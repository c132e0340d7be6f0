//! Additions to the public API of `rumormill_sim` in release 977f1a26.

mod root {
    use rumormill_sim::{Report, Simulate, Simulation};

    use rumormill_core::trace::Sink;
    use rumormill_sim::search::Assessment;

    fn items() {
        methods! { Report { refusal(&Report) -> Option<&str> } }
    }

    fn generic_1<P: Simulate, S: Sink>() {
        methods! { Simulation<P, S> { assess(&Simulation<P, S>) -> Assessment } }
    }
}

mod search {
    use rumormill_sim::search::{Activity, Assessment, Counterpath, Exhaustive, Inconclusive, Runs, Verdict};

    use rumormill_check::TraceChecker;
    use rumormill_core::{explanation::Names, plan::Timed, property::Gap};
    use rumormill_sim::testing::Summary;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, collections::BTreeSet, fmt::Debug};

    fn items() {
        fields! {
            Activity {
                ended_when_ready: u64,
                runs: Runs,
                unfinished: BTreeMap<String, u64>,
                ended: BTreeMap<String, u64>,
                omitted: BTreeSet<String>,
                commands: BTreeMap<String, u64>,
            }
            Runs {
                with_calls: u64,
                with_success: u64,
                with_success_after_faults: u64,
                called_before_restart: u64,
                answered_before_restart: u64,
                called_after_restart: u64,
                answered_after_restart: u64,
                unrecovered: u64,
                with_vacuous_history: u64,
            }
            Assessment { summary: Summary, unapplied: Vec<Timed>, gaps: Vec<Inconclusive>, names: Names }
            Inconclusive { run: Option<String> }
            Verdict {
                held: Vec<String>,
                gaps: Vec<Gap>,
                covered: Vec<String>,
                left_out: Vec<String>,
                unsettled: Option<Counterpath>,
                cross_checks: u64,
                is_found_by_cross_check: bool,
            }
        }
        implements! {
            Runs: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Assessment: Clone + Debug + Send + Sync;
        }
        methods! {
            Assessment {
                inconclusive(&Assessment, &[Gap]) -> Option<&Inconclusive>;
                of_trace(&TraceChecker) -> Assessment;
            }
            Inconclusive { has_checked_nothing(&Inconclusive) -> bool }
            Exhaustive<'_> { allow(Exhaustive<'_>, Gap) -> Exhaustive<'_> }
            Verdict { is_pass(&Verdict) -> bool }
        }
    }
}

mod testing {
    use rumormill_sim::testing::Summary;

    fn items() {
        fields! { Summary { warnings: Vec<String> } }
    }
}

mod lock_step_wire {
    use rumormill_sim::lock_step::wire::STUCK;

    fn items() {
        constants! { STUCK: &str; }
    }
}
