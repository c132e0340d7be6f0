//! Sloppy quorum reads and writes: contact as many replicas as required and skip unresponsive ones (DeCandia et al.,
//! "Dynamo: Amazon's Highly Available Key-value Store", SOSP 2007, section 4).

use rumormill_core::rng::mix;
use rumormill_core::{Context, Instant, PeerId};
use smallvec::SmallVec;

use super::{Call, Operation, Outcome, Stage};
use crate::dht::message::{IS_NEW, OVER_QUOTA, ReplicaState, Route};
use crate::dht::preference_list::{Nodes, view};
use crate::dht::range_digest::fingerprint;
use crate::dht::signed_values::{Signed, is_valid_under};
use crate::dht::version_vector::{CallId, Write};
use crate::dht::{Config, Content, Dht, Failure, Indication, InjectedBug, Message, Timer, VersionVector, Versions};
use crate::ring::{Id, Node};

impl Dht {
    /// Starts the read or write phase of a call.
    pub(super) fn begin(&mut self, cx: &mut Context<'_, Self>, ticket: u64, stage: Stage) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        (call.stage, call.asked, call.complete_responses) = (stage, 0, 0);
        call.answered.clear();
        call.fingerprints.clear();
        // Write first to a replica that may be over quota, so that it can refuse before the others store the value.
        // Otherwise anti-entropy would copy the refused value to the full replica anyway.
        let is_full = |node: &Node| self.calls.full.contains(&node.peer());
        if let (Stage::Writing, Some(full)) =
            (stage, call.nodes.iter().take(cx.config.replication_factor).position(is_full))
        {
            call.nodes.swap(0, full);
        }
        self.contact_more_nodes(cx, ticket);
    }

    /// Sets the timer after which unresponsive replicas are skipped.
    pub(super) fn wait(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        call.round += 1;
        cx.set_timer(cx.config.replica_timeout, Timer::Late { ticket, round: call.round });
    }

    /// Contacts enough additional nodes to reach the quorum even if no outstanding request is answered.
    fn contact_more_nodes(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        self.wait(cx, ticket);
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        let needed = call.needed(cx.config);
        match call.stage {
            Stage::Locating => {}
            Stage::Reading => {
                let missing = needed.saturating_sub(call.complete_responses);
                self.read_more(cx, ticket, missing);
            }
            Stage::Writing => {
                let missing = needed.saturating_sub(call.answered.len());
                self.write_more(cx, ticket, missing);
            }
        }
    }

    /// Sends read requests to the next `missing` nodes.
    fn read_more(&mut self, cx: &mut Context<'_, Self>, ticket: u64, missing: usize) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        let key = call.key;
        // The owner is contacted first, and checks the coordinator's hash of the preference list (`view`). A hash of 0
        // forces it to return its range and preference list, which then fill the route cache.
        let owner = call.next().next().filter(|&owner| call.asked == 0 && owner != cx.me);
        let mut view = owner.map(|_| if call.is_fresh { 0 } else { view(&call.nodes, cx.config.replication_factor) });
        let next: SmallVec<PeerId, 4> = call.next().take(missing).collect();
        call.asked += next.len();
        for peer in next {
            self.send_or_handle(cx, peer, Message::Read { ticket, key, view: view.take() });
        }
    }

