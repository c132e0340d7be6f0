//! Publishes messages on a network. Unconfirmed messages are republished once the broker has recovered and listeners
//! have had time to resubscribe. Messages that a failed broker had accepted but not yet delivered are lost.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use amqprs::BasicProperties;
use amqprs::channel::{BasicPublishArguments, Channel, ConfirmSelectArguments};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{Instant, sleep, sleep_until};

use crate::exchange::KEY_MAX;
use crate::listener::BACKOFF;
use crate::session::{Notice, Session};
use crate::{
    BODY_MAX, Broker, BrokerError, Keys, Message, Network, Stamp, Transport, WAITING_MAX, batch, broker, brokers,
    envelope,
};

/// Maximum size of an encoded `Stamp`. A larger one is omitted, as headers must fit in an AMQP frame (usually 128 KiB).
const STAMP_MAX: usize = 64 << 10;

/// Time for listeners to resubscribe after a broker recovers: their maximum backoff, plus time to connect.
const RESUBSCRIBE_DELAY: Duration = BACKOFF[1].saturating_add(Duration::from_secs(1));

/// How long to wait for a publisher confirm before warning that the broker may be blocking publishers.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);

/// A message queued for publishing. Its body is encrypted for a broker, or encoded for a [batch] on direct links.
#[derive(Clone, Debug)]
pub(crate) struct Outgoing {
    pub(crate) key: String,
    pub(crate) body: Vec<u8>,
    stamp: Option<String>,
}

impl Outgoing {
    #[cfg(test)]
    pub(crate) const fn new(key: String) -> Self {
        Self { key, body: Vec::new(), stamp: None }
    }
}

/// Publishes messages on a network. Messages queued before it is dropped are still sent if the broker is reachable.
/// Over links, a message goes to the peers connected at that moment, as long as the [`Links`](crate::Links) are alive.
#[derive(Clone, Debug)]
pub struct Publisher {
    sender: Sender<Outgoing>,
    keys: Keys,
    has_broker: bool,
}

impl Publisher {
    /// Starts a publisher, which connects in the background.
    #[must_use]
    pub fn start(transport: impl Into<Transport>, network: Network, keys: Keys) -> Self {
        let (sender, next) = channel(WAITING_MAX);
        let transport = transport.into();
        let has_broker = matches!(transport, Transport::Brokers(_));
        match transport {
            Transport::Brokers(brokers) => drop(tokio::spawn(brokers::run_publisher(brokers, network, next))),
            Transport::Links(links) => drop(tokio::spawn(batch::run_publisher(links, network, keys.clone(), next))),
        }
        Self { sender, keys, has_broker }
    }

    /// Publishes a message under a routing key. Waits while too many messages are in flight.
    pub async fn publish(&self, key: impl Into<String>, message: &Message) {
        self.publish_stamped(key, message, None).await;
    }

    /// Like [`Publisher::publish`], but attaches the message's sender, time and cause.
    pub async fn publish_stamped(&self, key: impl Into<String>, message: &Message, stamp: Option<&Stamp>) {
        if let Some(outgoing) = self.write(key.into(), message, stamp) {
            // The background task outlives every `Publisher` handle, so sending cannot fail.
            let _ = self.sender.send(outgoing).await;
        }
    }

    /// Publishes a message unless the queue is full. Returns whether it was queued.
    pub(crate) fn try_publish(&self, key: &str, message: &Message, stamp: &Stamp) -> bool {
        let write = || self.write(key.into(), message, Some(stamp));
        self.sender.capacity() > 0 && write().is_some_and(|outgoing| self.sender.try_send(outgoing).is_ok())
    }

    /// Whether the queue is empty.
    pub(crate) fn is_idle(&self) -> bool {
        self.sender.capacity() == WAITING_MAX
    }

    /// Encodes a message, or returns `None` if its key or body exceeds the limits.
    fn write(&self, key: String, message: &Message, stamp: Option<&Stamp>) -> Option<Outgoing> {
        if key.len() > KEY_MAX {
            tracing::warn!(bytes = key.len(), "not sent: a key has at most {KEY_MAX} bytes");
            return None;
        }
        let (outgoing, bytes) = if self.has_broker {
            let stamp = stamp.map(|stamp| stamp.seal(&self.keys)).filter(|stamp| stamp.len() <= STAMP_MAX);
            let body = message.seal(&self.keys);
            let bytes = body.len();
            (Outgoing { key, body, stamp }, bytes)
        } else {
            let body = batch::write(message, stamp);
            let bytes = body.len() + envelope::OVERHEAD;
            (Outgoing { key, body, stamp: None }, bytes)
        };
        if bytes > BODY_MAX {
            tracing::warn!(key = outgoing.key, bytes, "not sent: a message has at most {BODY_MAX} bytes");
        }
        (bytes <= BODY_MAX).then_some(outgoing)
    }
}

