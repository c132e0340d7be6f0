//! The call history for the checkers. Calls are persisted before they are sent, so a crash loses no observable call.

use rumormill_check::history::OperationId;
use rumormill_core::{Context, Instant};
use serde::{Deserialize, Serialize};

use super::FrontEnd;
use super::session::Origin;
use crate::{Application, CallId, Failure, Op, Order, Store, Timestamp};

/// Maximum number of entries. Further calls are not recorded.
const MAX_ENTRIES: usize = 1 << 20;

/// Key prefix of the entries on disk.
const PREFIX: &[u8] = b"journal/";

/// The record of one call, for the checkers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Entry<A: Application> {
    /// The call's id in the checkers' history. Its session part stays the same when a synthetic client migrates.
    pub operation: OperationId,
    /// The id by which replicas know the call.
    pub call: CallId,
    /// The call's ordering guarantee.
    pub order: Order,
    /// The update or query.
    pub op: Op<A::Update, A::Query>,
    /// Invocation time, on the front end's clock.
    pub invoked: Instant,
    /// The call's completion, or `None` if the front end crashed before it completed.
    pub end: Option<End<A>>,
}

impl<A: Application> Entry<A> {
    /// Returns the operation's ID in the trace: the session, followed by the call number as five decimal digits.
    pub(crate) const fn id_in_trace(&self) -> u64 {
        self.operation.session.wrapping_mul(100_000).wrapping_add(self.operation.number)
    }

    /// Returns whether the call came from a synthetic client rather than a manual request.
    #[must_use]
    pub fn is_of_client(&self) -> bool {
        self.operation.session <= u64::from(u32::MAX)
    }
}

/// The completion of a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct End<A: Application> {
    /// Return time, on the front end's clock.
    pub returned: Instant,
    /// The label (vector clock) in the reply. Empty if the call failed.
    pub label: Timestamp,
    /// The result, if known, or the failure. Whether a failed call was executed is unknown.
    pub result: Result<Option<A::Answer>, Failure>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct CallHistory<A: Application> {
    entries: Vec<Entry<A>>,
}

impl<A: Application> Default for CallHistory<A> {
    fn default() -> Self {
        Self { entries: Vec::new() }
    }
}

impl<A: Application> CallHistory<A> {
    pub fn read(cx: &Context<'_, Store<A>>) -> Self {
        let mut entries = Vec::new();
        // Keys sort in append order. Entries that cannot be decoded are skipped.
        cx.scan(PREFIX, |_, bytes| entries.extend(postcard::from_bytes(bytes).ok()));
        Self { entries }
    }

    /// Returns the number of calls by synthetic clients.
    pub fn of_clients(&self) -> u64 {
        self.entries.iter().filter(|entry| entry.is_of_client()).count() as u64
    }

    pub fn entries(&self) -> &[Entry<A>] {
        &self.entries
    }

    fn begin(&mut self, cx: &mut Context<'_, Store<A>>, entry: Entry<A>) -> Option<u32> {
        let index = u32::try_from(self.entries.len()).ok().filter(|&index| (index as usize) < MAX_ENTRIES)?;
        self.entries.push(entry);
        self.write(cx, index);
        Some(index)
    }

    fn end(&mut self, cx: &mut Context<'_, Store<A>>, index: u32, end: End<A>) {
        if let Some(entry) = self.entries.get_mut(index as usize) {
            match &end.result {
                Ok(Some(answer)) => cx.end_operation(entry.id_in_trace(), format_args!("{answer:?}")),
                Ok(None) => cx.end_operation(entry.id_in_trace(), "ok"),
                Err(failure) => cx.fail_operation(entry.id_in_trace(), failure),
            }
            entry.end = Some(end);
            self.write(cx, index);
        }
    }

    fn write(&self, cx: &mut Context<'_, Store<A>>, index: u32) {
        // Encoding cannot fail: an entry holds only numbers and an operation that is also sent in messages.
        let bytes = postcard::to_vec(&self.entries[index as usize]).unwrap_or_default();
        cx.persist(&[PREFIX, &index.to_be_bytes()].concat(), &bytes);
    }
}

impl<A: Application> FrontEnd<A> {
    /// Records the invocation of a call, if a history is kept.
    pub(super) fn record(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        origin: Origin,
        call: CallId,
        order: Order,
        op: &Op<A::Update, A::Query>,
    ) -> Option<u32> {
        let peerid = self.seat.peerid;
        let clients = self.clients.as_mut()?;
        let operation = match origin {
            Origin::Client(client) => OperationId { session: client.into(), number: clients.asked(client).into() },
            // Calls from the layer above may be concurrent, so record each in a session of its own.
            Origin::Above(_) => {
                let session = u64::from(peerid) << 32 | clients.history.entries.len() as u64;
                OperationId { session, number: 1 }
            }
        };
        let entry = Entry { operation, call, order, op: op.clone(), invoked: cx.now, end: None };
        let order = match order {
            Order::Causal => "",
            Order::Forced => "forced ",
            Order::Immediate => "immediate ",
        };
        match op {
            Op::Update(update) => cx.begin_operation(entry.id_in_trace(), format_args!("{order}{update:?}")),
            Op::Query(query) => cx.begin_operation(entry.id_in_trace(), format_args!("{order}{query:?}")),
        }
        clients.history.begin(cx, entry)
    }

    pub(super) fn record_outcome(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        entry: u32,
        label: Timestamp,
        result: Result<Option<A::Answer>, Failure>,
    ) {
        if let Some(clients) = &mut self.clients {
            clients.history.end(cx, entry, End { returned: cx.now, label, result });
        }
    }
}
