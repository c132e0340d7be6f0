//! The line protocol between nodes and the tracker, and between nodes.
//!
//! ```text
//! to the tracker   REG@node                          a node registers
//!                  UPT{@node@node@cost|}             its links; with a stamp also UPT@hash@id..., and without links
//!                                                    UPT@hash@id@node
//!                  RMV@node  RMV@node@reporter       a node is suspected
//! from the tracker REG{@node}#{@node@node@cost|}     all nodes and links
//!                  OVER{@node}[SEG]  NET{@node@node@cost|}[SEG]    the same in lines; SEG: continued in the next line
//!                  NACK@reason                       a rejection
//! between nodes    UPT@hash@id{@node@node@cost|}     a forwarded update
//! to either        TRD@  TRD{@node}                  the receiver closes the connection
//! ```
//!
//! `node` is `host:port` and `cost` has up to six decimals. Lines end with CR LF. Any other input is rejected.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::config::{NUMBERS, PACKET_BYTES};

/// The suffix that marks a line as continued on the next line.
const SEGMENT: &str = "SEG";

/// Maximum length of a node's address.
const NAME_BYTES: usize = 255;

/// The address of a node, `host:port`: a name, an IPv4 address, or an IPv6 address in brackets.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Node(Arc<str>);

impl Node {
    /// Parses an address, or returns `None` if it is invalid.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let is_plain = |char: char| !char.is_control() && !matches!(char, '@' | '|' | '#' | '*' | ' ' | '[' | ']');
        let inner = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let is_host = match inner {
            Some(inner) => inner.parse::<core::net::Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.chars().all(is_plain) && !host.contains(':') && !host.ends_with(SEGMENT),
        };
        let is_port = !port.starts_with(['0', '+']) && port.parse::<u16>().is_ok();
        (is_host && is_port && text.len() <= NAME_BYTES).then(|| Self(text.into()))
    }

    /// Returns the host, without brackets.
    #[must_use]
    pub fn host(&self) -> &str {
        self.0.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']'])
    }

    /// Returns the address of the node's echo service: the same host, at `port + 1`.
    #[must_use]
    pub fn echo(&self) -> Option<(&str, u16)> {
        let port: u16 = self.0.rsplit_once(':')?.1.parse().ok()?;
        Some((self.host(), port.checked_add(1)?))
    }

    /// Returns the address as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl TryFrom<String> for Node {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text).ok_or_else(|| format!("\"{text}\" is not an address such as 10.0.0.1:7000"))
    }
}

impl From<Node> for String {
    fn from(node: Node) -> Self {
        node.0.to_string()
    }
}

/// The cost of a link, in millionths of a millisecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Cost(pub u64);

impl Cost {
    /// Parses milliseconds, such as `41.5` or `1e-05`, rounded to six decimal places.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
        let is_number = |digits: &str, most| {
            (1..=most).contains(&digits.len()) && digits.bytes().all(|digit| digit.is_ascii_digit())
        };
        if !is_number(whole, 12) || !is_number(part, 6) {
            let ms = text.parse::<f64>().ok().filter(|ms| (0.0..1e12).contains(ms))?;
            return Some(Self((ms * 1e6).round() as u64));
        }
        Some(Self(whole.parse::<u64>().ok()? * 1_000_000 + format!("{part:0<6}").parse::<u64>().ok()?))
    }

    /// Returns the cost in milliseconds.
    #[must_use]
    pub fn ms(self) -> f64 {
        self.0 as f64 / 1e6
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (whole, part) = (self.0 / 1_000_000, self.0 % 1_000_000);
        if part == 0 {
            return write!(f, "{whole}");
        }
        write!(f, "{whole}.{}", format!("{part:06}").trim_end_matches('0'))
    }
}

/// A link from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The source node.
    pub source: Node,
    /// The target node.
    pub target: Node,
    /// The link's cost.
    pub cost: Cost,
}

