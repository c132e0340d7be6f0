//! Tests of links between peers in one process, over real sockets.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{Link, PeerId};
use tokio::sync::Semaphore;
use tokio::task::LocalSet;
use tokio::time::{sleep, timeout};

use super::endpoint::LOOPBACK_PACKET;
use super::{CloseCode, IDLE_AFTER, Input, Links, MAX_INBOX, MAX_QUEUED, Outgoing, Setup};
use crate::book::{AddressBook, Origin};
use crate::clock::{RunClock, monotonic_ns};
use crate::emitter::{Outbox, TraceEmitter};
use crate::frame::{Hello, encode_message, protocol_id};
use crate::members::{Members, Trust};
use crate::queue::Queue;
use crate::tls::server_name;
use crate::{Identity, PeerRecord};

const BODY_LIMIT: usize = 100_000;

struct Side {
    identity: Identity,
    links: Links,
    book: AddressBook,
    inputs: Queue<Input>,
    outbox: Rc<RefCell<Outbox>>,
}

fn identity(seed: u8) -> Identity {
    Identity::from_seed(&[seed; 32])
}

/// Trusts the keys generated from seeds 1 to 4 as members, and the key from seed 9 as the tracker.
fn trust() -> (Trust, Arc<Members>) {
    let members = Arc::new(Members::new((1..=4).map(|seed| identity(seed).key()).collect()));
    (Trust::Members { members: Arc::clone(&members), tracker: Some(identity(9).key()) }, members)
}

fn side_with(seed: u8, boot: u64, trust: Trust) -> Side {
    let (identity, members) = (identity(seed), self::trust().1);
    let outbox = Rc::new(RefCell::new(Outbox::new(false, "test")));
    let book = AddressBook::default();
    let inputs = Queue::new(MAX_INBOX);
    let links = Links::bind(Setup {
        identity: identity.clone(),
        trust,
        book: book.clone(),
        hello: Hello { protocol: protocol_id("test"), boot },
        body_limit: BODY_LIMIT,
        listen: ([127, 0, 0, 1], 0).into(),
        inbox: inputs.clone(),
        emitter: TraceEmitter::new(Rc::clone(&outbox), members, seed.into(), 0),
        dials: Arc::new(Semaphore::new(4)),
    })
    .unwrap();
    links.open(RunClock::new(monotonic_ns()));
    Side { identity, links, book, inputs, outbox }
}

fn side(seed: u8) -> Side {
    side_with(seed, 1, trust().0)
}

impl Side {
    fn id(&self) -> PeerId {
        self.identity.id()
    }

    fn record(&self, sequence: u64) -> PeerRecord {
        PeerRecord::new(&self.identity, sequence, &[self.links.address().unwrap()])
    }

    fn knows(&self, other: &Side) {
        assert!(self.book.learn(other.record(1), Origin::Tracker));
    }

    fn send(&self, to: &Side, body: &[u8]) {
        let frame = self.links.frame(to.id(), None, &[], body);
        self.links.send(Outgoing {
            to: to.id(),
            frame,
            may_be_lost: false,
            sent: None,
            name: "test",
            bytes: body.len(),
            at: self.links.0.clock.borrow().now(),
        });
    }

    /// Returns the next message, skipping link events.
    async fn message(&mut self) -> Option<(PeerId, Vec<u8>)> {
        loop {
            match timeout(Duration::from_secs(3), self.inputs.next()).await.ok()? {
                Input::Message { from, body, .. } => return Some((from, body.to_vec())),
                Input::Link { .. } => {}
            }
        }
    }

    /// Returns the numbers of dropped messages and of bad frames.
    fn counts(&self) -> (u64, u64) {
        let mut outbox = self.outbox.borrow_mut();
        outbox.take_statuses().map_or((0, 0), |all| (all[0].counts.dropped, all[0].counts.bad_frames))
    }

    /// Dials `to` directly, bypassing the link layer.
    async fn dial(&self, name: &str, to: &Side) -> Result<quinn::Connection, quinn::ConnectionError> {
        let (endpoint, transport) = self.links.endpoint();
        let address = to.links.address().unwrap();
        endpoint.connect_with(transport.client(address), address, name).unwrap().await
    }
}

/// Dials directly, sends a hello and then `bytes`, and returns the other side's close reason.
async fn send_raw(from: &Side, to: &Side, protocol: &str, bytes: &[u8]) -> quinn::ConnectionError {
    let connection = from.dial(&server_name(&to.identity.key()), to).await.unwrap();
    let mut stream = connection.open_uni().await.unwrap();
    stream.write_all(&Hello { protocol: protocol_id(protocol), boot: 1 }.encode()).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    timeout(Duration::from_secs(3), connection.closed()).await.unwrap()
}

