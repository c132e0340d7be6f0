//! Records in the trace which replicas store a node's ranges, which the page draws as arcs of the ring.

use rumormill_core::{Context, PeerId};

use super::Dht;
use super::preference_list::{PreferenceList, distinct, view};

impl Dht {
    /// Records the replicas of this node's ranges, where they have changed.
    pub(super) fn show_replicas(&mut self, cx: &mut Context<'_, Self>) {
        let owned = PreferenceList::all(&self.ring).filter(|_| self.is_member());
        let holders = distinct(owned.flat_map(|own| own.nodes.into_iter().skip(1).take(cx.config.copies - 1)));
        let now = view(&holders, holders.len());
        if std::mem::replace(&mut self.shown, now) != now {
            cx.relate("copy", holders.iter().map(|node| node.peer()).collect::<Vec<PeerId>>());
        }
    }
}
