//! The tracker's state machine, which applies line protocol requests to a `MembershipTable`.

use std::collections::BTreeMap;

use rumormill_core::Instant;
use rumormill_core::membership::{self, Event, Gone, MembershipTable};
use serde::{Deserialize, Serialize};

use super::config::{Config, LINE_BYTES, NUMBERS};
use super::packet::{Cost, Link, Node, Packet, Reason, Stamp, overlay_lines};

/// Maximum number of update hashes remembered for deduplication.
const SEEN_MAX: usize = 100_000;

/// The information that a node has announced to the tracker.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Announced {
    /// Its links.
    pub links: Vec<(Node, Cost)>,
    /// The sequence number of the node's last update, or `None` if the next update may have any number.
    number: Option<u16>,
}

/// A node of the overlay.
pub type Member = membership::Member<Announced>;

/// The tracker's response to one request line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The lines to send.
    pub lines: Vec<Packet>,
    /// Whether to close the connection afterwards.
    pub close: bool,
}

impl Reply {
    fn refused(reason: Reason) -> Self {
        Self { lines: vec![Packet::Refused(reason)], close: true }
    }

    const fn done() -> Self {
        Self { lines: Vec::new(), close: true }
    }
}

/// The sans-I/O tracker: it takes lines and the current time, and returns replies and the nodes to probe.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tracker {
    #[serde(skip)]
    config: Config,
    #[serde(rename = "roll")]
    table: MembershipTable<Node, Announced>,
    /// The hashes of updates already received, with their expiry times. Used for deduplication.
    #[serde(skip)]
    seen: BTreeMap<String, Instant>,
}

