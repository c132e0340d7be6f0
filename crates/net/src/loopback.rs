//! In-memory delivery between nodes on one thread, without encoding, encryption or sockets.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use rumormill_core::trace::EventId;
use rumormill_core::{PeerId, Protocol};

use crate::link::MAX_INBOX;
use crate::queue::Queue;

/// A group of nodes on one thread that pass messages to each other unencoded. The semantics are those of a link: a
/// message is sent once the preceding writes are durable, and is dropped if the receiver's inbox is full. The nodes
/// keep their links as a fallback for when one of them leaves the group.
pub struct Loopback<P: Protocol>(Rc<RefCell<BTreeMap<PeerId, Queue<LocalMessage<P>>>>>);

/// A message delivered in memory.
pub(crate) struct LocalMessage<P: Protocol> {
    pub from: PeerId,
    /// The message's `Sent` event.
    pub cause: Option<EventId>,
    pub message: P::Message,
}

/// A node's registration in a `Loopback`. Dropping it deregisters the node.
pub(crate) struct Port<P: Protocol> {
    me: PeerId,
    all: Loopback<P>,
    inbox: Queue<LocalMessage<P>>,
}

impl<P: Protocol> Default for Loopback<P> {
    fn default() -> Self {
        Self(Rc::default())
    }
}

impl<P: Protocol> Loopback<P> {
    /// Whether the group has no nodes.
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
    /// Registers a node in the loopback group, so that the other nodes can send to it.
    pub fn open(me: PeerId, all: Loopback<P>) -> Self {
        let inbox = Queue::new(MAX_INBOX);
        all.0.borrow_mut().insert(me, inbox.clone());
        Self { me, all, inbox }
    }

    /// Returns the inbox of `peer`, if that is another node of the group.
    pub fn to(&self, peer: PeerId) -> Option<Queue<LocalMessage<P>>> {
        if peer == self.me { None } else { self.all.0.borrow().get(&peer).cloned() }
    }

    pub fn inbox(&self) -> &Queue<LocalMessage<P>> {
        &self.inbox
    }
}

impl<P: Protocol> Drop for Port<P> {
    fn drop(&mut self) {
        self.all.0.borrow_mut().remove(&self.me);
    }
}
