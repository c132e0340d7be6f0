//! Generates each workload's operations, encodes their requests and decodes the replies.

use std::collections::BTreeMap;

use rumormill_check::jepsen::Datum;
use rumormill_core::Rng;
use serde_json::{Value, json};

use super::{Options, Workload};

/// The chance that a call is a read.
const READ_CHANCE: f64 = 0.5;

/// The chance that a step of a transaction is a read.
const READ_STEP_CHANCE: f64 = 0.5;

/// A `lin-kv` key is replaced once this many client processes or operations have used it, which bounds the
/// linearizability checker's search.
const PROCESSES_PER_KEY: usize = 20;
const OPERATIONS_PER_KEY: u32 = 1_000;

/// An operation: its function and its argument.
pub(super) type Call = (&'static str, Datum);

pub(super) struct Generator<'a> {
    options: &'a Options,
    rng: Rng,
    /// The counter from which unique elements and keys are allocated.
    next: i64,
    /// The active keys with their write counts. For `lin-kv`, there is one key per group of workers.
    keys: Vec<(i64, u32)>,
    /// For `lin-kv`: the number of indeterminate operations per key.
    crashes: BTreeMap<i64, usize>,
    /// For `kafka`: the next offset to poll, by worker and assigned key.
    offsets: Vec<BTreeMap<Datum, i64>>,
}

impl<'a> Generator<'a> {
    pub(super) fn new(options: &'a Options) -> Self {
        let count = match options.workload {
            Workload::LinKv => options.concurrency.div_ceil(2 * options.nodes.len()) as i64,
            Workload::ListAppend | Workload::RwRegister | Workload::Kafka => options.key_count.unwrap_or(10).into(),
            _ => 0,
        };
        Self {
            options,
            rng: Rng::new(options.seed),
            next: count,
            keys: (0..count).map(|key| (key, 0)).collect(),
            crashes: BTreeMap::new(),
            offsets: vec![BTreeMap::new(); options.workers()],
        }
    }

    /// Draws an operation that depends only on its id and on `rng`, so that shrinking can remove any other.
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    pub(super) fn draw_alone(options: &Options, rng: &mut Rng, id: u64) -> Call {
        let period = 2 * u64::from(options.max_writes_per_key);
        let options = Options { seed: rng.next_u64(), max_writes_per_key: u32::MAX, ..options.clone() };
        let mut generator = Generator::new(&options);
        let worker = rng.below(options.workers() as u64) as usize;
        let count = generator.keys.len() as i64;
        let written = (id as u32).wrapping_mul(options.max_txn_length);
        generator.next = id as i64;
        for (key, writes) in &mut generator.keys {
            (*key, *writes) = match options.workload {
                Workload::LinKv => (id as i64 / 100, 0),
                Workload::Kafka => (*key, written),
                _ => (*key + count * (id / period) as i64, written),
            };
        }
        for _ in 0..rng.below(8).min(3) {
            let key = i64::from(rng.next_u64().trailing_zeros()).checked_rem(count);
            generator.offsets[worker].extend(key.map(|key| (name(key), rng.below(3) as i64)));
        }
        generator.draw(worker)
    }

    fn below(&mut self, bound: u64) -> i64 {
        self.rng.below(bound) as i64
    }

    fn unique(&mut self) -> i64 {
        self.next += 1;
        self.next - 1
    }

    /// Samples an index into `keys` from a geometric distribution: each index is twice as likely as the next.
    fn slot(&mut self) -> usize {
        self.rng.next_u64().trailing_zeros() as usize % self.keys.len()
    }

    /// Picks a key and a fresh value to write to it.
    fn write(&mut self) -> (i64, i64) {
        let slot = self.slot();
        if self.keys[slot].1 == self.options.max_writes_per_key {
            self.keys[slot] = (self.unique(), 0);
        }
        self.keys[slot].1 += 1;
        (self.keys[slot].0, self.keys[slot].1.into())
    }

