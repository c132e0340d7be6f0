//! The interface between a ratings client and its servers, embedded or remote.

use rumormill_store_protocol::Service;
use rumormill_store_protocol::apps::ratings::{Answer, Query, Update};

/// The servers behind a ratings client.
pub trait Servers {
    /// Executes an update.
    ///
    /// # Errors
    /// If no server executes it.
    fn update(&mut self, update: Update) -> Result<Answer, ServersError>;

    /// Executes a query.
    ///
    /// # Errors
    /// If no server answers.
    fn query(&mut self, query: Query) -> Result<Answer, ServersError>;

    /// Returns each server's service state, starting with server 1.
    ///
    /// # Errors
    /// If the states cannot be fetched.
    fn services(&mut self) -> Result<Vec<Service>, ServersError>;

    /// Sets a server's service state.
    ///
    /// # Errors
    /// If there is no such server, or it cannot be reached.
    fn switch(&mut self, server: u32, service: Service) -> Result<(), ServersError>;
}

/// Why a request to the servers failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ServersError {
    /// No server accepts calls at present. The call was not executed.
    #[error("all servers are busy: try again later")]
    Busy,
    /// No server has this number.
    #[error("there is no server {number}; servers are numbered 1 to {servers}")]
    NoSuchServer {
        /// The requested number.
        number: u32,
        /// The number of servers.
        servers: u32,
    },
    /// Any other failure, with its description.
    #[error("{0}")]
    Other(String),
}
