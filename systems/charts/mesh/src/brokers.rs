//! Multi-broker support, as in Python's miros-rabbitmq: a node consumes from its own broker and publishes to all.
//!
//! Brokers fail independently. An unreachable or slow broker does not block the others: once its queue is full, further
//! messages for it are dropped and the loss is reported.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{Instant, timeout_at};

use crate::publisher::{self, Outgoing};
use crate::{Broker, Network, WAITING_MAX, descriptor};

/// How long to wait for room in a connected broker's full queue. The wait delays publishing to the other brokers.
const FULL_QUEUE_TIMEOUT: Duration = Duration::from_secs(1);

/// The brokers that a node uses.
#[derive(Clone, Debug)]
pub struct Brokers {
    own: Broker,
    others: Vec<Broker>,
}

impl Brokers {
    /// Creates a set that consumes from `own` and publishes to both `own` and `others`. Duplicates are ignored.
    #[must_use]
    pub fn new(own: Broker, others: impl IntoIterator<Item = Broker>) -> Self {
        let mut brokers = Self { own, others: Vec::new() };
        for other in others {
            if brokers.all().all(|known| known.to_string() != other.to_string()) {
                brokers.others.push(other);
            }
        }
        brokers
    }

    /// Returns the broker from which the node consumes.
    #[must_use]
    pub const fn own(&self) -> &Broker {
        &self.own
    }

    /// Returns all brokers, the node's own first.
    pub fn all(&self) -> impl Iterator<Item = &Broker> {
        std::iter::once(&self.own).chain(&self.others)
    }
}

impl From<Broker> for Brokers {
    fn from(broker: Broker) -> Self {
        Self::new(broker, [])
    }
}

/// Publishes every message to all brokers until every sender is dropped, then drains the queues.
pub(crate) async fn run_publisher(brokers: Brokers, network: Network, mut next: Receiver<Outgoing>) {
    if brokers.others.is_empty() {
        return publisher::run_publisher(brokers.own, network, next, Arc::default()).await;
    }
    let mut queues: Vec<BrokerQueue> = brokers.all().map(|broker| BrokerQueue::open(broker.clone(), network)).collect();
    while let Some(outgoing) = next.recv().await {
        // If every queue is full, apply backpressure, as with a single broker.
        if queues.iter().all(|queue| queue.sender.capacity() == 0) {
            let _ = select_all(queues.iter().map(|queue| Box::pin(queue.sender.reserve()))).await;
        }
        let until = Instant::now() + FULL_QUEUE_TIMEOUT;
        for queue in &mut queues {
            queue.take(outgoing.clone(), until).await;
        }
    }
}

struct BrokerQueue {
    broker: String,
    sender: Sender<Outgoing>,
    is_connected: Arc<AtomicBool>,
    /// Number of messages dropped since the queue became full.
    missed: u64,
}

impl BrokerQueue {
    fn open(broker: Broker, network: Network) -> Self {
        // Assume that the broker is connected until it fails, so that an initial burst is not dropped.
        let ((sender, next), is_connected) = (channel(WAITING_MAX), Arc::new(AtomicBool::new(true)));
        let name = broker.to_string();
        tokio::spawn(publisher::run_publisher(broker, network, next, Arc::clone(&is_connected)));
        Self { broker: name, sender, is_connected, missed: 0 }
    }

    /// Queues a message, or drops it if the queue is still full at `until`.
    async fn take(&mut self, outgoing: Outgoing, until: Instant) {
        // Drop a chart descriptor if the queue is not empty, since descriptors are resent periodically.
        if outgoing.key == descriptor::KEY && self.sender.capacity() < WAITING_MAX {
            return;
        }
        let is_taken = match self.sender.try_send(outgoing) {
            Ok(()) => true,
            // After one timeout, do not wait for this broker again until its queue has room.
            Err(TrySendError::Full(outgoing)) if self.missed == 0 && self.is_connected.load(Ordering::Relaxed) => {
                timeout_at(until, self.sender.send(outgoing)).await.is_ok_and(|sent| sent.is_ok())
            }
            Err(_) => false,
        };
        match (is_taken, self.missed) {
            (true, 0) => {}
            (true, missed) => {
                tracing::warn!(broker = self.broker, missed, "this broker accepts messages again, and has missed some");
                self.missed = 0;
            }
            (false, missed) => {
                if missed == 0 {
                    tracing::warn!(broker = self.broker, "this broker's queue is full, so it misses messages");
                }
                self.missed += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broker(port: u16) -> Broker {
        format!("amqp://guest:guest@127.0.0.1:{port}").parse().unwrap()
    }

    #[test]
    fn duplicate_brokers_are_ignored() {
        let brokers = Brokers::new(broker(1), [broker(2), broker(1), broker(2), broker(3)]);
        let all: Vec<String> = brokers.all().map(ToString::to_string).collect();
        assert_eq!(all, ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"]);
    }

    #[tokio::test]
    async fn full_broker_queue_drops_messages_after_one_timeout() {
        let queue = |room: usize, is_connected: bool| {
            let (sender, next) = channel(room);
            (
                BrokerQueue { broker: String::new(), sender, is_connected: Arc::new(is_connected.into()), missed: 0 },
                next,
            )
        };
        let outgoing = || Outgoing::new("key".into());
        // This would hang if `take` waited for a disconnected broker.
        let never = Instant::now() + Duration::from_secs(3_600);
        let (mut disconnected, mut next) = queue(2, false);
        for _ in 0..5 {
            disconnected.take(outgoing(), never).await;
        }
        assert_eq!(disconnected.missed, 3);
        next.recv().await;
        disconnected.take(outgoing(), never).await;
        assert_eq!(disconnected.missed, 0, "there was room");

        let (mut slow, _next) = queue(1, true);
        slow.take(outgoing(), never).await;
        slow.take(outgoing(), Instant::now() + Duration::from_millis(20)).await;
        for _ in 0..3 {
            slow.take(outgoing(), never).await;
        }
        assert_eq!(slow.missed, 4);
    }
}
