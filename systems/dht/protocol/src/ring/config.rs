//! Configuration shared by all nodes of a ring.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{Instant, ParameterError, Parameters, PeerId, Value};

use super::chord::SUCCESSORS_MAX;
use super::kademlia::{self, BUCKET_MAX};
use super::{BITS, Id, Node};
use rumormill_core::parameters::{count, declared_name, flag, span};

/// Maximum number of synthetic lookups per node.
const LOOKUPS_MAX: u64 = 1 << 20;

/// The maximum number of virtual nodes per peer.
pub const VIRTUAL_NODES_MAX: u64 = 1024;

/// Configuration shared by all nodes of a ring.
#[derive(Clone, Debug)]
pub struct Config {
    /// The routing overlay.
    pub overlay: Overlay,
    /// The lookup style. Kademlia's lookups are always iterative.
    pub routing: Routing,
    /// The length r of a successor list, 1 to [`SUCCESSORS_MAX`]. Up to r − 1 consecutive nodes may fail at once, and a
    /// ring with more than r permanent members stays connected. A peer's virtual nodes all fail together.
    pub successors: usize,
    /// Proximity neighbor selection: the number of candidates probed per finger refresh. With 0, a finger is the first
    /// node in its interval.
    pub proximity: usize,
    /// Number of disjoint paths per iterative lookup, 1 to 16. A malicious node can corrupt only its own path.
    pub paths: usize,
    /// Kademlia's parameters.
    pub kademlia: kademlia::Settings,
    /// The number of bootstrap peers, which start out as a fully converged ring. The other peers join that ring.
    pub bootstrap_peers: u32,
    /// The end of the bootstrap phase. A peer that first boots after this time joins the ring instead of creating it.
    pub bootstrap_until: Instant,
    /// The interval between the joins of successive nodes.
    pub join_every: Duration,
    /// The mean interval between rounds of stabilization and routing table refresh.
    pub stabilize_every: Duration,
    /// The number of fingers or k-buckets refreshed in each round.
    pub refresh: usize,
    /// The time after which an unanswered RPC is retried.
    pub timeout: Duration,
    /// The number of unanswered attempts after which a node is presumed dead.
    pub tries: u32,
    /// Eclipse attack defense: before dropping a successor that is missing from a neighbor's list, ping it. An attacker
    /// that lists only colluders then cannot hide honest nodes, but dead nodes stay listed slightly longer.
    pub verify_successors: bool,
    /// Whether the ring re-forms after all its nodes were down: a restarted member that finds no ring bootstraps a new
    /// one, and these rings later merge.
    pub reforms: bool,
    /// The delay between a node's join and its first synthetic lookup.
    pub load_after: Duration,
    /// Think time: the mean pause between two synthetic lookups.
    pub think: Duration,
    /// The number of virtual nodes of each peer, starting with peer 1.
    virtual_nodes: Arc<[u64]>,
    /// The number of synthetic lookups of each peer.
    lookups: Arc<[u64]>,
    /// The bootstrap nodes in ring order, precomputed for simulated peer ids.
    table: Arc<[Node]>,
    /// Peers with this number or higher misroute lookups.
    liars: u32,
    /// Peers with this number or higher mount an eclipse attack.
    eclipsers: u32,
    /// The colluding malicious nodes, in ring order.
    accomplices: Arc<[Node]>,
}

/// The routing overlay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overlay {
    /// A successor list and a finger table.
    Chord,
    /// K-buckets over the XOR metric.
    Kademlia,
}

/// The lookup style.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routing {
    /// The initiator queries each hop itself.
    Iterative,
    /// Each hop forwards the lookup to the next.
    Recursive,
}

