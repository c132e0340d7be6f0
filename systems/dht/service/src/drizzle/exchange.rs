//! One request to another node: connect, send and receive, with a timeout.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use super::listener::SILENCE;
use super::message::MESSAGE_BYTES_MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExchangeError {
    /// The connection could not be established.
    Gone,
    /// The node accepted the connection, but sent no valid response.
    Silent,
}

/// Sends a message and returns the response. BitDrizzle leaves the connection open after responding, so the response
/// ends when `is_whole` holds, the connection closes, or no more bytes arrive.
pub(super) async fn exchange(
    host: &str,
    port: u16,
    message: &str,
    within: Duration,
    is_whole: impl Fn(&str) -> bool,
) -> Result<String, ExchangeError> {
    let deadline = Instant::now() + within;
    let connected = timeout_at(deadline, TcpStream::connect((host, port))).await;
    let Ok(Ok(mut stream)) = connected else { return Err(ExchangeError::Gone) };
    // If nothing listens on a local port, TCP may connect the socket to itself.
    if stream.local_addr().ok() == stream.peer_addr().ok() {
        return Err(ExchangeError::Gone);
    }
    let asked = async {
        stream.set_nodelay(true)?;
        stream.write_all(message.as_bytes()).await?;
        // The half-close tells Rumormill nodes that the message is complete, so they need not wait.
        stream.shutdown().await?;
        answer(&mut stream, is_whole).await
    };
    match timeout_at(deadline, asked).await {
        Ok(Ok(bytes)) if !bytes.is_empty() => String::from_utf8(bytes).map_err(|_| ExchangeError::Silent),
        _ => Err(ExchangeError::Silent),
    }
}

/// Reads a response. Stops after the first read that exceeds the size limit.
async fn answer(stream: &mut TcpStream, is_whole: impl Fn(&str) -> bool) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(1_024);
    let mut more = stream.read_buf(&mut bytes).await?;
    while more > 0 && bytes.len() <= MESSAGE_BYTES_MAX && !std::str::from_utf8(&bytes).is_ok_and(&is_whole) {
        more = timeout(SILENCE, stream.read_buf(&mut bytes)).await.unwrap_or(Ok(0))?;
    }
    Ok(bytes)
}
