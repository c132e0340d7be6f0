//! The replica's side of an operation: serves reads, applies writes and stores replicated versions.

use rumormill_core::{Context, PeerId};

use super::message::{IS_NEW, OVER_QUOTA, ReplicaState, Route};
use super::preference_list::{PreferenceList, view};
use super::{Dht, HELD_MAX, Held, Message, Write};
use crate::ring::Id;

impl Dht {
    /// Sends a message, or handles it immediately if it is addressed to this node.
    pub(super) fn send_or_handle(&mut self, cx: &mut Context<'_, Self>, to: PeerId, message: Message) {
        if to == cx.me { self.dispatch(cx, to, message) } else { cx.send(to, message) }
    }

    pub(super) fn read(
        &mut self,
        cx: &mut Context<'_, Self>,
        (from, ticket): (PeerId, u64),
        key: Id,
        theirs: Option<u64>,
    ) {
        let (copy, whole) = (self.replica_state(cx, key), self.has_complete_data(cx, key));
        let route = theirs.map_or(Route::Right, |theirs| self.check_view(cx, key, theirs));
        let ticket = if self.is_new() || cx.config.replication_factor == 1 { ticket | IS_NEW } else { ticket };
        self.send_or_handle(cx, from, Message::ReadResponse { ticket, copy, whole, route });
    }

    /// Checks the coordinator's view of a key's replicas against this node's preference list.
    fn check_view(&self, cx: &Context<'_, Self>, key: Id, theirs: u64) -> Route {
        match PreferenceList::own(&self.ring, key) {
            Some(own) if view(&own.nodes, cx.config.replication_factor) == theirs => Route::Right,
            Some(own) => Route::Changed(own),
            None => Route::Elsewhere,
        }
    }

    /// Handles a write request: applies the write locally, then replicates it.
    pub(super) fn write(
        &mut self,
        cx: &mut Context<'_, Self>,
        (from, ticket): (PeerId, u64),
        key: Id,
        write: Write,
        others: &[PeerId],
    ) {
        let is_delete = write.value.is_none();
        if !self.key_store.has_room(
            cx.config.quota,
            key,
            write.value.as_ref().map_or(0, |(value, _)| value.len() as u64),
        ) {
            return self.send_or_handle(cx, from, Message::WriteRefused { ticket: ticket | OVER_QUOTA });
        }
        if self.key_store.write(cx, key, write).is_err() {
            return self.send_or_handle(cx, from, Message::WriteRefused { ticket });
        }
        self.forward_to_former_replicas(cx, key);
        self.replicate(cx, (from, ticket), key, others);
        let versions = self.key_store.read(cx, key);
        // Withhold the causal context if there are siblings, so that the client cannot overwrite values it never read.
        let alone = versions.filter(|versions| versions.siblings().count() == usize::from(!is_delete));
        let seen = alone.map(|versions| versions.seen().clone());
        self.send_or_handle(cx, from, Message::ReplicateAck { ticket, seen });
    }

    pub(super) fn replicate(&mut self, cx: &mut Context<'_, Self>, call: (PeerId, u64), key: Id, to: &[PeerId]) {
        let copy = self.replica_state(cx, key);
        for &peer in to {
            self.send_or_handle(cx, peer, Message::Replicate { call, key, copy: copy.clone() });
        }
    }

    /// Stores replicated versions, and acknowledges to the coordinator.
    pub(super) fn keep(
        &mut self,
        cx: &mut Context<'_, Self>,
        (peer, ticket): (PeerId, u64),
        key: Id,
        copy: ReplicaState,
    ) {
        let versions = copy.received(cx.now);
        if !self.key_store.has_room(cx.config.quota, key, versions.bytes()) {
            return self.send_or_handle(cx, peer, Message::WriteRefused { ticket: ticket | OVER_QUOTA });
        }
        self.protect(key, &versions);
        self.key_store.merge(cx, key, &versions);
        // Reads of blocks do not rely on coverage.
        if versions.block().is_none() {
            self.forward_to_former_replicas(cx, key);
        }
        self.send_or_handle(cx, peer, Message::ReplicateAck { ticket, seen: None });
    }

    /// Returns a page of the locally stored keys, starting after `after`.
    pub(super) fn held(&self, cx: &mut Context<'_, Self>, after: Option<Id>) -> Vec<Held> {
        let held = |key| {
            let versions = self.key_store.read(cx, key)?;
            Some(Held { key, values: versions.values(cx.now), block: versions.block().map(|block| block.len()) })
        };
        self.key_store
            .keys()
            .filter(|key| after.is_none_or(|after| *key > after))
            .take(HELD_MAX)
            .filter_map(held)
            .collect()
    }

    fn replica_state(&self, cx: &mut Context<'_, Self>, key: Id) -> ReplicaState {
        ReplicaState { versions: self.key_store.read(cx, key).unwrap_or_default(), now: cx.now }
    }
}
