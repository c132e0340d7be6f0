//! The store as an experiment: synthetic clients make calls, and checkers verify their histories.

use std::time::Duration;

use rumormill_core::property::Property;
use rumormill_core::{Launch, ParameterError, Parameters, PeerId, Seat};

use super::{AdminCommand, ClientCall, Config, Order, Request, Service, SessionId, Store, Workload, properties};

/// The session for manual requests at a front end.
const TYPED: SessionId = SessionId(0);

/// The timeout of a manual request.
const TIMEOUT: Duration = Duration::from_secs(5);

pub(super) const REPLICA_REQUESTS: &[(&str, &str)] = &[
    ("gossip", "Gossip now"),
    ("offline", "Refuse calls"),
    ("overloaded", "Answer calls with \"overloaded\""),
    ("isolated", "Ignore the other replicas"),
    ("online", "Accept calls again"),
    ("add 6", "At the primary: add a replica"),
    ("remove 2", "At the primary: remove a replica"),
    ("evict 2", "At the primary: remove a replica that is unreachable"),
    ("status", "Report the status"),
];

impl<A: Workload> Launch for Store<A> {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        let mut peer = Self::new(config, seat);
        // Real servers have no synthetic clients and record no history.
        if let (Self::FrontEnd(front), Some(_)) = (&mut peer, &config.load) {
            front.set_workload(A::draw);
        }
        peer
    }

    /// Both roles accept `status`. Replicas accept those of `REPLICA_REQUESTS`. Front ends accept operations such as
    /// `set x 5`, optionally prefixed with `forced` or `immediate`.
    fn request(text: &str) -> Option<Request<A>> {
        let mut words = text.split_whitespace();
        let (first, second, third) = (words.next()?, words.next(), words.next());
        match (first, second.map(peer_id), third) {
            ("online", None, None) => Some(Request::Switch(Service::Online)),
            ("offline", None, None) => Some(Request::Switch(Service::Offline)),
            ("overloaded", None, None) => Some(Request::Switch(Service::Overloaded)),
            ("isolated", None, None) => Some(Request::Switch(Service::Isolated)),
            ("gossip", None, None) => Some(Request::Gossip),
            ("status", None, None) => Some(Request::Status),
            ("add", Some(Some(peer)), None) => Some(Request::Change(AdminCommand::Add(peer))),
            ("remove", Some(Some(peer)), None) => Some(Request::Change(AdminCommand::Remove(peer))),
            ("evict", Some(Some(peer)), None) => Some(Request::Change(AdminCommand::Evict(peer))),
            _ => call(text),
        }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }
}

/// Parses a peer's number, or its id as sixteen hexadecimal digits.
fn peer_id(text: &str) -> Option<PeerId> {
    let number = text.parse::<u32>().ok().map(u64::from);
    let id = || if text.len() == 16 { u64::from_str_radix(text, 16).ok() } else { None };
    number.or_else(id).map(PeerId)
}

/// Parses a manual request to a front end.
fn call<A: Workload>(text: &str) -> Option<Request<A>> {
    let text = text.trim();
    let (order, text) = match text.split_once(char::is_whitespace) {
        Some(("forced", rest)) => (Order::Forced, rest),
        Some(("immediate", rest)) => (Order::Immediate, rest),
        _ => (Order::Causal, text),
    };
    let op = A::parse(text.trim())?;
    Some(Request::Calls(vec![ClientCall {
        ticket: 0,
        session: TYPED,
        seen: None,
        order,
        wait: true,
        op,
        timeout: TIMEOUT,
    }]))
}
