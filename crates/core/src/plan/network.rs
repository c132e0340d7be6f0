//! The network model of a plan: latencies, the conditions of links, and NATs.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The network between all peers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Network {
    /// The message latency.
    pub latency: Latency,
    /// The conditions on every link.
    pub conditions: Conditions,
}

/// A distribution of one-way message latency.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Latency {
    /// A fixed latency.
    Constant(Duration),
    /// Uniform between two durations.
    Uniform {
        /// The minimum latency.
        min: Duration,
        /// The maximum latency.
        max: Duration,
    },
    /// `min` plus a lognormal duration: most latencies are near the median, with a long tail.
    LogNormal {
        /// The minimum latency.
        min: Duration,
        /// The median of the lognormal part.
        median: Duration,
        /// The standard deviation of the logarithm, for example 0.5.
        sigma: f64,
    },
    /// Half of the measured round-trip time between two sites. Peer p is at site `(p - 1) % sites`.
    Matrix(Arc<Matrix>),
    /// A latency for each pair of regions. Peer p is in region `(p - 1) % regions`.
    Regions(Arc<Regions>),
    /// Like [`Latency::Matrix`], with a name for each site.
    Sites {
        /// The sites' names, in the order of the matrix.
        names: Arc<[String]>,
        /// The round-trip times.
        matrix: Arc<Matrix>,
    },
}

impl Default for Latency {
    /// Uniform from 5 to 50 ms, typical of peers on one continent.
    fn default() -> Self {
        Self::Uniform { min: Duration::from_millis(5), max: Duration::from_millis(50) }
    }
}

/// Measured round-trip times.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Matrix {
    /// The number of sites.
    pub sites: u32,
    /// `sites * sites` round-trip times in microseconds, in row-major order. The diagonal applies within a site.
    pub round_trip_us: Vec<u32>,
}

/// Geographic regions and the latencies between them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Regions {
    /// The names of the regions.
    pub names: Vec<String>,
    /// The one-way latency for each pair, in row-major order. The diagonal applies within a region.
    pub latency: Vec<Duration>,
    /// The maximum fraction added to each message's latency, for example 0.1.
    pub jitter: f64,
}

/// A link's conditions other than its base latency, such as loss, duplication and bandwidth.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Conditions {
    /// The probability that a message is lost, 0 to 1.
    pub loss: f64,
    /// The probability that a message is delivered twice, 0 to 1.
    pub duplication: f64,
    /// The probability that a message is delayed by up to `reordering_by`, so that later messages overtake it.
    pub reordering: f64,
    /// The maximum extra delay of a reordered message.
    pub reordering_by: Duration,
    /// A delay added to every message's latency.
    pub delay: Duration,
    /// The link's capacity in bits per second, or `None` for no limit. Excess messages queue.
    pub bandwidth: Option<u64>,
    /// A peer's total upload capacity in bits per second, or `None` for no limit. Excess messages queue.
    pub upload: Option<u64>,
}

/// The types of NAT of RFC 3489, section 5.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NatKind {
    /// No NAT.
    Public,
    /// Accepts messages from any peer while the internal peer has an active mapping.
    FullCone,
    /// Accepts messages only from peers that the internal peer has sent to.
    Restricted,
    /// Like [`NatKind::Restricted`], but the source port must match too, which excludes senders behind a symmetric NAT.
    PortRestricted,
    /// Like [`NatKind::PortRestricted`], but each destination gets its own external port, which only it knows.
    Symmetric,
}

impl NatKind {
    /// All kinds, from the most to the least open.
    pub const ALL: [Self; 5] = [Self::Public, Self::FullCone, Self::Restricted, Self::PortRestricted, Self::Symmetric];

    /// Returns its name in experiment files.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::FullCone => "full-cone",
            Self::Restricted => "restricted",
            Self::PortRestricted => "port-restricted",
            Self::Symmetric => "symmetric",
        }
    }
}
