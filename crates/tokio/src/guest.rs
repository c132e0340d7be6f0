//! The code that runs on a host's threads: what it publishes, logs and fails with.

use std::fmt::{Debug, Write};
use std::hash::{BuildHasher, RandomState};
use std::sync::OnceLock;

use rumormill_assert::Event;
use serde::Serialize;
use tracing_core::{Dispatch, Field, Level, LevelFilter, Metadata, span};

use crate::Cluster;
use crate::cluster::{Program, Role};
use crate::hosted::{self, Service, ask};

/// The cluster, in a process that runs hosts.
pub(crate) static CLUSTER: OnceLock<Cluster> = OnceLock::new();

/// What this process runs, if it is a host.
pub(crate) static HOST: OnceLock<&Program> = OnceLock::new();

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

/// Replaces this host's published state, which [`Cluster::always`] and [`Cluster::eventually`] check. Explanations and
/// the lab show it, and the search branches from its rare changes. Does nothing outside a host.
///
/// # Panics
/// When the state has no JSON form.
pub fn publish(state: &impl Serialize) {
    if hosted::is_host() {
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
