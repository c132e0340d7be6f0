//! The JSON lines between the simulator and a program that is a client.

use std::collections::BTreeMap;

use rumormill_core::Context;
use rumormill_core::view::INVOKED;
use serde_json::{Value, json};

use super::Supervised;
use crate::process::excerpt;

/// The ids of operations that clients begin themselves start here, above those of the simulator's calls.
const OWN_IDS: u64 = 1_000_000;

#[derive(Default)]
pub(super) struct Client {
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
    pub fn call(&mut self, id: u64, mut call: Value) -> String {
        self.pending.insert(id, Pending { id, f: call["f"].as_str().map(String::from) });
        call["id"] = id.into();
        format!("{call}\n")
    }

    /// Returns the id of a call of the simulator that has no reply yet.
    pub fn unanswered(&self) -> Option<u64> {
        self.pending.values().find(|pending| pending.f.is_some()).map(|pending| pending.id)
    }

    /// Handles a line of the standard output, and returns whether it was an invocation or a completion.
    pub fn read(&mut self, cx: &mut Context<'_, Supervised>, line: &str) -> Result<bool, String> {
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
                        (outcome, cx.config.verb_in_model(&f).and_then(|it| flaw_of(it, &report))) =>
                {
                    return wrong(flaw);
                }
                Some(Pending { id, .. }) => {
                    cx.complete(id, &json!({ "type": outcome, "value": report["value"] }).to_string())
                }
                None => return wrong("completes no operation in flight"),
            },
            _ => return wrong("needs a number \"id\", and a \"type\" that is invoke, ok, fail or info"),
        }
        Ok(true)
    }
}
