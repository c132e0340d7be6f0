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
    Opened,
    Data(Vec<u8>),
    /// The other endpoint has finished sending.
    Ended,
    /// The stream failed for this reason.
    Broken(String),
}

#[derive(Default)]
pub(super) struct Endpoints(Mutex<BTreeMap<StreamId, Sender>>);

struct Sender {
    events: mpsc::UnboundedSender<StreamEvent>,
    send_limit: watch::Sender<u64>,
}

/// The local endpoint of a stream. Dropping it before both sides have finished resets the stream.
pub(super) struct Endpoint<'a> {
    id: StreamId,
    net: &'a NodeHandle<Router>,
    /// Unbounded, because the stream's flow-control window already limits the queued data.
    events: mpsc::UnboundedReceiver<StreamEvent>,
    /// The offset up to which bytes may be written.
    send_limit: watch::Receiver<u64>,
    endpoints: &'a Endpoints,
}

impl Endpoints {
    fn all(&self) -> MutexGuard<'_, BTreeMap<StreamId, Sender>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn count(&self) -> usize {
        self.all().len()
    }

    /// Registers an endpoint, which receives the stream's events from then on.
    pub fn begin<'a>(&'a self, net: &'a NodeHandle<Router>, id: StreamId) -> Endpoint<'a> {
        let ((events, event_receiver), (send_limit, limit_receiver)) =
            (mpsc::unbounded_channel(), watch::channel(WINDOW));
        self.all().insert(id, Sender { events, send_limit });
        Endpoint { id, net, events: event_receiver, send_limit: limit_receiver, endpoints: self }
    }

    /// Delivers an indication to its stream's endpoint. Returns the indication if it is not a stream event.
    pub fn dispatch(&self, indication: Indication) -> Option<Indication> {
        let (stream, events) = match indication {
            Indication::Room { stream, upto } => {
                if let Some(end) = self.all().get(&stream) {
                    end.send_limit.send_replace(upto);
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
            // Sending fails only if the endpoint is being dropped.
            let _ = end.events.send(events);
        }
        None
    }
}

impl Drop for Endpoint<'_> {
    fn drop(&mut self) {
        self.endpoints.all().remove(&self.id);
        // Resetting a finished stream is a no-op. If the router's queue is full, the remote end closes the stream
        // later.
        let _ = self.net.try_request(Request::Reset(self.id));
    }
}

impl Endpoint<'_> {
    /// Waits until the other endpoint accepts the stream.
    ///
    /// # Errors
    /// The reason why the stream was refused or broke.
    pub async fn opened(&mut self) -> Result<(), String> {
        match self.events.recv().await {
            Some(StreamEvent::Opened) => Ok(()),
            Some(StreamEvent::Broken(why)) => Err(why),
            _ => Err("the node has stopped".into()),
        }
    }

    /// Relays a connection until both sides have finished. If it fails, the other endpoint is reset too.
    pub async fn relay(mut self, connection: TcpStream) -> io::Result<()> {
        let (net, id, send_limit) = (self.net, self.id, self.send_limit.clone());
        let (from, to) = connection.into_split();
        tokio::try_join!(send(net, id, from, send_limit), receive(net, id, to, &mut self.events)).map(drop)
    }
}

/// Copies from the TCP connection to the stream, within the send window.
async fn send(
    net: &NodeHandle<Router>,
    id: StreamId,
    mut from: OwnedReadHalf,
    mut send_limit: watch::Receiver<u64>,
) -> io::Result<()> {
    let (mut buffer, mut sent) = (vec![0; WRITE_MAX], 0);
    loop {
        let upto = *send_limit.wait_for(|upto| *upto > sent).await.map_err(|_| stopped())?;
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

/// Copies from the stream to the TCP connection, and reports consumed bytes to advance the window.
async fn receive(
    net: &NodeHandle<Router>,
    id: StreamId,
    mut to: OwnedWriteHalf,
    events: &mut mpsc::UnboundedReceiver<StreamEvent>,
) -> io::Result<()> {
    loop {
        match events.recv().await {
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
