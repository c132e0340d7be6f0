//! In-memory delivery between nodes on one thread, without encoding, encryption or sockets.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use rumormill_core::trace::EventId;
use rumormill_core::{PeerId, Protocol};

use crate::link::MAX_INBOX;
use crate::queue::Queue;

/// Nodes of one thread that hand each other their messages as they are. All else is as between nodes of different
/// machines: a message leaves when the writes before it are durable, and is dropped when too many wait for the receiver.
/// The nodes keep their link, for when one of them is no longer there.
pub struct Loopback<P: Protocol>(Rc<RefCell<BTreeMap<PeerId, Queue<Handed<P>>>>>);

/// A message that was handed over.
pub(crate) struct Handed<P: Protocol> {
    pub from: PeerId,
    /// The event of its sending.
    pub cause: Option<EventId>,
    pub message: P::Message,
}

/// One node's place among the nodes of its thread, until it is dropped.
pub(crate) struct Port<P: Protocol> {
    me: PeerId,
    all: Loopback<P>,
    inbox: Queue<Handed<P>>,
}

impl<P: Protocol> Default for Loopback<P> {
    fn default() -> Self {
        Self(Rc::default())
    }
}

impl<P: Protocol> Loopback<P> {
    /// Is there no node yet, or none any more?
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }
}

impl<P: Protocol> Clone for Loopback<P> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<P: Protocol> fmt::Debug for Loopback<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.borrow().keys()).finish()
    }
}

impl<P: Protocol> Port<P> {
    /// From now on the others may hand messages to this node.
    pub fn open(me: PeerId, all: Loopback<P>) -> Self {
        let inbox = Queue::new(MAX_INBOX);
        all.0.borrow_mut().insert(me, inbox.clone());
        Self { me, all, inbox }
    }

    /// Where messages for `peer` are put, if that is another node of this thread.
    pub fn to(&self, peer: PeerId) -> Option<Queue<Handed<P>>> {
        if peer == self.me { None } else { self.all.0.borrow().get(&peer).cloned() }
    }

    /// What others have put in for this node.
    pub fn inbox(&self) -> &Queue<Handed<P>> {
        &self.inbox
    }
}

impl<P: Protocol> Drop for Port<P> {
    fn drop(&mut self) {
        self.all.0.borrow_mut().remove(&self.me);
    }
}
