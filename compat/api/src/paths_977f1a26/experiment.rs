//! Additions to the public API of `rumormill_experiment` in release 977f1a26.

mod root {
    use rumormill_experiment::{Experiment, Problem, Program, read_faults};

    use rumormill_core::plan::Fault;

    fn items() {
        functions! { read_faults(&str, &str) -> Result<Vec<Fault>, Problem>; }
        constants! { Program::ISOLATE: &str; }
        methods! {
            Program { host_names(&Program) -> Vec<String> }
            Experiment { is_saved_run(&Experiment) -> bool }
        }
    }
}
