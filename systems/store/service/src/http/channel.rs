//! The request channel from HTTP handlers, which may run on any thread, to the single-threaded pending-request table.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::PeerId;
use rumormill_net::NodeHandle;
use rumormill_store_protocol::apps::Bundle;
use rumormill_store_protocol::apps::bundle::{Query as BundleQuery, Update as BundleUpdate};
use rumormill_store_protocol::{Ack, AdminCommand, Op, Refusal, Slot, Status, Store};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_local;
use utoipa::ToSchema;

use crate::cluster::Cluster;
use crate::pending::{self, Answer, CallOptions, PendingCalls, Waiter};

/// The capacity of the channel; handlers wait when it is full.
const MAX_QUEUED: usize = 4_096;

enum Job {
    /// A client's call.
    Call { op: Box<Op<BundleUpdate, BundleQuery>>, options: Box<CallOptions>, answer: oneshot::Sender<Answer<Bundle>> },
    /// An administrative command for the replica with this number.
    Admin { replica: u32, command: AdminCommand, answer: oneshot::Sender<Option<ReplicaReport>> },
}

/// A replica's reply to an administrative request, with peer ids resolved to replica numbers.
pub(super) struct ReplicaReport {
    /// `Ok` if the command was executed or started; otherwise the reason for refusing it.
    pub result: Result<(), Refusal>,
    pub status: Status,
    /// The replica's progress on each update stream.
    pub lines: Vec<ClockEntry>,
    pub primary: Option<u32>,
    /// The members of the store, as known to this replica.
    pub members: Vec<u32>,
}

/// A vector-clock entry: how many updates of one stream a replica holds and has executed.
#[derive(Clone, Serialize, ToSchema)]
pub(super) struct ClockEntry {
    /// The replica that originated the updates; null for forced updates, or for a peer that is not a replica.
    pub replica: Option<u32>,
    /// Whether this is the stream of forced and immediate updates.
    pub forced: bool,
    pub incarnation: u32,
    pub held: u64,
    pub executed: u64,
}

/// Sends requests from any thread to the pending-request table.
#[derive(Clone)]
pub(super) struct RequestChannel {
    jobs: mpsc::Sender<Job>,
    /// The front end's node.
    pub node: NodeHandle<Store<Bundle>>,
    /// The numbers and ids of all replicas and spares, in order.
    pub replicas: Arc<[(u32, PeerId)]>,
    /// The timeout of a membership change.
    pub timeout: Duration,
    /// The store's acknowledgement level.
    pub ack: Ack,
    /// Whether clients must send a token.
    pub has_token: bool,
}

impl RequestChannel {
    pub fn open(pending: Rc<PendingCalls<Bundle>>, cluster: &Cluster, has_token: bool) -> Self {
        let numbers = cluster.holders().map(|place| place.number);
        let replicas = numbers.filter_map(|number| Some((number, pending.peer_of(number)?))).collect();
        let node = pending.node().clone();
        let (jobs, mut taken) = mpsc::channel::<Job>(MAX_QUEUED);
        spawn_local(async move {
            while let Some(job) = taken.recv().await {
                match job {
                    Job::Call { op, options, answer } => {
                        let session = options.session;
                        pending.ask(*op, *options, Waiter::Once(answer));
                        // A session lasts for one HTTP request. The token carries dependencies to later requests.
                        pending.close(session);
                    }
                    Job::Admin { replica, command, answer } => {
                        let pending = Rc::clone(&pending);
                        spawn_local(async move {
                            let reply = pending.manage(replica, command).await;
                            let _ = answer.send(reply.map(|reply| report(&pending, reply)));
                        });
                    }
                }
            }
        });
        let timeout = super::members::timeout(&cluster.settings);
        Self { jobs, node, replicas, timeout, ack: cluster.settings.ack, has_token }
    }

    /// Returns the id of the replica or spare with this number.
    pub fn peer_of(&self, number: u32) -> Option<PeerId> {
        self.replicas.iter().find(|(other, _)| *other == number).map(|&(_, peer)| peer)
    }

    /// Returns the number of a replica or spare.
    pub fn number_of(&self, peer: PeerId) -> Option<u32> {
        self.replicas.iter().find(|(_, other)| *other == peer).map(|&(number, _)| number)
    }

    /// Sends an administrative command to a replica. Returns `None` if it does not respond.
    pub async fn manage(&self, replica: u32, command: AdminCommand) -> Option<ReplicaReport> {
        let (answer, answered) = oneshot::channel();
        self.jobs.send(Job::Admin { replica, command, answer }).await.ok()?;
        answered.await.ok()?
    }

    /// Makes a call. Returns `None` if the front end has stopped.
    pub async fn ask(&self, op: Op<BundleUpdate, BundleQuery>, options: CallOptions) -> Option<Answer<Bundle>> {
        let (answer, answered) = oneshot::channel();
        let (op, options) = (Box::new(op), Box::new(options));
        self.jobs.send(Job::Call { op, options, answer }).await.ok()?;
        answered.await.ok()
    }
}

fn report(
    pending: &PendingCalls<Bundle>,
    pending::AdminReply { result, status }: pending::AdminReply,
) -> ReplicaReport {
    let (held, executed) = (&status.replica_timestamp, &status.value_timestamp);
    let lines = held.parts().map(|(slot, count)| ClockEntry {
        replica: pending.number_of(slot.replica),
        forced: slot == Slot::FORCED,
        incarnation: slot.incarnation,
        held: count,
        executed: executed.get(slot),
    });
    let lines = lines.collect();
    let primary = status.primary.and_then(|peer| pending.number_of(peer));
    let members = status.members.iter().filter_map(|&peer| pending.number_of(peer)).collect();
    ReplicaReport { result, lines, primary, members, status }
}
