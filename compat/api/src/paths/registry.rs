//! The public API of `rumormill_registry` at fd13aca.

mod root {
    use rumormill_registry::{
        Checked, PeerProcessError, PropertyLine, Registry, Runnable, SimulateError, Simulated, rewind,
    };

    use rumormill_check::Judge;
    use rumormill_core::{Instant, Outcome, ParameterError, Parameters, chart::Chart, plan::Fault, trace::Sink};
    use rumormill_net::{Assignment, AssignmentError, PeerError};
    use rumormill_registry::rewind::Rewind;
    use rumormill_sim::{Report, Settings, SettingsError, Simulate, Status};
    use serde::Serialize;
    use std::{fmt::Debug, fmt::Display, sync::Arc, time::Duration};

    use crate::value;

    fn items() {
        literals! {
            Checked { names: &[String], exactly_from: Option<u64> }
            PropertyLine { name: &'static str, about: &'static str, of: &'static str }
        }
        variants! {
            PeerProcessError { Assignment(AssignmentError), Protocol { name: String }, Peer(PeerError) }
            SimulateError { Parameters(ParameterError), Settings(SettingsError) }
        }
        methods! {
            Registry {
                empty() -> Registry; new() -> Registry; names(&Registry) -> _;
                peer(&Registry) -> Result<(), PeerProcessError>; properties(&Registry, &str) -> Vec<PropertyLine>;
                get(&Registry, &str) -> Option<&Arc<dyn Runnable>>;
            }
        }
        implements! {
            PropertyLine: Copy + Debug + Eq + Send + Serialize + Sync;
            PeerProcessError, SimulateError: Send + Sync + std::error::Error; Registry: Clone + Default + Send + Sync;
        }
    }

    fn generic_1<P: Simulate + Clone + Serialize>() {
        methods! { Registry { protocol<P>(Registry, &'static str) -> Registry } }
    }

    fn generic_2<This: Runnable>() {
        methods! {
            This as Runnable {
                check(&This, &Parameters) -> Result<(), ParameterError>; chart(&This) -> Option<Chart>;
                state_bytes(&This) -> usize; check_settings(&This, &Settings) -> Result<(), SettingsError>;
                rewind(&This, &Parameters, Settings) -> Result<Box<dyn Rewind>, SimulateError>;
                decode(&This, &[u8]) -> Option<String>; simulate(&This, &Parameters, Settings,
                Option<Box<dyn Sink + Send>>) -> Result<Box<dyn Simulated>, SimulateError>; simulate_checked(&This,
                &Parameters, Settings, Option<Box<dyn Sink + Send>>, Checked) -> Result<Box<dyn Simulated>,
                SimulateError>; properties(&This) -> Vec<PropertyLine>; judge(&This, &[String]) -> Judge;
                peer(&This, Assignment) -> Result<(), PeerError>;
            }
        }
    }

    fn generic_3<This: Simulated>() {
        methods! {
            This as Simulated {
                run_until(&mut This, Instant) -> Option<Outcome>; status(&This) -> Status; report(&This) -> Report;
                inject(&mut This, Fault) -> Result<Duration, SettingsError>;
            }
        }
    }

    struct UserRunnable<This>(This);
    impl<This: Runnable> Runnable for UserRunnable<This>
    where
        Self: Send + Sync,
    {
        fn check(&self, _: &Parameters) -> Result<(), ParameterError> {
            value()
        }
        fn chart(&self) -> Option<Chart> {
            value()
        }
        fn state_bytes(&self) -> usize {
            value()
        }
        fn check_settings(&self, _: &Settings) -> Result<(), SettingsError> {
            value()
        }
        fn rewind(&self, _: &Parameters, _: Settings) -> Result<Box<dyn Rewind>, SimulateError> {
            value()
        }
        fn decode(&self, _: &[u8]) -> Option<String> {
            value()
        }
        fn simulate(
            &self,
            _: &Parameters,
            _: Settings,
            _: Option<Box<dyn Sink + Send>>,
        ) -> Result<Box<dyn Simulated>, SimulateError> {
            value()
        }
        fn simulate_checked(
            &self,
            _: &Parameters,
            _: Settings,
            _: Option<Box<dyn Sink + Send>>,
            _: Checked<'_>,
        ) -> Result<Box<dyn Simulated>, SimulateError> {
            value()
        }
        fn properties(&self) -> Vec<PropertyLine> {
            value()
        }
        fn judge(&self, _: &[String]) -> Judge {
            value()
        }
        fn peer(&self, _: Assignment) -> Result<(), PeerError> {
            value()
        }
    }

    struct UserSimulated<This>(This);
    impl<This: Simulated> Simulated for UserSimulated<This> {
        fn run_until(&mut self, _: Instant) -> Option<Outcome> {
            value()
        }
        fn status(&self) -> Status {
            value()
        }
        fn report(&self) -> Report {
            value()
        }
        fn inject(&mut self, _: Fault) -> Result<Duration, SettingsError> {
            value()
        }
    }
}

mod rewind {
    use rumormill_registry::rewind::{At, Rewind, RewindError, Rewinder, Seen, Tree};

    use rumormill_core::{Instant, trace::Event, trace::EventId};
    use rumormill_sim::{Body, Settings, SettingsError, Simulate};
    use serde::Serialize;
    use std::{fmt::Debug, fmt::Display};

    use crate::value;

    fn items() {
        fields! { Seen { state: Tree, before: Option<Tree>, changed: Vec<String> } }
        constants! { Seen::LISTED_MAX: usize; }
        enums! {
            Tree {
                Struct { name: String, fields: Vec<(String, Tree)> }, Map { entries: Vec<(String, Tree)>, more: u64 },
                List { items: Vec<Tree>, more: u64 }, Leaf { text: String },
            }
            At { Time(Instant), Event(EventId) }
        }
        methods! { Tree { differs_from(&Tree, &Tree) -> Vec<String> } }
        variants! {
            RewindError { Peer { peer: u32, peers: u32 }, Event { event: EventId }, NoMessage { event: EventId } }
        }
        implements! {
            Seen: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Tree: Clone + Debug + Eq + Send + Serialize + Sync; At: Copy + Debug + Eq + Send + Sync;
            RewindError: Copy + Eq + Send + Sync + std::error::Error;
        }
    }

    fn generic_1<P: Simulate + Clone + Serialize>() {
        methods! { Rewinder<P> { new(P::Config, Settings) -> Result<Rewinder<P>, SettingsError> } }
    }

    fn generic_2<A1: Into<String>>() {
        methods! { Tree { leaf(A1) -> Tree } }
    }

    fn generic_3<This: Rewind>() {
        methods! {
            This as Rewind {
                state(&mut This, u32, At, Instant) -> Result<Seen, RewindError>;
                message(&mut This, EventId, Instant) -> Result<(Event, Body), RewindError>;
                fault_time(&mut This, At, Instant) -> Result<Instant, RewindError>;
            }
        }
    }

    struct UserRewind<This>(This);
    impl<This: Rewind> Rewind for UserRewind<This>
    where
        Self: Send,
    {
        fn state(&mut self, _: u32, _: At, _: Instant) -> Result<Seen, RewindError> {
            value()
        }
        fn message(&mut self, _: EventId, _: Instant) -> Result<(Event, Body), RewindError> {
            value()
        }
        fn fault_time(&mut self, _: At, _: Instant) -> Result<Instant, RewindError> {
            value()
        }
    }
}
