//! The services that nodes can use: `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso`.

use std::collections::{BTreeMap, VecDeque};

use rumormill_check::jepsen::Datum;
use rumormill_core::Rng;
use serde_json::{Value, json};

pub(super) const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// The number of recent `seq-kv` states that a stale read may observe.
const STATES: u64 = 32;

#[derive(Default)]
pub(super) struct Services {
    linearizable: BTreeMap<Datum, Datum>,
    sequential: Sequential,
    replicas: [Replica; 2],
    timestamp: u64,
}

#[derive(Default)]
struct Sequential {
    /// The version number of the store's newest state.
    latest: u64,
    /// The recent values of each key, each with the version at which it was written.
    versions: BTreeMap<Datum, VecDeque<(u64, Datum)>>,
    /// The latest version that each node has observed.
    seen: BTreeMap<u32, u64>,
}

/// A replica of `lww-kv`.
#[derive(Default)]
struct Replica {
    clock: u64,
    values: BTreeMap<Datum, (u64, Datum)>,
    /// The keys written here that the other replica has not merged yet.
    changed: Vec<Datum>,
}

impl Services {
    /// Returns the reply's body, without `in_reply_to`, or `None` for an unknown request type.
    pub(super) fn handle(&mut self, service: &str, node: u32, body: &Datum, rng: &mut Rng) -> Option<Value> {
        let key = body.get("key").unwrap_or(&Datum::Nil);
        match service {
            "lin-tso" => (body.get("type")?.text()? == "ts").then(|| {
                self.timestamp += 1;
                json!({ "type": "ts_ok", "ts": self.timestamp - 1 })
            }),
            "lin-kv" => {
                let (reply, written) = execute(body, self.linearizable.get(key), true)?;
                self.linearizable.extend(written.map(|value| (key.clone(), value)));
                Some(reply)
            }
            "seq-kv" => self.sequential.handle(node, key, body, rng),
            _ => {
                let [first, second] = &mut self.replicas;
                match rng.below(4) {
                    0 => first.merge(second),
                    1 => second.merge(first),
                    _ => {}
                }
                let replica = &mut self.replicas[rng.below(2) as usize];
                let (reply, written) = execute(body, replica.values.get(key).map(|(_, value)| value), false)?;
                if let Some(value) = written {
                    replica.clock += 1;
                    replica.values.insert(key.clone(), (replica.clock, value));
                    replica.changed.push(key.clone());
                }
                Some(reply)
            }
        }
    }
}

impl Sequential {
    fn handle(&mut self, node: u32, key: &Datum, body: &Datum, rng: &mut Rng) -> Option<Value> {
        let seen = self.seen.entry(node).or_default();
        let oldest = self.latest.saturating_sub(STATES - 1).max(*seen);
        *seen = oldest + rng.below(self.latest - oldest + 1);
        let versions = self.versions.entry(key.clone()).or_default();
        let at = |state| versions.iter().rev().find(|(written, _)| *written <= state).map(|(_, value)| value);
        // Only no-op requests may run on a stale state: reads, failed CAS operations and same-value writes.
        let (reply, written) = execute(body, at(*seen), true)?;
        if written.is_none() || written.as_ref() == at(*seen) {
            return Some(reply);
        }
        let (reply, written) = execute(body, at(self.latest), true)?;
        self.latest += 1;
        if let Some(value) = written {
            versions.push_back((self.latest, value));
            versions.drain(..versions.len().saturating_sub(STATES as usize));
        }
        *seen = self.latest;
        Some(reply)
    }
}

impl Replica {
    fn merge(&mut self, other: &mut Self) {
        self.clock = self.clock.max(other.clock);
        for key in other.changed.drain(..) {
            let theirs = &other.values[&key];
            let ours = self.values.entry(key).or_default();
            if theirs > ours {
                ours.clone_from(theirs);
            }
        }
    }
}

