//! Additions to the public API of `rumormill_sim` in release 528c42f.

mod root {
    use rumormill_sim::SeedResult;

    use std::fmt::Debug;

    fn items() {
        enums! { SeedResult { Holds, Fails(String) } }
        implements! { SeedResult: Clone + Debug + Eq + Send + Sync; }
    }
}

mod lock_step {
    use rumormill_sim::lock_step::{serve_and_search, serve_opaque};

    use rumormill_core::Launch;
    use rumormill_sim::Simulate;
    use serde::Serialize;

    fn generic_1<P: Simulate + Clone + Serialize>() {
        functions! { serve_and_search<P>() -> Result<(), String>; }
    }

    fn generic_2<P: Launch>() {
        functions! { serve_opaque<P>() -> Result<(), String>; }
    }
}

mod lock_step_wire {
    use rumormill_sim::lock_step::wire::{Greeting, HUNG, Hello, REFUSED};

    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        constants! { REFUSED: &str; HUNG: &str; }
        fields! { Greeting { hello: Hello, warnings: Vec<String>, reports_evidence: bool, searches: Option<String> } }
        implements! {
            Greeting: Clone + Debug + Default + PartialEq + Send + Serialize + Sync; Greeting: DeserializeOwned;
        }
    }
}

mod search {
    use rumormill_sim::search::{
        Activity, Budgets, Cause, Counterexample, Counterpath, Exhaustive, Extent, Finding, Findings, Gap, Handlers,
        Inconclusive, Operations, Progress, Search, Subject, Verdict, WORKLOAD_SIZES,
    };

    use rumormill_core::{coverage::Coverage, explanation::Explanation, trace::Event};
    use rumormill_sim::{Report, Settings, Simulate, testing::Failure};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, fmt::Display, path::PathBuf, str::FromStr, time::Duration};

    fn items() {
        fields! {
            Activity {
                virtual_time: Duration, handlers: Handlers, operations: BTreeMap<String, Operations>,
                faults: BTreeMap<String, u64>, ended_at_zero: u64,
            }
            Handlers { start: u64, message: u64, timer: u64, request: u64, stop: u64, link: u64 }
            Operations { invoked: u64, succeeded: u64, failed: u64 }
            Inconclusive { gap: rumormill_core::property::Gap, text: String }
            Counterpath { property: String, text: String, steps: Vec<String> }
            Extent {
                budgets: Budgets, is_limiting: [bool; 4], states: u64, transitions: u64, final_states: u64, depth: u64,
                collision_chance: f64,
            }
            Verdict {
                peers: u32, completed: Vec<Extent>, unfinished: Option<(Extent, String)>, proved: Vec<String>,
                unchecked: Vec<(String, String)>, reached: Vec<String>, unreached: Vec<String>, limits: Vec<String>,
                violation: Option<Counterpath>, counterexample: Option<Box<Counterexample>>,
                inconclusive: Option<String>, is_cancelled: bool,
            }
            Cause { location: Option<String> } Findings { inconclusive: Option<Inconclusive> }
            Counterexample { story: Explanation, branched_at: Option<Duration> }
        }
        methods! {
            Activity { all_operations(&Activity) -> Operations }
            Exhaustive<'_> {
                of(Search<'_>) -> Exhaustive<'_>; budgets(Exhaustive<'_>, Budgets) -> Exhaustive<'_>;
                memory_limit(Exhaustive<'_>, u64) -> Exhaustive<'_>;
                time_budget(Exhaustive<'_>, Duration) -> Exhaustive<'_>; threads(Exhaustive<'_>, u32) -> Exhaustive<'_>;
                only(Exhaustive<'_>, &[&str]) -> Exhaustive<'_>; run(&Exhaustive<'_>) -> Result<Verdict, String>;
                check(&Exhaustive<'_>) -> Result<Verdict, Failure>;
            }
            Verdict { is_proof(&Verdict) -> bool }
            Subject {
                events(&Subject, &Settings, &mut dyn FnMut(&Event), &dyn Fn() -> bool) -> Result<(), String>;
                explain(&Subject, &Settings, &dyn Fn() -> bool) -> Result<Option<Explanation>, String>;
                serve(&Subject) -> Result<(), String>; run(&Subject, &Settings) -> Result<Report, String>;
            }
            Search<'_> { allow(Search<'_>, rumormill_core::property::Gap) -> Search<'_> }
        }
        implements! {
            Activity: Clone + Debug + Default + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
            Handlers, Operations: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Inconclusive: Clone + Debug + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
            Budgets: Copy + Debug + Default + DeserializeOwned + Display + Eq + FromStr + Send + Serialize + Sync;
            Counterpath: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync; Exhaustive<'_>: Sync;
            Extent: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Verdict: Clone + Debug + Default + DeserializeOwned + Display + Send + Serialize + Sync;
            Findings, Finding, Counterexample: DeserializeOwned + Serialize;
        }
        literals! { Budgets { timeouts: u32, crashes: u32, duplicates: u32, operations: u32 } }
        aliases! { <Budgets as FromStr>::Err = String; }
        constants! { WORKLOAD_SIZES: [&str; 3]; }
        variants! { Progress { Exhausting { budgets: Budgets, states: u64, depth: u64 } } }
    }

    fn generic_1<P: Simulate + Clone + Serialize>() {
        methods! { Exhaustive<'_> { new<P>(Settings) -> Exhaustive<'_> } }
    }

    fn generic_2<A1: IntoIterator<Item = u32>>() {
        methods! { Exhaustive<'_> { symmetry(Exhaustive<'_>, A1) -> Exhaustive<'_> } }
    }

    fn generic_3<A1: Into<PathBuf>>() {
        methods! { Exhaustive<'_> { save_to(Exhaustive<'_>, A1) -> Exhaustive<'_> } }
    }

    fn generic_4<P: Simulate + Serialize>() {
        methods! { Subject { with_serialized_states<P>(Subject) -> Subject } }
    }

    fn generic_5<P: Simulate>() {
        methods! { Subject { with_coverage<P>(Subject, Vec<Coverage<P>>) -> Subject } }
    }
}

mod testing {
    use rumormill_sim::testing::{Failure, Summary};

    use rumormill_sim::{search::Activity, search::Inconclusive};
    use serde::de::DeserializeOwned;

    fn items() {
        fields! { Summary { abandoned: u64, activity: Activity, vacuous: Vec<&'static str> } }
        methods! { Summary { exercised(&Summary) -> String } }
        implements! { Summary: DeserializeOwned; }
        variants! { Failure { Inconclusive(Inconclusive), NotProved(String) } }
    }
}

mod tree {
    use rumormill_sim::tree::Tree;

    use std::fmt::Display;

    fn items() {
        methods! { Tree { from_debug(&str) -> Tree } }
        implements! { Tree: Display; }
    }
}
