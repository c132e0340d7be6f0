//! Writes a client's replies. The task that receives a result writes it directly, because waking the connection's task
//! would take as long as the write itself.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::task::{Poll, Waker};

use bytes::{Buf as _, BytesMut};
use rumormill_store_protocol::Answered;
use rumormill_store_protocol::apps::Bundle;
use tokio::net::tcp::OwnedWriteHalf;

use super::client::Client;
use super::replies::Replies;
use crate::pending::Connection;

/// Soft limit on the bytes of encoded replies that the client has not read. At the limit, further replies stay in
/// [`Replies`] and count toward its memory limit, and no commands are read.
const MAX_UNREAD: usize = 1 << 20;

/// The sending side of a connection.
pub(super) struct Writer {
    pub client: RefCell<Client>,
    pub replies: Replies,
    /// Encoded replies that the socket has not accepted yet.
    out: RefCell<BytesMut>,
    stream: OwnedWriteHalf,
    /// Wakes the connection's task.
    task: RefCell<Option<Waker>>,
    /// Whether the connection's task is waiting for replies to be written.
    is_waiting: Cell<bool>,
    /// Whether the connection's task has been woken.
    is_woken: Cell<bool>,
}

impl Writer {
    pub fn new(client: Client, stream: OwnedWriteHalf) -> Self {
        let (out, task) = (RefCell::default(), RefCell::default());
        let (client, replies) = (RefCell::new(client), Replies::new());
        Self { client, replies, out, stream, task, is_waiting: Cell::new(false), is_woken: Cell::new(false) }
    }

    /// Writes all ready replies. Returns false if the socket would block.
    pub fn write(&self) -> io::Result<bool> {
        let mut out = self.out.borrow_mut();
        loop {
            let is_all = self.replies.write(&mut out, MAX_UNREAD);
            while !out.is_empty() {
                match self.stream.try_write(&out) {
                    Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                    Ok(count) if count == out.len() => out.clear(),
                    Ok(count) => out.advance(count),
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                    Err(error) => return Err(error),
                }
            }
            if out.capacity() > MAX_UNREAD {
                *out = BytesMut::new();
            }
            if is_all {
                return Ok(true);
            }
        }
    }

    /// Waits until the socket is writable. Safe to cancel.
    pub async fn wait_writable(&self) -> io::Result<()> {
        self.stream.writable().await
    }

    /// Waits until a write would block or, if `is_waiting` is set, until replies have been written. Cancel safe.
    pub async fn woken(&self, is_waiting: bool) {
        self.is_waiting.set(is_waiting);
        poll_fn(|cx| {
            if self.is_woken.take() {
                return Poll::Ready(());
            }
            match &mut *self.task.borrow_mut() {
                Some(task) => task.clone_from(cx.waker()),
                none => *none = Some(cx.waker().clone()),
            }
            Poll::Pending
        })
        .await;
    }
}

impl Connection<Bundle> for Writer {
    fn answered(&self, number: u64, answer: &mut Answered<Bundle>) -> bool {
        self.replies.answered(number, answer, &mut self.client.borrow_mut())
    }

    fn write(&self) {
        // On an error, wake the connection's task, which retries the write and then closes the connection.
        let is_written = matches!(Self::write(self), Ok(true));
        if (!is_written || self.is_waiting.get())
            && !self.is_woken.replace(true)
            && let Some(task) = &*self.task.borrow()
        {
            task.wake_by_ref();
        }
    }
}