impl Config {
    /// Builds the configuration from `peers` and optional parameters: those named after the fields, `overlay` ("chord"
    /// or "kademlia"), `routing` ("iterative" or "recursive"), `bucket`, `alpha`, `paths`, `bootstrap_peers`,
    /// `bootstrap_window`, `verify_successors`, `virtual_nodes` (a count, or an expression for each peer), `liars` (the
    /// fraction of peers that misroute lookups) and `eclipsers` (the fraction that mount an eclipse attack).
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let peers = parameters.peers()?;
        let founders = match count(parameters, "bootstrap_peers", 0, 0..=u64::from(peers))? as u32 {
            0 => peers,
            founders => founders,
        };
        let founding = span(parameters, "bootstrap_window", Duration::from_secs(1))?;
        let overlay = choice(parameters, "overlay", [("chord", Overlay::Chord), ("kademlia", Overlay::Kademlia)])?;
        let ways = [("iterative", Routing::Iterative), ("recursive", Routing::Recursive)];
        let default = kademlia::Settings::default();
        let kademlia = kademlia::Settings {
            bucket: count(parameters, "bucket", default.bucket as u64, 1..=BUCKET_MAX as u64)? as usize,
            alpha: count(parameters, "alpha", default.alpha as u64, 1..=16)? as usize,
            paths: count(parameters, "paths", default.paths as u64, 1..=16)? as usize,
        };
        let virtual_nodes = per_peer_counts(parameters, "virtual_nodes", 1, 1..=VIRTUAL_NODES_MAX)?;
        let (liars, eclipsers) = (share_from(parameters, "liars")?, share_from(parameters, "eclipsers")?);
        let nodes = |peers: std::ops::RangeInclusive<u32>| -> Arc<[Node]> {
            let mut nodes: Vec<Node> = peers
                .flat_map(|number| for_peer(PeerId(number.into()), for_seat(&virtual_nodes, number) as usize))
                .collect();
            nodes.sort_unstable();
            nodes.into()
        };
        let (table, accomplices) = (nodes(1..=founders), nodes(liars.min(eclipsers)..=peers));
        Ok(Self {
            overlay,
            routing: choice(parameters, "routing", ways)?,
            successors: count(parameters, "successors", 8, 1..=SUCCESSORS_MAX as u64)? as usize,
            proximity: count(parameters, "proximity", 0, 0..=SUCCESSORS_MAX as u64)? as usize,
            paths: kademlia.paths,
            kademlia,
            bootstrap_peers: founders,
            reforms: false,
            bootstrap_until: Instant::ZERO + founding,
            join_every: span(parameters, "join_every", Duration::from_millis(100))?,
            stabilize_every: span(parameters, "stabilize_every", Duration::from_millis(500))?,
            refresh: count(parameters, "refresh", 1, 1..=BITS.into())? as usize,
            timeout: span(parameters, "timeout", Duration::from_millis(500))?,
            tries: count(parameters, "tries", 2, 1..=100)? as u32,
            verify_successors: flag(parameters, "verify_successors")?,
            load_after: span(parameters, "load_after", Duration::from_millis(1))?,
            think: span(parameters, "think", Duration::from_millis(500))?,
            virtual_nodes,
            lookups: per_peer_counts(parameters, "lookups", 0, 0..=LOOKUPS_MAX)?,
            table,
            liars,
            eclipsers,
            accomplices,
        })
    }

    /// The number of virtual nodes configured for this peer, 1 to [`VIRTUAL_NODES_MAX`]. Kademlia always uses one.
    #[must_use]
    pub fn virtual_nodes(&self, peerid: u32) -> usize {
        if self.overlay == Overlay::Kademlia { 1 } else { for_seat(&self.virtual_nodes, peerid) as usize }
    }

    /// Returns the number of random keys that peer `peerid` looks up.
    #[must_use]
    pub fn lookups(&self, peerid: u32) -> u32 {
        for_seat(&self.lookups, peerid) as u32
    }

    /// Returns the bootstrap nodes in ring order. `ids` are the peers' ids, ordered by peer number.
    pub(super) fn table(&self, me: PeerId, peerid: u32, ids: impl Iterator<Item = PeerId>) -> Arc<[Node]> {
        if me == PeerId(peerid.into()) {
            // In a simulation, a peer's id equals its peer number.
            return Arc::clone(&self.table);
        }
        let founders = (1..=self.bootstrap_peers).zip(ids);
        let mut table: Vec<Node> = founders
            .flat_map(|(number, peer)| for_peer(peer, for_seat(&self.virtual_nodes, number) as usize))
            .collect();
        table.sort_unstable();
        table.into()
    }

    /// Returns whether peer `peerid` misroutes lookups.
    pub(super) const fn lies(&self, peerid: u32) -> bool {
        peerid >= self.liars
    }

    /// Returns whether peer `peerid` mounts an eclipse attack, by listing only colluders as its successors.
    pub(super) const fn eclipses(&self, peerid: u32) -> bool {
        peerid >= self.eclipsers
    }

    /// Returns up to `count` malicious nodes that surround `key` on the ring, in clockwise order.
    pub(super) fn colluders(&self, key: Id, count: usize) -> impl Iterator<Item = Node> + '_ {
        let (all, first) = (&self.accomplices, self.accomplices.partition_point(|node| node.id() < key));
        let first = first + all.len() - (count / 2).min(all.len());
        (first..).map(|place| all[place % all.len()]).take(count.min(all.len()))
    }
}

fn for_peer(peer: PeerId, virtual_nodes: usize) -> impl Iterator<Item = Node> {
    (0..virtual_nodes).map(move |place| Node::new(peer, place as u16))
}

/// Returns peer `peerid`'s entry in a per-peer list. A list with a single entry applies to all peers.
fn for_seat(numbers: &[u64], peerid: u32) -> u64 {
    numbers.get(peerid as usize - 1).or(numbers.first()).copied().unwrap_or_default()
}

