//! Additions to the public API of `rumormill_programs` in release 977f1a26.

mod root {
    use rumormill_programs::{
        FileState, HostState, Packet, ProcessState, SNAPSHOT_BYTES, SocketState, UNMOUNTED_FOLDERS, address_of,
        host_state, inquiry,
    };

    use std::any::Any;

    fn items() {
        functions! { host_state(&dyn Any) -> Option<Result<rumormill_kernel::state::HostState, String>>; }
        constants! {
            SNAPSHOT_BYTES: usize;
            UNMOUNTED_FOLDERS: [&str; 3];
        }
    }
}

mod inquiry {
    use rumormill_programs::inquiry::{Answer, Core, Inquiry, Output, Question, host_state};

    use rumormill_core::Instant;
    use rumormill_kernel::state::HostState;
    use rumormill_sim::Report;
    use std::path::PathBuf;

    fn items() {
        aliases! { Output = fn(bool, &[u8]); }
        literals! {
            Inquiry { host: String, at: Option<Instant>, question: Question }
            Answer {
                host: String,
                time: Instant,
                report: Option<Report>,
                state: HostState,
                core: Option<Core>,
                exit_code: Option<i32>,
            }
            Core { pid: u32, executable: PathBuf, sysroot: Option<PathBuf>, file: PathBuf }
        }
        implements! {
            Inquiry: Send + Sync;
            Question: Clone + Send + Sync;
            Answer: Send + Sync;
            Core: Send + Sync;
        }
        enums! {
            Question {
                State,
                Files(PathBuf),
                Calls { from: Instant, print: fn(&str) },
                Core { pid: Option<u32>, folder: PathBuf },
                Command(Vec<String>, Output),
            }
        }
    }
}

mod lock_step {
    use rumormill_programs::lock_step::{Config, Host};

    use rumormill_programs::Invocation;
    use std::{sync::Arc, time::Duration};

    fn items() {
        methods! {
            Config { reusing(Config) -> Config }
            Host {
                start_isolated(Invocation, Duration, usize) -> Result<Arc<Host>, String>;
                is_eventual(&Host) -> bool;
                is_isolated(&Host) -> bool;
                snapshot_obstacles(&Host) -> Vec<String>;
                accepts_calls(&Host) -> bool;
            }
        }
    }
}

mod maelstrom {
    use rumormill_programs::maelstrom::Workload;

    fn items() {
        methods! { Workload { has_final_reads(Workload) -> bool } }
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervised {
    use rumormill_programs::supervised::{
        Code, Config, Environment, Message, OpenImage, Programs, Reaction, Request, Seen, Stimulus, Supervised,
        SwitchPoint, Timer, await_last_entry, await_ready, decode_packet, inquire, share_start,
    };

    use rumormill_core::{Context, ParameterError, PeerId, Protocol, Rng, coverage::Coverage, plan::Plan, plan::Timed};
    use rumormill_images::Image;
    use rumormill_kernel::net::Packet;
    use rumormill_programs::{inquiry::Answer, inquiry::Inquiry};
    use rumormill_sim::{Checks, Settings};
    use serde::{Serialize, de::DeserializeOwned};
    use serde_json::Value;
    use std::{collections::BTreeMap, collections::BTreeSet, fmt::Debug, path::Path, sync::Arc, time::Duration};

    fn items() {
        aliases! { OpenImage<'_> = &mut dyn FnMut(&str, &Path) -> Result<Arc<Image>, String>; }
        methods! {
            Environment {
                current() -> Environment;
                with_path_of(Environment, &Environment) -> Environment;
                changes_since(&Environment, &Environment);
            }
            Config {
                check_actions(&Config, &[Timed]) -> Result<(), String>;
                reusing(Config) -> Config;
            }
            Supervised { new(u32, Rng) -> Supervised }
            Programs {
                coverage(&Programs) -> Vec<Coverage<Supervised>>;
                has_templates(&Programs) -> bool;
                warnings(&Programs) -> Vec<String>;
                aim(&Programs, &mut Plan);
                needs_trial(&Programs) -> bool;
                try_out(&Arc<Programs>) -> Seen;
                servers_with_images(Value, &Path, Duration, OpenImage<'_>) -> Result<Arc<Programs>, String>;
                hosting(Code) -> Programs;
                config_of(&Arc<Programs>, &[String], bool) -> Result<Config, ParameterError>;
                inherits(&Programs) -> bool;
                inherit(&mut Programs, Environment);
                is_eventual(&Programs) -> bool;
                needs_final_reads(&Programs) -> bool;
                final_reads_at(&Programs) -> Option<Duration>;
                has_readiness(&Programs) -> bool;
                set_snapshot_memory(&mut Programs, usize);
                snapshot_obstacles(&Programs) -> Vec<String>;
            }
        }
        implements! {
            Environment: Clone + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Message: From<Packet>;
            Timer: Clone + Debug + DeserializeOwned + Send + Serialize + Sync;
            Request: Copy + Eq + Send + Sync;
            Code: Send + Sync;
            Reaction: Send + Sync;
            Stimulus: Send + Sync;
            SwitchPoint: Send + Sync;
            Seen: Clone + Default + Send + Sync;
        }
        enums! {
            Timer { Kernel(u64), Node(_), Restart, StopTimeout, Stopped, Recovery(u32) }
            Request { Report, Note, FaultPoint, Fail, Refuse, Prepared, Order, OrderOrIdle }
            Stimulus { Start(String), Order(String), Packet(PeerId, Packet), Timer(Timer), Stop }
        }
        functions! {
            decode_packet(&[u8]) -> Option<Packet>;
            inquire(Config, Settings, &Checks<Supervised>, Inquiry) -> Result<Answer, String>;
            share_start(&mut Plan);
            await_last_entry(&mut Plan);
            await_ready(&mut Plan, u32);
        }
        literals! {
            Code {
                command: Vec<String>,
                environment: BTreeMap<String, String>,
                greeting: String,
                switch_points: Arc<[SwitchPoint]>,
                timeout: Duration,
                timeout_setting: &'static str,
            }
            Reaction { reports: Vec<String>, error: Option<String>, has_ended: bool }
            SwitchPoint { offset: i64, function: Arc<str> }
            Seen { has_reported_setup: bool, checks: BTreeSet<String> }
        }
    }

    fn generic_1<P: Protocol, A1: Fn(Packet) -> P::Message, A2: Fn(Timer) -> P::Timer>() {
        methods! {
            Supervised { react<P>(&mut Supervised, &mut Context<'_, P>, &Config, Stimulus, A1, A2) -> Reaction }
        }
    }
}