    pub(super) fn draw(&mut self, worker: usize) -> Call {
        let is_read = self.rng.chance(READ_CHANCE);
        let workload = self.options.workload;
        match workload {
            Workload::Echo => ("echo", Datum::Text(format!("Please echo {}", self.below(128)).into())),
            Workload::UniqueIds => ("generate", Datum::Nil),
            Workload::LinKv => self.access(worker),
            Workload::ListAppend | Workload::RwRegister => {
                let write = if self.options.workload == Workload::ListAppend { "append" } else { "w" };
                let steps = (0..=self.below(self.options.max_txn_length.into())).map(|_| {
                    let slot = self.slot();
                    let (f, (key, value)) = if self.rng.chance(READ_STEP_CHANCE) {
                        ("r", (self.keys[slot].0, 0))
                    } else {
                        (write, self.write())
                    };
                    Datum::list([f.into(), key.into(), if f == write { value.into() } else { Datum::Nil }])
                });
                ("txn", Datum::list(steps))
            }
            Workload::Kafka if self.offsets[worker].is_empty() || self.below(64) == 0 => {
                let slots: Vec<usize> = (0..=self.below(4)).map(|_| self.slot()).collect();
                let keys: BTreeMap<_, _> = slots.into_iter().map(|slot| (name(self.keys[slot].0), ())).collect();
                ("assign", Datum::list(keys.into_keys()))
            }
            Workload::Kafka if is_read => self.poll(worker),
            Workload::Kafka => {
                let (key, message) = self.write();
                ("send", Datum::list([name(key), message.into()]))
            }
            _ if is_read => ("read", Datum::Nil),
            Workload::Broadcast => ("broadcast", self.unique().into()),
            Workload::GSet => ("add", self.unique().into()),
            Workload::GCounter => ("add", self.below(5).into()),
            Workload::PnCounter => ("add", (self.below(10) - 5).into()),
        }
    }

    /// Generates a `lin-kv` operation. Each group of `2 * nodes` workers shares one key. In a group of full size, half
    /// of the workers only read.
    fn access(&mut self, worker: usize) -> Call {
        let size = 2 * self.options.nodes.len();
        let group = worker / size;
        let rank = worker % size;
        let (key, count) = self.keys[group];
        if count == OPERATIONS_PER_KEY
            || self.crashes.get(&key).is_some_and(|crashes| size + crashes > PROCESSES_PER_KEY)
        {
            self.keys[group] = (self.unique(), 0);
        }
        self.keys[group].1 += 1;
        let is_whole = (group + 1) * size <= self.options.concurrency;
        let (f, value) = match self.below(3) {
            _ if if is_whole { rank < size / 2 } else { self.rng.chance(READ_CHANCE) } => ("read", Datum::Nil),
            0 => ("write", self.below(5).into()),
            _ => ("cas", Datum::list([self.below(5), self.below(5)])),
        };
        (f, Datum::list([self.keys[group].0.into(), value]))
    }

    fn poll(&self, worker: usize) -> Call {
        ("poll", Datum::map(self.offsets[worker].iter().map(|(key, &offset)| (key.clone(), offset.into()))))
    }

    /// Returns a worker's final read. For `kafka`, this polls every key, from offset 0 if `is_first`.
    pub(super) fn last(&mut self, worker: usize, is_first: bool) -> Call {
        if self.options.workload != Workload::Kafka {
            return ("read", Datum::Nil);
        }
        if is_first {
            self.offsets[worker] = (0..self.next).map(|key| (name(key), 0)).collect();
        }
        self.poll(worker)
    }

    /// Updates a worker's `kafka` offsets after a successful `assign` or `poll`.
    pub(super) fn succeeded(&mut self, worker: usize, (f, argument): &Call, result: &Datum) {
        let offsets = &mut self.offsets[worker];
        if *f == "assign" {
            let keys = argument.items().unwrap_or_default().iter();
            *offsets = keys.map(|key| (key.clone(), offsets.get(key).copied().unwrap_or(0))).collect();
        } else if *f == "poll" {
            for (key, last) in last_offsets(result) {
                offsets.entry(key.clone()).and_modify(|next| *next = last.saturating_add(1).max(*next));
            }
        }
    }

    /// Records that a worker's process has crashed.
    pub(super) fn crashed(&mut self, worker: usize, argument: &Datum) {
        self.offsets[worker].clear();
        if let Some(key) = argument.pair().and_then(|(key, _)| key.int()) {
            *self.crashes.entry(key).or_default() += 1;
        }
    }
}

fn name(key: i64) -> Datum {
    Datum::Text(key.to_string().into())
}

/// Returns the highest offset per key in a poll result.
fn last_offsets(result: &Datum) -> impl Iterator<Item = (&Datum, i64)> {
    result.entries().unwrap_or_default().iter().filter_map(|(key, messages)| {
        Some((key, messages.items()?.iter().filter_map(|message| message.pair()?.0.int()).max()?))
    })
}

/// Returns the offsets from which to poll after a poll from `offsets` has had this result.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(super) fn offsets_after(offsets: &Datum, result: &Datum) -> Datum {
    let next: BTreeMap<_, _> = last_offsets(result).map(|(key, last)| (key, last.saturating_add(1).into())).collect();
    let entries = offsets.entries().unwrap_or_default().iter();
    Datum::map(entries.map(|(key, offset)| (key.clone(), next.get(key).unwrap_or(offset).clone())))
}

