//! Builds a typed history from the requests and completions in a trace.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::facts::{ClientCall, Complaint};
use rumormill_core::property::{Evidence, Monitor};
use rumormill_core::trace::{COMPLETED, Event, Kind};

use super::{Call, Record, Workload};
use crate::history::{self, OperationId};

type Check<W> = dyn Fn(&[Record<W>]) -> Result<(), Complaint> + Send + Sync;

#[derive(Clone)]
pub(super) struct Recorder<W: Workload> {
    check: Arc<Check<W>>,
    /// The operations, keyed by call id.
    records: BTreeMap<u64, Record<W>>,
    /// The ID and completion time of each peer's last completed operation.
    sessions: BTreeMap<u64, (OperationId, Instant)>,
}

impl<W: Workload> Recorder<W> {
    pub(super) fn new(check: Arc<Check<W>>) -> Self {
        Self { check, records: BTreeMap::new(), sessions: BTreeMap::new() }
    }

    fn invoke(&mut self, Call { id, operation }: Call<W>, invoked: Instant) -> Result<(), String> {
        // A call is in a session of its own until it completes.
        let record = Record { id: OperationId { session: id, number: id }, operation, invoked, completed: None };
        match self.records.insert(id, record) {
            Some(_) => Err(format!("two calls have the id #{id}; give each its own")),
            None => Ok(()),
        }
    }

    fn complete(&mut self, event: &Event) -> Result<(), String> {
        let id = event.value;
        let record = self.records.get_mut(&id).ok_or_else(|| format!("#{id} completes, but was never called"))?;
        let reply = match serde_json::from_str(&event.text) {
            Ok(reply) => reply,
            // A refusal that the workload has no reply for leaves the outcome unknown.
            Err(_) if super::success_of(&event.text) != Some(true) => return Ok(()),
            Err(error) => return Err(format!("the reply to #{id} is unreadable: {error}")),
        };
        if let Some((_, first)) = &record.completed {
            return if *first == reply {
                Ok(())
            } else {
                Err(format!("#{id} completes with {first:?}, then with {reply:?}"))
            };
        }
        record.completed = Some((event.time, reply));
        match self.sessions.get(&event.peer.0) {
            Some((last, ended)) if *ended > record.invoked || last.number > id => return Ok(()),
            Some((last, _)) => record.id.session = last.session,
            None => {}
        }
        self.sessions.insert(event.peer.0, (record.id, event.time));
        Ok(())
    }
}

impl<W: Workload> Monitor for Recorder<W> {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        match event.kind {
            Kind::Note if event.name == COMPLETED => self.complete(event),
            Kind::Fault => {
                let call = ClientCall::in_event(event).and_then(|(call, _)| Call::decode(call));
                call.map_or(Ok(()), |call| self.invoke(call, event.time))
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self) -> Result<(), String> {
        Ok(self.conclude()?)
    }

    fn conclude(&mut self) -> Result<(), Complaint> {
        (self.check)(&self.records.values().cloned().collect::<Vec<_>>())
    }

    fn evidence(&self) -> Evidence {
        use history::Kind::{Add, Insert, Members, Read, Remove, Total, Write};
        Evidence::of_history(self.records.values().filter_map(|record| {
            Some(match W::kind(&record.operation, Some(&record.completed.as_ref()?.1)) {
                Some(Read { .. } | Total { .. } | Members { .. }) => (true, false),
                Some(Write { .. } | Add { .. } | Insert { .. } | Remove { .. }) => (false, true),
                _ => (true, true),
            })
        }))
    }

    fn reads_only_history(&self) -> bool {
        true
    }

    fn reads(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Note | Kind::Fault)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }
}
