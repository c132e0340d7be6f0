//! The pending-request table: submits clients' calls to the front end in batches, and dispatches the responses.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::time::Duration;

use rumormill_core::PeerId;
use rumormill_net::NodeHandle;
use rumormill_store_protocol::{
    Ack, AdminCommand, Answered, Application, ClientCall, Failure, Indication, Op, Order, Refusal, Request, SessionId,
    Slot, Status, Store, Token,
};
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

/// Maximum number of pending calls at one front end. Further ones fail at once.
pub(crate) const MAX_WAITING: usize = 1 << 16;

/// Maximum number of calls in one request to the front end.
const MAX_BATCH: usize = 4_096;

/// Maximum time to delay a batch for remote replicas while the previous batch is unanswered. The delay coalesces the
/// calls of many clients, and the limit keeps one slow call from holding up the rest.
const BATCH_DELAY: Duration = Duration::from_millis(1);

/// Maximum number of administrative requests in flight. At the limit, the oldest is abandoned.
const MAX_ADMIN_REQUESTS: usize = 1_024;

const ADMIN_TIMEOUT: Duration = Duration::from_secs(2);

/// A call's session, order and timeout.
#[derive(Clone, Debug)]
pub(crate) struct CallOptions {
    pub session: SessionId,
    /// A token from another front end, if any.
    pub seen: Option<Box<Token>>,
    pub order: Order,
    /// Whether the reply to an update must include its result.
    pub wait: bool,
    pub timeout: Duration,
}

/// A call's result, and the session's token after it.
pub(crate) struct Answer<A: Application> {
    pub token: Token,
    pub result: Result<Option<A::Answer>, Failure>,
}

impl<A: Application> Answer<A> {
    /// Moves the session token and the result out of `answered`.
    pub fn take(answered: &mut Answered<A>) -> Self {
        let result = std::mem::replace(&mut answered.result, Ok(None));
        Self { token: std::mem::take(&mut answered.token), result }
    }
}

/// A replica's reply to an administrative request.
pub(crate) struct AdminReply {
    /// `Ok` if the command was executed or started; otherwise the reason for refusing it.
    pub result: Result<(), Refusal>,
    pub status: Status,
}

/// The recipient of a call's result.
pub(crate) enum Waiter<A: Application> {
    /// A connection, which may have closed, and the call's sequence number on it. Replies are sent in call order.
    Connection(Weak<dyn Connection<A>>, u64),
    /// A task that waits for the result of a single call.
    Once(oneshot::Sender<Answer<A>>),
}

struct PendingCall<A: Application> {
    waiter: Waiter<A>,
    is_update: bool,
}

/// A client connection with calls in flight.
pub(crate) trait Connection<A: Application> {
    /// Stores the result of call `number`. Returns true if a reply is ready; the caller must then call `write`.
    fn answered(&self, number: u64, answer: &mut Answered<A>) -> bool;

    /// Writes the replies that are ready.
    fn write(&self);
}

/// The pending-request table of a front end: clients' calls that wait for responses.
pub(crate) struct PendingCalls<A: Application> {
    node: NodeHandle<Store<A>>,
    ack: Ack,
    waiting: RefCell<Vec<Option<PendingCall<A>>>>,
    free: RefCell<Vec<usize>>,
    queue: RefCell<Vec<ClientCall<A>>>,
    /// Sessions to close once the queued calls are submitted.
    closed: RefCell<Vec<SessionId>>,
    /// Administrative requests in flight, by ticket.
    admin_requests: RefCell<BTreeMap<u64, oneshot::Sender<AdminReply>>>,
    next_ticket: Cell<u64>,
    /// Notified when a call is queued or a session is to be closed.
    queued: Notify,
    /// Whether calls are delayed to form larger batches.
    batches: bool,
    /// Whether no call of the last batch has completed yet.
    is_waiting: Cell<bool>,
    /// Notified when a call of the last batch is answered.
    answered: Notify,
}

impl<A: Application> PendingCalls<A> {
    /// Creates the table. Set `batches` to coalesce calls, which pays off if the replicas are remote.
    pub fn new(node: NodeHandle<Store<A>>, batches: bool, ack: Ack) -> Self {
        Self {
            node,
            ack,
            waiting: RefCell::default(),
            free: RefCell::default(),
            queue: RefCell::default(),
            closed: RefCell::default(),
            admin_requests: RefCell::default(),
            next_ticket: Cell::new(0),
            queued: Notify::new(),
            batches,
            is_waiting: Cell::new(false),
            answered: Notify::new(),
        }
    }