fn code(error: &quinn::ConnectionError) -> u64 {
    match error {
        quinn::ConnectionError::ApplicationClosed(closed) => closed.error_code.into_inner(),
        other => panic!("not closed by the other side's links: {other}"),
    }
}

/// Runs a test on a `LocalSet`.
fn local(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    // Erased, so that the scheduler is compiled once and not for each test.
    LocalSet::new().block_on(&runtime, futures_util::FutureExt::boxed_local(test));
}

#[test]
fn link_is_ordered_and_bidirectional() {
    local(async {
        let (mut one, mut two) = (side(1), side(2));
        one.knows(&two);
        for number in 0..100 {
            one.send(&two, &[number]);
        }
        for number in 0..100 {
            assert_eq!(two.message().await, Some((one.id(), vec![number])));
        }
        // Peer 2 can reply without knowing peer 1's address, because it reuses the connection.
        two.send(&one, b"back");
        assert_eq!(one.message().await, Some((two.id(), b"back".to_vec())));
    });
}

#[test]
fn mtu_discovery_raises_packet_size_on_loopback() {
    local(async {
        let (one, mut two) = (side(1), side(2));
        one.knows(&two);
        let body = |number: u8| vec![number; 3_000 * usize::from(number)];
        for number in 0..20 {
            one.send(&two, &body(number));
            assert_eq!(two.message().await, Some((one.id(), body(number))));
        }
        let link = one.links.0.slot(two.id()).unwrap().current().unwrap();
        let grown = async {
            while link.connection.stats().path.current_mtu < LOOPBACK_PACKET / 2 {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(Duration::from_secs(10), grown).await.expect("the MTU did not grow");
    });
}

#[test]
fn simultaneous_dials_converge_without_message_loss() {
    local(async {
        let (mut one, mut two) = (side(1), side(2));
        one.knows(&two);
        two.knows(&one);
        for number in 0..50 {
            one.send(&two, &[number]);
            two.send(&one, &[number]);
        }
        let (mut at_one, mut at_two) = (Vec::new(), Vec::new());
        for _ in 0..50 {
            at_one.extend(one.message().await.unwrap().1);
            at_two.extend(two.message().await.unwrap().1);
        }
        at_one.sort_unstable();
        at_two.sort_unstable();
        assert!(at_one.iter().copied().eq(0..50) && at_two.iter().copied().eq(0..50));
        sleep(Duration::from_millis(1_500)).await;
        assert_eq!(one.links.endpoint().0.open_connections(), 1);
        assert_eq!(two.links.endpoint().0.open_connections(), 1);
        assert_eq!((one.counts(), two.counts()), ((0, 0), (0, 0)));
    });
}

#[test]
fn a_dialled_peer_with_the_wrong_key_is_refused() {
    local(async {
        let (one, two, three) = (side(1), side(2), side(3));
        // Dial peer 3 while expecting peer 2's key: first directly, then through a record with the wrong address.
        let error = one.dial(&server_name(&two.identity.key()), &three).await.unwrap_err();
        assert!(matches!(error, quinn::ConnectionError::TransportError(_)), "{error}");
        let wrong_address = PeerRecord::new(&two.identity, 1, &[three.links.address().unwrap()]);
        one.book.learn(wrong_address, Origin::Peer);
        one.send(&two, b"for two only");
        sleep(Duration::from_millis(500)).await;
        assert!(three.inputs.take().is_none(), "3 received a message for 2");
    });
}

#[test]
fn untrusted_keys_are_refused_in_the_handshake() {
    local(async {
        let (one, stranger) = (side(1), side_with(7, 1, Trust::Anyone));
        // In TLS 1.3 the client finishes before the server has seen its key, so the refusal comes afterwards.
        let refused = async {
            let connection = stranger.dial(&server_name(&one.identity.key()), &one).await?;
            Err::<(), _>(connection.closed().await)
        };
        let error = timeout(Duration::from_secs(3), refused).await.unwrap().unwrap_err();
        assert!(matches!(error, quinn::ConnectionError::ConnectionClosed(_)), "{error}");
        stranger.knows(&one);
        stranger.send(&one, b"let me in");
        sleep(Duration::from_millis(500)).await;
        assert!(one.inputs.take().is_none(), "an untrusted peer's message was accepted");
    });
}

#[test]
fn invalid_frames_close_the_connection() {
    local(async {
        let (one, two) = (side(1), side(2));
        let too_long = 0x7fff_ffff_u32.to_be_bytes();
        let long_body = encode_message(None, [], &[0; BODY_LIMIT + 1]);
        let mut old_version = encode_message(None, [], b"x");
        old_version[4] = 0;
        for (count, bytes) in (1..).zip([&too_long[..], &long_body, &old_version]) {
            assert_eq!(code(&send_raw(&one, &two, "test", bytes).await), CloseCode::Misbehaved as u64);
            assert_eq!(two.counts(), (0, count));
        }
        assert_eq!(code(&send_raw(&one, &two, "another", b"").await), CloseCode::OtherProtocol as u64);
    });
}

#[test]
fn slow_reader_causes_tail_drop_at_the_sender() {
    local(async {
        let (one, mut two) = (side(1), side(2));
        one.knows(&two);
        let body = |number: u32| [&number.to_be_bytes()[..], &[0; 900]].concat();
        one.send(&two, &body(0));
        sleep(Duration::from_millis(300)).await;
        let total = (MAX_INBOX + 2 * MAX_QUEUED) as u32;
        for number in 1..total {
            one.send(&two, &body(number));
            // Lets the writer fill the flow control window while the receiver does not read.
            if number.is_multiple_of(256) {
                sleep(Duration::from_millis(20)).await;
            }
        }
        let mut arrived = Vec::new();
        while arrived.len() < total as usize {
            let Some((_, body)) = two.message().await else { break };
            arrived.push(u32::from_be_bytes(body[..4].try_into().unwrap()));
        }
        let (dropped, _) = one.counts();
        assert!(dropped > 0, "nothing was dropped: the queue has no bound");
        assert_eq!(arrived.len() as u64 + dropped, u64::from(total), "some messages were lost without being counted");
        assert!(arrived.is_sorted(), "out of order");
        assert_eq!(arrived[..MAX_INBOX], (0..MAX_INBOX as u32).collect::<Vec<_>>());
    });
}

#[test]
fn rebooted_peer_is_reachable_at_new_address() {
    local(async {
        let (one, mut two) = (side(1), side(2));
        one.knows(&two);
        one.send(&two, b"first");
        assert!(two.message().await.is_some());
        let mut rebooted = side_with(2, 2, trust().0);
        assert!(one.book.learn(rebooted.record(2), Origin::Tracker));
        one.send(&rebooted, b"second");
        assert_eq!(rebooted.message().await, Some((one.id(), b"second".to_vec())));
        while let Some(input) = two.inputs.take() {
            assert!(matches!(input, Input::Link { .. }), "the previous incarnation received {input:?}");
        }
    });
}

#[test]
fn records_of_mentioned_peers_are_piggybacked_once() {
    local(async {
        let (one, mut two, mut three) = (side(1), side(2), side(3));
        one.knows(&two);
        one.book.learn(three.record(1), Origin::Peer);
        one.send(&two, b"hello");
        two.message().await.unwrap();
        assert!(two.book.record(three.id()).is_none());
        let lengths: Vec<usize> = (0..2)
            .map(|_| {
                let frame = one.links.frame(two.id(), None, &[three.id(), two.id()], b"see 3");
                let length = frame.len();
                let (to, at) = (two.id(), one.links.0.clock.borrow().now());
                one.links.send(Outgoing { to, frame, may_be_lost: false, sent: None, name: "", bytes: 5, at });
                length
            })
            .collect();
        two.message().await.unwrap();
        assert!(lengths[0] > lengths[1] + 100, "the record was piggybacked twice: {lengths:?}");
        two.send(&three, b"found you");
        assert_eq!(three.message().await, Some((two.id(), b"found you".to_vec())));
    });
}

#[test]
fn link_emits_up_and_down_events() {
    local(async {
        let (one, two) = (side(1), side(2));
        one.knows(&two);
        one.send(&two, b"hello");
        let mut link_events = Vec::new();
        for _ in 0..2 {
            if let Input::Link { peer, link } = two.inputs.next().await {
                link_events.push((peer, link));
            }
        }
        one.links.close();
        while let Ok(input) = timeout(Duration::from_secs(1), two.inputs.next()).await {
            if let Input::Link { peer, link } = input {
                link_events.push((peer, link));
            }
        }
        assert_eq!(link_events, [(one.id(), Link::Up), (one.id(), Link::Down)]);
    });
}

#[test]
fn a_link_to_an_unresponsive_peer_does_not_count_as_idle() {
    local(async {
        let (mut one, mut two) = (side(1), side(2));
        one.knows(&two);
        one.send(&two, b"ping");
        two.message().await.unwrap();
        two.send(&one, b"pong");
        one.message().await.unwrap();
        let link = one.links.0.slot(two.id()).unwrap().current().unwrap();
        link.used.set(tokio::time::Instant::now() - IDLE_AFTER);
        assert!(one.links.0.is_idle(&link));
        // No packet arrives between the two calls, so the peer appears to have crashed.
        assert!(!one.links.0.is_idle(&link));
    });
}
