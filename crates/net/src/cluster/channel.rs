//! Messages between the coordinator and an agent over any byte stream, with heartbeats and back-pressure.
//!
//! Messages are encoded with postcard and sent in chunks. Each chunk has a big-endian `u32` length prefix, whose
//! highest bit marks a message's last chunk. An empty chunk without that bit is a heartbeat.

use std::io;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::sync::mpsc;
use tokio::time::timeout;

const CHUNK_BYTES: usize = 64 << 10;
const LAST: u32 = 1 << 31;
const MAX_MESSAGE_BYTES: usize = 512 << 20;

const QUEUED: usize = 8;

const HEARTBEAT: Duration = Duration::from_secs(1);

/// The other end is considered dead if nothing arrives for this long.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(12);

/// One end of a connection.
#[derive(Debug)]
pub struct Channel {
    /// The sending half. Dropping it and all its clones closes the connection.
    pub sender: Sender,
    /// The receiving half.
    pub receiver: Receiver,
}

/// The sending half of a [`Channel`].
#[derive(Clone, Debug)]
pub struct Sender(mpsc::Sender<Vec<u8>>);

/// The receiving half of a [`Channel`].
#[derive(Debug)]
pub struct Receiver(mpsc::Receiver<io::Result<Vec<u8>>>);

impl Channel {
    pub(super) fn new(
        from: impl AsyncRead + Send + Unpin + 'static,
        to: impl AsyncWrite + Send + Unpin + 'static,
    ) -> Self {
        let ((sender, outgoing), (incoming, receiver)) = (mpsc::channel(QUEUED), mpsc::channel(QUEUED));
        tokio::spawn(write(to, outgoing));
        tokio::spawn(async move {
            let mut from = BufReader::new(from);
            loop {
                let message = read(&mut from).await;
                let is_last = message.is_err();
                // Keep reading if the receiver was dropped, so that the other end can finish sending.
                let _ = incoming.send(message).await;
                if is_last {
                    return;
                }
            }
        });
        Self { sender: Sender(sender), receiver: Receiver(receiver) }
    }
}

impl Sender {
    /// Sends a message, waiting while the queue is full. Connection errors are reported by the [`Receiver`].
    pub async fn send<T: Serialize>(&self, message: &T) {
        match postcard::to_vec(message) {
            Ok(bytes) => self.send_bytes(bytes).await,
            Err(error) => tracing::error!("cannot encode a message: {error}"),
        }
    }

    /// Like [`Sender::send`], for bulk data that needs no encoding.
    pub async fn send_bytes(&self, bytes: Vec<u8>) {
        _ = self.0.send(bytes).await;
    }
}

impl Receiver {
    /// Receives the next message. This method is cancel safe.
    ///
    /// # Errors
    /// When the connection is closed, broken or silent, or the message is not a `T`.
    pub async fn recv<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let bytes = self.recv_bytes().await?;
        postcard::from_bytes(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Receives what [`Sender::send_bytes`] sent. This method is cancel safe.
    ///
    /// # Errors
    /// When the connection is closed, broken or silent.
    pub async fn recv_bytes(&mut self) -> io::Result<Vec<u8>> {
        self.0.recv().await.unwrap_or_else(|| Err(closed()))
    }
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed")
}

async fn write(mut to: impl AsyncWrite + Unpin, mut outgoing: mpsc::Receiver<Vec<u8>>) -> io::Result<()> {
    loop {
        match timeout(HEARTBEAT, outgoing.recv()).await {
            Ok(None) => return to.shutdown().await,
            Ok(Some(bytes)) => {
                let count = bytes.len().div_ceil(CHUNK_BYTES).max(1);
                for index in 0..count {
                    let chunk = &bytes[index * CHUNK_BYTES..bytes.len().min((index + 1) * CHUNK_BYTES)];
                    let header = chunk.len() as u32 | if index + 1 == count { LAST } else { 0 };
                    to.write_all(&[&header.to_be_bytes(), chunk].concat()).await?;
                }
            }
            Err(_) => to.write_all(&[0; 4]).await?,
        }
        to.flush().await?;
    }
}

async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut message = Vec::new();
    loop {
        let chunk = async {
            let header = from.read_u32().await?;
            let (start, length) = (message.len(), (header & !LAST) as usize);
            if length > CHUNK_BYTES || start + length > MAX_MESSAGE_BYTES {
                return Err(io::Error::other("the agent has exited, or sent an invalid message"));
            }
            message.resize(start + length, 0);
            from.read_exact(&mut message[start..]).await.map(|_| header & LAST != 0)
        };
        match timeout(HEARTBEAT_TIMEOUT, chunk).await {
            Ok(Ok(true)) => return Ok(message),
            Ok(Ok(false)) => {}
            Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => return Err(closed()),
            Ok(Err(error)) => return Err(error),
            Err(_) => return Err(io::Error::other(format!("no response for {} s", HEARTBEAT_TIMEOUT.as_secs()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn slow_receiver_applies_back_pressure_without_loss() {
        let [one, mut other] = <[_; 2]>::from(tokio::io::duplex(1_000)).map(|end| {
            let (from, to) = tokio::io::split(end);
            Channel::new(from, to)
        });
        let message = |nth: u8| vec![nth; usize::from(nth) * 5_000];
        let mut sent = 0;
        while timeout(Duration::from_millis(500), one.sender.send(&message(sent))).await.is_ok() {
            sent += 1;
            assert!(usize::from(sent) < 3 * QUEUED);
        }
        drop(one);
        for nth in 0..sent {
            assert_eq!(other.receiver.recv::<Vec<u8>>().await.unwrap(), message(nth));
        }
        assert_eq!(other.receiver.recv::<()>().await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }
}
