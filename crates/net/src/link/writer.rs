//! The sending half of a link: dials on demand, writes, backs off after failures and closes when idle.

use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use quinn::SendStream;
use rumormill_core::PeerId;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{sleep, timeout};

use super::connection_slot::{Established, Slot};
use super::reader::EstablishError;
use super::{CloseCode, HANDSHAKE, IDLE_AFTER, Inner, Outgoing, TIMEOUT, reader};
use crate::book::Contact;
use crate::queue::Queue;
use crate::tls::server_name;

/// The delay after the first failed dial. It doubles with each failure up to [`BACK_OFF_MAX`], with a jitter of ±50 %
/// so that peers do not dial in lockstep.
const BACK_OFF_MIN: Duration = Duration::from_millis(50);
const BACK_OFF_MAX: Duration = Duration::from_secs(1);

/// The target size of one write. The last frame of a batch may exceed it.
const BATCH_BYTES: usize = 64 << 10;

/// Frames shorter than this are coalesced into one buffer before they are written.
const LONG_FRAME: usize = 4 << 10;

/// Drains a link's queue until the task is aborted.
pub(super) async fn run(inner: Rc<Inner>, remote: PeerId, queue: Queue<Outgoing>, slot: Rc<Slot>) {
    let mut writer = Writer { inner, remote, queue, slot, using: None, dialling: None, failures: 0 };
    loop {
        let (slot, queue) = (Rc::clone(&writer.slot), writer.queue.clone());
        let (connected, kept) = (writer.using.is_some(), slot.kept.get());
        tokio::select! {
            () = queue.filled() => writer.deliver().await,
            () = slot.changed.notified() => writer.switch_connection(),
            () = sleep(IDLE_AFTER / 4), if connected && !kept => writer.close_if_idle(),
            () = writer.connect_or_back_off(), if kept && !connected => {}
        }
    }
}

struct Writer {
    inner: Rc<Inner>,
    remote: PeerId,
    queue: Queue<Outgoing>,
    slot: Rc<Slot>,
    /// The connection being written to, and this side's stream on it.
    using: Option<(Rc<Established>, SendStream)>,
    /// The dial in progress.
    dialling: Option<JoinHandle<()>>,
    failures: u32,
}

impl Writer {
    /// Sends the queued messages. While the peer is unreachable, drops those that have waited for [`TIMEOUT`].
    async fn deliver(&mut self) {
        if self.connected() {
            return self.write().await;
        }
        // Drop expired messages first, and redial only if any messages remain.
        let now = self.inner.clock.borrow().now();
        let stale = |message: &Outgoing| now.since(message.at) >= TIMEOUT;
        while self.failures > 0
            && let Some(message) = self.queue.take_if(stale)
        {
            self.inner.dropped(&message, "receiver unreachable");
        }
        if self.queue.len() > 0 && !self.connect().await {
            self.back_off().await;
        }
    }

    /// Writes one batch from the queue.
    async fn write(&mut self) {
        let Some((link, stream)) = &mut self.using else { return };
        link.touch();
        let largest = link.connection.max_datagram_size().unwrap_or(0);
        let (mut batch, mut pieces, mut short) = (VecDeque::new(), Vec::new(), BytesMut::new());
        let mut left = 0;
        while left < BATCH_BYTES
            && let Some(message) = self.queue.take()
        {
            // Datagrams omit the length prefix. A frame too large for a datagram falls back to the stream.
            if message.may_be_lost && message.frame.len() - 4 <= largest {
                let _ = link.connection.send_datagram(message.frame.slice(4..));
                continue;
            }
            left += message.frame.len();
            if message.frame.len() < LONG_FRAME {
                short.extend_from_slice(&message.frame);
            } else {
                pieces.extend([short.split().freeze(), message.frame.clone()]);
            }
            batch.push_back(message);
        }
        pieces.push(short.freeze());
        let (mut written, mut done) = (0, 0);
        while left > 0 {
            match stream.write_chunks(&mut pieces[done..]).await {
                Ok(more) => (written, done, left) = (written + more.bytes, done + more.chunks, left - more.bytes),
                Err(_) => {
                    self.using = None;
                    // The receiver cannot have read a frame that was not written completely, so it is safe to resend.
                    while let Some(message) = batch.pop_front_if(|message| message.frame.len() <= written) {
                        written -= message.frame.len();
                    }
                    return self.queue.put_back(batch);
                }
            }
        }
    }

