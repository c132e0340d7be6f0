//! The process of a host: the command that the supervisor starts, and what that process does.

use std::collections::BTreeMap;
use std::ffi::CStr;
use std::io::{BufRead, BufReader, Read, Write};
use std::panic::AssertUnwindSafe;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_kernel::linux::HOME;
use rumormill_supervisor::{Code, Request};

use crate::effect::Effect;
use crate::guest::{self, CLUSTER};
use crate::switch_points::{self, SwitchPoints};
use crate::sys::{self, HOST_MARK, Orders, Start};
use crate::{Cluster, Restart, Setup};

/// The greeting has the test's folder and its variables, each with a zero after it, and then this.
const GREETING_END: &str = "\0\n";

/// Linux gives a process at most a quarter of its stack for variables.
const GREETING_BYTES_MAX: usize = 4 << 20;

/// The exit code of a Rust program whose main thread has panicked.
const PANIC_CODE: i32 = 101;

static IS_HOST: AtomicBool = AtomicBool::new(false);

/// Whether this process is a host.
pub(crate) fn is_host() -> bool {
    IS_HOST.load(Relaxed)
}

/// Returns this executable's switch points, unless it is stripped.
pub(crate) fn switch_points() -> Option<SwitchPoints> {
    static POINTS: OnceLock<Option<SwitchPoints>> = OnceLock::new();
    POINTS.get_or_init(|| switch_points::find(&std::fs::read("/proc/self/exe").ok()?)).clone()
}

pub(crate) fn code(cluster: &Cluster, setup: Setup) -> Code {
    let text = |path: std::io::Result<std::path::PathBuf>| path.unwrap_or_default().display().to_string();
    // Each host puts its own arguments in the places of these.
    let places = cluster.hosts.iter().map(|host| host.arguments.len()).max().unwrap_or(0);
    let words = [text(std::env::current_exe()), HOST_MARK.into(), sys::offset_of(setup)];
    let variables = std::env::vars_os().map(|(name, value)| format!("{}={}\0", name.display(), value.display()));
    Code {
        command: words.into_iter().chain(vec![String::new(); places]).collect(),
        // Loggers would put their colours into the notes.
        environment: BTreeMap::from([("NO_COLOR".into(), "1".into())]),
        greeting: format!("{}\0{}{GREETING_END}", text(std::env::current_dir()), variables.collect::<String>()),
        switch_points: switch_points().unwrap_or_default().all,
        timeout: cluster.loop_timeout,
        timeout_setting: "Cluster::loop_timeout",
    }
}

/// Returns the test's folder, and then its variables.
fn read_greeting() -> impl Iterator<Item = &'static CStr> {
    let (buffer, mut length) = (vec![0; GREETING_BYTES_MAX].leak(), 0);
    while !buffer[..length].ends_with(b"\0\0\n") {
        length += Orders.read(&mut buffer[length..]).unwrap_or_else(|_| std::process::exit(2));
    }
    let texts = buffer[..length - GREETING_END.len()].split_inclusive(|byte| *byte == 0);
    texts.filter_map(|text| CStr::from_bytes_with_nul(text).ok())
}

/// Waits for the next order: a host's name at first, and then a client's calls.
pub(crate) fn next_order() -> String {
    BufReader::new(Orders).lines().next().and_then(Result::ok).unwrap_or_default()
}

/// The main function of a host's process. Returns its exit code.
pub(crate) fn main(setup: Setup, mut start: Start) -> i32 {
    IS_HOST.store(true, Relaxed);
    guest::install_hooks();
    let mut greeting = read_greeting();
    let folder = greeting.next().and_then(|folder| folder.to_str().ok()).unwrap_or(HOME);
    // The setup has a thread of its own, so that no host inherits the keys of its `HashMap`s.
    let cluster = start.with_variables(greeting, || {
        _ = std::env::set_current_dir(folder);
        CLUSTER.get_or_init(|| Cluster::of(setup))
    });
    _ = std::env::set_current_dir(HOME);
    if sys::write_request(Request::Prepared, "") == 1 {
        start.fork();
    }

    let name = next_order();
    let Some(host) = cluster.and_then(|cluster| cluster.hosts.iter().find(|host| host.name == name)) else {
        ask(Service::Fail("is missing when the cluster is described again; give it the same hosts each time"));
        return 1;
    };
    start.finish([&host.name].into_iter().chain(&host.arguments), &host.variables);
    _ = guest::HOST.set(host);
    if let Some(policy) = host.restart {
        sys::write_request(Request::Restart, if policy == Restart::Always { "always" } else { "on-failure" });
    }
    let result =
        std::panic::catch_unwind(AssertUnwindSafe(|| (host.main)().unwrap_or_else(|error| guest::fail(&*error))));
    _ = std::io::stdout().flush();
    result.map_or(PANIC_CODE, |()| 0)
}

/// What the code of a host can ask of the simulator.
pub(crate) enum Service<'a> {
    Note(&'a str),
    Reach(&'static str),
    FaultPoint(&'a str),
    Publish(&'a str),
    Complete(u64, &'a str),
    /// Ends a call whose outcome is unknown, with the error.
    GiveUp(u64, &'a str),
    Done,
    /// These two never return.
    Fail(&'a str),
    Violate {
        location: &'a str,
        why: &'a str,
    },
}

/// Passes a request to the supervisor. Does nothing outside a host.
pub(crate) fn ask(service: Service<'_>) -> i64 {
    if !is_host() {
        return 0;
    }
    let report = |effect| sys::write_request(Request::Report, &serde_json::to_string(&effect).unwrap_or_default());
    match service {
        Service::Note(text) => sys::write_request(Request::Note, text),
        Service::FaultPoint(name) => sys::write_request(Request::FaultPoint, name),
        Service::Fail(why) => sys::write_request(Request::Fail, why),
        Service::Violate { location, why } => {
            report(Effect::Violate { location: location.into(), why: why.into() });
            sys::write_request(Request::Fail, why)
        }
        Service::Reach(name) => report(Effect::Reach(name.into())),
        Service::Publish(json) => report(Effect::Publish(json.into())),
        Service::Complete(id, reply) => report(Effect::Complete(id, reply.into())),
        Service::GiveUp(id, why) => report(Effect::GiveUp(id, why.into())),
        Service::Done => report(Effect::Done),
    }
}
