//! The code that runs on a host's threads: its entry point, and what it can ask of the simulator.

use std::fmt::{Debug, Write};
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::OnceLock;

use rumormill_assert::Event;
use rumormill_kernel::net::address_of;
use serde::Serialize;
use tracing_core::{Dispatch, Field, Level, LevelFilter, Metadata, span};

use crate::cluster::{Program, Role};
use crate::{Cluster, hosted};

/// The cluster, in a process that runs hosts.
pub(crate) static CLUSTER: OnceLock<Cluster> = OnceLock::new();

/// What this process runs, if it is a host of its own.
pub(crate) static HOST: OnceLock<&Program> = OnceLock::new();

/// A request that is no system call. It borrows, so that memory is freed on the heap that it came from.
pub(crate) enum Service<'a> {
    Note(&'a str),
    Reach(&'static str),
    FaultPoint(&'a str),
    Publish(&'a str),
    /// Waits for a client's next call, and copies as much of its text as fits. The result is its length.
    NextCall(&'a mut [u8]),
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

/// How the code of a host reaches the simulator.
pub(crate) struct Link {
    /// Whether the calling thread belongs to a host.
    pub is_host: fn() -> bool,
    pub ask: fn(Service<'_>) -> i64,
    pub next_call: fn() -> String,
}

/// Replaces the link of a supervised host.
pub(crate) static LINK: OnceLock<Link> = OnceLock::new();

fn link() -> Option<&'static Link> {
    const SUPERVISED: Link = Link { is_host: hosted::is_host, ask: hosted::ask, next_call: hosted::next_order };
    let link = LINK.get().unwrap_or(&SUPERVISED);
    (link.is_host)().then_some(link)
}

pub(crate) fn ask(service: Service<'_>) -> i64 {
    link().map_or(0, |link| (link.ask)(service))
}

/// The main thread of the host with this index.
pub(crate) fn main(index: usize) {
    if let Some(Err(error)) = CLUSTER.get().map(|cluster| (cluster.hosts[index].main)()) {
        fail(&*error);
    }
}

pub(crate) fn fail(error: &dyn std::error::Error) {
    let causes = std::iter::successors(Some(error), |error| error.source()).map(ToString::to_string);
    let what = format!("returned the error: {}", causes.collect::<Vec<_>>().join(": "));
    if HOST.get().is_some_and(|host| host.restart.is_some()) {
        ask(Service::Note(&what));
        std::process::exit(1);
    }
    ask(Service::Fail(&(what + &server().map(restart_advice).unwrap_or_default())));
}

/// Returns the name of this process's host, unless that is a client.
fn server() -> Option<&'static str> {
    HOST.get().filter(|host| host.role == Role::Server).map(|host| &*host.name)
}

/// Continues the text of a failure that a restart policy would accept.
pub(crate) fn restart_advice(host: &str) -> String {
    format!("\nIf it relies on being restarted, add: cluster.restart({host:?}, Restart::OnFailure);")
}

/// Waits for the text of a client's next call.
pub(crate) fn next_call() -> String {
    let link = link().expect("only a host takes calls");
    (link.next_call)()
}

pub(crate) fn resolve(name: &str, is_v6: bool) -> Option<IpAddr> {
    let name = name.strip_suffix('.').unwrap_or(name);
    let index = CLUSTER.get()?.hosts.iter().position(|host| host.name.eq_ignore_ascii_case(name));
    let loopback = if is_v6 { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() };
    index
        .map(|index| address_of(index as u32 + 1, is_v6))
        .or(name.eq_ignore_ascii_case("localhost").then_some(loopback))
}

/// Replaces this host's published state, which [`Cluster::always`] and [`Cluster::eventually`] check. Explanations and
/// the lab show it, and the search branches from its rare changes. Does nothing outside a host.
///
/// # Panics
/// When the state has no JSON form.
pub fn publish(state: &impl Serialize) {
    if link().is_some() {
        let json = serde_json::to_string(state).unwrap_or_else(|error| panic!("cannot publish the state: {error}"));
        ask(Service::Publish(&json));
    }
}

/// Returns a random item, such as the replica that a client calls. In a host the choice depends only on the seed.
///
/// # Panics
/// When there are no items.
pub fn choose<T>(items: &[T]) -> &T {
    assert!(!items.is_empty(), "there is nothing to choose from");
    &items[RandomState::new().hash_one(()) as usize % items.len()]
}

/// Whether this host has been [allowed](Cluster::allow_panics) to catch its panics.
pub(crate) fn may_panic() -> bool {
    HOST.get().is_some_and(|host| host.may_panic)
}

/// Routes panics and assertions to the simulator.
pub(crate) fn install_hooks() {
    let previous = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let location = panic.location().map(ToString::to_string).unwrap_or_default();
        // The supervisor reads this as it does the report of any runtime, so it must keep the wording of Rust's own.
        let what = format!("panicked at {location}: {}", panic.payload_as_str().unwrap_or("no message"));
        if may_panic() {
            ask(Service::Note(&what));
            return;
        }
        let advice =
            server().map(|host| format!("\nIf it is meant to survive that, add: cluster.allow_panics({host:?});"));
        ask(Service::Fail(&(what + &advice.unwrap_or_default())));
        previous(panic);
    }));
    _ = rumormill_assert::SIMULATOR.set(|event| {
        1 == match event {
            Event::Violated(location, message) => {
                ask(Service::Violate { location, why: &format!("always! failed at {location}: {message}") })
            }
            Event::Reached(name) => ask(Service::Reach(name)),
            Event::FaultPoint(name) => ask(Service::FaultPoint(name)),
        }
    });
}

/// Returns the subscriber that makes notes, unless the cluster wants none.
pub(crate) fn subscriber() -> Option<Dispatch> {
    let level = CLUSTER.get()?.log_level;
    (level != LevelFilter::OFF).then(|| Dispatch::new(Notes(level)))
}

/// Turns `tracing` events into notes, and ignores spans.
struct Notes(LevelFilter);

impl tracing_core::Subscriber for Notes {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() <= self.0
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.0)
    }

    fn event(&self, event: &tracing_core::Event<'_>) {
        let level = event.metadata().level();
        let mut text = if *level == Level::INFO { String::new() } else { level.to_string() };
        event.record(&mut |field: &Field, value: &dyn Debug| {
            _ = match field.name() {
                "message" => write!(text, " {value:?}"),
                name => write!(text, " {name}={value:?}"),
            };
        });
        ask(Service::Note(text.trim_start()));
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}