/// Parses a count that is given either per peer or once for all.
fn per_peer_counts(
    parameters: &Parameters,
    name: &str,
    default: u64,
    range: RangeInclusive<u64>,
) -> Result<Arc<[u64]>, ParameterError> {
    let name = declared_name(parameters, name);
    let numbers: Arc<[u64]> = match parameters.0.get(name) {
        None => [default].into(),
        Some(Value::Count(count)) => [*count].into(),
        Some(_) => parameters.per_peer(name)?,
    };
    match numbers.iter().find(|number| !range.contains(number)) {
        None => Ok(numbers),
        Some(wrong) => {
            let why = format!("{wrong} for one peer is not between {} and {}", range.start(), range.end());
            Err(ParameterError::Range { name: name.into(), why })
        }
    }
}

/// Parses a parameter with two possible values. The first is the default.
fn choice<T: Copy>(parameters: &Parameters, name: &str, choices: [(&str, T); 2]) -> Result<T, ParameterError> {
    let word = if parameters.0.contains_key(name) { parameters.text(name)? } else { choices[0].0 };
    choices.iter().find(|(known, _)| *known == word).map(|(_, meant)| *meant).ok_or_else(|| {
        let why = format!("\"{word}\" is neither \"{}\" nor \"{}\"", choices[0].0, choices[1].0);
        ParameterError::Range { name: name.into(), why }
    })
}

/// Parses the parameter `name` as a fraction (0 to 0.9) of the peers, taken from the highest-numbered ones. Returns the
/// lowest peer number in that group, or the peer count plus one if the group is empty.
pub(crate) fn share_from(parameters: &Parameters, name: &str) -> Result<u32, ParameterError> {
    let peers = parameters.peers()?;
    Ok(peers - (f64::from(peers) * share(parameters, name)?) as u32 + 1)
}

fn share(parameters: &Parameters, name: &str) -> Result<f64, ParameterError> {
    let share = if parameters.0.contains_key(name) { parameters.number(name)? } else { 0.0 };
    if (0.0..=0.9).contains(&share) {
        return Ok(share);
    }
    Err(ParameterError::Range { name: name.into(), why: format!("{share} is not between 0 and 0.9") })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(name: &str, value: Value) -> Result<Config, ParameterError> {
        let parameters = [("peers".into(), Value::Count(5)), (name.into(), value)];
        Config::from_parameters(&Parameters(parameters.into()))
    }

    #[test]
    fn config_errors_name_the_invalid_parameter() {
        let wrong = [
            ("successors", Value::Count(0), "successors: 0 is not between 1 and 64"),
            ("founders", Value::Count(6), "founders: 6 is not between 0 and 5"),
            ("timeout", Value::Span(Duration::ZERO), "timeout: must be at least 1ms"),
            ("tries", Value::Count(0), "tries: 0 is not between 1 and 100"),
            ("places", Value::PerPeer([1, 2, 0, 1, 1].into()), "places: 0 for one peer is not between 1 and 1024"),
            ("liars", Value::Number(1.0), "liars: 1 is not between 0 and 0.9"),
            ("overlay", Value::Text("can".into()), "overlay: \"can\" is neither \"chord\" nor \"kademlia\""),
        ];
        for (name, value, why) in wrong {
            assert_eq!(config(name, value).unwrap_err().to_string(), why);
        }
    }

    #[test]
    fn peers_have_the_configured_numbers_of_virtual_nodes() {
        let config = config("places", Value::PerPeer([3, 1, 1, 1, 2].into())).unwrap();
        assert_eq!((1..=5).map(|peer| config.virtual_nodes(peer)).collect::<Vec<_>>(), [3, 1, 1, 1, 2]);
        assert_eq!(config.table.len(), 8);
        assert!(config.table.is_sorted());
        // Real peers have different ids than simulated peers, but the same virtual node counts.
        let ids = [50, 40, 30, 20, 10].map(PeerId);
        let table = config.table(ids[0], 1, ids.into_iter());
        let of = |peer| table.iter().filter(|node| node.peer() == peer).count();
        assert_eq!(ids.map(of), [3, 1, 1, 1, 2]);
    }

    #[test]
    fn the_highest_numbered_peers_are_the_malicious_ones() {
        let config = config("liars", Value::Number(0.4)).unwrap();
        assert_eq!((1..=5).map(|peer| config.lies(peer)).collect::<Vec<_>>(), [false, false, false, true, true]);
        let mut known: Vec<u64> = config.colluders(Id::of(b"key"), 20).map(|node| node.peer().0).collect();
        known.sort_unstable();
        assert_eq!(known, [4, 5]);
    }
}