/// Executes a request on the value of its key. Returns the reply, and the new value if there is one.
fn execute(body: &Datum, value: Option<&Datum>, may_create: bool) -> Option<(Value, Option<Datum>)> {
    let field = |name| body.get(name).unwrap_or(&Datum::Nil);
    let error = |code: u32, text: String| (json!({ "type": "error", "code": code, "text": text }), None);
    let creates = may_create && !matches!(field("create_if_not_exists"), Datum::Nil | Datum::Bool(false));
    Some(match (field("type").text()?, value) {
        ("read", Some(value)) => (json!({ "type": "read_ok", "value": value }), None),
        ("write", _) => (json!({ "type": "write_ok" }), Some(field("value").clone())),
        ("cas", Some(value)) if value != field("from") => {
            error(22, format!("expected {}, but the value is {}", field("from").brief(), value.brief()))
        }
        ("cas", _) if value.is_some() || creates => (json!({ "type": "cas_ok" }), Some(field("to").clone())),
        ("read" | "cas", _) => error(20, "the key does not exist".into()),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(services: &mut Services, service: &str, node: u32, body: Value, seed: u64) -> Value {
        services.handle(service, node, &serde_json::from_value(body).unwrap(), &mut Rng::new(seed)).unwrap_or_default()
    }

    #[test]
    fn lin_kv_and_lin_tso_are_atomic() {
        let services = &mut Services::default();
        let cas =
            |from, creates| json!({"type": "cas", "key": [1], "from": from, "to": 2, "create_if_not_exists": creates});
        assert_eq!(ask(services, "lin-kv", 1, cas(1, false), 0)["code"], 20);
        assert_eq!(ask(services, "lin-kv", 1, cas(1, true), 0)["type"], "cas_ok");
        assert_eq!(ask(services, "lin-kv", 2, cas(1, true), 0)["code"], 22);
        assert_eq!(ask(services, "lin-kv", 2, json!({"type": "read", "key": [1]}), 0)["value"], 2);
        let value = json!({"a": [1.5, u64::MAX, null, "é"]});
        ask(services, "lin-kv", 1, json!({"type": "write", "key": 0.5, "value": value}), 0);
        assert_eq!(ask(services, "lin-kv", 2, json!({"type": "read", "key": 0.5}), 0)["value"], value);
        assert_eq!(ask(services, "lin-kv", 2, json!({"type": "ts"}), 0), Value::Null);
        assert_eq!([1, 2].map(|node| ask(services, "lin-tso", node, json!({"type": "ts"}), 0)["ts"].clone()), [0, 1]);
    }

    #[test]
    fn seq_kv_applies_mutations_to_the_latest_state() {
        let is_ever_stale = |update: Value| {
            (0..50).any(|seed| {
                let services = &mut Services::default();
                for value in 1..=3 {
                    ask(services, "seq-kv", 1, json!({"type": "write", "key": "k", "value": value}), 0);
                }
                let is_done = ask(services, "seq-kv", 2, update.clone(), seed)["type"] != "error";
                // The update ran on a stale state if it succeeded but left the last written value, 3, in place.
                is_done && services.sequential.versions[&"k".into()].back().unwrap().1 == Datum::Int(3)
            })
        };
        assert!(is_ever_stale(json!({"type": "cas", "key": "k", "from": 1, "to": 1})));
        assert!(is_ever_stale(json!({"type": "write", "key": "k", "value": 1})));
        assert!(!is_ever_stale(json!({"type": "cas", "key": "k", "from": 1, "to": 2})));
        assert!(!is_ever_stale(json!({"type": "write", "key": "k", "value": 4})));
    }

    #[test]
    fn reads_are_monotonic_in_seq_kv_but_not_in_lww_kv() {
        for (service, regresses) in [("seq-kv", false), ("lww-kv", true)] {
            let services = &mut Services::default();
            let mut read_after_write = |value: u64| {
                ask(services, service, 1, json!({"type": "write", "key": "k", "value": value}), value);
                let read = json!({"type": "read", "key": "k"});
                [!value, value << 32].map(|seed| ask(services, service, 2, read.clone(), seed)["value"].as_u64())
            };
            let reads: Vec<_> = (1..200).flat_map(&mut read_after_write).collect();
            assert!(
                reads.iter().step_by(2).zip(1..).any(|(read, written)| *read < Some(written)),
                "{service} is never stale"
            );
            assert!(reads.last() > Some(&Some(150)), "{service} does not converge");
            assert_eq!(!reads.is_sorted(), regresses, "{service}");
        }
    }
}
