//! The server statistics that INFO reports.

use std::cell::Cell;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::time::Instant;

use rumormill_service::auth::AccessToken;

/// The Redis version whose replies this server imitates, for clients that check it.
pub(super) const REDIS_VERSION: &str = "7.0.15";

/// The state that all Redis connections of a front end share.
pub(crate) struct Server {
    started: Instant,
    address: SocketAddr,
    clients: Cell<u64>,
    accepted: Cell<u64>,
    pub commands: Cell<u64>,
    /// The password that AUTH requires.
    pub token: Option<AccessToken>,
    /// Returns the number of pending commands.
    waiting: Box<dyn Fn() -> usize>,
}

impl Server {
    pub fn new(address: SocketAddr, waiting: impl Fn() -> usize + 'static) -> Self {
        let (clients, accepted, commands) = (Cell::new(0), Cell::new(0), Cell::new(0));
        Self { started: Instant::now(), address, clients, accepted, commands, token: None, waiting: Box::new(waiting) }
    }

    /// Counts a new connection and returns its number.
    pub fn on_connect(&self) -> u64 {
        self.clients.set(self.clients.get() + 1);
        self.accepted.set(self.accepted.get() + 1);
        self.accepted.get()
    }

    pub fn on_disconnect(&self) {
        self.clients.set(self.clients.get() - 1);
    }

    /// Returns the number of connected clients.
    pub fn clients(&self) -> u64 {
        self.clients.get()
    }

    /// Returns the text of INFO.
    pub fn info(&self) -> String {
        let waiting = (self.waiting)();
        let uptime = self.started.elapsed().as_secs();
        let mut text = String::new();
        let _ = write!(
            text,
            "# Server\r\nredis_version:{REDIS_VERSION}\r\nredis_mode:standalone\r\nserver_name:rumormill\r\n\
             rumormill_version:{}\r\nos:{}\r\nprocess_id:{}\r\ntcp_port:{}\r\nuptime_in_seconds:{uptime}\r\n\
             \r\n# Clients\r\nconnected_clients:{}\r\nblocked_clients:{waiting}\r\n\
             \r\n# Stats\r\ntotal_connections_received:{}\r\ntotal_commands_processed:{}\r\n\
             \r\n# Replication\r\nrole:master\r\nconnected_slaves:0\r\n",
            env!("CARGO_PKG_VERSION"),
            std::env::consts::OS,
            std::process::id(),
            self.address.port(),
            self.clients.get(),
            self.accepted.get(),
            self.commands.get(),
        );
        text
    }
}
