//! The requests of one run of the tests: their routes, the objects that they name, and the reads that can judge them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use rumormill_kernel::net::Addresses;

use super::difference::{is_id_field, is_token};
use super::footprint::Footprint;
use super::message::{CREDENTIALS, Request, ids_in, is_id_in_path, parse_reply, words};
use super::statement::Statement;
use super::tap::{Exchange, Step};
use crate::reply::Reply;

/// The most reads that judge one scenario, and the most of one route.
const READS_MAX: usize = 10;
const READS_PER_ROUTE: usize = 2;

/// One request of the tests, with what it has caused.
pub(super) struct Call {
    /// The number of exchanges before it. Those that cannot be sent again are no calls, but count here.
    pub position: usize,
    pub bytes: Vec<u8>,
    pub request: Request,
    pub reply: Reply,
    pub steps: Vec<Step>,
    /// The method and the path, with `*` for each id.
    pub route: String,
    /// The ids in the request, and the further ones in the reply.
    pub named: BTreeSet<String>,
    pub returned: BTreeSet<String>,
    pub footprint: Footprint,
}

impl Call {
    /// Creates one whose other fields [`Recording::new`] fills in.
    pub fn new(position: usize, bytes: Vec<u8>, request: Request, reply: Reply, steps: Vec<Step>) -> Self {
        let (route, named, returned, footprint) = Default::default();
        Self { position, bytes, request, reply, steps, route, named, returned, footprint }
    }

    /// Returns `None` unless the exchange is complete, and can be repeated.
    pub fn parse(position: usize, exchange: Exchange, addresses: &Addresses) -> Option<Self> {
        let (host, port) = exchange.ends.server;
        let request = Request::parse(SocketAddr::new(addresses.of(host, exchange.is_v6), port), &exchange.request)?;
        Some(Self::new(position, exchange.request, request, parse_reply(&exchange.reply)?, exchange.steps))
    }

    /// Whether it has talked to a store. Otherwise its data may be in files.
    pub fn has_store(&self) -> bool {
        self.steps.iter().flat_map(|step| &step.statements).any(|statement| !matches!(statement, Statement::Http(_)))
    }

    /// Whether it is meant to change something. A search or a query of GraphQL is a POST, but only reads.
    pub fn is_write(&self) -> bool {
        !self.request.is_safe() && (self.footprint.may_write() || !self.has_succeeded())
    }

    pub fn has_succeeded(&self) -> bool {
        self.reply.status.as_u16() < 400
    }

    /// Whether they name the same object, or write the same row, as the orders of two customers do with one stock.
    pub fn is_related_to(&self, other: &Self) -> bool {
        if !self.footprint.rows.is_disjoint(&other.footprint.rows) {
            return true;
        }
        let is_in_other = |id| other.named.contains(id) || other.returned.contains(id);
        self.named.iter().any(is_in_other) || other.named.iter().any(|id| self.returned.contains(id))
    }
}

#[derive(Default)]
pub(super) struct Recording {
    pub calls: Vec<Call>,
    /// What all calls of a route touch. One of them may find all that it needs in a cache.
    footprints: BTreeMap<String, Footprint>,
}

impl Recording {
    pub fn new(calls: Vec<Call>) -> Self {
        let mut recording = Self::default();
        let mut values = BTreeSet::new();
        for mut call in calls {
            (call.route, call.named) = route_and_ids(&call.request, &values);
            values.extend(call.request.fields().into_values());
            values.extend(names_in(&call.reply));
            call.returned = ids_in(&call.reply).values().flat_map(|id| ids_of(id)).collect();
            call.returned.retain(|id| !call.named.contains(id));
            call.footprint = footprint_of(&call);
            recording.footprints.entry(call.route.clone()).or_default().add(&call.footprint);
            recording.calls.push(call);
        }
        recording
    }

    /// Returns a name such as `POST /orders #2`.
    pub fn name_of(&self, index: usize) -> String {
        let route = &self.calls[index].route;
        format!("{route} #{}", self.calls[..=index].iter().filter(|call| call.route == *route).count())
    }

    /// Returns a call's route. If that does several things, such as an endpoint of GraphQL, the tables or keys follow
    /// that this call writes, and some other one does not.
    pub fn kind_of(&self, index: usize) -> String {
        let call = &self.calls[index];
        let others = self.calls.iter().filter(|it| it.route == call.route && it.is_write() && it.has_succeeded());
        let own =
            BTreeSet::from_iter(others.flat_map(|other| call.footprint.writes.difference(&other.footprint.writes)));
        let mut kind = call.route.clone();
        for name in own {
            kind += &format!("@{name}");
        }
        kind
    }

    /// Whether one call may write what the other's route touches.
    pub fn affects(&self, writer: usize, other: usize) -> bool {
        self.footprint_of_route(writer).affects(self.footprint_of_route(other))
    }

    pub fn footprint_of_route(&self, index: usize) -> &Footprint {
        &self.footprints[&self.calls[index].route]
    }

    /// Returns the values of the requests before one.
    pub fn values_before(&self, index: usize) -> BTreeSet<String> {
        let mut values = BTreeSet::new();
        for call in &self.calls[..index] {
            values.extend(call.request.fields().into_values().chain(call.named.iter().cloned()));
            values.extend(call.returned.iter().cloned());
        }
        values
    }