struct BrokerState {
    /// Whether the broker accepts messages.
    is_connected: Arc<AtomicBool>,
    was_disconnected: bool,
    /// The backoff before the next attempt to connect.
    pause: Duration,
    /// Unconfirmed messages, by their delivery tag on this connection.
    unconfirmed: BTreeMap<u64, Outgoing>,
}

/// Publishes every message to one broker, and reports in `is_connected` whether the broker accepts messages.
pub(crate) async fn run_publisher(
    broker: Broker,
    network: Network,
    mut next: Receiver<Outgoing>,
    is_connected: Arc<AtomicBool>,
) {
    let mut state =
        BrokerState { is_connected, was_disconnected: false, pause: BACKOFF[0], unconfirmed: BTreeMap::new() };
    let mut reported = None;
    while let Err(error) = send(&broker, network, &mut next, &mut state).await {
        if reported.as_ref() != Some(&error) {
            tracing::warn!(%error, ?network, "cannot publish");
        }
        reported = Some(error);
        state.is_connected.store(false, Ordering::Relaxed);
        state.was_disconnected = true;
        // All publishers have been dropped, so stop retrying.
        if next.is_closed() {
            return;
        }
        sleep(state.pause).await;
        state.pause = (state.pause * 2).min(BACKOFF[1]);
    }
}

/// Publishes over one connection. Returns `Ok` once the queue is closed and every message is confirmed.
async fn send(
    broker: &Broker,
    network: Network,
    next: &mut Receiver<Outgoing>,
    BrokerState { is_connected, was_disconnected, pause, unconfirmed }: &mut BrokerState,
) -> Result<(), BrokerError> {
    let failed = |why: String| BrokerError::Connection { broker: broker.to_string(), why };
    let mut session = Session::open(broker, network).await?;
    let (connection, channel) = (session.connection.clone(), session.channel.clone());
    channel.confirm_select(ConfirmSelectArguments::new(false)).await.map_err(|error| session.failure(error))?;
    *pause = BACKOFF[0];
    if *was_disconnected {
        // A broker discards messages that have no subscriber, so wait for the listeners to reconnect.
        sleep(RESUBSCRIBE_DELAY).await;
    }
    is_connected.store(true, Ordering::Relaxed);
    *unconfirmed = (1..).zip(std::mem::take(unconfirmed).into_values()).collect();
    for outgoing in unconfirmed.values() {
        publish(&channel, network, outgoing).await.map_err(|why| session.failure(why))?;
    }
    let mut last = unconfirmed.len() as u64;
    let mut is_over = false;
    let mut lost = pin!(connection.listen_network_io_failure());
    let (mut progressed, mut is_blocked) = (Instant::now(), false);
    while !(is_over && unconfirmed.is_empty()) {
        tokio::select! {
            notice = session.notices.recv() => {
                match notice {
                    Some(Notice::Confirmed(tag, true)) => *unconfirmed = unconfirmed.split_off(&tag.saturating_add(1)),
                    Some(Notice::Confirmed(tag, false)) => _ = unconfirmed.remove(&tag),
                    Some(Notice::Ended(why)) => return Err(failed(why)),
                    None => return Err(failed("the connection closed".into())),
                }
                (progressed, is_blocked) = (Instant::now(), false);
            }
            // amqprs does not request `connection.blocked`, so only overdue confirms reveal that we are blocked.
            () = sleep_until(progressed + CONFIRM_TIMEOUT), if !is_blocked && !unconfirmed.is_empty() => {
                is_blocked = true;
                tracing::warn!(%broker, "no messages are confirmed: the broker hangs, or blocks publishers; check its memory and disk alarms");
            }
            _ = &mut lost => return Err(failed("the connection closed".into())),
            outgoing = next.recv(), if !is_over && unconfirmed.len() < WAITING_MAX => {
                let Some(outgoing) = outgoing else {
                    is_over = true;
                    continue;
                };
                if unconfirmed.is_empty() {
                    progressed = Instant::now();
                }
                last += 1;
                let sent = publish(&channel, network, &outgoing).await;
                unconfirmed.insert(last, outgoing);
                sent.map_err(|why| session.failure(why))?;
            }
        }
    }
    Ok(())
}

async fn publish(channel: &Channel, network: Network, Outgoing { key, body, stamp }: &Outgoing) -> Result<(), String> {
    // The body is not JSON, but all miros-rabbitmq nodes declare this content type.
    let mut properties = BasicProperties::default();
    properties.with_content_type("application/json").with_app_id("rumormill");
    if let Some(stamp) = stamp {
        properties.with_headers(broker::headers(stamp));
    }
    let arguments = BasicPublishArguments::new(network.exchange(), key);
    channel.basic_publish(properties.finish(), body.clone(), arguments).await.map_err(|error| error.to_string())
}
