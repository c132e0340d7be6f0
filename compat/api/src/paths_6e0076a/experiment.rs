//! Additions to the public API of `rumormill_experiment` in release 6e0076a.

mod root {
    use rumormill_experiment::{
        ALL_PROPERTIES, COUNT_MAX, Embedded, Entry, Experiment, Experiments, Expression, FaultDescription,
        FaultInWords, Gallery, Kind, Mode, Notes, PLANETLAB, Parameter, Problem, Problems, Program, ProgramKind, Setup,
        Stop, Values, Written, did_you_mean, fuzz_experiment, fuzz_expression, read_fault,
    };

    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, path::Path, path::PathBuf, time::Duration};

    fn items() {
        literals! { Experiments { 0: &'static [Embedded] } }
        implements! {
            Experiments: Send + Sync; rumormill_trace::Mode: From<Mode>; Problems, Problems: From<Problem>;
            Program: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            ProgramKind: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Notes: Clone + Debug + Default + Eq + Send + Sync;
        }
        constants! { PLANETLAB: &str; ALL_PROPERTIES: &str; }
        fields! {
            Program {
                kind: ProgramKind, name: String, command: Vec<String>, folder: PathBuf, timeout: Option<Duration>,
            }
            Notes { printed: Vec<String>, warnings: Vec<String>, files: Vec<String> }
        }
        methods! {
            Program { is_named_by(&str) -> bool } Written { naming(Written, &Program, &Path) -> Written }
            Experiment {
                program(&Experiment) -> Option<Program>; notes(&Experiment, &Values) -> Notes;
                file(&Experiment) -> String;
                write_seeded(&Experiment, &str, &str, &Values, &Setup, Option<u64>) -> Written;
                topic(&Experiment) -> String; seed(&Experiment) -> Option<u64>;
                variants(&Experiment, &Values) -> Vec<Values>; with_current_names(&Experiment, &Values) -> Values;
            }
        }
        variants! { ProgramKind { Python, LockStep, Reporter } }
    }
}
