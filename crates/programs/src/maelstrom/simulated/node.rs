//! The harness of one node: its `init`, its clients and its calls of the services.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write};
use std::sync::{Arc, PoisonError};

use rumormill_check::jepsen::{Datum, Outcome};
use rumormill_core::view::INVOKED;
use rumormill_core::{Context, Duration};
use rumormill_supervisor::texts::excerpt;
use rumormill_supervisor::{Next, Role, RoleTimer, STANDARD_OUTPUT, Supervised, Timer};
use serde_json::{Value, json};

use super::Cluster;
use crate::maelstrom::clients::interpret;
use crate::maelstrom::network::{kind_of, parse_line};
use crate::maelstrom::workloads::{self, Call};
use crate::maelstrom::{Workload, services};

type Cx<'a> = Context<'a, Supervised>;

/// Timeouts count ticks, each of which sets the next, so that a pause of the node does not use them up.
const TICK: Duration = Duration::from_millis(500);
const SETUP_TICKS: u32 = 20;
const CALL_TICKS: u32 = 10;

/// The least and the most time that a service takes.
const SERVICE_LATENCY: (Duration, Duration) = (Duration::from_micros(200), Duration::from_millis(5));

/// The ids of the final reads start here, above those of the simulator's calls.
pub(super) const FINAL_IDS: u64 = 1_000_000;

/// How often a final read may fail.
pub(super) const FINAL_FAILURES_MAX: usize = 3;

/// The maximum number of final polls of a `kafka` node, which may return few messages at a time.
const FINAL_POLLS_MAX: usize = 1_000;

pub(super) struct Node {
    cluster: Arc<Cluster>,
    number: u32,
    /// The type of the setup request that awaits its reply, and the ticks for which it has.
    setup: Option<(&'static str, u32)>,
    /// The lines for the node, and those that wait for the end of its setup.
    input: String,
    held: String,
    /// The operations in flight by their ids. That of operation 7 is the client `c8`, and `c0` does the setup.
    pending: BTreeMap<u64, Pending>,
    is_ticking: bool,
    /// The number of final reads that have completed, and of those that have failed.
    final_reads: usize,
    failed_final_reads: usize,
}

struct Pending {
    call: Call,
    /// The type of the request in flight.
    request: String,
    /// The operation's result, held until its follow-up request completes.
    result: Option<Datum>,
    ticks: u32,
}

/// A timer of the harness.
#[derive(Clone)]
enum NodeTimer {
    Tick,
    FinalRead,
    /// A request reaches a service.
    Service(&'static str, String),
}

impl RoleTimer for NodeTimer {}

impl Debug for NodeTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tick => ().fmt(f),
            Self::FinalRead => f.write_str("final read"),
            Self::Service(name, body) => write!(f, "{name} gets {}", excerpt(body)),
        }
    }
}

/// A client sends its request, and a follow-up once it has the result.
fn message_id(result: Option<&Datum>) -> i64 {
    if result.is_none() { 1 } else { 2 }
}

impl Role for Node {
    fn has_own_target(&self) -> bool {
        true
    }

    fn outlives_stop(&self) -> bool {
        false
    }

    fn on_boot(&mut self, _: &mut Supervised, cx: &mut Cx<'_>) {
        let nodes = &self.cluster.options.nodes;
        let init = json!({ "msg_id": 1, "node_id": nodes[self.number as usize - 1], "node_ids": nodes });
        self.set_up(cx, "init", init);
        if self.cluster.options.workload.final_function().is_none() {
            return cx.done();
        }
        let now = Duration::from_nanos(cx.monotonic().as_nanos());
        cx.set_timer(self.cluster.final_reads_at.saturating_sub(now), Timer::Node(Arc::new(NodeTimer::FinalRead)));
    }

    fn take_input(&mut self) -> String {
        std::mem::take(&mut self.input)
    }

    fn on_call(&mut self, _: &mut Supervised, cx: &mut Cx<'_>, id: u64, call: &Value) -> Option<Next> {
        self.call(cx, id, call.clone());
        Some(Next::Resume)
    }

    fn on_timer(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, timer: &Timer) -> Option<Next> {
        let Timer::Node(timer) = timer else { return None };
        let timer: &NodeTimer = <dyn Any>::downcast_ref(&**timer)?;
        let Err(why) = self.fire(cx, timer.clone()) else { return Some(Next::Resume) };
        host.fail(cx.config, &why);
        Some(Next::Rest)
    }

    fn on_message(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, line: &str) {
        if let Err(why) = self.forward(host, cx, line, true) {
            host.fail(cx.config, &format!("got a reply that {why}: {}", excerpt(line)));
        }
    }

    fn takes_line(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        if stream != STANDARD_OUTPUT {
            return false;
        }
        if let Err(why) = self.forward(host, cx, line, false) {
            host.fail(cx.config, &format!("printed a line that {why}: {}", excerpt(line)));
        }
        true
    }

