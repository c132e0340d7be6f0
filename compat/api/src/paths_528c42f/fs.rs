//! Additions to the public API of `rumormill_fs` in release 528c42f.

mod root {
    use rumormill_fs::process;
}

mod process {
    use rumormill_fs::process::{GRACE_PERIOD, Process, Signal, Watchdog, send_signal, tie_to_parent};

    use std::{fmt::Debug, process::Child, process::Command, process::ExitStatus, time::Duration};

    fn items() {
        constants! { GRACE_PERIOD: Duration; }
        methods! {
            Watchdog { new(&[&str]) -> std::io::Result<Watchdog>; disarm(Watchdog) }
            Process {
                spawn(Command) -> std::io::Result<Process>; spawn_graceful(Command) -> std::io::Result<Process>;
                spawn_tied(Command) -> std::io::Result<Process>; is_running(&mut Process) -> bool;
                exit_status(&mut Process) -> Option<ExitStatus>; wait(&mut Process, Duration) -> Option<ExitStatus>;
                signal(&mut Process, Signal); signal_group(&Process, Signal);
            }
        }
        implements! { Watchdog, Process: Debug + Send + Sync; }
        fields! { Process { child: Child } }
        functions! { send_signal(u32, Signal); tie_to_parent(u32) -> std::io::Result<()>; }
    }
}
