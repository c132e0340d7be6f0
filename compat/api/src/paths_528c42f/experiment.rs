//! Additions to the public API of `rumormill_experiment` in release 528c42f.

mod root {
    use rumormill_experiment::{Experiment, Gallery, Problem, Program, ProgramKind, Setup, literal, read_text};

    use rumormill_core::property::Gap;
    use serde_json::{Map, Value};
    use std::path::Path;

    fn items() {
        methods! {
            Gallery {
                is_file_name(&str) -> bool; with_file(Gallery, &str) -> Gallery;
                with_saved(Gallery, Experiment, Setup) -> Gallery;
                saved(&Gallery, &str) -> Option<&(Experiment, Setup)>;
            }
            Program { lock_step(&str, Vec<String>, &Path) -> Program }
            Experiment {
                is_python_default(&Experiment) -> bool;
                of_saved(&Path, &str, Option<&Program>, Vec<String>, u64, &Setup) -> Result<Experiment, Problem>;
                allowed_gaps(&Experiment) -> Vec<Gap>;
            }
        }
        functions! { read_text(&Path, u64) -> Result<String, Problem>; literal(&Value) -> String; }
        fields! { Program { arguments: Map<String, Value> } }
        variants! { ProgramKind { Servers, Maelstrom } }
    }
}