    /// Sends the write to one replica, which assigns it a dot (version ID) and replicates it. If too few nodes
    /// acknowledge, that replica also sends it to fallback nodes.
    fn write_more(&mut self, cx: &mut Context<'_, Self>, ticket: u64, missing: usize) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        let key = call.key;
        let (value, seen) = match &call.operation {
            Operation::Write(value, seen) => (value, seen),
            Operation::Keep(versions) => {
                let copy = ReplicaState { versions: versions.clone(), now: cx.now };
                // Send to all replicas at first, and later to one fallback node per missing acknowledgement.
                let count = if call.asked == 0 { cx.config.replication_factor } else { missing };
                let to: SmallVec<PeerId, 4> = call.next().take(count).collect();
                call.asked += to.len();
                for peer in to {
                    self.send_or_handle(
                        cx,
                        peer,
                        Message::Replicate { call: (cx.me, ticket), key, copy: copy.clone() },
                    );
                }
                return;
            }
            _ => return,
        };
        if let Some(&replica) = call.answered.first() {
            let to: Vec<PeerId> = call.next().take(missing).collect();
            call.asked += to.len();
            return self.send_or_handle(cx, replica, Message::ReplicateTo { ticket, key, to });
        }
        let Some(writer) = call.next().next() else { return };
        call.asked += 1;
        let copies = if cx.config.flaw == Some(InjectedBug::AnswersAlone) { 0 } else { cx.config.replication_factor };
        let others = call.nodes.iter().take(copies).map(|node| node.peer()).filter(|&peer| peer != writer);
        let seen = seen.clone().unwrap_or_else(|| call.found.seen().clone());
        let again = std::mem::replace(&mut call.is_written, true);
        let write = Write { call: CallId(mix(cx.me.0) ^ ticket), again, seen, value: value.clone() };
        let message = Message::Write { ticket, key, write, others: others.collect() };
        self.send_or_handle(cx, writer, message);
    }

    /// Handles a replica timeout: contacts further nodes, or restarts the call if none are left.
    pub(in crate::dht) fn handle_replica_timeout(&mut self, cx: &mut Context<'_, Self>, ticket: u64, round: u32) {
        let Some(call) = self.calls.open.get(&ticket).filter(|call| call.round == round) else { return };
        if cx.now >= call.until {
            let needed = call.needed(cx.config);
            let failure = match call.stage {
                _ if call.is_unsure => Failure::Unavailable,
                Stage::Locating => Failure::NotLocated,
                _ => Failure::NoQuorum { answered: call.answered.len(), needed },
            };
            return self.finish(cx, ticket, |_| Err(failure));
        }
        // A node did not respond, so evict the cached route to force a new lookup.
        self.routes.forget(call.key);
        match call.stage {
            // No nodes are left to contact, so finish with the responses received so far.
            Stage::Reading
                if call.has_asked_all() && call.answered.len() >= call.needed(cx.config) && !call.is_inconclusive() =>
            {
                self.finish_read(cx, ticket);
            }
            Stage::Reading | Stage::Writing if call.asked < call.nodes.len() => self.contact_more_nodes(cx, ticket),
            _ => self.locate(cx, ticket),
        }
    }

    /// Handles a read response. `whole` says whether the replica's data is complete.
    pub(in crate::dht) fn handle_read_response(
        &mut self,
        cx: &mut Context<'_, Self>,
        (from, ticket): (PeerId, u64),
        versions: &Versions,
        whole: bool,
        route: Route,
    ) {
        let (is_new, ticket) = (ticket & IS_NEW != 0, ticket & !IS_NEW);
        let Some(call) = self.calls.open.get_mut(&ticket).filter(|call| call.stage == Stage::Reading) else { return };
        call.has_new_replica |= is_new;
        if !call.record_response(from) {
            return;
        }
        let (key, is_owner) = (call.key, call.nodes.first().is_some_and(|owner| owner.peer() == from));
        match route {
            Route::Changed(list) if is_owner && list.range.has(key) => {
                let nodes = Nodes::from(&list.nodes[..]);
                self.routes.learn(list);
                if view(&nodes, cx.config.replication_factor) != view(&call.nodes, cx.config.replication_factor) {
                    return self.located(cx, ticket, nodes, true);
                }
            }
            Route::Elsewhere if !call.is_fresh => {
                self.routes.forget(key);
                return self.locate(cx, ticket);
            }
            _ => {}
        }
        if matches!(call.operation, Operation::GetBlock) {
            return self.handle_block(cx, ticket, versions);
        }
        if !is_valid_under(cx, key, versions, Some(&call.found)) {
            // Discard the invalid response, so that it does not count towards the quorum.
            call.answered.retain(|peer| *peer != from);
            return cx.indicate(Indication::Misbehaved { peer: from, why: "a value that is invalid for this key" });
        }
        call.found.merge(versions, cx.now);
        call.fingerprints.push(fingerprint(call.key, versions));
        call.complete_responses += usize::from(whole);
        debug_assert!(call.complete_responses <= call.answered.len(), "a replica counts once towards the read quorum");
        let needed = call.needed(cx.config);
        let (in_flight, replicas) = (call.pending(), cx.config.replication_factor.min(call.nodes.len()));
        if call.complete_responses >= needed || call.answered.len() >= replicas {
            self.finish_read(cx, ticket);
        } else if call.complete_responses + in_flight < needed && call.asked < replicas {
            self.read_more(cx, ticket, 1);
        }
    }

