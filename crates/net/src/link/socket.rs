//! The UDP socket that all of a peer's links share.
//!
//! It causes fewer wake-ups than quinn's tokio socket. Every transmitted packet frees buffer space and wakes any task
//! waiting for writability, so this socket registers for it only when the send buffer is full. After receiving a
//! partial batch of packets, it does not read again until the socket is reported readable.

use std::io::{self, IoSliceMut};
use std::net::{SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use quinn::udp::{RecvMeta, Transmit, UdpSocketState};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::endpoint::LOOPBACK_PACKET;

/// An upper bound on the size of a UDP packet.
const MAX_PACKET: usize = 64 << 10;

#[derive(Debug)]
pub(super) struct LinkSocket {
    io: AsyncFd<UdpSocket>,
    state: UdpSocketState,
    /// Whether the last send found the send buffer full.
    is_full: AtomicBool,
}

impl LinkSocket {
    pub fn new(socket: UdpSocket) -> io::Result<Self> {
        let state = UdpSocketState::new((&socket).into())?;
        Ok(Self { io: watched(socket, Interest::READABLE)?, state, is_full: AtomicBool::new(false) })
    }
}

#[expect(deprecated, reason = "the replacement is unsafe, because descriptors may change; this one does not")]
fn watched(socket: UdpSocket, interest: Interest) -> io::Result<AsyncFd<UdpSocket>> {
    AsyncFd::with_interest(socket, interest)
}

impl AsyncUdpSocket for LinkSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(WritePoller { socket: self, awaited: None })
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let sent = self.state.send(self.io.get_ref().into(), transmit);
        if sent.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
            self.is_full.store(true, Ordering::Relaxed);
        }
        sent
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        bufs: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        loop {
            let mut ready = ready!(self.io.poll_read_ready(cx))?;
            let received = self.state.recv(self.io.get_ref().into(), bufs, meta);
            match &received {
                Ok(count) if *count < bufs.len() => ready.clear_ready(),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    ready.clear_ready();
                    continue;
                }
                _ => {}
            }
            return Poll::Ready(received);
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.io.get_ref().local_addr()
    }

    fn may_fragment(&self) -> bool {
        self.state.may_fragment()
    }

    fn max_transmit_segments(&self) -> usize {
        self.state.max_gso_segments()
    }

    fn max_receive_segments(&self) -> usize {
        // The total size of a GRO batch cannot exceed the maximum UDP packet size.
        self.state.gro_segments().min((MAX_PACKET / LOOPBACK_PACKET as usize).max(1))
    }
}

/// Waits for writability after the send buffer was found full.
#[derive(Debug)]
struct WritePoller {
    socket: Arc<LinkSocket>,
    /// A duplicate of the socket, which is registered for writability only while waiting.
    awaited: Option<AsyncFd<UdpSocket>>,
}

impl UdpPoller for WritePoller {
    fn poll_writable(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.socket.is_full.load(Ordering::Relaxed) {
            self.awaited = None;
            return Poll::Ready(Ok(()));
        }
        let duplicate = match self.awaited.take() {
            Some(duplicate) => duplicate,
            None => watched(self.socket.io.get_ref().try_clone()?, Interest::WRITABLE)?,
        };
        match duplicate.poll_write_ready(cx) {
            Poll::Ready(room) => {
                drop(room?);
                self.socket.is_full.store(false, Ordering::Relaxed);
                Poll::Ready(Ok(()))
            }
            Poll::Pending => {
                self.awaited = Some(duplicate);
                Poll::Pending
            }
        }
    }
}
