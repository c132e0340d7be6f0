//! Subscribes to a network and reconnects when its broker fails.

use std::pin::pin;
use std::time::Duration;
use std::vec::IntoIter;

use amqprs::channel::{BasicAckArguments, BasicRejectArguments, Channel, ConsumerMessage};
use amqprs::error::Error;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep};

use crate::session::Session;
use crate::{
    BODY_MAX, Broker, BrokerError, Keys, Links, Message, Network, Stamp, Transport, WAITING_MAX, batch, broker,
};

/// The initial and the maximum backoff before reconnecting to a broker.
pub(crate) const BACKOFF: [Duration; 2] = [Duration::from_millis(250), Duration::from_secs(4)];

/// How often the exchange and the binding are declared again, in case they were deleted.
const REDECLARE_EVERY: Duration = Duration::from_secs(2);

/// Maximum number of broker messages handed to the listener at once.
const GROUP_MAX: usize = 16;

/// Maximum number of decrypted batches that the listener has not yet read.
const OPENED_MAX: usize = 8;

/// An event received by a [`Listener`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum ListenerEvent {
    /// Connected: messages are received from now on.
    Connected,
    /// Disconnected: the broker is down or unreachable. The listener keeps retrying.
    Disconnected(BrokerError),
    /// A message was received. Messages from Python charts have no `Stamp`.
    Message(Message, Option<Stamp>),
    /// A message could not be decrypted or decoded. It is rejected and not redelivered.
    Refused(&'static str),
}

/// Events that arrived together.
#[derive(Default)]
struct Received {
    events: Vec<ListenerEvent>,
    /// The routing key of each refused message.
    refused_keys: Vec<String>,
}

impl From<ListenerEvent> for Received {
    fn from(event: ListenerEvent) -> Self {
        Self { events: vec![event], refused_keys: Vec::new() }
    }
}

/// A subscription to a network, which ends when this is dropped.
pub struct Listener {
    /// Events arrive in groups, so that the reader is woken once per group.
    incoming: Receiver<Received>,
    next: IntoIter<ListenerEvent>,
    refused_keys: IntoIter<String>,
    refused_key: String,
    task: JoinHandle<()>,
}

impl Listener {
    /// Subscribes to the routing keys that match `pattern`. On the snoop networks, use [`Network::key`].
    #[must_use]
    pub fn start(transport: impl Into<Transport>, network: Network, pattern: impl Into<String>, keys: Keys) -> Self {
        let pattern = pattern.into();
        let (incoming, task) = match transport.into() {
            Transport::Brokers(brokers) => {
                // Unread messages expire at the broker, so buffer them locally when the reader falls behind.
                let (sender, incoming) = channel(WAITING_MAX);
                (incoming, tokio::spawn(receive_from_broker(brokers.own().clone(), network, pattern, keys, sender)))
            }
            Transport::Links(links) => {
                let (sender, incoming) = channel(OPENED_MAX);
                (incoming, tokio::spawn(receive_from_links(links, network, pattern, keys, sender)))
            }
        };
        Self {
            incoming,
            next: IntoIter::default(),
            refused_keys: IntoIter::default(),
            refused_key: String::new(),
            task,
        }
    }

    /// Returns the next event, or `None` if the listener's task has ended. The task never ends on its own.
    pub async fn next(&mut self) -> Option<ListenerEvent> {
        loop {
            if let Some(incoming) = self.next.next() {
                if matches!(incoming, ListenerEvent::Refused(_)) {
                    self.refused_key = self.refused_keys.next().unwrap_or_default();
                }
                return Some(incoming);
            }
            let Received { events, refused_keys } = self.incoming.recv().await?;
            (self.next, self.refused_keys) = (events.into_iter(), refused_keys.into_iter());
        }
    }

    /// The routing key of the latest [refused](ListenerEvent::Refused) message.
    #[must_use]
    pub fn refused_key(&self) -> &str {
        &self.refused_key
    }
}

