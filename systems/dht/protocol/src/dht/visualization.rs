//! Records a node's operations, and the replicas of its ranges, in the trace for the web UI.

use std::fmt;

use rumormill_core::{Context, PeerId};

use super::coordinator::{Caller, Operation, Outcome};
use super::preference_list::{PreferenceList, distinct, view};
use super::{Content, Dht};
use crate::ring::Id;
use crate::ring::visualization::share;

pub(super) const REQUESTS: [(&str, &str); 8] = [
    ("put apple red", "Write a value"),
    ("get apple", "Read a key"),
    ("delete apple", "Delete a key"),
    ("locate apple", "Find the replicas of a key"),
    ("sign apple red", "Write a value that only this node can replace"),
    ("status", "Report neighbors and stored keys"),
    ("leave", "Hand over all keys, and leave the ring"),
    ("join", "Join it again"),
];

fn operation_id(caller: Caller, key: Id) -> u64 {
    match caller {
        Caller::Load(number) => number,
        // Requests parsed from text all have call number 0, so mix in the key to tell them apart.
        Caller::Above(number) => number ^ key.digest(),
    }
}

pub(super) fn show_call(cx: &mut Context<'_, Dht>, caller: Caller, key: Id, operation: &Operation) {
    let description = fmt::from_fn(|f| match operation {
        Operation::Locate => write!(f, "locate {key:?}"),
        Operation::Get => write!(f, "get {key:?}"),
        Operation::GetBlock => write!(f, "get block {key:?}"),
        Operation::Keep(_) => write!(f, "put block {key:?}"),
        Operation::Write(Some((value, _)), _) | Operation::Sign { value: Some(value), .. } => {
            write!(f, "put {key:?} = {}", shown(value))
        }
        Operation::Write(..) | Operation::Sign { .. } => write!(f, "delete {key:?}"),
    });
    cx.begin_lookup(operation_id(caller, key), share(key), description);
}

pub(super) fn shown(value: &super::Value) -> impl fmt::Display {
    fmt::from_fn(move |f| match value {
        super::Value::Bytes(bytes) => write!(f, "{bytes:?}"),
        super::Value::Content { length, .. } => write!(f, "a file of {length} bytes"),
    })
}

pub(super) fn show_outcome(cx: &mut Context<'_, Dht>, caller: Caller, key: Id, outcome: &Outcome) {
    let id = operation_id(caller, key);
    match outcome {
        Outcome::Got(Ok(Content::Values { values, .. })) if values.len() == 1 => {
            cx.end_operation(id, shown(&values[0]))
        }
        Outcome::Got(Ok(Content::Values { values, .. })) => {
            let siblings = fmt::from_fn(|f| values.iter().try_for_each(|value| write!(f, " {}", shown(value))));
            cx.end_operation(id, format_args!("siblings{siblings}"))
        }
        Outcome::Got(Ok(Content::Tombstone { .. })) => cx.end_operation(id, "deleted"),
        Outcome::Got(Ok(Content::Missing)) | Outcome::Block(Ok(None)) => cx.end_operation(id, "not found"),
        Outcome::Block(Ok(Some(block))) => cx.end_operation(id, format_args!("{} bytes", block.len())),
        Outcome::Done(Ok(_)) => cx.end_operation(id, "ok"),
        Outcome::Located(Ok(nodes)) => cx.end_operation(id, format_args!("{nodes:?}")),
        Outcome::Got(Err(why)) | Outcome::Block(Err(why)) | Outcome::Done(Err(why)) | Outcome::Located(Err(why)) => {
            cx.fail_operation(id, why)
        }
    }
}

impl Dht {
    /// Records the replicas of this node's ranges in the trace, if they have changed.
    pub(super) fn show_replicas(&mut self, cx: &mut Context<'_, Self>) {
        let owned = PreferenceList::all(&self.ring).filter(|_| self.is_member());
        let replica_nodes =
            distinct(owned.flat_map(|own| own.nodes.into_iter().skip(1).take(cx.config.replication_factor - 1)));
        let now = view(&replica_nodes, replica_nodes.len());
        if std::mem::replace(&mut self.shown, now) != now {
            cx.relate("copy", replica_nodes.iter().map(|node| node.peer()).collect::<Vec<PeerId>>());
        }
    }
}