/// The ID of a link update: a hash to detect duplicates, and a sequence number to detect stale updates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The SHA-1 hash of the update's source, time and sequence number, as 40 hexadecimal digits.
    pub hash: String,
    /// The sequence number, modulo [`NUMBERS`].
    pub number: u16,
}

/// The reason for a rejection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The line is malformed.
    Syntax,
    /// The node is not registered or was removed, and must register again.
    Unknown,
    /// The line is too long.
    TooLong,
    /// The tracker has reached its node limit.
    Full,
}

const REASONS: [(Reason, &str); 4] =
    [(Reason::Syntax, "SYNTAX"), (Reason::Unknown, "UNKNOWN"), (Reason::TooLong, "TOOLONG"), (Reason::Full, "FULL")];

/// A line of the protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Packet {
    /// `REG@node`: a node registers.
    Register(Node),
    /// `UPT`: all links of a node. An update without links names its source explicitly.
    Update {
        /// The node.
        source: Node,
        /// All its links.
        links: Vec<Link>,
        /// The update ID. Updates forwarded between nodes always have one.
        stamp: Option<Stamp>,
    },
    /// `RMV`: a node is suspected to have failed, or announces its own departure.
    Remove {
        /// The suspected node.
        node: Node,
        /// The reporter.
        by: Option<Node>,
    },
    /// `TRD@`: the sender tears down its connection to the receiver. Nodes after the `@` are ignored.
    TearDown,
    /// `REG{@node}#{...}`: all nodes and links.
    Overlay {
        /// The nodes.
        nodes: Vec<Node>,
        /// The links.
        links: Vec<Link>,
    },
    /// `OVER`: one segment of the node list.
    Nodes {
        /// The nodes in this segment.
        nodes: Vec<Node>,
        /// Whether the list continues in the next line.
        more: bool,
    },
    /// `NET`: one segment of the link list.
    Links {
        /// The links in this segment.
        links: Vec<Link>,
        /// Whether the list continues in the next line.
        more: bool,
    },
    /// `NACK@reason`: a rejection.
    Refused(Reason),
}

impl Packet {
    /// Parses a line without its terminator.
    #[must_use]
    pub fn parse(line: &str) -> Option<Self> {
        let segment = |rest: &'_ str| match rest.strip_suffix(SEGMENT) {
            Some(rest) => (rest.to_string(), true),
            None => (rest.to_string(), false),
        };
        if let Some(rest) = line.strip_prefix("REG") {
            return match rest.split_once('#') {
                Some((nodes, links)) => Some(Self::Overlay { nodes: read_nodes(nodes)?, links: read_links(links)? }),
                None => Some(Self::Register(Node::parse(rest.strip_prefix('@')?)?)),
            };
        }
        if let Some(rest) = line.strip_prefix("UPT@") {
            return read_update(rest);
        }
        if let Some(rest) = line.strip_prefix("RMV@") {
            let (node, by) = rest.split_once('@').map_or((rest, None), |(node, by)| (node, Some(by)));
            let by = by.map(|by| Node::parse(by).ok_or(())).transpose().ok()?;
            return Some(Self::Remove { node: Node::parse(node)?, by });
        }
        if let Some(rest) = line.strip_prefix("OVER") {
            let (nodes, more) = segment(rest);
            return Some(Self::Nodes { nodes: read_nodes(&nodes)?, more });
        }
        if let Some(rest) = line.strip_prefix("NET") {
            let (links, more) = segment(rest);
            return Some(Self::Links { links: read_links(&links)?, more });
        }
        if let Some(reason) = line.strip_prefix("NACK@") {
            return REASONS.iter().find(|(_, word)| *word == reason).map(|(reason, _)| Self::Refused(*reason));
        }
        let rest = line.strip_prefix("TRD")?;
        (rest == "@" || read_nodes(rest).is_some()).then_some(Self::TearDown)
    }
}

