//! The tracker client: registers the peer's record and receives the records of other peers as they register.

use std::rc::Rc;
use std::time::Duration;

use tokio::sync::watch;

use crate::PeerRecord;
use crate::assignment::TrackerAddress;
use crate::book::{AddressBook, Origin};
use crate::link::Links;
use crate::record::RecordVerifier;
use crate::tls::server_name;
use crate::tracker::{self, ConnectionFailure};

/// The delay before the tracker is dialled again.
const RETRY: Duration = Duration::from_millis(200);

/// Registers with the tracker and returns after its first response. A background task keeps receiving records until the
/// peer's links are closed.
pub(super) async fn register(
    links: &Links,
    tracker: TrackerAddress,
    record: PeerRecord,
    book: AddressBook,
    verifier: Rc<RecordVerifier>,
) {
    let (registered, mut has_registered) = watch::channel(false);
    let links = links.clone();
    tokio::task::spawn_local(async move {
        while let Err(error) = follow(&links, &tracker, &record, (&book, &verifier), &registered).await {
            if links.are_closed() {
                return;
            }
            tracing::debug!(%error, "lost the connection to the tracker");
            tokio::time::sleep(RETRY).await;
        }
    });
    let _ = has_registered.wait_for(|registered| *registered).await;
}

/// Registers, and receives records until the connection to the tracker is lost.
async fn follow(
    links: &Links,
    tracker: &TrackerAddress,
    record: &PeerRecord,
    (book, verifier): (&AddressBook, &RecordVerifier),
    registered: &watch::Sender<bool>,
) -> Result<(), ConnectionFailure> {
    let (endpoint, transport) = links.endpoint();
    let name = server_name(&tracker.key);
    let connection = endpoint.connect_with(transport.client(tracker.address), tracker.address, &name)?.await?;
    let (mut sender, mut receiver) = connection.open_bi().await?;
    tracker::write_records(&mut sender, std::slice::from_ref(record)).await?;
    loop {
        for record in tracker::read_records(&mut receiver, |bytes| verifier.decode(bytes)).await? {
            book.learn(record, Origin::Tracker);
        }
        registered.send_replace(true);
    }
}
