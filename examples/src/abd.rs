//! A multi-writer atomic register on majority quorums (Attiya, Bar-Noy, Dolev, JACM 1995; Lynch, Shvartsman, FTCS
//! 1997).
//!
//! Every operation first queries a majority for the newest version, and then stores a version at a majority. A read
//! writes back the version that it found; a write stores a newer one.

use std::collections::BTreeMap;

use rumormill::check::workload::{Call, Register, RegisterOp, linearizable};
use rumormill::prelude::*;

/// An injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A read skips the write-back phase, so a later read can return an older value.
    NoWriteBack,
    /// Versions have no tie-breaker, so replicas can hold different values under one version.
    NoTieBreaker,
    /// A replica acknowledges a version before it is durable.
    AcknowledgesEarly,
    /// The coordinator counts replies instead of distinct replicas, so a duplicated reply can complete a quorum.
    CountsDuplicates,
}

/// Each bug with its name in the `bug` parameter.
pub const BUGS: [(Bug, &str); 4] = [
    (Bug::NoWriteBack, "no-write-back"),
    (Bug::NoTieBreaker, "no-tie-breaker"),
    (Bug::AcknowledgesEarly, "acknowledges-early"),
    (Bug::CountsDuplicates, "counts-duplicates"),
];

/// A `(version, value)` pair. The version is a counter with the write's id as the tie-breaker.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Versioned((u64, u64), Option<u64>);

/// The protocol's messages. The first field of each is the operation ID.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for a replica's version.
    Query(u64),
    /// The reply to `Query`.
    Found(u64, Versioned),
    /// Asks a replica to keep a version, unless it has a newer one.
    Store(u64, Versioned),
    /// The reply to `Store`.
    Stored(u64),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        match self {
            Self::Query(_) => "query",
            Self::Found(..) => "found",
            Self::Store(..) => "store",
            Self::Stored(_) => "stored",
        }
    }
}

/// A replica, which also coordinates the operations that clients send to it.
#[derive(Clone, Serialize)]
pub struct Abd {
    peers: u32,
    copy: Versioned,
    pending: BTreeMap<u64, Pending>,
}

#[derive(Clone, Serialize)]
struct Pending {
    call: Call<Register>,
    newest: Versioned,
    is_storing: bool,
    replied: Vec<PeerId>,
}

impl Protocol for Abd {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = Never;
    type Request = Call<Register>;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.copy = cx.load(b"copy").unwrap_or_default();
        cx.done();
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: Call<Register>) {
        cx.send_all(cx.peer_ids(1..=self.peers), &Message::Query(call.id));
        self.pending
            .insert(call.id, Pending { call, newest: Versioned::default(), is_storing: false, replied: Vec::new() });
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Query(id) => cx.send(from, Message::Found(id, self.copy)),
            Message::Found(id, found) => self.on_reply(cx, from, id, Some(found)),
            Message::Stored(id) => self.on_reply(cx, from, id, None),
            Message::Store(id, new) => {
                if new.0 > self.copy.0 {
                    self.copy = new;
                    match cx.config {
                        Some(Bug::AcknowledgesEarly) => cx.write_behind(b"copy".into(), postcard::to_vec(&new).ok()),
                        _ => cx.save(b"copy", &new),
                    }
                }
                cx.send(from, Message::Stored(id));
            }
        }
    }
}

impl Abd {
    /// Counts a reply toward the current phase's quorum. `found` is `Some` for a query and `None` for a store.
    fn on_reply(&mut self, cx: &mut Context<'_, Self>, from: PeerId, id: u64, found: Option<Versioned>) {
        let Some(pending) = self.pending.get_mut(&id).filter(|it| it.is_storing == found.is_none()) else { return };
        if pending.replied.contains(&from) && *cx.config != Some(Bug::CountsDuplicates) {
            return;
        }
        pending.replied.push(from);
        pending.newest = found.filter(|found| found.0 > pending.newest.0).unwrap_or(pending.newest);
        if pending.replied.len() <= self.peers as usize / 2 {
            return;
        }
        let Versioned((counter, _), value) = pending.newest;
        if pending.is_storing || pending.call.operation == RegisterOp::Read && *cx.config == Some(Bug::NoWriteBack) {
            pending.call.complete(cx, &value);
            self.pending.remove(&id);
            return;
        }
        if let RegisterOp::Write(value) = pending.call.operation {
            let writer = if *cx.config == Some(Bug::NoTieBreaker) { 0 } else { id };
            pending.newest = Versioned((counter + 1, writer), Some(value));
        }
        (pending.is_storing, pending.replied) = (true, Vec::new());
        cx.send_all(cx.peer_ids(1..=self.peers), &Message::Store(id, pending.newest));
    }
}

impl Launch for Abd {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        crate::bug(parameters, &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        Self { peers: seat.peers, copy: Versioned::default(), pending: BTreeMap::new() }
    }

    fn request(text: &str) -> Option<Call<Register>> {
        Call::parse(text)
    }

    fn operation(_: &Option<Bug>, rng: &mut Rng, id: u64) -> Option<String> {
        Call::<Register>::draw(rng, id)
    }

    fn all_operations(_: &Option<Bug>, id: u64) -> Option<Vec<String>> {
        Call::<Register>::texts(id, &[RegisterOp::Read, RegisterOp::Write(id)])
    }

    fn properties() -> Vec<Property<Self>> {
        vec![linearizable::<_, Register>()]
    }
}
