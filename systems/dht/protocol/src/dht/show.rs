//! Who holds copies of what a node answers for, for the trace: parts of the circle in its picture.

use rumormill_core::{Context, PeerId};

use super::Dht;
use super::route::{Territory, distinct, view};

impl Dht {
    /// Says who holds copies of what it owns, where that has changed.
    pub(super) fn show_copies(&mut self, cx: &mut Context<'_, Self>) {
        let owned = Territory::all(&self.ring).filter(|_| self.is_member());
        let holders = distinct(owned.flat_map(|own| own.nodes.into_iter().skip(1).take(cx.config.copies - 1)));
        let now = view(&holders, holders.len());
        if std::mem::replace(&mut self.shown, now) != now {
            cx.relate("copy", holders.iter().map(|node| node.peer()).collect::<Vec<PeerId>>());
        }
    }
}
