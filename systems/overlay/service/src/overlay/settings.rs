//! The settings of an overlay node.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use rumormill_core::{Launch, ParameterError, Parameters, Value};
use rumormill_overlay_protocol::Router;
use rumormill_overlay_protocol::overlay::Config;
use rumormill_service::node::check_count;

use super::Contact;

/// Links of a node when nothing else is said: enough that few failures cut nobody off.
const DEGREE: usize = 4;

/// How often a node chooses its links anew when nothing else is said. EGOIST has a minute; a person who watches has less.
const EPOCH: Duration = Duration::from_secs(15);

/// Links of a node, at most.
const DEGREE_MAX: usize = 64;

/// What a node is started with.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// Its folder: its key, and whom it knew. Made if need be, and used by one node at a time.
    pub folder: PathBuf,
    /// Where other nodes reach it; port 0 for any.
    pub listen: SocketAddr,
    /// Where others are told to reach it; none: where it listens.
    pub advertise: Option<SocketAddr>,
    /// Nodes of the overlay to join; one that answers is enough. Without any, the node waits for others.
    pub join: Vec<Contact>,
    /// A tracker that knows others, `HOST:PORT`: whoever answers at the addresses that it names is believed to be who it says.
    pub tracker: Option<String>,
    /// What other nodes' programs can connect to, each called by its port.
    pub expose: Vec<SocketAddr>,
    /// So many links a node has, 1 to 64.
    pub degree: usize,
    /// How often it chooses them anew, at least a second.
    pub epoch: Duration,
}

impl Settings {
    /// A node that exposes nothing, and waits for others.
    #[must_use]
    pub fn new(folder: impl Into<PathBuf>, listen: SocketAddr) -> Self {
        Self {
            folder: folder.into(),
            listen,
            advertise: None,
            join: Vec::new(),
            tracker: None,
            expose: Vec::new(),
            degree: DEGREE,
            epoch: EPOCH,
        }
    }

    /// The protocol's configuration. All times follow from the epoch.
    pub(super) fn config(&self) -> Result<Config, ParameterError> {
        check_count("degree", self.degree, DEGREE_MAX)?;
        if self.epoch < Duration::from_secs(1) {
            return Err(ParameterError::Range { name: "epoch".into(), why: "must be at least 1s".into() });
        }
        let values = [
            // Each node stands for itself: it knows no others by number.
            ("peers", Value::Count(1)),
            ("open", Value::Flag(true)),
            ("repairs_at_once", Value::Flag(true)),
            ("degree", Value::Count(self.degree as u64)),
            ("epoch", Value::Span(self.epoch)),
            ("heartbeat_every", Value::Span(self.epoch / 5)),
            ("response_timeout", Value::Span((self.epoch / 10).min(Duration::from_secs(3)))),
        ];
        <Router as Launch>::config(&Parameters(values.map(|(name, value)| (name.into(), value)).into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_is_said() {
        let mut settings = Settings::new("folder", ([127, 0, 0, 1], 0).into());
        let config = settings.config().unwrap();
        assert_eq!((config.degree, config.open, config.beat), (4, true, Duration::from_secs(3)));
        settings.degree = 0;
        assert_eq!(settings.config().unwrap_err().to_string(), "degree: 0 is not between 1 and 64");
        (settings.degree, settings.epoch) = (1, Duration::ZERO);
        assert_eq!(settings.config().unwrap_err().to_string(), "epoch: must be at least 1s");
    }
}