impl Tracker {
    /// Creates a tracker without nodes.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self { config, table: MembershipTable::new(config.rules()), seen: BTreeMap::new() }
    }

    /// Replaces the configuration, which is not serialized with the state.
    #[must_use]
    pub fn with(self, config: Config) -> Self {
        Self { config, table: self.table.with(config.rules()), ..self }
    }

    /// Resumes after downtime. The downtime does not count towards any node's failure timeout.
    #[must_use]
    pub fn resumed(mut self, now: Instant) -> Self {
        self.table.resume(now);
        self
    }

    /// Returns the nodes of the overlay.
    #[must_use]
    pub const fn members(&self) -> &BTreeMap<Node, Member> {
        self.table.members()
    }

    /// Returns all links.
    pub fn links(&self) -> impl Iterator<Item = Link> {
        self.members().iter().flat_map(|(source, member)| {
            let link =
                |(target, cost): &(Node, Cost)| Link { source: source.clone(), target: target.clone(), cost: *cost };
            member.about.links.iter().map(link)
        })
    }

    /// Handles a line. `from` is the connection's source address, without the port.
    pub fn hear(&mut self, line: &str, from: &str, now: Instant) -> Reply {
        if line.len() > LINE_BYTES {
            return Reply::refused(Reason::TooLong);
        }
        match Packet::parse(line) {
            Some(Packet::Register(node)) => self.add_overlay_node(node, now),
            Some(Packet::Update { source, links, stamp }) => self.update_neighbors(source, links, stamp, now),
            Some(Packet::Remove { node, by }) => {
                self.mark_remove(&node, by, from, now);
                Reply::done()
            }
            Some(Packet::TearDown) => Reply::done(),
            _ => Reply::refused(Reason::Syntax),
        }
    }

    /// Registers a new or known node, and replies with the overlay's nodes and links.
    pub fn add_overlay_node(&mut self, node: Node, now: Instant) -> Reply {
        let Some(member) = self.table.register(&node, now) else { return Reply::refused(Reason::Full) };
        // A restarted node may number its updates from the beginning.
        member.about.number = None;
        Reply { lines: self.overlay(&node), close: false }
    }

    /// Builds the reply to a registration: up to `told_max` nodes, starting at `newcomer`, and the links among them.
    fn overlay(&self, newcomer: &Node) -> Vec<Packet> {
        let most = self.config.told_max.unwrap_or(usize::MAX);
        let after = self.members().range(newcomer.clone()..).chain(self.members().range(..newcomer.clone()));
        let mut nodes: Vec<Node> = after.map(|(node, _)| node.clone()).take(most).collect();
        nodes.sort_unstable();
        let is_included =
            |link: &Link| [&link.source, &link.target].iter().all(|node| nodes.binary_search(node).is_ok());
        let links = self.links().filter(is_included).collect();
        overlay_lines(nodes, links)
    }

    /// Handles an update, which replaces all of a node's links.
    pub fn update_neighbors(&mut self, source: Node, links: Vec<Link>, stamp: Option<Stamp>, now: Instant) -> Reply {
        let silence = self.config.remember;
        let Some(member) = self.table.member_mut(&source) else { return Reply::refused(Reason::Unknown) };
        let is_new = match stamp {
            Some(Stamp { hash, number }) => {
                let was_silent = now.since(member.last_alive) >= silence;
                let is_newer = was_silent || member.about.number.is_none_or(|last| is_newer(number, last));
                let is_seen = self.seen.get(&hash).is_some_and(|until| *until > now);
                if self.seen.len() < SEEN_MAX {
                    self.seen.insert(hash, now + silence);
                }
                if is_newer && !is_seen {
                    member.about.number = Some(number);
                }
                is_newer && !is_seen
            }
            None => true,
        };
        // A stale or duplicate update does not show that the node is alive: it may be a replay.
        if is_new {
            member.about.links = links.into_iter().map(|link| (link.target, link.cost)).collect();
            member.lives(now, Event::Update);
        }
        Reply::done()
    }

    /// Handles a failure report, which is ignored unless it comes from a member's host. A node is removed immediately
    /// only if it reports its own departure.
    pub fn mark_remove(&mut self, node: &Node, by: Option<Node>, from: &str, now: Instant) {
        let is_local = |other: &Node| other.host() == from;
        if by.as_ref() == Some(node) && is_local(node) {
            if self.table.leave(node, now).is_some() {
                self.remove_links_to(node);
            }
            return;
        }
        let reporter = match by {
            Some(by) => Some(by).filter(|by| is_local(by) && self.members().contains_key(by)).map(String::from),
            None => self.members().keys().any(is_local).then(|| from.to_string()),
        };
        if let Some(reporter) = reporter {
            self.table.report(node, reporter, now);
        }
    }

    /// Returns the nodes suspected of failure. The caller probes each, and passes the result to [`Tracker::probed`].
    pub fn periodic_rmv(&mut self, now: Instant) -> Vec<Node> {
        self.seen.retain(|_, until| *until > now);
        self.table.sweep(now)
    }

    /// Returns the suspected nodes.
    #[must_use]
    pub fn suspects(&self) -> Vec<Node> {
        self.table.suspects()
    }

    /// Records the outcome of probing a node. `answered` is whether it responded to at least one probe.
    pub fn probed(&mut self, node: &Node, answered: bool, now: Instant) {
        if self.table.probed(node, answered, now).is_some() {
            self.remove_links_to(node);
        }
    }

    fn remove_links_to(&mut self, node: &Node) {
        self.table.members_mut().for_each(|member| member.about.links.retain(|(target, _)| target != node));
    }

    /// Returns the recently removed nodes.
    #[must_use]
    pub const fn gone(&self) -> &BTreeMap<Node, Gone> {
        self.table.gone()
    }

    /// Returns the configuration.
    #[must_use]
    pub const fn config(&self) -> &Config {
        &self.config
    }
}

/// Whether `number` follows `last` in serial number arithmetic modulo [`NUMBERS`] (RFC 1982).
fn is_newer(number: u16, last: u16) -> bool {
    (1..NUMBERS / 2).contains(&((number + NUMBERS - last) % NUMBERS))
}