    fn judge_absence(&mut self, host: &Supervised, cx: &Cx<'_>) -> Result<(), &'static str> {
        if host.may_die(cx.config) { Ok(()) } else { Err("ended") }
    }
}

impl Node {
    /// Returns the harness of the node with this number, before its start.
    pub fn new(cluster: Arc<Cluster>, number: u32) -> Self {
        Self {
            cluster,
            number,
            setup: None,
            input: String::new(),
            held: String::new(),
            pending: BTreeMap::new(),
            is_ticking: false,
            final_reads: 0,
            failed_final_reads: 0,
        }
    }

    /// [Routes](Node::route) a line, and sends it on if it is for another node.
    fn forward(&mut self, host: &Supervised, cx: &mut Cx<'_>, line: &str, has_arrived: bool) -> Result<(), String> {
        if let Some(to) = self.route(cx, line, has_arrived)? {
            let (.., body) = parse_line(line.as_bytes())?;
            cx.send_to(to, host.message(kind_of(body), line.into()));
        }
        Ok(())
    }

    /// Queues a message. Many nodes fail if one comes before they have handled `init`.
    fn deliver(&mut self, cx: &Cx<'_>, source: &str, body: impl fmt::Display) {
        let is_held = self.setup.is_some() && source != "c0" && !services::NAMES.contains(&source);
        let [source, name] = [source, &self.cluster.options.nodes[self.number as usize - 1]].map(|name| json!(name));
        let line = format_args!(r#"{{"id":{},"src":{source},"dest":{name},"body":{body}}}"#, cx.config.next_id());
        _ = writeln!(if is_held { &mut self.held } else { &mut self.input }, "{line}");
    }

    fn set_up(&mut self, cx: &mut Cx<'_>, kind: &'static str, mut body: Value) {
        self.setup = Some((kind, 0));
        body["type"] = kind.into();
        self.deliver(cx, "c0", body);
        self.keep_ticking(cx);
    }

    fn keep_ticking(&mut self, cx: &mut Cx<'_>) {
        if !std::mem::replace(&mut self.is_ticking, true) {
            cx.set_timer(TICK, Timer::Node(Arc::new(NodeTimer::Tick)));
        }
    }

    /// Sends a client's call such as `{"f":"echo","value":"a"}`.
    fn call(&mut self, cx: &mut Cx<'_>, id: u64, mut call: Value) {
        let workload = self.cluster.options.workload;
        let Some(&f) = workload.functions().iter().find(|f| call["f"] == **f) else {
            return cx.note(format_args!("{} has no such operation", workload.name()));
        };
        let call = (f, serde_json::from_value(call["value"].take()).unwrap_or_default());
        self.request(cx, id, workloads::request(workload, &call), call, None);
    }

    fn request(&mut self, cx: &mut Cx<'_>, id: u64, mut body: Value, call: Call, result: Option<Datum>) {
        body["msg_id"] = message_id(result.as_ref()).into();
        let request = body["type"].as_str().unwrap_or_default().into();
        self.cluster.owners.lock().unwrap_or_else(PoisonError::into_inner).insert(id, self.number);
        self.pending.insert(id, Pending { call, request, result, ticks: 0 });
        self.deliver(cx, &format!("c{}", id + 1), body);
        self.keep_ticking(cx);
    }

    /// Handles a line that this node has printed, or that has come from another. Returns the number of the peer to which
    /// it must be sent, if any. A node can forward a client's request under the client's name.
    fn route(&mut self, cx: &mut Cx<'_>, line: &str, has_arrived: bool) -> Result<Option<u32>, String> {
        let (source, to, body) = parse_line(line.as_bytes())?;
        let Cluster { options, owners, .. } = &*self.cluster;
        let node = |name: &str| options.nodes.iter().position(|known| known == name).map(|index| index as u32 + 1);
        let client = |name: &str| name.strip_prefix('c')?.parse::<u64>().ok();
        if node(&source).is_none() && client(&source).is_none() {
            return Err("has an unknown src".into());
        } else if let Some(number) = node(&to) {
            if !has_arrived {
                return Ok(Some(number));
            }
            self.deliver(cx, &source, body);
            return Ok(None);
        } else if let Some(service) = services::NAMES.into_iter().find(|name| *name == to) {
            let latency = cx.rng.between(SERVICE_LATENCY.0, SERVICE_LATENCY.1);
            cx.set_timer(latency, Timer::Node(Arc::new(NodeTimer::Service(service, body.into()))));
            return Ok(None);
        }
        let client = client(&to).ok_or("has an unknown dest")?;
        let owner = owners.lock().unwrap_or_else(PoisonError::into_inner).get(&client.wrapping_sub(1)).copied();
        if owner.is_some_and(|owner| owner != self.number) {
            return Ok(owner);
        }
        let body: Datum = serde_json::from_str(body).map_err(|error| format!("is unreadable ({error})"))?;
        let answered = body.get("in_reply_to").and_then(Datum::int).ok_or("has no integer in_reply_to")?;
        match client.checked_sub(1) {
            Some(id) => self.on_reply(cx, id, answered, &body),
            None => self.continue_setup(cx, answered, &body),
        }
        .map(|()| None)
    }

    fn continue_setup(&mut self, cx: &mut Cx<'_>, answered: i64, reply: &Datum) -> Result<(), String> {
        let Some((asked, _)) = self.setup else { return Ok(()) };
        let id = if asked == "init" { 1 } else { 2 };
        let options = &self.cluster.options;
        if answered < id {
            return Ok(());
        } else if answered != id || reply.get("type").and_then(Datum::text) != Some(&format!("{asked}_ok")) {
            return Err(format!("needs the type {asked}_ok and in_reply_to {id}"));
        } else if asked == "init" && options.workload == Workload::Broadcast {
            self.set_up(cx, "topology", json!({ "msg_id": 2, "topology": options.neighbors() }));
        } else {
            self.setup = None;
            self.input += &std::mem::take(&mut self.held);
        }
        Ok(())
    }

    fn on_reply(&mut self, cx: &mut Cx<'_>, id: u64, answered: i64, body: &Datum) -> Result<(), String> {
        let is_awaited = self.pending.get(&id).is_some_and(|pending| answered == message_id(pending.result.as_ref()));
        let Some(Pending { call, request, result, .. }) = is_awaited.then(|| self.pending.remove(&id)).flatten() else {
            return Ok(());
        };
        let is_first = result.is_none();
        let (outcome, result) = interpret(self.cluster.options.workload, &call, &request, result, body)?;
        match workloads::follow_up(call.0, &result).filter(|_| is_first) {
            Some(body) => self.request(cx, id, body, call, Some(result)),
            None => self.complete(cx, id, &call, outcome, &result),
        }
        Ok(())
    }

    fn complete(&mut self, cx: &mut Cx<'_>, id: u64, call: &Call, outcome: Outcome, result: &Datum) {
        let (name, value) = match outcome {
            Outcome::Ok => ("ok", result),
            // An indeterminate operation without side effects can safely be recorded as failed.
            Outcome::Info if !matches!(call.0, "read" | "assign") => ("info", &call.1),
            _ => ("fail", &call.1),
        };
        cx.complete(id, &json!({ "type": name, "value": value }).to_string());
        if id < FINAL_IDS {
            return;
        }
        self.final_reads += 1;
        if outcome != Outcome::Ok {
            self.failed_final_reads += 1;
        }
        let next = match outcome {
            Outcome::Ok if call.0 == "poll" => {
                Some(workloads::offsets_after(&call.1, result)).filter(|offsets| *offsets != call.1)
            }
            Outcome::Ok => None,
            _ => Some(call.1.clone()),
        };
        match next.filter(|_| self.final_reads < FINAL_POLLS_MAX && self.failed_final_reads < FINAL_FAILURES_MAX) {
            Some(argument) => self.read_finally(cx, (call.0, argument)),
            None => cx.done(),
        }
    }

    fn read_finally(&mut self, cx: &mut Cx<'_>, call: Call) {
        let id = FINAL_IDS + 1_000 * (self.final_reads as u64) + u64::from(self.number);
        cx.publish(INVOKED, id, format_args!("{}", json!({ "f": call.0, "value": call.1 })));
        self.request(cx, id, workloads::request(self.cluster.options.workload, &call), call, None);
    }

    /// Returns how the node has failed, if it has.
    fn fire(&mut self, cx: &mut Cx<'_>, timer: NodeTimer) -> Result<(), String> {
        match timer {
            NodeTimer::FinalRead => {
                self.read_finally(cx, workloads::Generator::new(&self.cluster.options).last(0, true))
            }
            NodeTimer::Service(name, body) => {
                let request: Datum = serde_json::from_str(&body).unwrap_or_default();
                let reply = self.cluster.services.lock().unwrap_or_else(PoisonError::into_inner).handle(
                    name,
                    self.number,
                    &request,
                    &mut cx.rng,
                );
                if let Some(mut reply) = reply {
                    reply["in_reply_to"] = json!(request.get("msg_id"));
                    cx.note(format_args!("{name} replies {}", excerpt(&reply.to_string())));
                    self.deliver(cx, name, reply);
                } else {
                    cx.note(format_args!("{name} does not answer requests of this type"));
                }
            }
            NodeTimer::Tick => return self.tick(cx),
        }
        Ok(())
    }

    fn tick(&mut self, cx: &mut Cx<'_>) -> Result<(), String> {
        self.is_ticking = false;
        if let Some((kind, ticks)) = &mut self.setup {
            *ticks += 1;
            if *ticks >= SETUP_TICKS {
                return Err(format!(
                    "did not answer {kind} with {kind}_ok within {:?}; does it flush its output?",
                    TICK * SETUP_TICKS
                ));
            }
        }
        self.pending.values_mut().for_each(|pending| pending.ticks += 1);
        for (id, late) in self.pending.extract_if(.., |_, pending| pending.ticks > CALL_TICKS).collect::<Vec<_>>() {
            self.complete(cx, id, &late.call, Outcome::Info, &Datum::Nil);
        }
        if self.setup.is_some() || !self.pending.is_empty() {
            self.keep_ticking(cx);
        }
        Ok(())
    }
}
