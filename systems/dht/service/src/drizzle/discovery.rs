//! Finds a ring, and counts its nodes.

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::contact::Contact;
use super::error::DrizzleError;
use super::message::Message;
use super::peer::{OPERATION_TIMEOUT, PAUSE, Peer};
use super::ring::Phase;

impl Peer {
    /// Scans a host's discovery ports, and returns the responding nodes, sorted by port.
    pub async fn find(&self, host: &str) -> Vec<Contact> {
        let me = self.me();
        let ports = self.scan.clone().map(|port| Contact::new(host, port)).filter(|node| *node != me);
        let found = join_all(ports.map(async |node| self.find_at(&node).await)).await;
        found.into_iter().flatten().filter(|node| *node != me).collect()
    }

    /// Returns the contact that the node at this address advertises.
    pub async fn find_at(&self, address: &Contact) -> Option<Contact> {
        let answer = self.ask(address, &Message::FindPeer).await.ok()?;
        let (host, port) = answer.rsplit_once(':')?;
        Contact::read(host, port).filter(|node| self.trusts(node))
    }

    /// Finds the first node on a host, and remembers it as the bootstrap node for a later join.
    pub async fn find_entry(&self, host: &str) -> Result<Contact, DrizzleError> {
        let entry = self.find(host).await.into_iter().next().ok_or_else(|| {
            DrizzleError::NoNetwork(format!("{host}, ports {} to {}", self.scan.start(), self.scan.end()))
        })?;
        *self.entry.borrow_mut() = Some(entry.clone());
        Ok(entry)
    }

    /// Counts the nodes, including this one, by traversing the whole ring.
    pub async fn size(&self) -> Result<usize, DrizzleError> {
        if self.ring().phase == Phase::Out {
            return Err(DrizzleError::Out);
        }
        let counted = async {
            loop {
                match self.round().await {
                    Some(others) => return others.len() + 1,
                    None => sleep(PAUSE).await,
                }
            }
        };
        timeout(OPERATION_TIMEOUT, counted).await.map_err(|_| DrizzleError::Unanswered(self.me().id.into()))
    }
}
