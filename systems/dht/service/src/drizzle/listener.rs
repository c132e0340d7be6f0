//! Accepts connections, each for one request and one response. A slow or silent client does not block others.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, spawn_local};
use tokio::time::{Instant, timeout, timeout_at};

use super::message::Parsed;
use rumormill_service::tcp;

/// Maximum number of connections that have not yet sent a request. Beyond this, the oldest is closed.
const PENDING_CONNECTIONS_MAX: usize = 512;

/// Maximum number of messages handled concurrently. Excess messages get no response.
const HANDLERS_MAX: usize = 512;

const RECEIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long to wait for more bytes before treating a possibly complete message (`Parsed::Perhaps`) as complete.
pub(super) const SILENCE: Duration = Duration::from_millis(30);

/// The timeout for handling a message.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// The timeout for the client to read the response and close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The response to an invalid message.
const UNKNOWN: &str = "CMD NOT FOUND";

/// Connections whose request has not been received yet, oldest first.
type PendingConnections = Rc<RefCell<BTreeMap<u64, AbortHandle>>>;

/// Serves connections for as long as it is polled. If `answer` returns `None`, the connection is simply closed.
pub(super) async fn serve<T: 'static>(
    listener: TcpListener,
    parse: fn(&[u8]) -> Parsed<T>,
    answer: impl AsyncFn(T) -> Option<String> + 'static,
) {
    let (answer, answering) = (Rc::new(answer), Rc::new(Semaphore::new(HANDLERS_MAX)));
    let pending = PendingConnections::default();
    for number in 0..u64::MAX {
        let mut stream = tcp::accept(&listener).await;
        let (answer, answering, heard) = (Rc::clone(&answer), Rc::clone(&answering), Rc::clone(&pending));
        let task = spawn_local(async move {
            let message = receive(&mut stream, parse).await;
            heard.borrow_mut().remove(&number);
            let reply = match message {
                Ok(Some(message)) => {
                    let Ok(_permit) = answering.try_acquire() else { return };
                    timeout(RESPONSE_TIMEOUT, answer(message)).await.ok().flatten()
                }
                Ok(None) => Some(UNKNOWN.into()),
                Err(_) => None,
            };
            if let Some(reply) = reply
                && let Err(error) = respond(&mut stream, &reply).await
            {
                tracing::debug!(%error, "the client disconnected before the response");
            }
        });
        let mut pending = pending.borrow_mut();
        pending.insert(number, task.abort_handle());
        if pending.len() > PENDING_CONNECTIONS_MAX
            && let Some((_, oldest)) = pending.pop_first()
        {
            oldest.abort();
        }
    }
}

/// Reads one message from a connection. Returns `None` if the message is invalid.
async fn receive<T>(stream: &mut TcpStream, parse: fn(&[u8]) -> Parsed<T>) -> io::Result<Option<T>> {
    let (deadline, mut bytes) = (Instant::now() + RECEIVE_TIMEOUT, Vec::with_capacity(1_024));
    loop {
        let parsed = parse(&bytes);
        let deadline = match parsed {
            Parsed::Whole(message) => return Ok(Some(message)),
            Parsed::Wrong => return Ok(None),
            Parsed::Perhaps(_) => deadline.min(Instant::now() + SILENCE),
            Parsed::Part => deadline,
        };
        match timeout_at(deadline, stream.read_buf(&mut bytes)).await {
            Ok(Ok(1..)) => {}
            Ok(Err(error)) => return Err(error),
            Ok(Ok(0)) | Err(_) => return parsed.at_end().map(Some).ok_or(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}

/// Sends the response in one write, because BitDrizzle reads only once. Then waits for the client to close, since
/// unread input would reset the connection and discard the response.
async fn respond(stream: &mut TcpStream, reply: &str) -> io::Result<()> {
    let send_and_drain = async {
        stream.write_all(reply.as_bytes()).await?;
        stream.shutdown().await?;
        let mut rest = [0; 1_024];
        while stream.read(&mut rest).await? > 0 {}
        Ok(())
    };
    timeout(CLOSE_TIMEOUT, send_and_drain).await?
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::task::LocalSet;

    use super::*;
    use crate::drizzle::message::Message;

    /// Starts a listener that responds with the parsed message.
    async fn echo() -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        spawn_local(serve(listener, Message::parse, async |message| Some(format!("{message:?}"))));
        address
    }

    async fn answer(stream: &mut TcpStream) -> String {
        let mut text = String::new();
        timeout(Duration::from_secs(10), stream.read_to_string(&mut text)).await.unwrap().unwrap();
        text
    }

    #[tokio::test]
    async fn listener_reassembles_unterminated_message_fragments() {
        let scenario = async {
            let mut stream = TcpStream::connect(echo().await).await.unwrap();
            stream.set_nodelay(true).unwrap();
            for piece in ["WRITE_D", "ATA|KEY|a|b", "|127.0.0.1|400", "00"] {
                stream.write_all(piece.as_bytes()).await.unwrap();
                tokio::time::sleep(SILENCE / 10).await;
            }
            assert!(answer(&mut stream).await.contains(r#"value: "a|b""#));
        };
        LocalSet::new().run_until(scenario).await;
    }

    #[tokio::test]
    async fn an_invalid_message_gets_an_error_response() {
        let scenario = async {
            let mut stream = TcpStream::connect(echo().await).await.unwrap();
            stream.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
            assert_eq!(answer(&mut stream).await, UNKNOWN);
        };
        LocalSet::new().run_until(scenario).await;
    }

    #[tokio::test]
    async fn the_oldest_idle_connection_is_evicted() {
        let scenario = async {
            let address = echo().await;
            let mut silent = Vec::new();
            for _ in 0..PENDING_CONNECTIONS_MAX + 10 {
                silent.push(TcpStream::connect(address).await.unwrap());
                tokio::task::yield_now().await;
            }
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(b"FIND_PEER").await.unwrap();
            assert_eq!(answer(&mut stream).await, "FindPeer");
            assert_eq!(answer(&mut silent[0]).await, "", "the oldest is closed");
        };
        LocalSet::new().run_until(scenario).await;
    }
}