impl ListenerEvent {
    /// Decrypts and decodes a message from a broker.
    fn read(keys: &Keys, body: &[u8], stamp: Option<&[u8]>) -> Self {
        if body.len() > BODY_MAX {
            return Self::Refused("the message is too long");
        }
        match Message::open(keys, body) {
            Ok(message) => Self::Message(message, stamp.and_then(|stamp| Stamp::open(keys, stamp))),
            Err(why) => Self::Refused(why),
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Receives through a broker, reconnecting with exponential backoff.
async fn receive_from_broker(broker: Broker, network: Network, pattern: String, keys: Keys, sender: Sender<Received>) {
    let mut pause = BACKOFF[0];
    while !sender.is_closed() {
        let (why, was_connected) = consume_until_lost(&broker, network, &pattern, &keys, &sender).await;
        pause = if was_connected { BACKOFF[0] } else { (pause * 2).min(BACKOFF[1]) };
        if sender.send(ListenerEvent::Disconnected(why).into()).await.is_err() {
            return;
        }
        sleep(pause).await;
    }
}

async fn receive_from_links(links: Links, network: Network, pattern: String, keys: Keys, sender: Sender<Received>) {
    let mut subscription = links.subscribe(network, &pattern).await;
    let mut next = Some(ListenerEvent::Connected.into());
    while let Some(incoming) = next {
        if sender.send(incoming).await.is_err() {
            return;
        }
        next = subscription
            .next()
            .await
            .map(|(key, batch)| Received { events: batch::open(&keys, batch.into()), refused_keys: vec![key] });
    }
}

/// Consumes from a broker until the connection is lost. Returns the error, and whether subscribing had succeeded.
async fn consume_until_lost(
    broker: &Broker,
    network: Network,
    pattern: &str,
    keys: &Keys,
    sender: &Sender<Received>,
) -> (BrokerError, bool) {
    const CLOSED: &str = "the connection closed";
    let subscribed = async {
        let mut session = Session::open(broker, network).await?;
        Ok((session.consume(pattern).await?, session))
    };
    let (mut messages, mut session) = match subscribed.await {
        Ok(subscribed) => subscribed,
        Err(error) => return (error, false),
    };
    let connection = session.connection.clone();
    let (mut waiting, mut lost) = (Vec::new(), pin!(connection.listen_network_io_failure()));
    let mut redeclare = interval_at(Instant::now() + REDECLARE_EVERY, REDECLARE_EVERY);
    redeclare.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut next = Some(Received::from(ListenerEvent::Connected));
    while let Some(received) = next.take() {
        if !received.events.is_empty() && sender.send(received).await.is_err() {
            break;
        }
        // The stream of messages also ends when the broker cancels the consumer or closes the channel.
        next = tokio::select! {
            count = messages.recv_many(&mut waiting, GROUP_MAX) => {
                take(&session.channel, keys, waiting.drain(..)).await.ok().filter(|_| count > 0)
            }
            _ = redeclare.tick() => session.redeclare().await.ok().map(|()| Received::default()),
            _ = &mut lost => None,
        };
    }
    (session.failure(CLOSED), true)
}

/// Decodes a broker's messages and acknowledges them together. An undecodable one is rejected without requeueing,
/// because it would be redelivered forever.
async fn take(
    channel: &Channel,
    keys: &Keys,
    messages: impl Iterator<Item = ConsumerMessage>,
) -> Result<Received, Error> {
    let (mut all, mut last) = (Received::default(), None);
    for message in messages {
        let ConsumerMessage { deliver: Some(deliver), content: Some(body), basic_properties, .. } = message else {
            continue;
        };
        let stamp = basic_properties.as_ref().and_then(broker::stamp);
        let incoming = ListenerEvent::read(keys, &body, stamp.map(str::as_bytes));
        if matches!(incoming, ListenerEvent::Refused(_)) {
            all.refused_keys.push(deliver.routing_key().clone());
            channel.basic_reject(BasicRejectArguments::new(deliver.delivery_tag(), false)).await?;
        } else {
            last = Some(deliver.delivery_tag());
        }
        all.events.push(incoming);
    }
    if let Some(last) = last {
        channel.basic_ack(BasicAckArguments::new(last, true)).await?;
    }
    Ok(all)
}
