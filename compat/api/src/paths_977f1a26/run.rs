//! Additions to the public API of `rumormill_run` in release 977f1a26.

mod root {
    use rumormill_run::{Capture, Failure, Found, Rechecked, Registry, RunHandle, Runnable, Simulated, Workbench};

    use rumormill_core::{explanation::Names, plan::Plan};
    use rumormill_experiment::{Experiment, Problem, Problems};
    use rumormill_programs::{inquiry::Answer, inquiry::Inquiry};
    use rumormill_sim::{Settings, search::Assessment};
    use rumormill_trace::RunFile;
    use std::{io::Write, path::PathBuf};

    fn items() {
        methods! {
            Capture { write(Capture, &mut dyn Write) -> std::io::Result<Vec<String>> }
            RunHandle { wait_and_assess(RunHandle) -> (RunFile, Option<Assessment>) }
            Registry {
                on_note(Registry, fn(&str)) -> Registry;
                with_snapshot_memory(Registry, u64) -> Registry;
            }
            Workbench {
                capture(&Workbench, &RunFile) -> Result<Capture, Problem>;
                describe_run_of(&Workbench, &str) -> Result<RunFile, Problems>;
                changes_since_saved(&Workbench, &Experiment) -> Option<Vec<String>>;
            }
        }
        implements! { Capture: Send; }
        fields! {
            Failure { names: Names, has_hosts: bool }
            Found { storm: Option<PathBuf>, snapshot_obstacles: Vec<String> }
            Rechecked { vacuous: Vec<&'static str>, undecided: Option<String> }
        }
    }

    fn generic_1<This: Runnable>() {
        methods! {
            This as Runnable {
                snapshot_obstacles(&This) -> Vec<String>;
                is_eventual(&This) -> bool;
                add_defaults(&This, &mut Plan);
                inquire(&This, Settings, &[String], Inquiry) -> Result<Answer, String>;
                may_have_machines(&This) -> bool;
                changes_since_saved(&This) -> &[String];
            }
        }
    }

    fn generic_2<This: Simulated>() {
        methods! { This as Simulated { assess(&This) -> Option<Assessment> } }
    }
}

mod cluster {
    use rumormill_run::cluster::JobEvent;

    fn items() {
        variants! { JobEvent { CopyingImage { image: &str, host: &str } } }
    }
}

mod rewind {
    use rumormill_run::rewind::{Rewind, RewindError};

    use rumormill_core::{Instant, trace::Event};
    use rumormill_kernel::state::HostState;

    fn items() {
        variants! { RewindError { NoHosts, NoPackets } }
    }

    fn generic_1<This: Rewind>() {
        methods! {
            This as Rewind {
                host(&mut This, u32, Instant, Instant) -> Result<Result<HostState, String>, RewindError>;
                capture(&mut This, Instant, &mut dyn FnMut(&Event)) -> Result<(), RewindError>;
            }
        }
    }
}
