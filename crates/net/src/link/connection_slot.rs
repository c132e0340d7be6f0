//! Holds a link's connection, and decides which of two competing connections to keep.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use rumormill_core::{Link, PeerId};
use tokio::sync::Notify;

/// A connection that has completed the hello exchange.
pub(super) struct Established {
    pub connection: quinn::Connection,
    pub dialler: PeerId,
    /// The other side's boot number: see [`crate::frame::Hello::boot`].
    pub boot: u64,
    /// The connection's send stream, until the writer task takes it.
    pub stream: RefCell<Option<quinn::SendStream>>,
    /// The time of the last message in either direction.
    pub used: Cell<tokio::time::Instant>,
    /// The number of UDP datagrams received, as of the last check for idleness.
    pub received: Cell<u64>,
}

impl Established {
    pub fn touch(&self) {
        self.used.set(tokio::time::Instant::now());
    }
}

#[derive(Default)]
pub(super) struct Slot {
    current: RefCell<Option<Rc<Established>>>,
    /// Notified when the connection is replaced or lost.
    pub changed: Notify,
    /// Whether the link is persistent: it is redialled after a disconnect and never closed as idle.
    pub kept: Cell<bool>,
    /// Why the last connection was refused. Cleared when a message arrives.
    pub refusal: Cell<Option<super::Refusal>>,
    reported: Cell<Option<Link>>,
}

impl Slot {
    /// Returns the current connection, unless it is closed.
    pub fn current(&self) -> Option<Rc<Established>> {
        self.current.borrow().as_ref().filter(|current| current.connection.close_reason().is_none()).cloned()
    }

    pub fn uses(&self, candidate: &Rc<Established>) -> bool {
        self.current.borrow().as_ref().is_some_and(|current| Rc::ptr_eq(current, candidate))
    }

    /// Offers a new connection to the link, and returns whether it was adopted. Both peers make the same choice.
    pub fn offer(&self, offered: &Rc<Established>, me: PeerId, remote: PeerId) -> bool {
        let keeps = self.current().is_some_and(|current| {
            let boots = (current.boot, offered.boot);
            !replaces(boots, (current.dialler, offered.dialler), me.min(remote))
        });
        if !keeps {
            *self.current.borrow_mut() = Some(Rc::clone(offered));
            self.changed.notify_one();
        }
        !keeps
    }

    /// Removes a lost connection from the slot. Returns whether it was the current connection.
    pub fn lose(&self, lost: &Rc<Established>) -> bool {
        let uses = self.uses(lost);
        if uses {
            *self.current.borrow_mut() = None;
            self.changed.notify_one();
        }
        uses
    }

    /// Records the link's state and returns whether it differs from the one last reported to the protocol.
    pub fn update_reported(&self, link: Link) -> bool {
        self.reported.replace(Some(link)) != Some(link)
    }
}

/// Whether a new connection replaces an open one. `boots` and `diallers` are (current, new) pairs. The new connection
/// wins if the remote peer has rebooted, or if one side dialled both and so has abandoned the first. After a
/// simultaneous open, the connection dialled by the peer with the smaller ID wins.
fn replaces(boots: (u64, u64), diallers: (PeerId, PeerId), smaller: PeerId) -> bool {
    if boots.0 != boots.1 {
        return boots.1 > boots.0;
    }
    diallers.0 == diallers.1 || diallers.1 == smaller
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALL: PeerId = PeerId(1);
    const LARGE: PeerId = PeerId(2);

    #[test]
    fn a_simultaneous_open_keeps_the_connection_dialled_by_the_smaller_id() {
        // In either order of arrival, the connection dialled by the smaller id wins.
        assert!(replaces((5, 5), (LARGE, SMALL), SMALL));
        assert!(!replaces((5, 5), (SMALL, LARGE), SMALL));
    }

    #[test]
    fn a_reboot_or_a_redial_replaces_the_current_connection() {
        assert!(replaces((5, 6), (SMALL, LARGE), SMALL));
        assert!(!replaces((6, 5), (LARGE, SMALL), SMALL), "from before the reboot");
        assert!(replaces((5, 5), (LARGE, LARGE), SMALL));
    }
}