/// Parses `hash@id@node`, `hash@id{@node@node@cost|}`, or `{@node@node@cost|}` without its first `@`.
fn read_update(rest: &str) -> Option<Packet> {
    let (stamp, links) = match rest.split_once('@') {
        Some((hash, after)) if hash.len() == 40 && hash.bytes().all(|digit| digit.is_ascii_hexdigit()) => {
            let (number, links) = after.split_once('@')?;
            let is_number = number.len() <= 4 && number.bytes().all(|digit| digit.is_ascii_digit());
            let number = number.parse().ok().filter(|number| is_number && *number < NUMBERS)?;
            (Some(Stamp { hash: hash.to_ascii_lowercase(), number }), links)
        }
        _ => (None, rest),
    };
    if stamp.is_some()
        && let Some(source) = Node::parse(links)
    {
        return Some(Packet::Update { source, links: Vec::new(), stamp });
    }
    let links = read_links(&format!("@{links}"))?;
    let source = links.first()?.source.clone();
    links.iter().all(|link| link.source == source).then_some(Packet::Update { source, links, stamp })
}

fn read_nodes(text: &str) -> Option<Vec<Node>> {
    let mut parts = text.split('@');
    parts.next().filter(|before| before.is_empty())?;
    parts.map(Node::parse).collect()
}

fn read_links(text: &str) -> Option<Vec<Link>> {
    if text.is_empty() {
        return Some(Vec::new());
    }
    let read = |record: &str| {
        let mut parts = record.strip_prefix('@')?.split('@');
        let [source, target, cost] = [parts.next()?, parts.next()?, parts.next()?];
        let link = Link { source: Node::parse(source)?, target: Node::parse(target)?, cost: Cost::parse(cost)? };
        (parts.next().is_none() && link.source != link.target).then_some(link)
    };
    text.strip_suffix('|')?.split('|').map(read).collect()
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "@{}@{}@{}|", self.source, self.target, self.cost)
    }
}

/// Formats the packet as a line without its terminator.
impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = |nodes: &[Node]| nodes.iter().map(|node| format!("@{node}")).collect::<String>();
        let all = |links: &[Link]| links.iter().map(Link::to_string).collect::<String>();
        let segment = |more: bool| if more { SEGMENT } else { "" };
        match self {
            Self::Register(node) => write!(f, "REG@{node}"),
            Self::Update { source, links, stamp } => {
                f.write_str("UPT")?;
                if let Some(Stamp { hash, number }) = stamp {
                    write!(f, "@{hash}@{number}")?;
                }
                if links.is_empty() { write!(f, "@{source}") } else { f.write_str(&all(links)) }
            }
            Self::Remove { node, by: None } => write!(f, "RMV@{node}"),
            Self::Remove { node, by: Some(by) } => write!(f, "RMV@{node}@{by}"),
            Self::TearDown => f.write_str("TRD@"),
            Self::Overlay { nodes: known, links } => write!(f, "REG{}#{}", nodes(known), all(links)),
            Self::Nodes { nodes: known, more } => write!(f, "OVER{}{}", nodes(known), segment(*more)),
            Self::Links { links, more } => write!(f, "NET{}{}", all(links), segment(*more)),
            Self::Refused(reason) => {
                let word = REASONS.iter().find(|(one, _)| one == reason).map_or("", |(_, word)| word);
                write!(f, "NACK@{word}")
            }
        }
    }
}

/// Returns the reply to a registration: one line, or several segments if one would be too long.
#[must_use]
pub fn overlay_lines(nodes: Vec<Node>, links: Vec<Link>) -> Vec<Packet> {
    let node_bytes = |node: &Node| node.as_str().len() + 1;
    let link_bytes = |link: &Link| link.to_string().len();
    let bytes = 4 + nodes.iter().map(node_bytes).sum::<usize>() + links.iter().map(link_bytes).sum::<usize>();
    if bytes < PACKET_BYTES {
        return vec![Packet::Overlay { nodes, links }];
    }
    let (nodes, links) = (segments(nodes, "OVER".len(), node_bytes), segments(links, "NET".len(), link_bytes));
    let (last_nodes, last_links) = (nodes.len() - 1, links.len() - 1);
    let nodes = nodes.into_iter().enumerate().map(|(nth, nodes)| Packet::Nodes { nodes, more: nth < last_nodes });
    let links = links.into_iter().enumerate().map(|(nth, links)| Packet::Links { links, more: nth < last_links });
    nodes.chain(links).collect()
}

