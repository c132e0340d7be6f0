//! The settings of an overlay node.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use rumormill_core::{Launch, ParameterError, Parameters, Value};
use rumormill_overlay_protocol::Router;
use rumormill_overlay_protocol::overlay::Config;
use rumormill_service::node::check_count;

use super::Contact;

/// The default degree, high enough that a few failures isolate no node.
const DEGREE: usize = 4;

/// The default epoch. It is shorter than EGOIST's minute, for interactive use.
const EPOCH: Duration = Duration::from_secs(15);

const DEGREE_MAX: usize = 64;

/// The settings of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The folder for the node's key and known peers. It is created if missing, and used by one node at a time.
    pub folder: PathBuf,
    /// The address for other nodes. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// The address advertised to other nodes, by default `listen`.
    pub advertise: Option<SocketAddr>,
    /// Bootstrap nodes. At least one must respond. If the list is empty, the node waits to be contacted.
    pub join: Vec<Contact>,
    /// A tracker's `HOST:PORT`. The node trusts whichever key is served at each address that the tracker lists.
    pub tracker: Option<String>,
    /// The addresses of local services that programs on other nodes may connect to. They select a service by its port.
    pub expose: Vec<SocketAddr>,
    /// Number of links, from 1 to 64.
    pub degree: usize,
    /// Interval between rewirings, at least one second.
    pub epoch: Duration,
}

impl Settings {
    /// Returns the defaults: a node that exposes no port and waits for others.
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

    /// Returns the protocol's configuration, with all durations derived from the epoch.
    pub(super) fn config(&self) -> Result<Config, ParameterError> {
        check_count("degree", self.degree, DEGREE_MAX)?;
        if self.epoch < Duration::from_secs(1) {
            return Err(ParameterError::Range { name: "epoch".into(), why: "must be at least 1s".into() });
        }
        let values = [
            // Unlike a simulated node, a real one starts without a list of peers and must discover them.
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
    fn invalid_settings_are_reported() {
        let mut settings = Settings::new("folder", ([127, 0, 0, 1], 0).into());
        let config = settings.config().unwrap();
        assert_eq!((config.degree, config.open, config.heartbeat_every), (4, true, Duration::from_secs(3)));
        settings.degree = 0;
        assert_eq!(settings.config().unwrap_err().to_string(), "degree: 0 is not between 1 and 64");
        (settings.degree, settings.epoch) = (1, Duration::ZERO);
        assert_eq!(settings.config().unwrap_err().to_string(), "epoch: must be at least 1s");
    }
}
