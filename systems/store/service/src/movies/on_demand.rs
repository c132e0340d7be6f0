//! Imports each movie's ratings on first use, for data sets that are too large for three in-process replicas.
//! An import never overwrites a user's changes, so query results are the same as after a full import.

use std::collections::BTreeSet;

use rumormill_store_protocol::Service;
use rumormill_store_protocol::apps::ratings::{Answer, MovieId, Query, Update};

use super::data::Spool;
use super::{Embedded, Servers, ServersError};

/// Maximum number of import attempts while all servers are busy.
const ATTEMPTS: usize = 100;

pub(crate) struct OnDemand {
    servers: Embedded,
    spool: Spool,
    imported: BTreeSet<MovieId>,
}

impl OnDemand {
    /// Wraps `servers`, which must already hold the catalogue.
    pub(crate) fn new(servers: Embedded, spool: Spool) -> Self {
        Self { servers, spool, imported: BTreeSet::new() }
    }

    fn import(&mut self, movie: MovieId) -> Result<(), ServersError> {
        if self.imported.contains(&movie) {
            return Ok(());
        }
        for ratings in self.spool.ratings(Some(movie)) {
            let ratings = ratings.map_err(|error| ServersError::Other(format!("a temporary file: {error}")))?;
            if !ratings.is_empty() {
                let update = Update::Import { movies: Vec::new(), ratings };
                let mut results = (0..ATTEMPTS).map(|_| self.servers.update(update.clone()));
                results.find(|result| *result != Err(ServersError::Busy)).unwrap_or(Err(ServersError::Busy))?;
            }
        }
        self.imported.insert(movie);
        Ok(())
    }
}

impl Servers for OnDemand {
    fn update(&mut self, update: Update) -> Result<Answer, ServersError> {
        if let Update::Rate { movie, .. } | Update::Delete { movie, .. } = update {
            self.import(movie)?;
        }
        self.servers.update(update)
    }

    fn query(&mut self, query: Query) -> Result<Answer, ServersError> {
        match &query {
            Query::Movie(movie) | Query::Average(movie) | Query::View { movie, .. } => self.import(*movie)?,
            Query::Find(_) => {
                if let Answer::Movies { found, .. } = self.servers.query(query.clone())? {
                    found.iter().try_for_each(|(movie, _)| self.import(movie.id))?;
                }
            }
            _ => {}
        }
        self.servers.query(query)
    }

    fn matching_titles(&mut self, text: &str) -> Result<Vec<String>, ServersError> {
        self.servers.matching_titles(text)
    }

    fn services(&mut self) -> Result<Vec<Service>, ServersError> {
        self.servers.services()
    }

    fn switch(&mut self, server: u32, service: Service) -> Result<(), ServersError> {
        self.servers.switch(server, service)
    }
}
