//! The brokerless transport, over Rumormill's own links.
//!
//! A program has one [`Links`] for all its charts and listeners. Links are encrypted and mutually authenticated.
//! Messages are still encrypted with their network's key, because permission to join does not imply permission to read.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use bytes::Bytes;
use rumormill_charts::topic_matches;
use rumormill_net::{Contact, Indications, Member, NodeError, NodeHandle, NodeSettings};
use tokio::sync::{mpsc, watch};

use crate::Network;
use crate::exchange::{Exchange, Indication, Publication, Request, Topic, WINDOW};

/// The protocol's name in the handshake, with the version of its wire format.
const PROTOCOL: &str = "mesh 3";

/// Maximum number of received batches awaiting dispatch. A longer queue would add latency and delay backpressure.
const UNDISPATCHED_MAX: usize = 256;

/// The maximum number of batches queued for one subscriber.
const SUBSCRIPTION_QUEUE_MAX: usize = 16;

/// This program's direct links to other programs.
#[derive(Clone)]
pub struct Links(Arc<Inner>);

struct Inner {
    net: NodeHandle<Exchange>,
    subscriptions: Mutex<Subscriptions>,
    others: watch::Receiver<usize>,
    /// Number of batches published. `through` counts those that all subscribers have acknowledged.
    published: AtomicU64,
    through: watch::Receiver<u64>,
}

/// The local subscriptions, by id.
#[derive(Default)]
struct Subscriptions {
    all: BTreeMap<u64, (Topic, mpsc::Sender<(String, Bytes)>)>,
    next: u64,
}

impl Inner {
    fn subscriptions(&self) -> MutexGuard<'_, Subscriptions> {
        self.subscriptions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Links {
    /// Listens on `listen` (port 0 picks any) and joins the mesh through `others`. `folder` stores this program's key.
    ///
    /// # Errors
    /// If the address cannot be bound, or the folder is in use.
    pub async fn open(folder: impl Into<PathBuf>, listen: SocketAddr, others: &[Contact]) -> Result<Self, NodeError> {
        let mut settings = NodeSettings::new(PROTOCOL, folder, 1, listen);
        (settings.open, settings.indications) = (true, UNDISPATCHED_MAX);
        let member =
            |(number, other): (u32, &Contact)| Member { number, key: other.key, addresses: vec![other.address] };
        settings.members = (2..).zip(others).map(member).collect();
        let (net, indications) = rumormill_net::Node::<Exchange>::start_on_thread(settings, ()).await?;
        let ((sender, others), (report_acknowledged, through)) = (watch::channel(0), watch::channel(0));
        let links = Self(Arc::new(Inner {
            net,
            subscriptions: Mutex::default(),
            others,
            published: AtomicU64::new(0),
            through,
        }));
        tokio::spawn(dispatch(Arc::downgrade(&links.0), indications, sender, report_acknowledged));
        Ok(links)
    }

    /// Returns the contact information that other programs need to join the mesh through this one.
    #[must_use]
    pub fn contact(&self) -> Contact {
        Contact { key: self.0.net.key(), address: self.0.net.address() }
    }

    /// Returns a watch channel with the number of other programs that have confirmed this program's subscriptions.
    #[must_use]
    pub fn others(&self) -> watch::Receiver<usize> {
        self.0.others.clone()
    }

    /// Publishes a batch, waiting while the flow-control window is full. Returns false if the transport has stopped.
    pub(crate) async fn publish(&self, network: Network, key: String, body: Vec<u8>) -> bool {
        let number = self.0.published.fetch_add(1, Ordering::Relaxed) + 1;
        if self.0.through.clone().wait_for(|through| number <= through + WINDOW).await.is_err() {
            return false;
        }
        let publication = Publication { network: network as u8, key, body };
        self.0.net.request(Request::Publish(publication)).await.is_ok()
    }

    /// Subscribes to a routing key pattern. Dropping the returned handle unsubscribes.
    pub(crate) async fn subscribe(&self, network: Network, pattern: &str) -> Subscription {
        let topic = Topic { network: network as u8, pattern: pattern.into() };
        let (sender, incoming) = mpsc::channel(SUBSCRIPTION_QUEUE_MAX);
        let number = {
            let mut subscriptions = self.0.subscriptions();
            subscriptions.next += 1;
            let number = subscriptions.next;
            subscriptions.all.insert(number, (topic.clone(), sender));
            number
        };
        // If the transport has stopped, the request fails and the subscription receives nothing.
        let _ = self.0.net.request(Request::Subscribe(topic)).await;
        Subscription { links: self.clone(), number, incoming }
    }
}

pub(crate) struct Subscription {
    links: Links,
    number: u64,
    incoming: mpsc::Receiver<(String, Bytes)>,
}

impl Subscription {
    /// Returns the next batch with its routing key, or `None` once the transport has stopped.
    pub(crate) async fn next(&mut self) -> Option<(String, Bytes)> {
        self.incoming.recv().await
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let mut subscriptions = self.links.0.subscriptions();
        let Some((topic, _)) = subscriptions.all.remove(&self.number) else { return };
        if subscriptions.all.values().all(|(other, _)| *other != topic) {
            // If the request queue is full, the topic stays subscribed and its messages are discarded.
            let _ = self.links.0.net.try_request(Request::Unsubscribe(topic));
        }
    }
}

/// Dispatches messages to local subscribers. A slow subscriber blocks the others, so that no message is dropped.
async fn dispatch(
    links: Weak<Inner>,
    mut indications: Indications<Exchange>,
    others: watch::Sender<usize>,
    all: watch::Sender<u64>,
) {
    while let Some(indication) = indications.recv().await {
        match indication {
            Indication::Deliver { publication, .. } => {
                let Some(links) = links.upgrade() else { return };
                let is_for = |topic: &Topic| {
                    topic.network == publication.network && topic_matches(&topic.pattern, &publication.key)
                };
                let subscriptions: Vec<_> = links
                    .subscriptions()
                    .all
                    .values()
                    .filter(|(topic, _)| is_for(topic))
                    .map(|(_, sender)| sender.clone())
                    .collect();
                drop(links);
                let body = Bytes::from(publication.body);
                for subscription in subscriptions {
                    // Sending fails only if the subscription was dropped meanwhile.
                    let _ = subscription.send((publication.key.clone(), body.clone())).await;
                }
            }
            Indication::Others(count) => _ = others.send_replace(count),
            Indication::Acknowledged(count) => _ = all.send_replace(count),
            Indication::Misbehaved { peer, why } => tracing::warn!(%peer, why, "a peer misbehaved"),
        }
    }
}
