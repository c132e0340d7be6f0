//! Additions to the public API of `rumormill_programs` in release 528c42f.

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod root {
    use rumormill_programs::supervised;
}

mod lock_step {
    use rumormill_programs::lock_step::{Config, Host, Remote, allow_breakpoints};

    use rumormill_core::{coverage::Coverage, dynamic::Dynamic};

    fn items() {
        functions! { allow_breakpoints(); }
        methods! {
            Config { interactive(Config) -> Config } Remote { identify(&Dynamic) -> Result<_, String> }
            Host {
                interleave(&Host, usize, &(dyn Fn() -> bool + Sync)); coverage(&Host) -> Vec<Coverage<Remote>>;
                warnings(&Host) -> &[String]; has_machines(&Host) -> bool; has_keys(&Host) -> bool;
                search_channel(&Host) -> Option<_>;
            }
        }
    }
}

mod maelstrom {
    use rumormill_programs::maelstrom::{Options, Report, Results, Step, run_with_report};

    use rumormill_check::jepsen::Datum;
    use rumormill_core::{property::Violation, trace::Sink};
    use serde::Serialize;
    use std::{fmt::Debug, path::Path};

    fn items() {
        fields! {
            Report {
                results: Results, nemesis: Vec<Step>, warnings: Vec<String>, idle: bool, violations: Vec<Violation>,
            }
            Step { f: &'static str, value: Datum, text: String, time: u64, index: usize }
        }
        methods! { Report { history_edn(&Report) -> String } }
        implements! { Report, Step: Clone + Debug + Send + Serialize + Sync; }
        functions! { run_with_report(&Options, &Path, &mut dyn Sink, &dyn Fn() -> bool) -> Result<Report, String>; }
    }
}

mod python {
    use rumormill_programs::python::{Interpreter, select};

    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        functions! { select(&str); }
        methods! {
            Interpreter {
                current() -> Option<Interpreter>; version(&Interpreter) -> &str;
                find_equivalent(&Interpreter, Option<&str>) -> Result<String, String>;
            }
        }
        implements! { Interpreter: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync; }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervised {
    use rumormill_programs::supervised::{Config, Message, Programs, Supervised};

    use rumormill_core::{Launch, Never, ParameterError, Parameters, Protocol, Wire, property::Property};
    use serde::{Serialize, de::DeserializeOwned};
    use serde_json::Value;
    use std::{collections::BTreeMap, fmt::Debug, path::Path, sync::Arc, time::Duration};

    fn items() {
        implements! {
            Config, Programs: Send + Sync; Message: Clone + Debug + DeserializeOwned + Send + Serialize + Sync + Wire;
            Supervised: Launch + Protocol + Send + Sync;
        }
        aliases! {
            <Supervised as Protocol>::Config = Config; <Supervised as Protocol>::Message = Message;
            <Supervised as Protocol>::Request = String; <Supervised as Protocol>::Indication = Never;
        }
        methods! {
            Programs {
                properties(&Programs) -> Vec<Property<Supervised>>;
                servers(Value, &Path, Duration) -> Result<Arc<Programs>, String>;
                maelstrom(Vec<String>, Value, &Path, Duration) -> Result<Arc<Programs>, String>;
                are_nodes(&Programs) -> bool; numbers(&Programs, bool) -> Vec<u32>;
                config(&Arc<Programs>, &Parameters) -> Result<Config, ParameterError>;
                hashes(&Programs) -> BTreeMap<String, String>;
            }
        }
    }
}
