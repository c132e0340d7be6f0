//! Builds a protocol's configuration and peers from an experiment's parameters.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::chart::Chart;
use crate::coverage::Coverage;
use crate::property::Property;
use crate::{PeerId, Protocol, Rng};

/// A protocol that an experiment can launch: it builds its configuration and peers from parameters.
pub trait Launch: Protocol {
    /// Builds the configuration shared by all peers.
    ///
    /// # Errors
    /// When a parameter is missing, has the wrong type or is out of range.
    fn config(parameters: &Parameters) -> Result<Self::Config, ParameterError>;

    /// Creates a peer's state before it starts, without reading its disk. Implement this or [`Launch::init`].
    fn peer(config: &Self::Config, seat: Seat) -> Self {
        let _ = (config, seat);
        const { panic!("implement Launch::peer or Launch::init") }
    }

    /// Like [`Launch::peer`], but also provides the peer's id and an RNG. Runtimes call only this method.
    #[inline]
    fn init(config: &Self::Config, init: Init) -> Self {
        Self::peer(config, init.seat)
    }

    /// Parses a request that a user typed, for example in the lab. Returns `None` if the protocol has no such request.
    fn request(text: &str) -> Option<Self::Request> {
        let _ = text;
        None
    }

    /// Draws the text of a request for a [client](crate::plan::Clients), which waits until a peer calls
    /// [`Context::complete`](crate::Context::complete) with `id`. Returns `None` if the protocol has no operations.
    fn operation(config: &Self::Config, rng: &mut Rng, id: u64) -> Option<String> {
        let _ = (config, rng, id);
        None
    }

    /// Returns every text that [`Launch::operation`] can draw for `id`, if there are few. Without them an exhaustive
    /// check samples the operations, and so proves nothing.
    fn all_operations(config: &Self::Config, id: u64) -> Option<Vec<String>> {
        let _ = (config, id);
        None
    }

    /// Returns the mean time between a reply and a [client](crate::plan::Clients)'s next call. By default each seed
    /// draws its own.
    fn think_time(config: &Self::Config) -> Option<Duration> {
        let _ = config;
        None
    }

    /// Returns what else the simulator must know if the peers are the hosts of servers and their clients.
    #[doc(hidden)]
    fn servers(config: &Self::Config) -> Option<crate::plan::Servers> {
        let _ = config;
        None
    }

    /// Returns the statechart to draw. Peers report their states with [`Context::enter`](crate::Context::enter).
    #[must_use]
    fn chart() -> Option<Chart> {
        None
    }

    /// Returns the properties that must hold in every run. Each experiment selects which of them are checked.
    #[must_use]
    fn properties() -> Vec<Property<Self>> {
        Vec::new()
    }

    /// Returns the `sometimes` and `reachable` assertions and the abstract states that guide a search.
    #[must_use]
    fn coverage() -> Vec<Coverage<Self>> {
        Vec::new()
    }

    /// Describes the state for explanations and the lab, usually as `Some(format!("{self:?}"))`. Derived `Debug` output
    /// is split into fields. If this returns `None`, the state is shown only if it was registered as `Serialize`.
    fn debug_view(&self) -> Option<String> {
        None
    }

    // The remaining methods support out-of-process protocols, whose configuration holds the handle to the process.

    /// Like [`Launch::config`], but called when parameters change during a run.
    #[doc(hidden)]
    fn config_after(old: &Self::Config, parameters: &Parameters) -> Result<Self::Config, ParameterError> {
        let _ = old;
        Self::config(parameters)
    }

    /// Like [`Launch::request`], but also receives the configuration. Runtimes call only this method.
    #[doc(hidden)]
    fn request_with(config: &Self::Config, text: &str) -> Option<Self::Request> {
        let _ = config;
        Self::request(text)
    }

    /// Whether the simulator should call [`Launch::announce`].
    #[doc(hidden)]
    #[inline]
    fn batches(config: &Self::Config) -> bool {
        let _ = config;
        false
    }

    /// Announces a peer's next activation in advance, so that the activations of several peers can be batched.
    #[doc(hidden)]
    fn announce(&mut self, config: &Self::Config, next: Announcement<'_, Self>) {
        let _ = (config, next);
    }
}

