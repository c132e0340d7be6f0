//! Stabilization: traverses the ring, and repairs it where a node has failed.
//!
//! BitDrizzle's nodes never detect failures. But each reports its successor and accepts any node's update of its
//! neighbors, so one Rumormill node is enough to repair a ring of BitDrizzle nodes.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::contact::Contact;
use super::id::Id;
use super::message::{Message, UPDATED_PRED, UPDATED_SUCC};
use super::peer::{PAUSE, Peer};
use super::ring::{MEMBERS_MAX, Phase, Ring};

/// The pause between stabilization rounds. It is scaled by the ring's size to keep each node's request rate constant.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

/// The number of ring members per additional [`ROUND_PAUSE`] between stabilization rounds.
const NODES_PER_PAUSE: usize = 8;

/// The time limit for replication after a stabilization round, so that a hung node cannot block the next round.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of unanswered probes after which a node is presumed dead.
const ATTEMPTS_MAX: usize = 3;

impl Peer {
    /// Traverses and repairs the ring repeatedly, for as long as it is polled.
    pub async fn stabilize(self: Rc<Self>) {
        let mut lost = VecDeque::new();
        loop {
            let pauses = self.ring().members().div_ceil(NODES_PER_PAUSE).max(1);
            let _ = timeout(ROUND_PAUSE * pauses as u32, self.wake_stabilization.notified()).await;
            if self.ring().phase == Phase::In && !self.ring().is_alone() {
                let known = self.ring().known().to_vec();
                self.round().await;
                let _ = timeout(REPLICATION_TIMEOUT, self.replicate_all()).await;
                // If this node is now alone, keep probing the former members: on a busy machine they may just be slow.
                lost = if self.ring().is_alone() { known.into() } else { VecDeque::new() };
            } else if self.ring().phase == Phase::In {
                self.try_rejoin(&mut lost).await;
            }
            // Limit the rate of rounds, however often they are triggered.
            sleep(PAUSE).await;
        }
    }

    /// Probes the next presumed-dead member in `lost`, round-robin, and rejoins the ring through it if it responds.
    pub async fn try_rejoin(&self, lost: &mut VecDeque<Contact>) {
        let Some(node) = lost.pop_front() else { return };
        lost.push_back(node.clone());
        if self.ask_node(&node, &Message::Lookup(node.id.next().into())).await.is_err() {
            return;
        }
        // If two nodes probe each other, the one with the higher id waits, so that only one of them joins.
        if self.me().id > node.id {
            sleep(PAUSE * 10).await;
        }
        if self.ring().is_alone() {
            let joined = self.join(node.clone()).await;
            tracing::info!(%node, ?joined, "found another node, and tried to rejoin");
        }
    }

    /// Traverses the ring once, and closes the gaps that failed nodes left. Returns the other members in clockwise
    /// order, or `None` if a repair failed.
    pub async fn round(&self) -> Option<Vec<Contact>> {
        let (me, mut last, mut others) = (self.me(), self.me(), Vec::new());
        // `reported` is the successor that `last` reported. `at` is the node to visit next, which should be the same.
        let mut reported = self.ring().succ().clone();
        let mut at = reported.clone();
        while at != me && at.id.is_within(last.id, me.id) {
            if others.len() == MEMBERS_MAX {
                return None;
            }
            let Some(next) = self.next_of(&at).await else {
                tracing::info!(node = %at, "gone");
                at = self.after_gone(&at).await;
                continue;
            };
            // Check that the successor owns all keys directly after `last`. Otherwise some keys have no owner.
            if at != reported || !self.has(&at, last.id.next()).await {
                let now = self.succ_of(&last).await?;
                if now != reported {
                    // The successor has changed through a concurrent join or leave, so there is no gap to repair.
                    (reported, at) = (now.clone(), now);
                    continue;
                }
                if let Some(between) = self.between(&last, &at).await.filter(|_| at == reported) {
                    self.set_succ_of(&last, &between).await.then_some(())?;
                    (reported, at) = (between.clone(), between);
                    continue;
                }
                self.link(&last, &at).await.then_some(())?;
            }
            others.push(at.clone());
            last = at;
            (reported, at) = (next.clone(), next);
        }
        self.close(last, reported).await.then_some(())?;
        let known = others.clone();
        self.with(|state| {
            state.change(|ring| ring.set_members(known));
            state.drop_surplus();
        });
        Some(others)
    }

    /// Returns the predecessor of `after`, if it is live and lies strictly between `before` and `after`.
    async fn between(&self, before: &Contact, after: &Contact) -> Option<Contact> {
        let node = self.pred_of(after).await?;
        let is_between = node != *after && node != *before && node.id.is_within(before.id, after.id);
        (is_between && self.next_of(&node).await.is_some()).then_some(node)
    }

