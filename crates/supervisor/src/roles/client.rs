//! A client: a program that takes calls and reports their results, as lines of JSON.

use std::collections::BTreeMap;

use rumormill_core::Context;
use rumormill_core::behaviour::Behaviour;
use rumormill_core::trace::CLIENT;
use rumormill_core::view::INVOKED;
use serde_json::{Value, json};

use super::{Cx, Next, Role, STANDARD_OUTPUT, Start};
use crate::Supervised;
use crate::texts::excerpt;

/// The ids of operations that clients begin themselves start here, above those of the simulator's calls.
const OWN_IDS: u64 = 1_000_000;

#[derive(Default)]
pub(crate) struct Client {
    has_started: bool,
    /// The calls that it has yet to get.
    input: String,
    /// The operations in flight, by the ids that the program uses.
    pending: BTreeMap<u64, Pending>,
}

struct Pending {
    /// The id in the history.
    id: u64,
    /// The `f` of a call of the simulator.
    f: Option<String>,
}

/// Returns what is wrong with the successful reply to one of the simulator's calls. A checker would take such a reply
/// for a wrong answer of the server.
fn flaw_of(f: &str, reply: &Value) -> Option<&'static str> {
    let is_quoted_number = |value: &Value| value.as_str().is_some_and(|text| text.parse::<i64>().is_ok());
    match (f, reply.get("value")) {
        ("read" | "get" | "txn", None) => {
            Some("completes a read without a \"value\"; add the result, or null for none")
        }
        ("read", Some(value)) if value.as_array().into_iter().flatten().chain([value]).any(is_quoted_number) => {
            Some("has a number as a text; convert what it reads back to the numbers that it was given")
        }
        _ => None,
    }
}

impl Client {
    /// Returns the line for a call such as `#7 {"f":"read"}`.
    fn call(&mut self, id: u64, mut call: Value) -> String {
        self.pending.insert(id, Pending { id, f: call["f"].as_str().map(String::from) });
        call["id"] = id.into();
        format!("{call}\n")
    }

    /// Returns the id of a call of the simulator that has no reply yet.
    fn unanswered(&self) -> Option<u64> {
        self.pending.values().find(|pending| pending.f.is_some()).map(|pending| pending.id)
    }

    /// Handles a line of the standard output, and returns whether it was an invocation or a completion.
    fn read(&mut self, cx: &mut Context<'_, Supervised>, line: &str) -> Result<bool, String> {
        let wrong = |why: &str| Err(format!("printed a line that {why}: {}", excerpt(line)));
        let report = match serde_json::from_str(line) {
            Ok(report @ Value::Object(_)) => report,
            Err(error) if line.trim_start().starts_with('{') && line.contains("id") && line.contains("type") => {
                return wrong(&format!("is not JSON ({error}); print each reply with a JSON library, on one line"));
            }
            _ => return Ok(false),
        };
        match (report["type"].as_str(), report["id"].as_u64()) {
            (Some("invoke"), Some(id)) if report["f"].is_string() && !self.pending.contains_key(&id) => {
                let own = OWN_IDS + cx.config.next_id();
                self.pending.insert(id, Pending { id: own, f: None });
                cx.publish(INVOKED, own, format_args!("{}", json!({ "f": report["f"], "value": report["value"] })));
            }
            (Some("invoke"), Some(_)) => return wrong("lacks a text \"f\", or has the id of an operation in flight"),
            (Some(outcome @ ("ok" | "fail" | "info")), Some(id)) => match self.pending.remove(&id) {
                Some(Pending { f: Some(f), .. })
                    if let ("ok", Some(flaw)) =
                        (outcome, cx.config.verb_in_model(&f).and_then(|verb| flaw_of(verb, &report))) =>
                {
                    return wrong(flaw);
                }
                Some(Pending { id, .. }) => {
                    // Only a result is checked. The value of another reply is the text of an error.
                    let value = match &report["value"] {
                        Value::String(error) if outcome != "ok" => cx.config.masks().mask(error).into(),
                        value => value.clone(),
                    };
                    cx.complete(id, &json!({ "type": outcome, "value": value }).to_string());
                }
                None => return wrong("completes no operation in flight"),
            },
            _ => return wrong("needs a number \"id\", and a \"type\" that is invoke, ok, fail or info"),
        }
        Ok(true)
    }
}

/// Ends the search for a client that is gone, which says nothing about the servers.
fn refuse_gone(host: &Supervised, cx: &Cx<'_>, why: &str) {
    if cx.situation().has(Behaviour::LostClientIsRefused) {
        let remedy = "A client must go on until its input ends, and reply \"info\" to a call that goes wrong";
        host.refuse(cx.config, format!("{why}. {remedy}{}", host.tail.describe()));
    }
}

impl Role for Client {
    fn on_command_start(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, _: Start) {
        *self = Self { has_started: true, ..Self::default() };
        host.report_status(cx, CLIENT);
    }

    fn on_call(&mut self, _: &mut Supervised, cx: &mut Cx<'_>, id: u64, call: &Value) -> Option<Next> {
        if !self.has_started || cx.config.deployment.has_templates() {
            return None;
        }
        let line = self.call(id, call.clone());
        self.input += &line;
        Some(Next::Resume)
    }

    fn take_input(&mut self) -> String {
        std::mem::take(&mut self.input)
    }

    fn takes_line(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        let may_be_reply = self.has_started && stream == STANDARD_OUTPUT;
        may_be_reply && self.read(cx, line).unwrap_or_else(|why| host.refuse(cx.config, why))
    }

    fn on_failure(&mut self, host: &Supervised, cx: &Cx<'_>, why: &str) {
        refuse_gone(host, cx, why);
    }

    fn judge_absence(&mut self, host: &Supervised, cx: &Cx<'_>) -> Result<(), &'static str> {
        let is_expected = host.fate.is_stopping || host.spec(cx.config).policy.restarts(host.fate);
        if !is_expected && let Some(id) = self.unanswered() {
            refuse_gone(host, cx, &format!("has exited without a reply to #{id}"));
        }
        Ok(())
    }

    fn on_command_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        host.report_status(cx, CLIENT);
    }
}