/// Advance notice of a peer's next activation.
#[doc(hidden)]
pub struct Announcement<'a, P: Protocol> {
    pub now: crate::Instant,
    pub rng: Rng,
    pub input: Announced<'a, P>,
}

/// The input of an [`Announcement`].
#[doc(hidden)]
pub enum Announced<'a, P: Protocol> {
    Start { neighbors: &'a [PeerId] },
    Message(PeerId, &'a P::Message),
    Timer(&'a P::Timer),
}

/// The arguments with which a peer is created.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Init {
    /// The peer's number and the total number of peers.
    pub seat: Seat,
    /// The peer's id.
    pub me: PeerId,
    /// An RNG seeded differently for each peer and incarnation.
    pub rng: Rng,
}

impl Init {
    /// Creates the arguments for a peer. `incarnation` is the number of times that it has already started in this run.
    #[inline]
    #[must_use]
    pub const fn new(seat: Seat, me: PeerId, seed: u64, incarnation: u64) -> Self {
        Self { seat, me, rng: Rng::for_activation(seed, me, !incarnation) }
    }
}

/// The maximum number of peers in a run: an event id has 24 bits for the peer.
pub const MAX_PEERS: u32 = (1 << 24) - 1;

/// A peer's number and the total number of peers in the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Seat {
    /// The peer's number, 1 to `peers`. Per-peer expressions in experiments refer to it as `peerid`.
    pub peerid: u32,
    /// The number of peers.
    pub peers: u32,
}

/// The resolved parameters of a run, by name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Parameters(pub BTreeMap<String, Value>);

/// The value of a parameter.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Value {
    /// A non-negative integer.
    Count(u64),
    /// A fraction or a factor.
    Number(f64),
    /// A boolean.
    Flag(bool),
    /// Text, or one of several choices.
    Text(String),
    /// A duration.
    Span(Duration),
    /// The values of a per-peer expression, starting with peer 1.
    PerPeer(#[serde(with = "runs_of_equals")] Arc<[u64]>),
}

/// Formats the value in experiment-file syntax. Per-peer values are shown as their sum.
impl std::fmt::Display for Value {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Count(count) => count.fmt(f),
            Self::Number(number) => number.fmt(f),
            Self::Flag(flag) => flag.fmt(f),
            Self::Text(text) => text.fmt(f),
            Self::Span(span) => f.write_str(&crate::plan::words::span(*span)),
            Self::PerPeer(values) => write!(f, "{} in total", values.iter().sum::<u64>()),
        }
    }
}

/// An error in building a configuration from parameters.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {}", self.name(), self.why())]
#[non_exhaustive]
pub enum ParameterError {
    /// The protocol needs a parameter that the experiment does not declare.
    Missing {
        /// The parameter's name.
        name: String,
    },
    /// The parameter has the wrong type.
    Type {
        /// The parameter's name.
        name: String,
        /// The expected type, for example "a count".
        expected: &'static str,
    },
    /// The value is outside the range that the protocol supports.
    Range {
        /// The parameter's name.
        name: String,
        /// Why the value was rejected.
        why: String,
    },
}

impl ParameterError {
    /// Returns the parameter's name.
    #[must_use]
    pub fn name(&self) -> &str {
        let (Self::Missing { name } | Self::Type { name, .. } | Self::Range { name, .. }) = self;
        name
    }

    /// Says what is wrong with the parameter.
    #[must_use]
    pub fn why(&self) -> String {
        match self {
            Self::Missing { .. } => {
                "the protocol needs this parameter; declare it in the experiment's parameters".into()
            }
            Self::Type { expected, .. } => format!("expected {expected}"),
            Self::Range { why, .. } => why.clone(),
        }
    }
}

impl Parameters {
    /// Returns the number of peers: the parameter `peers`.
    ///
    /// # Errors
    /// When it is missing, not a count, zero, or above [`MAX_PEERS`].
    pub fn peers(&self) -> Result<u32, ParameterError> {
        let peers = self.count("peers")?;
        u32::try_from(peers).ok().filter(|peers| (1..=MAX_PEERS).contains(peers)).ok_or_else(|| ParameterError::Range {
            name: "peers".into(),
            why: format!("{peers} is not between 1 and {MAX_PEERS}"),
        })
    }