    /// Handles the response to a block read. A block with the right hash is accepted from any node.
    fn handle_block(&mut self, cx: &mut Context<'_, Self>, ticket: u64, versions: &Versions) {
        let Some(call) = self.calls.open.get(&ticket) else { return };
        let block = versions.block().filter(|block| Id::of(block) == call.key).cloned();
        let in_flight = call.pending();
        let is_last = in_flight == 0 && call.asked >= call.nodes.len();
        if is_last && block.is_none() && !call.is_fresh {
            // The cached replicas may be stale.
            self.routes.forget(call.key);
            self.locate(cx, ticket);
        } else if block.is_some() || is_last {
            self.finish(cx, ticket, |_| Ok(Outcome::Block(Ok(block))));
        } else if in_flight == 0 {
            let some = cx.config.replication_factor;
            self.read_more(cx, ticket, some);
        }
    }

    /// Completes the read phase, once enough replicas have responded.
    fn finish_read(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        if call.is_inconclusive() {
            // The call's timer will retry the read.
            call.is_unsure = true;
            return;
        }
        match &call.operation {
            Operation::Write(..) => return self.begin(cx, ticket, Stage::Writing),
            Operation::Sign { name, value, keep_for } => {
                let last = call.found.signed().map_or(0, |(number, _)| number);
                let number = cx.now.as_nanos().max(last.saturating_add(1));
                // A deletion never expires, because anyone who kept the old value could then replay it.
                let keep_for = if value.is_some() { *keep_for } else { None };
                let signed = Signed::new(cx, *name, number, value.clone());
                call.operation =
                    Operation::Keep(Versions::of_signed(number, &signed, keep_for.map(|span| cx.now + span)));
                return self.begin(cx, ticket, Stage::Writing);
            }
            _ => {}
        }
        debug_assert_eq!(call.fingerprints.len(), call.answered.len(), "each response has its fingerprint");
        let right = fingerprint(call.key, &call.found);
        let is_replica =
            |peer: PeerId| call.nodes.iter().take(cx.config.replication_factor).any(|node| node.peer() == peer);
        let stale = call
            .answered
            .iter()
            .zip(&call.fingerprints)
            .filter(|(peer, theirs)| **theirs != right && is_replica(**peer));
        let stale: SmallVec<PeerId, 4> = stale.map(|(peer, _)| *peer).collect();
        if !stale.is_empty() {
            // Read repair: send the merged versions to the stale replicas.
            let (key, copy) = (call.key, ReplicaState { versions: call.found.clone(), now: cx.now });
            for peer in stale {
                self.send_or_handle(cx, peer, Message::Replicate { call: (cx.me, 0), key, copy: copy.clone() });
            }
        }
        let now = cx.now;
        self.finish(cx, ticket, |call| Ok(Outcome::Got(Ok(content(&call.found, now)))));
    }

