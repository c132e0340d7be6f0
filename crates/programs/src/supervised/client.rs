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
    /// The operations in flight: for the id that the program uses, the id in the history.
    pending: BTreeMap<u64, u64>,
}

impl Client {
    /// Returns the line for a call such as `#7 {"f":"read"}`.
    pub fn call(&mut self, id: u64, mut call: Value) -> String {
        self.pending.insert(id, id);
        call["id"] = id.into();
        format!("{call}\n")
    }

    /// Handles a line of the standard output, and returns whether it was an invocation or a completion.
    pub fn read(&mut self, cx: &mut Context<'_, Supervised>, line: &str) -> Result<bool, String> {
        let Some(report @ Value::Object(_)) = serde_json::from_str(line).ok() else { return Ok(false) };
        let wrong = |why| Err(format!("printed a line that {why}: {}", excerpt(line)));
        match (report["type"].as_str(), report["id"].as_u64()) {
            (Some("invoke"), Some(id)) if report["f"].is_string() && !self.pending.contains_key(&id) => {
                let own = OWN_IDS + cx.config.next_id();
                self.pending.insert(id, own);
                cx.publish(INVOKED, own, format_args!("{}", json!({ "f": report["f"], "value": report["value"] })));
            }
            (Some("invoke"), Some(_)) => return wrong("lacks a text \"f\", or has the id of an operation in flight"),
            (Some(outcome @ ("ok" | "fail" | "info")), Some(id)) => match self.pending.remove(&id) {
                Some(id) => cx.complete(id, &json!({ "type": outcome, "value": report["value"] }).to_string()),
                None => return wrong("completes no operation in flight"),
            },
            _ => return wrong("needs a number \"id\", and a \"type\" that is invoke, ok, fail or info"),
        }
        Ok(true)
    }
}
