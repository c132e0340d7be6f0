//! The tracker's state machine: handles line protocol requests and maintains the membership table by the rules of
//! [`rumormill_core::roll`].

use std::collections::BTreeMap;

use rumormill_core::Instant;
use rumormill_core::membership::{self, Event, Gone, MembershipTable};
use serde::{Deserialize, Serialize};

use super::config::{Config, LINE_BYTES, NUMBERS};
use super::packet::{Cost, Link, Node, Packet, Reason, Stamp, overlay_lines};

/// Updates that are remembered to have been seen, at most.
const SEEN_MAX: usize = 100_000;

/// What a node says of itself.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Announced {
    /// Its links.
    pub links: Vec<(Node, Cost)>,
    /// The number of its last update; none when any will do.
    number: Option<u16>,
}

/// A node of the overlay.
pub type Member = membership::Member<Announced>;

/// What becomes of a line: what is said to whoever sent it, and whether that is all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The lines of the answer.
    pub lines: Vec<Packet>,
    /// The connection is closed then.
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

/// Who is in the overlay. Without I/O: it is told lines and the time, and says what to answer and whom to probe.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tracker {
    #[serde(skip)]
    config: Config,
    roll: MembershipTable<Node, Announced>,
    /// Updates that were seen, and when they may be forgotten.
    #[serde(skip)]
    seen: BTreeMap<String, Instant>,
}

impl Tracker {
    /// A tracker of an empty overlay.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self { config, roll: MembershipTable::new(config.rules()), seen: BTreeMap::new() }
    }

    /// The same, working like this: that is not saved with what it knows.
    #[must_use]
    pub fn with(self, config: Config) -> Self {
        Self { config, roll: self.roll.with(config.rules()), ..self }
    }

    /// Goes on after it was away. As it has heard nobody in the meantime, nobody's silence until now counts.
    #[must_use]
    pub fn resumed(mut self, now: Instant) -> Self {
        self.roll.resume(now);
        self
    }

    /// The nodes of the overlay.
    #[must_use]
    pub const fn members(&self) -> &BTreeMap<Node, Member> {
        self.roll.members()
    }

    /// All links.
    pub fn links(&self) -> impl Iterator<Item = Link> {
        self.members().iter().flat_map(|(source, member)| {
            let link =
                |(target, cost): &(Node, Cost)| Link { source: source.clone(), target: target.clone(), cost: *cost };
            member.about.links.iter().map(link)
        })
    }

    /// Somebody sent a line. `from` is the address from which the connection comes, without its port.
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
            _ => Reply::refused(Reason::Syntax),
        }
    }

    /// A node registers, for the first time or again: it hears who else is there.
    pub fn add_overlay_node(&mut self, node: Node, now: Instant) -> Reply {
        let Some(member) = self.roll.register(&node, now) else { return Reply::refused(Reason::Full) };
        // Whoever boots again may count its updates from the beginning.
        member.about.number = None;
        Reply { lines: self.overlay(&node), close: false }
    }

    /// What a newcomer is told: all, or as many as are allowed, those that come after it.
    fn overlay(&self, newcomer: &Node) -> Vec<Packet> {
        let most = self.config.told_max.unwrap_or(usize::MAX);
        let after = self.members().range(newcomer.clone()..).chain(self.members().range(..newcomer.clone()));
        let mut nodes: Vec<Node> = after.map(|(node, _)| node.clone()).take(most).collect();
        nodes.sort_unstable();
        let is_told = |link: &Link| [&link.source, &link.target].iter().all(|node| nodes.binary_search(node).is_ok());
        let links = self.links().filter(is_told).collect();
        overlay_lines(nodes, links)
    }

    /// A node announces its links: they take the place of all that it had.
    pub fn update_neighbors(&mut self, source: Node, links: Vec<Link>, stamp: Option<Stamp>, now: Instant) -> Reply {
        let silence = self.config.remember;
        let Some(member) = self.roll.member_mut(&source) else { return Reply::refused(Reason::Unknown) };
        let is_new = match stamp {
            Some(Stamp { hash, number }) => {
                let rested = now.since(member.last_alive) >= silence;
                let is_newer = rested || member.about.number.is_none_or(|last| is_newer(number, last));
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
        // An old one that comes again is no sign of life: anybody may have kept it.
        if is_new {
            member.about.links = links.into_iter().map(|link| (link.target, link.cost)).collect();
            member.lives(now, Event::Update);
        }
        Reply::done()
    }

    /// Somebody says that a node is gone. Only nodes of the overlay are heard, and only the node itself is believed at once.
    pub fn mark_remove(&mut self, node: &Node, by: Option<Node>, from: &str, now: Instant) {
        let is_local = |other: &Node| other.host() == from;
        if by.as_ref() == Some(node) && is_local(node) {
            if self.roll.leave(node, now).is_some() {
                self.cut(node);
            }
            return;
        }
        let reporter = match by {
            Some(by) => Some(by).filter(|by| is_local(by) && self.members().contains_key(by)).map(String::from),
            None => self.members().keys().any(is_local).then(|| from.to_string()),
        };
        if let Some(reporter) = reporter {
            self.roll.report(node, reporter, now);
        }
    }

    /// Looks for nodes that may be gone: those that are returned are to be probed, and [`Tracker::probed`] to hear of it.
    pub fn periodic_rmv(&mut self, now: Instant) -> Vec<Node> {
        self.seen.retain(|_, until| *until > now);
        self.roll.sweep(now)
    }

    /// Nodes that may be gone.
    #[must_use]
    pub fn suspects(&self) -> Vec<Node> {
        self.roll.suspects()
    }

    /// A node answered a probe, or did not, however often it was asked.
    pub fn probed(&mut self, node: &Node, answered: bool, now: Instant) {
        if self.roll.probed(node, answered, now).is_some() {
            self.cut(node);
        }
    }

    /// No link leads to a node that is gone.
    fn cut(&mut self, node: &Node) {
        self.roll.members_mut().for_each(|member| member.about.links.retain(|(target, _)| target != node));
    }

    /// Who has gone of late.
    #[must_use]
    pub const fn gone(&self) -> &BTreeMap<Node, Gone> {
        self.roll.gone()
    }

    /// How it works.
    #[must_use]
    pub const fn config(&self) -> &Config {
        &self.config
    }
}

/// Does an update come after another one, when numbers begin anew after [`NUMBERS`]? (RFC 1982.)
fn is_newer(number: u16, last: u16) -> bool {
    (1..NUMBERS / 2).contains(&((number + NUMBERS - last) % NUMBERS))
}