    pub(in crate::dht) fn handle_write_ack(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        ticket: u64,
        seen: Option<VersionVector>,
    ) {
        let Some(call) = self.calls.open.get_mut(&ticket).filter(|call| call.stage == Stage::Writing) else { return };
        call.seen = call.seen.take().or(seen);
        if call.record_response(from) && call.answered.len() >= call.needed(cx.config) {
            self.finish(cx, ticket, |call| Ok(Outcome::Done(Ok(call.seen.clone()))));
        }
    }

    pub(in crate::dht) fn handle_write_refusal(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64) {
        let failure = if ticket & OVER_QUOTA == 0 { Failure::TooManySiblings } else { Failure::Quota };
        let ticket = ticket & !OVER_QUOTA;
        let was_asked =
            |call: &&Call| call.stage == Stage::Writing && call.nodes.iter().any(|node| node.peer() == from);
        if self.calls.open.get(&ticket).filter(was_asked).is_some() {
            if failure == Failure::Quota {
                self.calls.full.insert(from);
            }
            self.finish(cx, ticket, |_| Err(failure));
        }
    }
}

impl Call {
    /// Returns the quorum of the current phase, capped at the number of known nodes.
    fn needed(&self, config: &Config) -> usize {
        let default = match self.stage {
            Stage::Writing if config.flaw == Some(InjectedBug::AnswersAlone) => 1,
            Stage::Writing => config.write_quorum,
            Stage::Locating | Stage::Reading => config.read_quorum,
        };
        let quorum = match (&self.operation, self.stage) {
            (Operation::GetBlock, _) => Some(1),
            // A write's quorum option does not apply to its preliminary read phase.
            (Operation::Write(..) | Operation::Sign { .. }, Stage::Reading) => None,
            _ => self.quorum,
        };
        quorum.unwrap_or(default).clamp(1, config.replication_factor).min(self.nodes.len().max(1))
    }

    /// Whether the read found nothing and no replica with complete data has responded. A write without a causal context
    /// must then wait, or it would not supersede the key's value. It proceeds if a newly joined replica has responded,
    /// because a growing ring must accept writes.
    fn is_inconclusive(&self) -> bool {
        let is_blind_write = matches!(self.operation, Operation::Write(_, None)) && !self.has_new_replica;
        (matches!(self.operation, Operation::Get) || is_blind_write)
            && self.complete_responses == 0
            && self.found.is_empty()
    }

    /// Whether all known nodes have been contacted. Always false for a block read, which must not give up on an
    /// unresponsive node, because that node may have the block.
    fn has_asked_all(&self) -> bool {
        self.asked >= self.nodes.len() && !matches!(self.operation, Operation::GetBlock)
    }

    /// The number of contacted nodes that have not responded. `answered` may include nodes from an earlier attempt.
    fn pending(&self) -> usize {
        self.nodes.iter().take(self.asked).filter(|node| !self.answered.contains(&node.peer())).count()
    }

    /// Returns the peers that have not been contacted yet.
    fn next(&self) -> impl Iterator<Item = PeerId> {
        debug_assert!(self.asked <= self.nodes.len(), "only nodes of the preference list are contacted");
        self.nodes.iter().skip(self.asked).map(|node| node.peer())
    }

    /// Records a response. Returns false for a duplicate, or for a peer outside the preference list.
    fn record_response(&mut self, from: PeerId) -> bool {
        let is_new = self.nodes.iter().any(|node| node.peer() == from) && !self.answered.contains(&from);
        if is_new {
            self.answered.push(from);
        }
        is_new
    }
}

fn content(versions: &Versions, now: Instant) -> Content {
    let seen = versions.seen().clone();
    let mut values = versions.values(now);
    // Equal siblings are reported once.
    values.sort_unstable();
    values.dedup();
    match (values.is_empty(), seen.is_empty() && versions.signed().is_none()) {
        (true, true) => Content::Missing,
        (true, false) => Content::Tombstone { seen },
        (false, _) => Content::Values { values, seen },
    }
}
