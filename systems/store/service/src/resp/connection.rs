//! One Redis connection: reads commands, and writes replies in the same order.

use std::io;
use std::rc::{Rc, Weak};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use rumormill_store_protocol::Op;
use rumormill_store_protocol::apps::{Bundle, bundle};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedReadHalf;

use super::client::Client;
use super::commands::{self, Effect};
use super::parser::{CommandParser, Found};
use super::reply::Reply;
use super::writer::Writer;
use crate::pending::{Connection, PendingCalls, Waiter};

/// Buffer space reserved for each read.
const READ_BYTES: usize = 64 << 10;

/// Size and time limits for draining input on close. Without draining, a client that is still sending a command would
/// get a TCP reset instead of the error reply.
const MAX_DRAINED: u64 = 256 << 20;
const LINGER: Duration = Duration::from_secs(10);

/// Why the read loop stopped parsing commands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stop {
    /// No complete command remains.
    NeedInput,
    /// The reply queue is full.
    QueueFull,
    /// The connection closes once all replies are written.
    Close,
    /// The connection closes at once.
    Abort,
}

/// Serves a connection until the client disconnects, sends QUIT or sends malformed input. A client that has only
/// half-closed the connection still gets all its replies.
pub(super) async fn serve(stream: TcpStream, client: Client, pending: &PendingCalls<Bundle>) -> io::Result<()> {
    let (mut stream, writer) = stream.into_split();
    let writer = Rc::new(Writer::new(client, writer));
    let (mut read, mut parser) = (BytesMut::with_capacity(READ_BYTES), CommandParser::default());
    let (mut stop, mut ended) = (Stop::NeedInput, false);
    loop {
        if stop != Stop::Close {
            stop = take(&mut parser, &mut read, &writer, pending);
        }
        match stop {
            Stop::Abort => {
                let client = writer.client.borrow().id;
                tracing::warn!(
                    client,
                    "closed a connection that sent HTTP, which may be a cross-protocol attack from a browser"
                );
                return Ok(());
            }
            Stop::NeedInput if ended => stop = Stop::Close,
            _ => {}
        }
        if !writer.write()? {
            writer.wait_writable().await?;
            continue;
        }
        if stop == Stop::QueueFull && writer.replies.has_room() {
            continue;
        }
        if stop == Stop::Close && writer.replies.is_empty() {
            return end(stream, writer).await;
        }
        if read.is_empty() && read.capacity() > 2 * READ_BYTES {
            // Free the read buffer, which a long command has enlarged.
            read = BytesMut::new();
        }
        read.reserve(READ_BYTES);
        tokio::select! {
            biased;
            () = writer.woken(stop != Stop::NeedInput) => {}
            count = stream.read_buf(&mut read), if stop == Stop::NeedInput => ended = count? == 0,
        }
    }
}

/// Closes a connection after its last reply is written.
async fn end(stream: OwnedReadHalf, writer: Rc<Writer>) -> io::Result<()> {
    // Dropping the writer shuts down the sending side.
    drop(writer);
    let mut ignored = stream.take(MAX_DRAINED);
    let mut nowhere = tokio::io::sink();
    tokio::time::timeout(LINGER, tokio::io::copy(&mut ignored, &mut nowhere))
        .await
        .map_or(Ok(()), |read| read.map(drop))
}

/// Executes complete commands for as long as the reply queue has room.
fn take(parser: &mut CommandParser, read: &mut BytesMut, writer: &Rc<Writer>, pending: &PendingCalls<Bundle>) -> Stop {
    while writer.replies.has_room() {
        let (length, last) = match parser.next(read) {
            Ok(Some(Found { words, length })) => (length, execute(&words, length, writer, pending)),
            Ok(None) => return Stop::NeedInput,
            Err(error) => {
                writer.replies.ready(writer.client.borrow().version, Reply::Error(error.to_string()));
                return Stop::Close;
            }
        };
        read.advance(length);
        if let Some(last) = last {
            return last;
        }
    }
    Stop::QueueFull
}

/// Executes a command of `length` bytes, or submits it to the store. Returns `Some` if the connection must close.
fn execute(words: &[&[u8]], length: usize, writer: &Rc<Writer>, pending: &PendingCalls<Bundle>) -> Option<Stop> {
    if is_http(words.first()?) {
        return Some(Stop::Abort);
    }
    let (replies, mut client) = (&writer.replies, writer.client.borrow_mut());
    let queued = client.transaction.as_ref().map_or(0, |transaction| transaction.weight());
    let effect = commands::effect(words, &mut client);
    let version = client.version;
    match effect {
        Effect::Reply(reply) => replies.ready(version, reply),
        Effect::Deferred(reply) => replies.defer(version, reply, &mut client),
        Effect::Ask { op, format } => {
            let wait = format.needs_result();
            let op = match op {
                Op::Update(update) => Op::Update(bundle::Update::Kv(update)),
                Op::Query(query) => Op::Query(bundle::Query::Kv(query)),
            };
            let number = replies.open(version, format, length + queued);
            let waiter = Waiter::Connection(Rc::downgrade(writer) as Weak<dyn Connection<Bundle>>, number);
            let options = client.options(matches!(op, Op::Update(_)), wait);
            // Release the borrow first: if too many calls are pending, the failure is delivered synchronously.
            drop(client);
            pending.ask(op, options, waiter);
        }
        Effect::Quit => {
            replies.ready(version, Reply::OK);
            return Some(Stop::Close);
        }
    }
    None
}

/// Returns whether a command's first word looks like HTTP. Any web page can make a browser send an HTTP request with
/// Redis commands in its body. Redis blocks this attack by checking for the same words.
fn is_http(word: &[u8]) -> bool {
    word.eq_ignore_ascii_case(b"post") || word.eq_ignore_ascii_case(b"host:")
}