/// Returns the body of an operation's request, without `msg_id`.
pub(super) fn request(workload: Workload, (f, argument): &Call) -> Value {
    let (key, value) = argument.pair().unwrap_or((&Datum::Nil, &Datum::Nil));
    let mut body = match (workload, *f) {
        (_, "echo") => json!({ "echo": argument }),
        (_, "broadcast") => json!({ "message": argument }),
        (Workload::GSet, "add") => json!({ "element": argument }),
        (_, "add") => json!({ "delta": argument }),
        (Workload::LinKv, "read") => json!({ "key": key }),
        (_, "write") => json!({ "key": key, "value": value }),
        (_, "cas") => {
            json!({ "key": key, "from": value.pair().map(|(from,_)| from), "to": value.pair().map(|(_,to)| to) })
        }
        (_, "txn") => json!({ "txn": argument }),
        (_, "send") => json!({ "key": key, "msg": value }),
        (_, "poll") => json!({ "offsets": argument }),
        (_, "assign") => return json!({ "type": "list_committed_offsets", "keys": argument }),
        _ => json!({}),
    };
    body["type"] = (*f).into();
    body
}

/// Returns the follow-up request, if any, that must succeed before the operation completes.
pub(super) fn follow_up(f: &str, result: &Datum) -> Option<Value> {
    let offsets = Datum::map(last_offsets(result).map(|(key, last)| (key.clone(), last.into())));
    (f == "poll" && offsets != Datum::Map([].into())).then(|| json!({ "type": "commit_offsets", "offsets": offsets }))
}

/// Returns the fields of a reply that Maelstrom's schema for its type does not allow.
pub(super) fn unknown_fields(workload: Workload, body: &Datum) -> impl Iterator<Item = &str> {
    let own = match body.get("type").and_then(Datum::text).unwrap_or_default() {
        "echo_ok" => Some("echo"),
        "generate_ok" => Some("id"),
        "read_ok" if workload == Workload::Broadcast => Some("messages"),
        "read_ok" => Some("value"),
        "txn_ok" => Some("txn"),
        "send_ok" => Some("offset"),
        "poll_ok" => Some("msgs"),
        "list_committed_offsets_ok" => Some("offsets"),
        "topology_ok" | "broadcast_ok" | "add_ok" | "write_ok" | "cas_ok" | "commit_offsets_ok" => Some("type"),
        // `error` and `init_ok` have no schema.
        _ => None,
    };
    let names = body.entries().unwrap_or_default().iter().filter_map(|(name, _)| name.text());
    names.filter(move |name| own.is_some_and(|own| ![own, "type", "in_reply_to", "msg_id"].contains(name)))
}

/// Extracts the result from a successful reply. If the reply is malformed, describes the expected format.
pub(super) fn result(workload: Workload, f: &str, argument: &Datum, body: &Datum) -> Result<Datum, String> {
    let field = |name: &str, what: &str, fits: &dyn Fn(&Datum) -> bool| {
        body.get(name).filter(|value| fits(value)).cloned().ok_or_else(|| format!("{what} in the field {name}"))
    };
    let any = |name| field(name, "a value", &|_| true);
    let integer = |name| field(name, "an integer", &|value| value.int().is_some());
    let list = |name| field(name, "a list", &|value| value.items().is_some());
    let with_key = |value| Datum::list([argument.pair().map(|(key, _)| key.clone()).unwrap_or_default(), value]);
    match (workload, f) {
        (_, "echo") => any("echo"),
        (_, "generate") => any("id"),
        (Workload::Broadcast, "read") => list("messages"),
        (Workload::GSet, "read") => list("value"),
        (Workload::LinKv, "read") => any("value").map(with_key),
        (_, "read") => integer("value"),
        (_, "txn") => field("txn", "the request's steps with their reads filled in", &|txn| {
            let asked = argument.items().unwrap_or_default();
            let given = txn.items().unwrap_or_default();
            let fills = |(asked, given): (&Datum, &Datum)| match (asked.items(), given.items()) {
                (Some([f, key, Datum::Nil]), Some([same_f, same_key, value])) => {
                    (f, key) == (same_f, same_key) && (workload == Workload::RwRegister || value.items().is_some())
                }
                _ => asked == given,
            };
            asked.len() == given.len() && asked.iter().zip(given).all(fills)
        }),
        (_, "send") => integer("offset"),
        (_, "poll") => field("msgs", "a map from keys to lists of [offset, message]", &|all| {
            let is_message = |message: &Datum| message.pair().is_some_and(|(offset, _)| offset.int().is_some());
            let are_messages =
                |(_, list): &(Datum, Datum)| list.items().is_some_and(|list| list.iter().all(is_message));
            all.entries().is_some_and(|entries| entries.iter().all(are_messages))
        }),
        (_, "assign") => field("offsets", "a map from keys to offsets", &|all| {
            *all == Datum::Nil || all.entries().is_some_and(|all| all.iter().all(|(_, offset)| offset.int().is_some()))
        }),
        _ => Ok(argument.clone()),
    }
}