    /// Returns whether the link has a usable connection. Closes a connection that predates the peer's last reboot.
    fn connected(&mut self) -> bool {
        self.switch_connection();
        let newest = self.inner.book.record(self.remote).map_or(0, |record| record.sequence());
        if let Some((link, _)) = self.using.take_if(|(link, _)| link.boot < newest) {
            CloseCode::Replaced.close(&link.connection, "rebooted");
        }
        self.using.is_some()
    }

    /// Switches to the link's current connection.
    fn switch_connection(&mut self) {
        let current = self.slot.current();
        let same = match (&self.using, &current) {
            (Some((using, _)), Some(current)) => Rc::ptr_eq(using, current),
            (None, None) => true,
            _ => false,
        };
        if same {
            return;
        }
        if let Some((_, mut stream)) = self.using.take() {
            let _ = stream.finish();
        }
        self.using = current.and_then(|current| {
            let stream = current.stream.take()?;
            Some((current, stream))
        });
        if self.using.is_some() {
            self.failures = 0;
        }
    }

    /// Makes one dial attempt. Returns whether the link is then connected, regardless of which side dialled.
    async fn connect(&mut self) -> bool {
        let dial = match self.dialling.take() {
            Some(dial) => dial,
            None => match self.inner.book.contact(self.remote) {
                Some(contact) => spawn_local(dial(Rc::clone(&self.inner), contact)),
                None => return false,
            },
        };
        // If the remote peer's simultaneous dial finishes first, keep our dial running, because the remote peer may
        // already be using that connection. At most one dial is in progress.
        let dial = self.dialling.insert(dial);
        tokio::select! {
            _ = dial => self.dialling = None,
            () = self.slot.changed.notified() => {}
        }
        self.connected()
    }

    async fn connect_or_back_off(&mut self) {
        if !self.connected() && !self.connect().await {
            self.back_off().await;
        }
    }

    /// Waits after a failed dial, or until the other side connects.
    async fn back_off(&mut self) {
        let full = BACK_OFF_MIN.saturating_mul(1 << self.failures.min(10)).min(BACK_OFF_MAX);
        self.failures += 1;
        let draw = getrandom::u32().unwrap_or(u32::MAX / 2);
        let pause = full.mul_f64(0.5 + f64::from(draw) / f64::from(u32::MAX));
        let _ = timeout(pause, self.slot.changed.notified()).await;
    }

    fn close_if_idle(&mut self) {
        let is_idle = |link: &Established| self.inner.is_idle(link);
        if self.using.as_ref().is_some_and(|(link, _)| is_idle(link))
            && let Some((link, _)) = self.using.take()
        {
            CloseCode::Idle.close(&link.connection, "idle");
        }
    }
}

/// Waits for a dial permit, then tries the peer's addresses in order until one connects.
async fn dial(inner: Rc<Inner>, contact: Contact) {
    // A refusal arrives after the handshake, so it does not trigger the backoff for failed dials. Back off here.
    if inner.slot(contact.key.id()).is_some_and(|slot| slot.refusal.get().is_some()) {
        sleep(BACK_OFF_MAX).await;
    }
    let Ok(_turn) = Arc::clone(&inner.dials).acquire_owned().await else { return };
    let (id, name) = (contact.key.id(), server_name(&contact.key));
    for address in contact.addresses {
        let attempt = async {
            let connecting = inner.endpoint.connect_with(inner.transport.client(address), address, &name)?;
            let connection = timeout(HANDSHAKE, connecting).await.map_err(|_| EstablishError::Silent)??;
            reader::establish(&inner, connection, Some(id)).await
        };
        match attempt.await {
            Ok(()) => return,
            Err(error) => match error.refusal() {
                Some(refusal) => inner.note_refusal(id, address, refusal),
                None => tracing::debug!(me = %inner.me, to = %id, %address, %error, "cannot connect"),
            },
        }
    }
}

/// A dial must time out before the messages that wait for it expire.
const _: () = assert!(HANDSHAKE.as_millis() < TIMEOUT.as_millis());