    /// Queues a call. `waiter` receives its outcome, whether success or failure.
    pub fn ask(&self, op: Op<A::Update, A::Query>, options: CallOptions, waiter: Waiter<A>) {
        let CallOptions { session, seen, order, wait, timeout } = options;
        let is_update = matches!(op, Op::Update(_));
        let Some(place) = self.register(PendingCall { waiter, is_update }) else { return };
        let mut queue = self.queue.borrow_mut();
        queue.push(ClientCall { ticket: place as u64, session, seen, order, wait, op, timeout });
        if queue.len() == 1 {
            self.queued.notify_one();
        }
    }

    /// Closes a session that will make no more calls.
    pub fn close(&self, session: SessionId) {
        let mut closed = self.closed.borrow_mut();
        // Skipping the close is safe, because a front end evicts idle sessions when it has too many.
        if closed.len() < MAX_WAITING {
            closed.push(session);
            self.queued.notify_one();
        }
    }

    pub fn waiting(&self) -> usize {
        self.waiting.borrow().len() - self.free.borrow().len()
    }

    /// Sends an administrative command to a replica. Returns `None` if it does not exist or does not respond.
    pub async fn manage(&self, replica: u32, command: AdminCommand) -> Option<AdminReply> {
        let replica = self.node.id_of(replica)?;
        let ticket = self.next_ticket.replace(self.next_ticket.get() + 1);
        let (answer, answered) = oneshot::channel();
        // Tickets increase, so the first entry is the oldest request.
        if self.admin_requests.borrow().len() >= MAX_ADMIN_REQUESTS {
            self.admin_requests.borrow_mut().pop_first();
        }
        self.admin_requests.borrow_mut().insert(ticket, answer);
        self.node.request(Request::Manage { ticket, replica, errand: command }).await.ok()?;
        let reply = timeout(ADMIN_TIMEOUT, answered).await;
        self.admin_requests.borrow_mut().remove(&ticket);
        reply.ok()?.ok()
    }

    pub fn node(&self) -> &NodeHandle<Store<A>> {
        &self.node
    }

    pub fn peer_of(&self, number: u32) -> Option<PeerId> {
        self.node.id_of(number)
    }

    pub fn number_of(&self, peer: PeerId) -> Option<u32> {
        self.node.number_of(peer)
    }

    /// Allocates a slot for a call. If the table is full, fails the call and returns `None`.
    fn register(&self, call: PendingCall<A>) -> Option<usize> {
        let mut waiting = self.waiting.borrow_mut();
        if let Some(place) = self.free.borrow_mut().pop() {
            waiting[place] = Some(call);
            return Some(place);
        }
        if waiting.len() < MAX_WAITING {
            waiting.push(Some(call));
            return Some(waiting.len() - 1);
        }
        drop(waiting);
        let (session, token) = (SessionId(0), Token::default());
        call.waiter.complete(&mut Answered { ticket: 0, session, token, result: Err(Failure::Full) });
        None
    }

    /// Submits calls to the front end in batches, until the front end stops.
    pub async fn submit_batches(&self) {
        loop {
            self.queued.notified().await;
            while !self.queue.borrow().is_empty() || !self.closed.borrow().is_empty() {
                if self.batches && self.is_waiting.get() {
                    let _ = timeout(BATCH_DELAY, self.wait_for_answer()).await;
                }
                let (batch, closed) = self.next();
                self.is_waiting.set(!batch.is_empty());
                let calls = (!batch.is_empty()).then_some(Request::Calls(batch));
                for request in calls.into_iter().chain(closed.into_iter().map(Request::Close)) {
                    if self.node.request(request).await.is_err() {
                        return;
                    }
                }
            }
        }
    }

    /// Waits until a call of the last batch is answered.
    async fn wait_for_answer(&self) {
        while self.is_waiting.get() {
            self.answered.notified().await;
        }
    }

    /// Returns the next batch of calls and the sessions to close after it. Sessions are closed only once the queue is
    /// empty, because a queued call would reopen its session and leak it.
    fn next(&self) -> (Vec<ClientCall<A>>, Vec<SessionId>) {
        let mut queue = self.queue.borrow_mut();
        let count = queue.len().min(MAX_BATCH);
        // The next batch is likely to be of similar size.
        let mut rest = Vec::with_capacity(count);
        rest.extend(queue.drain(count..));
        let batch = std::mem::replace(&mut *queue, rest);
        (batch, if queue.is_empty() { self.closed.take() } else { Vec::new() })
    }