    /// Finds the live successor of the failed node `gone`. Follows predecessors, because a node that joined since the
    /// last round is known only to its own successor.
    async fn after_gone(&self, gone: &Contact) -> Contact {
        let (me, mut node) = (self.me(), self.ring().after(gone.id).clone());
        for _ in 0..MEMBERS_MAX {
            let pred = if node == me {
                Some(self.ring().pred().clone())
            } else if self.has(&node, gone.id.next()).await {
                None
            } else {
                self.pred_of(&node).await
            };
            match pred {
                Some(pred) if pred != node && pred != *gone && pred.id.is_within(gone.id, node.id) => node = pred,
                _ => break,
            }
        }
        node
    }

    /// Returns a node's predecessor. BitDrizzle reveals it only in response to an insertion, so this asks the node to
    /// insert itself, and then restores its predecessor.
    async fn pred_of(&self, node: &Contact) -> Option<Contact> {
        let pred = self.ask_node(node, &Message::Insert(node.clone())).await.ok()?;
        for _ in 0..ATTEMPTS_MAX {
            if self.ask(node, &Message::UpdatePred(pred.clone())).await.is_ok() {
                return Some(pred);
            }
        }
        None
    }

    /// Ends a stabilization round by linking `last`, the last node visited, to this node. `reported` is the successor
    /// that `last` reported.
    async fn close(&self, last: Contact, reported: Contact) -> bool {
        let (me, pred) = (self.me(), self.ring().pred().clone());
        if pred == last && reported == me {
            return true;
        }
        // The mismatch may be due to a concurrent join or leave, so check again after a pause before repairing it.
        sleep(PAUSE).await;
        if *self.ring().pred() != pred || self.succ_of(&last).await != Some(reported) {
            return false;
        }
        if pred != last && pred.id.is_within(last.id, me.id) && self.next_of(&pred).await == Some(me.clone()) {
            return self.set_succ_of(&last, &pred).await;
        }
        self.link(&last, &me).await
    }

    /// Returns the successor of `node`, which may be local or remote.
    async fn succ_of(&self, node: &Contact) -> Option<Contact> {
        if *node == self.me() { Some(self.ring().succ().clone()) } else { self.next_of(node).await }
    }

    /// Asks a node for its successor. Returns `None` if it does not respond, or believes that it is alone.
    async fn next_of(&self, node: &Contact) -> Option<Contact> {
        for nth in 0..ATTEMPTS_MAX {
            if nth > 0 {
                sleep(PAUSE * 2).await;
            }
            match self.ask_node(node, &Message::Lookup(node.id.next().into())).await {
                Ok(next) if next != *node => return Some(next),
                _ => {}
            }
        }
        None
    }

    /// Asks `node` whether it owns the ring position `place`. Retries a few times before returning false.
    async fn has(&self, node: &Contact, place: Id) -> bool {
        for nth in 0..ATTEMPTS_MAX {
            if nth > 0 {
                sleep(PAUSE).await;
            }
            if self.ask_node(node, &Message::Lookup(place.into())).await.as_ref() == Ok(node) {
                return true;
            }
        }
        false
    }

    /// Makes two nodes neighbors. `after` is updated first: if that fails, the next round finds the same gap.
    async fn link(&self, before: &Contact, after: &Contact) -> bool {
        self.set_pred_of(after, before).await && self.set_succ_of(before, after).await
    }

    async fn set_pred_of(&self, node: &Contact, pred: &Contact) -> bool {
        tracing::info!(%node, %pred, "stabilization: new predecessor");
        if *node != self.me() {
            return self.ask(node, &Message::UpdatePred(pred.clone())).await.as_deref() == Ok(UPDATED_PRED);
        }
        self.update_own_neighbors(|ring| ring.set_pred(pred.clone()))
    }

    async fn set_succ_of(&self, node: &Contact, succ: &Contact) -> bool {
        tracing::info!(%node, %succ, "stabilization: new successor");
        if *node != self.me() {
            return self.ask(node, &Message::UpdateSucc(succ.clone())).await.as_deref() == Ok(UPDATED_SUCC);
        }
        self.update_own_neighbors(|ring| ring.set_succ(succ.clone()))
    }

    /// Changes this node's own neighbors, unless it is joining or leaving.
    fn update_own_neighbors(&self, change: impl FnOnce(&mut Ring)) -> bool {
        let is_in = self.ring().phase == Phase::In;
        if is_in {
            self.change(change);
        }
        is_in
    }
}
