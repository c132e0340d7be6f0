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

    /// Returns only the titles of the movies that [`Query::Find`] finds, for which no ratings need to be loaded.
    ///
    /// # Errors
    /// If no server answers.
    fn matching_titles(&mut self, text: &str) -> Result<Vec<String>, ServersError> {
        match self.query(Query::Find(text.into()))? {
            Answer::Movies { found, .. } => Ok(found.iter().map(|(movie, _)| movie.to_string()).collect()),
            _ => Ok(Vec::new()),
        }
    }

    /// Returns each server's service state, starting with server 1. An unreachable server counts as offline.
    ///
    /// # Errors
    /// If the states cannot be fetched.
    fn services(&mut self) -> Result<Vec<Service>, ServersError>;

    /// Like [`Servers::services`], but also tells which servers cannot serve calls, and why.
    ///
    /// # Errors
    /// If the states cannot be fetched.
    fn states(&mut self) -> Result<Vec<ServerState>, ServersError> {
        Ok(self.services()?.into_iter().map(ServerState::Service).collect())
    }

    /// Sets a server's service state.
    ///
    /// # Errors
    /// If there is no such server, or it cannot be reached.
    fn switch(&mut self, server: u32, service: Service) -> Result<(), ServersError>;
}

/// Whether a server serves calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ServerState {
    /// It behaves as its service state says.
    Service(Service),
    /// It does not respond, so its service state is unknown.
    Unreachable,
    /// It is set online, but is no member of the store.
    Spare,
    /// It is set online, but has lost its disk and not caught up yet.
    CatchingUp,
    /// It is set online, but its lease has expired.
    LeaseExpired,
}

impl ServerState {
    /// Returns the service state to which the server is set, or `None` if it is unreachable.
    #[must_use]
    pub fn service(self) -> Option<Service> {
        match self {
            Self::Service(service) => Some(service),
            Self::Unreachable => None,
            Self::Spare | Self::CatchingUp | Self::LeaseExpired => Some(Service::Online),
        }
    }
}

/// Why a request to the servers failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ServersError {
    /// No server accepts calls at present. The call was not executed.
    #[error("all servers are currently busy: try again later")]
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