    /// Returns a non-negative integer.
    ///
    /// # Errors
    /// When the parameter is missing or not a count.
    pub fn count(&self, name: &str) -> Result<u64, ParameterError> {
        match self.get(name)? {
            Value::Count(count) => Ok(*count),
            _ => Err(Self::wrong(name, "a count")),
        }
    }

    /// Returns a fraction or a factor.
    ///
    /// # Errors
    /// When the parameter is missing or not a number.
    pub fn number(&self, name: &str) -> Result<f64, ParameterError> {
        match self.get(name)? {
            Value::Number(number) => Ok(*number),
            Value::Count(count) => Ok(*count as f64),
            _ => Err(Self::wrong(name, "a number")),
        }
    }

    /// Returns a boolean.
    ///
    /// # Errors
    /// When the parameter is missing or not a flag.
    pub fn flag(&self, name: &str) -> Result<bool, ParameterError> {
        match self.get(name)? {
            Value::Flag(flag) => Ok(*flag),
            _ => Err(Self::wrong(name, "true or false")),
        }
    }

    /// Returns text.
    ///
    /// # Errors
    /// When the parameter is missing or not text.
    pub fn text(&self, name: &str) -> Result<&str, ParameterError> {
        match self.get(name)? {
            Value::Text(text) => Ok(text),
            _ => Err(Self::wrong(name, "text")),
        }
    }

    /// Returns a duration.
    ///
    /// # Errors
    /// When the parameter is missing or not a duration.
    pub fn span(&self, name: &str) -> Result<Duration, ParameterError> {
        match self.get(name)? {
            Value::Span(span) => Ok(*span),
            _ => Err(Self::wrong(name, "a duration such as \"250ms\"")),
        }
    }

    /// Returns the values of a per-peer expression, starting with peer 1.
    ///
    /// # Errors
    /// When the parameter is missing or not an expression.
    pub fn per_peer(&self, name: &str) -> Result<Arc<[u64]>, ParameterError> {
        match self.get(name)? {
            Value::PerPeer(values) => Ok(Arc::clone(values)),
            _ => Err(Self::wrong(name, "an expression over peerid")),
        }
    }

    /// Returns the value of a parameter.
    ///
    /// # Errors
    /// When the parameter is missing; the error names it.
    pub fn get(&self, name: &str) -> Result<&Value, ParameterError> {
        self.0.get(name).ok_or_else(|| ParameterError::Missing { name: name.into() })
    }

    fn wrong(name: &str, expected: &'static str) -> ParameterError {
        ParameterError::Type { name: name.into(), expected }
    }
}

/// Run-length encodes per-peer values as (value, count), because most peers in a large run share one value.
mod runs_of_equals {
    use std::sync::Arc;

    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

    pub fn serialize<S: Serializer>(values: &Arc<[u64]>, serializer: S) -> Result<S::Ok, S::Error> {
        let runs: Vec<(u64, u32)> =
            values.chunk_by(|left, right| left == right).map(|run| (run[0], run.len() as u32)).collect();
        runs.serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<[u64]>, D::Error> {
        let runs = Vec::<(u64, u32)>::deserialize(deserializer)?;
        let total: u64 = runs.iter().map(|&(_, count)| u64::from(count)).sum();
        if total > u64::from(super::MAX_PEERS) {
            return Err(D::Error::custom(format!("values for {total} peers")));
        }
        Ok(runs.into_iter().flat_map(|(value, count)| std::iter::repeat_n(value, count as usize)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::{Parameters, Value};

    #[test]
    fn per_peer_values_round_trip_compactly() {
        let values = Value::PerPeer([3, 3, 3, 0, 0, 7].into());
        let parameters = Parameters([("messages".to_string(), values)].into());
        let bytes = postcard::to_vec(&parameters).unwrap();
        assert!(bytes.len() < 20, "{} bytes", bytes.len());
        assert_eq!(postcard::from_bytes::<Parameters>(&bytes).unwrap(), parameters);
    }
}