    /// Delivers the front end's responses to their waiters, and returns any other indication.
    pub fn dispatch(&self, indication: Indication<A>) -> Option<Indication<A>> {
        let mut answers = match indication {
            Indication::Answers(answers) => answers,
            Indication::AdminResponse { ticket, result, status } => {
                if let Some(answer) = self.admin_requests.borrow_mut().remove(&ticket) {
                    let _ = answer.send(AdminReply { result, status: *status });
                }
                return None;
            }
            other => return Some(other),
        };
        self.is_waiting.set(false);
        self.answered.notify_one();
        // Defer the socket writes to the end, so that the replies to one client are sent together.
        let mut connections = Vec::new();
        for answered in &mut answers {
            let place = usize::try_from(answered.ticket).ok();
            let call = place.and_then(|place| self.waiting.borrow_mut().get_mut(place)?.take());
            if let (Some(place), Some(PendingCall { waiter, is_update })) = (place, call) {
                self.free.borrow_mut().push(place);
                if let Err(failure) = &mut answered.result {
                    *failure = self.explain(*failure, is_update);
                }
                connections.extend(waiter.complete(answered));
            }
        }
        connections.iter().for_each(|connection| connection.write());
        None
    }

    /// Replaces the peer ids in a failure with user-facing replica numbers, and says what a timed-out update needed.
    fn explain(&self, failure: Failure, is_update: bool) -> Failure {
        let number = |peer| self.number_of(peer).map_or(peer, |number| PeerId(number.into()));
        let quorum = self.ack.write_quorum();
        match failure {
            Failure::Unknown if is_update && quorum > 1 => Failure::Unconfirmed(quorum),
            Failure::Refused(Refusal::Missing(peer)) => Failure::Refused(Refusal::Missing(number(peer))),
            Failure::Silent(peer) => Failure::Silent(number(peer)),
            Failure::Refused(Refusal::Lost(slot, upto)) if slot != Slot::FORCED => {
                let slot = Slot { replica: number(slot.replica), ..slot };
                Failure::Refused(Refusal::Lost(slot, upto))
            }
            other => other,
        }
    }
}

impl<A: Application> Waiter<A> {
    /// Delivers a response. Returns the connection if it now has replies to write.
    fn complete(self, answered: &mut Answered<A>) -> Option<Rc<dyn Connection<A>>> {
        match self {
            Self::Connection(connection, number) => {
                connection.upgrade().filter(|connection| connection.answered(number, answered))
            }
            Self::Once(sender) => {
                // The receiver may have stopped waiting.
                let _ = sender.send(Answer::take(answered));
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_net::{Identity, Node};
    use rumormill_store_protocol::apps::Bundle;
    use rumormill_store_protocol::apps::{bundle, kv};
    use tokio::task::{LocalSet, spawn_local};

    use super::*;
    use crate::cluster::{Cluster, DISK_FORMAT, Place, Settings};
    use crate::replica::settings;

    /// Creates a cluster whose replica is not running.
    fn cluster(folder: &std::path::Path) -> Cluster {
        let place = |number: u32, address| {
            let own = folder.join(number.to_string());
            std::fs::create_dir(&own).unwrap();
            let key = Identity::load_or_create(&own).unwrap().key();
            Place { number, key, address, folder: number.to_string().into(), http: None, redis: None }
        };
        let (unreachable, any) = (([127, 0, 0, 1], 9).into(), ([127, 0, 0, 1], 0).into());
        let (replicas, front_ends) = (vec![place(1, unreachable)], vec![place(2, any)]);
        Cluster {
            replicas,
            front_ends,
            spares: Vec::new(),
            settings: Settings::for_replicas(1),
            founded: true,
            disk_format: DISK_FORMAT,
        }
    }

    #[tokio::test]
    async fn a_session_closed_with_a_queued_call_is_not_leaked() {
        let folder = tempfile::tempdir().unwrap();
        let cluster = cluster(folder.path());
        let scenario = async {
            let settings = settings(&cluster, folder.path(), &cluster.front_ends[0]);
            let (node, mut indications) = Node::<Store<Bundle>>::start(settings, cluster.config(false)).await.unwrap();
            let pending = Rc::new(PendingCalls::new(node.clone(), true, Ack::Fsync));
            let submitter = Rc::clone(&pending);
            let submitter = spawn_local(async move { submitter.submit_batches().await });
            let op = Op::Query(bundle::Query::Kv(kv::Query::Size));
            let timeout = Duration::from_millis(20);
            let (session, seen, order) = (SessionId(7), None, Order::Causal);
            let (answer, mut answered) = oneshot::channel();
            pending.ask(op, CallOptions { session, seen, order, wait: true, timeout }, Waiter::Once(answer));
            pending.close(session);
            while answered.try_recv().is_err() {
                pending.dispatch(indications.recv().await.unwrap());
            }
            node.request(Request::Status).await.unwrap();
            let status = loop {
                if let Some(Indication::Status(status)) = pending.dispatch(indications.recv().await.unwrap()) {
                    break status;
                }
            };
            assert_eq!((status.calls, status.waiting, pending.waiting()), (0, 0, 0));
            node.stop().await.unwrap();
            submitter.abort();
        };
        LocalSet::new().run_until(scenario).await;
    }
}
