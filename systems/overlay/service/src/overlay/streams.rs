//! The local endpoints of overlay streams: copies bytes in both directions between a TCP connection and its stream.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_net::{NodeHandle, Stopped};
use rumormill_overlay_protocol::Router;
use rumormill_overlay_protocol::router::{Indication, Request, StreamId, WINDOW, WRITE_MAX};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{mpsc, watch};

/// An event for a stream's local endpoint.
#[derive(Debug)]
pub(super) enum StreamEvent {
    /// The other end is there.
    Opened,
    /// The next bytes.
    Data(Vec<u8>),
    /// Nothing more comes.
    Ended,
    /// It cannot go on, because of this.
    Broken(String),
}

/// The ends of streams at a node.
#[derive(Default)]
pub(super) struct Ends(Mutex<BTreeMap<StreamId, Sender>>);

struct Sender {
    news: mpsc::UnboundedSender<StreamEvent>,
    room: watch::Sender<u64>,
}

/// This end of a stream. When this is dropped before both sides have finished, the other end hears so.
pub(super) struct End<'a> {
    id: StreamId,
    net: &'a NodeHandle<Router>,
    /// No more than the stream's window waits here.
    news: mpsc::UnboundedReceiver<StreamEvent>,
    /// So many bytes may be written in all.
    room: watch::Receiver<u64>,
    ends: &'a Ends,
}

impl Ends {
    fn all(&self) -> MutexGuard<'_, BTreeMap<StreamId, Sender>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.all().len()
    }

    /// A new end, which hears what comes from now on.
    pub fn begin<'a>(&'a self, net: &'a NodeHandle<Router>, id: StreamId) -> End<'a> {
        let ((news, heard), (room, has_room)) = (mpsc::unbounded_channel(), watch::channel(WINDOW));
        self.all().insert(id, Sender { news, room });
        End { id, net, news: heard, room: has_room, ends: self }
    }

    /// The node reports something of a stream; what is of none comes back.
    pub fn hear(&self, indication: Indication) -> Option<Indication> {
        let (stream, news) = match indication {
            Indication::Room { stream, upto } => {
                if let Some(end) = self.all().get(&stream) {
                    end.room.send_replace(upto);
                }
                return None;
            }
            Indication::Opened { stream } => (stream, StreamEvent::Opened),
            Indication::Data { stream, bytes } => (stream, StreamEvent::Data(bytes)),
            Indication::Ended { stream } => (stream, StreamEvent::Ended),
            Indication::Refused { stream, why } => (stream, StreamEvent::Broken(why)),
            Indication::Broken { stream } => (stream, StreamEvent::Broken("the other node does not respond".into())),
            other => return Some(other),
        };
        if let Some(end) = self.all().get(&stream) {
            // Whoever does not listen any more is gone.
            let _ = end.news.send(news);
        }
        None
    }
}

impl Drop for End<'_> {
    fn drop(&mut self) {
        self.ends.all().remove(&self.id);
        // Of one that is over the node knows nothing any more. With too much to do, it hears from the other end some time.
        let _ = self.net.try_request(Request::Reset(self.id));
    }
}

impl End<'_> {
    /// Waits until the other end is there.
    ///
    /// # Errors
    /// Why it is not.
    pub async fn opened(&mut self) -> Result<(), String> {
        match self.news.recv().await {
            Some(StreamEvent::Opened) => Ok(()),
            Some(StreamEvent::Broken(why)) => Err(why),
            _ => Err("the node has stopped".into()),
        }
    }

    /// Carries a connection until both sides have finished; one that breaks off is reset at the other end, too.
    pub async fn carry(mut self, connection: TcpStream) -> io::Result<()> {
        let (net, id, room) = (self.net, self.id, self.room.clone());
        let (from, to) = connection.into_split();
        tokio::try_join!(send(net, id, from, room), receive(net, id, to, &mut self.news)).map(drop)
    }
}

/// Sends what a program writes, as far as there is room.
async fn send(
    net: &NodeHandle<Router>,
    id: StreamId,
    mut from: OwnedReadHalf,
    mut room: watch::Receiver<u64>,
) -> io::Result<()> {
    let (mut buffer, mut sent) = (vec![0; WRITE_MAX], 0);
    loop {
        let upto = *room.wait_for(|upto| *upto > sent).await.map_err(|_| stopped())?;
        let most = buffer.len().min((upto - sent) as usize);
        let count = from.read(&mut buffer[..most]).await?;
        let request = if count == 0 { Request::Finish(id) } else { Request::Write(id, buffer[..count].to_vec()) };
        net.request(request).await.map_err(|Stopped| stopped())?;
        if count == 0 {
            return Ok(());
        }
        sent += count as u64;
    }
}

/// Gives a program what comes; says what it has taken, so that more may come.
async fn receive(
    net: &NodeHandle<Router>,
    id: StreamId,
    mut to: OwnedWriteHalf,
    news: &mut mpsc::UnboundedReceiver<StreamEvent>,
) -> io::Result<()> {
    loop {
        match news.recv().await {
            Some(StreamEvent::Data(bytes)) => {
                to.write_all(&bytes).await?;
                let read = Request::Read(id, bytes.len() as u64);
                net.request(read).await.map_err(|Stopped| stopped())?;
            }
            Some(StreamEvent::Ended) => return to.shutdown().await,
            Some(StreamEvent::Opened) => {}
            Some(StreamEvent::Broken(why)) => return Err(io::Error::new(io::ErrorKind::ConnectionReset, why)),
            None => return Err(stopped()),
        }
    }
}

fn stopped() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "the node has stopped")
}
