//! Additions to the public API of `rumormill_core` in release 977f1a26.

mod root {
    use rumormill_core::Launch;

    fn generic_1<This: Launch>() {
        methods! { This as Launch { all_operations(&This::Config, u64) -> Option<Vec<String>> } }
    }
}

mod dynamic {
    use rumormill_core::dynamic::Hosted;

    fn generic_1<This: Hosted>() {
        methods! {
            This as Hosted {
                list_operations(&This::Config, u64) -> Option<Vec<String>>;
                tested_servers(&This::Config) -> Option<_>;
            }
        }
    }
}

mod explanation {
    use rumormill_core::explanation::{Explanation, Names, named_operations};

    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeSet, fmt::Debug};

    fn items() {
        methods! {
            Names {
                iter(&Names);
                in_fault(&Names, &str) -> String;
                in_violation(&Names, &str) -> String;
            }
        }
        implements! { Names: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync; }
        fields! { Explanation { story: Vec<String>, cycle: Vec<String>, names: Names } }
        functions! { named_operations(&str) -> BTreeSet<u64>; }
    }

    fn generic_1<A1: Into<u64>>() {
        methods! {
            Names {
                insert(&mut Names, A1, &str);
                get(&Names, A1) -> Option<&str>;
                of(&Names, A1) -> String;
            }
        }
    }
}

mod plan {
    use rumormill_core::plan::{Fault, FaultKind, FileSystemModel, FinalReads, Peers, Plan, STOP_TIMEOUT, Strike};

    use rumormill_core::property::Gap;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, time::Duration};

    fn items() {
        variants! {
            FileSystemModel { Default, Strict }
            FaultKind { PowerCut, Sigkill, Shutdown }
            Fault {
                Kill { peers: Peers },
                FileSystem(FileSystemModel),
                FinalReads(FinalReads),
                EventLimit { events: u64 },
                SharedStart { until: Duration, seeds: u32 },
                AwaitReady { peers: Peers },
                SetCommand { peers: Peers, command: Vec<String> },
                Strike { peers: Peers, site: String, strike: Strike },
            }
        }
        constants! {
            FileSystemModel::ALL: &[FileSystemModel];
            STOP_TIMEOUT: Duration;
            FaultKind::PARTS_OF_CRASH: [FaultKind; 3];
            FinalReads::WITHIN: Duration;
        }
        methods! {
            FileSystemModel { name(FileSystemModel) -> &'static str }
            FinalReads { new(Duration) -> FinalReads }
            Strike {
                name(Strike) -> &'static str;
                length(Strike) -> Option<Duration>;
                check_at(Strike, &str) -> Result<(), String>;
            }
            Plan {
                with_final_reads(Plan, FinalReads) -> Plan;
                file_system(&Plan) -> Option<FileSystemModel>;
                final_reads(&Plan) -> Option<&FinalReads>;
                allow(&mut Plan, &[Gap]);
            }
            Fault {
                is_setting(&Fault) -> bool;
                is_scaffolding(&Fault) -> bool;
            }
        }
        implements! {
            FileSystemModel: Copy + Debug + Default + DeserializeOwned + Eq + Hash + Send + Serialize + Sync;
            FinalReads: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Strike: Copy + Debug + DeserializeOwned + Display + Eq + Hash + Send + Serialize + Sync;
        }
        fields! { FinalReads { peers: Peers, within: Duration, is_required: bool } }
        enums! {
            Strike {
                Stall(Duration),
                Slow(Duration),
                Freeze(Duration),
                FillDisk(Duration),
                Fail,
                FlipBit(u32),
                Truncate(u32),
            }
        }
    }
}

mod property {
    use rumormill_core::property::{Gap, UNDECIDED};

    fn items() {
        variants! { Gap { NoRecovery, Undecided, Storm, Sampled, HiddenState } }
        constants! { UNDECIDED: &str; }
    }
}

mod trace {
    use rumormill_core::trace::{
        CLIENT, COMMAND_STARTED, COMMAND_SUCCEEDED, GAVE_UP, OMITTED, OUTPUT, PROGRAM, READY, RECOVERING,
        SETUP_COMPLETE, STOP_FAULTS,
    };

    fn items() {
        constants! {
            GAVE_UP: &str;
            PROGRAM: &str;
            OUTPUT: &str;
            READY: &str;
            COMMAND_SUCCEEDED: &str;
            COMMAND_STARTED: &str;
            RECOVERING: &str;
            SETUP_COMPLETE: &str;
            STOP_FAULTS: &str;
            OMITTED: &str;
            CLIENT: &str;
        }
    }
}
