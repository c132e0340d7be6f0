//! A subset of the Redis protocol (RESP). Translates commands to store operations, and results to replies.

mod client;
mod commands;
mod connection;
mod connection_commands;
mod expiry;
mod fuzz;
mod memory_use;
mod parser;
mod replies;
mod reply;
mod results;
mod scan;
mod server;
mod server_commands;
mod transaction;
mod writer;

use std::io;
use std::rc::Rc;

use rumormill_store_protocol::apps::Bundle;
use tokio::net::TcpListener;
use tokio::task::spawn_local;

use crate::pending::PendingCalls;
use crate::session_id;
use client::Client;
pub use fuzz::fuzz;
use reply::{Reply, Version};
use rumormill_service::auth::AccessToken;
use rumormill_service::{descriptors, tcp};
use server::Server;

/// Maximum number of connected clients. Further ones get an error.
const MAX_CLIENTS: u64 = 10_000;

/// Serves Redis clients until the front end stops.
pub(crate) async fn listen(
    listener: TcpListener,
    pending: Rc<PendingCalls<Bundle>>,
    token: Option<AccessToken>,
) -> io::Result<()> {
    let waiting = Rc::clone(&pending);
    let mut server = Server::new(listener.local_addr()?, move || waiting.waiting());
    server.token = token;
    let server = Rc::new(server);
    let mut has_warned = false;
    loop {
        let stream = tcp::accept(&listener).await;
        let Some(descriptor) = descriptors::OTHER.try_acquire().ok().filter(|_| server.clients() < MAX_CLIENTS) else {
            if !std::mem::replace(&mut has_warned, true) {
                let clients = server.clients();
                tracing::warn!("refusing Redis clients beyond {clients}; for up to {MAX_CLIENTS}, raise `ulimit -n`");
            }
            let mut refusal = bytes::BytesMut::new();
            Reply::Error("ERR max number of clients reached".into()).write(Version::Resp2, &mut refusal);
            let _ = stream.try_write(&refusal);
            continue;
        };
        let session = match session_id::session() {
            Ok(session) => session,
            Err(error) => {
                tracing::warn!(%error, "cannot generate a session id");
                continue;
            }
        };
        let (client, pending) = (Client::new(Rc::clone(&server), session), Rc::clone(&pending));
        spawn_local(async move {
            if let Err(error) = connection::serve(stream, client, &pending).await {
                tracing::debug!(%error, "a client disconnected");
            }
            pending.close(session);
            drop(descriptor);
        });
    }
}