    /// Returns the words of the messages before one. They are the same in all runs that are cut off there.
    pub fn words_before(&self, index: usize) -> BTreeSet<String> {
        let mut known = BTreeSet::new();
        for call in &self.calls[..index] {
            known.extend(words(&String::from_utf8_lossy(&call.bytes)).map(String::from));
            known.extend(words(&call.reply.text).map(String::from));
        }
        known
    }

    /// Returns the ids that occur before a call.
    pub fn ids_before(&self, index: usize) -> BTreeSet<&String> {
        self.calls[..index].iter().flat_map(|call| call.named.iter().chain(&call.returned)).collect()
    }

    /// Returns the reads that may show the effect of two calls, if the tests are cut off before the call `start`.
    pub fn reads_after(&self, start: usize, subjects: [usize; 2]) -> Vec<usize> {
        let mut known = self.ids_before(start);
        for subject in subjects {
            known.extend(self.calls[subject].named.iter().chain(&self.calls[subject].returned));
        }
        let mut candidates = Vec::new();
        for (index, call) in self.calls.iter().enumerate() {
            let is_affected = subjects.iter().any(|subject| self.affects(*subject, index));
            if !call.is_write() && is_affected && call.named.iter().all(|id| known.contains(id)) {
                let is_related = subjects.iter().any(|subject| call.is_related_to(&self.calls[*subject]));
                candidates.push((!is_related && !call.named.is_empty(), index.abs_diff(start), index));
            }
        }
        candidates.sort_unstable();

        let mut reads: Vec<usize> = Vec::new();
        for (.., index) in candidates {
            let call = &self.calls[index];
            let of_route =
                Vec::from_iter(reads.iter().map(|read| &self.calls[*read]).filter(|it| it.route == call.route));
            let is_new = of_route.iter().all(|other| other.request != call.request);
            if is_new && of_route.len() < READS_PER_ROUTE && reads.len() < READS_MAX {
                reads.push(index);
            }
        }
        reads
    }

    /// Returns a later request with the credentials of the call `start`, if its own come from a login after that.
    pub fn request_at(&self, start: usize, index: usize) -> Request {
        let mut request = self.calls[index].request.clone();
        for (name, value) in request.headers.iter_mut().filter(|(name, _)| CREDENTIALS.contains(&name.as_str())) {
            let is_valid = self.calls[..=start].iter().any(|call| call.request.header(name) == Some(value));
            if !is_valid && let Some(valid) = self.calls[start].request.header(name) {
                *value = valid.into();
            }
        }
        request
    }
}

/// Returns the route of a request, and the ids in it. A part of its path is also an id if it is among earlier `values`.
fn route_and_ids(request: &Request, values: &BTreeSet<String>) -> (String, BTreeSet<String>) {
    let mut route = format!("{} ", request.method);
    let mut ids = BTreeSet::new();
    for (index, part) in request.path().split('/').skip(1).enumerate() {
        if is_id_in_path(part) || index > 0 && values.contains(part) {
            ids.extend(ids_of(part));
            route += "/*";
        } else {
            route += &format!("/{part}");
        }
    }
    for (name, value) in request.fields() {
        if is_id_field(&name) {
            ids.extend(ids_of(&value));
        } else {
            ids.extend(words(&value).filter(|word| is_token(word)).map(String::from));
        }
    }
    (route, ids)
}

/// Returns the names that a reply gives its object. Unlike most ids, they may consist of letters alone.
fn names_in(reply: &Reply) -> Vec<String> {
    let Some(document) = &reply.document else { return Vec::new() };
    ["id", "code", "slug"].iter().filter_map(|field| document[field].as_str()).map(String::from).collect()
}

/// Returns the tokens in an id such as `order-5be04d12.json`, or else its first word.
fn ids_of(id: &str) -> Vec<String> {
    let tokens = Vec::from_iter(words(id).filter(|word| is_token(word)).map(String::from));
    if tokens.is_empty() { words(id).take(1).map(String::from).collect() } else { tokens }
}

fn footprint_of(call: &Call) -> Footprint {
    let mut footprint = Footprint { is_unknown: !call.has_store(), ..Footprint::default() };
    // The request that a proxy passes on is the call itself.
    let own_line = format!("{} {}", call.request.method, call.request.target);
    for step in &call.steps {
        if !matches!(&step.statements[..], [Statement::Http(line)] if *line == own_line) {
            footprint.add(&Footprint::of(&step.statements));
        }
    }
    footprint
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(line: &str, answer: &str) -> Call {
        let bytes = format!("{line} HTTP/1.1\r\n\r\n").into_bytes();
        let request = Request::parse(([10, 0, 0, 1], 80).into(), &bytes).unwrap();
        let reply = parse_reply(format!("HTTP/1.1 200 OK\r\n\r\n{answer}").as_bytes()).unwrap();
        Call::new(0, bytes, request, reply, Vec::new())
    }

    #[test]
    fn a_name_of_letters_is_no_part_of_a_route_once_a_reply_has_given_it() {
        let order = call("POST /orders", r#"{"code": "XKQZD", "status": "paid"}"#);
        let recording = Recording::new(vec![order, call("POST /orders/XKQZD/paid", "")]);
        assert_eq!(recording.calls[1].route, "POST /orders/*/paid");
    }
}