/// Splits a list into segments that each fit in a line. An empty list yields one empty segment.
fn segments<T>(all: Vec<T>, head: usize, bytes_of: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut parts, mut bytes) = (vec![Vec::new()], head + SEGMENT.len());
    for one in all {
        let more = bytes_of(&one);
        if bytes + more >= PACKET_BYTES {
            parts.push(Vec::new());
            bytes = head + SEGMENT.len();
        }
        bytes += more;
        if let Some(last) = parts.last_mut() {
            last.push(one);
        }
    }
    parts
}

/// Fuzz target: checks that every line that parses survives a round trip.
///
/// # Panics
/// If a formatted packet does not parse to the same packet.
pub fn fuzz_packet(bytes: &[u8]) {
    for line in String::from_utf8_lossy(bytes).lines() {
        if let Some(packet) = Packet::parse(line) {
            assert_eq!(Packet::parse(&packet.to_string()), Some(packet));
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn node(number: usize) -> Node {
        Node::parse(&format!("10.0.{}.{}:7000", number / 250, number % 250)).unwrap()
    }

    fn link(one: usize, other: usize, cost: u64) -> Link {
        Link { source: node(one), target: node(other), cost: Cost(cost) }
    }

    #[test]
    fn packets_match_the_golden_wire_format() {
        let hash = "0123456789abcdef0123456789abcdef01234567";
        let stamp = Some(Stamp { hash: hash.into(), number: 17 });
        let (one, two) = (node(1), node(2));
        let (links, lines) = (vec![link(1, 2, 41_500_000), link(1, 3, 7)], "@10.0.0.1:7000@10.0.0.2:7000@41.5|");
        let update = |links: Vec<Link>, stamp| Packet::Update { source: one.clone(), links, stamp };
        let golden = [
            (Packet::Register(one.clone()), "REG@10.0.0.1:7000".to_string()),
            (
                Packet::Overlay { nodes: vec![one.clone(), two.clone()], links: links[..1].to_vec() },
                format!("REG@10.0.0.1:7000@10.0.0.2:7000#{lines}"),
            ),
            (Packet::Overlay { nodes: Vec::new(), links: Vec::new() }, "REG#".into()),
            (Packet::Nodes { nodes: vec![two.clone()], more: true }, "OVER@10.0.0.2:7000SEG".into()),
            (Packet::Nodes { nodes: vec![two.clone()], more: false }, "OVER@10.0.0.2:7000".into()),
            (Packet::Links { links: links[..1].to_vec(), more: true }, format!("NET{lines}SEG")),
            (Packet::Links { links: Vec::new(), more: false }, "NET".into()),
            (update(links.clone(), None), format!("UPT{lines}@10.0.0.1:7000@10.0.0.3:7000@0.000007|")),
            (update(links[..1].to_vec(), stamp.clone()), format!("UPT@{hash}@17{lines}")),
            (update(Vec::new(), stamp), format!("UPT@{hash}@17@10.0.0.1:7000")),
            (Packet::Remove { node: one.clone(), by: None }, "RMV@10.0.0.1:7000".into()),
            (Packet::Remove { node: one, by: Some(two) }, "RMV@10.0.0.1:7000@10.0.0.2:7000".into()),
            (Packet::TearDown, "TRD@".into()),
            (Packet::Refused(Reason::Unknown), "NACK@UNKNOWN".into()),
        ];
        for (packet, line) in golden {
            assert_eq!(packet.to_string(), line);
            assert_eq!(Packet::parse(&line), Some(packet), "{line}");
        }
    }

    #[test]
    fn malformed_lines_are_rejected() {
        let wrong = [
            "",
            "REG",
            "REG@",
            "REG@10.0.0.1",
            "REG@10.0.0.1:0",
            "REG@10.0.0.1:+7",
            "REG@10.0.0.1:70000",
            "REG@a b:7",
            "REG@hostSEG:7",
            "REG@::1:7",
            "REG@[::1:7",
            "REG@a:7@b:7",
            "REG@a:7 ",
            "reg@a:7",
            "UPT",
            "UPT@",
            "UPT@a:7",
            "UPT@a:7@b:7@1",
            "UPT@a:7@b:7@-1|",
            "UPT@a:7@b:7@nan|",
            "UPT@a:7@b:7@1e30|",
            "UPT@a:7@b:7@0.1.2|",
            "UPT@a:7@a:7@1|",
            "UPT@a:7@b:7@1|@b:7@a:7@1|",
            "UPT@a:7@b:7@1||",
            "RMV@",
            "RMV@a:7@",
            "RMV@a:7@b:7@c:7",
            "TRDX",
            "TRD@x",
            "NACK@",
            "NACK@MAYBE",
            "OVERSEG@a:7",
            "NET@a:7@b:7@1|SEGSEG",
            "PING",
        ];
        for line in wrong {
            assert_eq!(Packet::parse(line), None, "{line}");
        }
        for host in ["[::1]:7", "example.org:61223", "SEGMENT:7"] {
            assert!(Node::parse(host).is_some(), "{host}");
        }
        assert_eq!(Node::parse("[::1]:7").unwrap().echo(), Some(("::1", 8)));
    }

    #[test]
    fn the_registration_reply_for_a_large_overlay_is_split_into_segments() {
        for (nodes, degree) in [(2, 1), (67, 2), (100, 5), (300, 8)] {
            let known: Vec<Node> = (0..nodes).map(node).collect();
            let links =
                (0..nodes).flat_map(|one| (1..=degree).map(move |far| link(one, (one + far) % nodes, far as u64)));
            let links: Vec<Link> = links.collect();
            let packets = overlay_lines(known.clone(), links.clone());
            let (mut read_nodes, mut read_links, mut ends) = (Vec::new(), Vec::new(), 0);
            for packet in &packets {
                let line = packet.to_string();
                assert!(line.len() < PACKET_BYTES);
                match Packet::parse(&line).unwrap() {
                    Packet::Overlay { nodes, links } => (read_nodes, read_links, ends) = (nodes, links, 2),
                    Packet::Nodes { nodes, more } => {
                        read_nodes.extend(nodes);
                        ends += u32::from(!more);
                    }
                    Packet::Links { links, more } => {
                        read_links.extend(links);
                        ends += u32::from(!more);
                    }
                    other => panic!("{other:?}"),
                }
            }
            assert_eq!((read_nodes, read_links, ends), (known, links, 2));
            assert_eq!(packets.len() == 1, nodes <= 67, "{nodes} nodes take {} lines", packets.len());
        }
    }

    #[test]
    fn costs_accept_python_float_notation() {
        let costs = ["12.3456789012", "1e-05", "1.5e+03", "-1", "nan", "inf", "1e+16"].map(Cost::parse);
        assert_eq!(costs, [Some(Cost(12_345_679)), Some(Cost(10)), Some(Cost(1_500_000_000)), None, None, None, None]);
    }

    proptest! {
        #[test]
        fn link_costs_round_trip_through_text(cost in 0_u64..2_147_482_647_000_000) {
            prop_assert_eq!(Cost::parse(&Cost(cost).to_string()), Some(Cost(cost)));
        }

        #[test]
        fn arbitrary_input_does_not_panic_the_parser(bytes: Vec<u8>, line in "(REG|UPT|RMV|OVER|NET)[@a:7#|SEG.0-9]{0,40}") {
            fuzz_packet(&bytes);
            fuzz_packet(line.as_bytes());
        }
    }
}
