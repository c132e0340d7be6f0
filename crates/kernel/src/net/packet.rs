//! The messages between hosts, and how traces show them.

#[cfg(feature = "capture")]
mod ip;
#[cfg(feature = "capture")]
mod masking;
mod words;

use std::fmt::{self, Debug, Display};
use std::net::IpAddr;

use rumormill_core::facts::Payload;
use rumormill_core::secrets::Masks;
use rumormill_core::trace::{TCP_CONTROL, TCP_RETRANSMISSION};
use rumormill_core::{Bytes, Wire};
use serde::{Deserialize, Serialize};

use super::icmp::echo_types;

/// The maximum number of bytes shown of a binary payload.
const SHOWN_MAX: usize = 32;

/// The kinds of HTTP requests. Each ends with its method.
const REQUESTS: [&str; 7] =
    ["HTTP GET", "HTTP PUT", "HTTP POST", "HTTP DELETE", "HTTP PATCH", "HTTP HEAD", "HTTP OPTIONS"];
const RESPONSE: &str = "HTTP response";

/// An IP packet from one host to another.
#[derive(Clone, Serialize, Deserialize)]
pub struct Packet {
    /// The bits of [`Addressing`].
    pub(super) addressing: u8,
    pub(super) source_port: u16,
    pub(super) destination_port: u16,
    pub(super) body: Body,
    /// The masks for its data, which are no part of its encoding. A new or a decoded packet has none. It may hold any
    /// secret, so it shows only the length of its data.
    #[serde(skip)]
    pub(super) masks: Option<Masks>,
}

bitflags::bitflags! {
    /// Which addresses of its two hosts a packet has.
    #[derive(Clone, Copy, Default)]
    pub(super) struct Addressing: u8 {
        const V6 = 1;
        const FROM_SPARE = 2;
        const TO_SPARE = 4;
    }
}

impl Packet {
    /// Whether its addresses are those of IPv6.
    #[must_use]
    pub fn is_v6(&self) -> bool {
        self.flags().contains(Addressing::V6)
    }

    pub(super) fn flags(&self) -> Addressing {
        Addressing::from_bits_retain(self.addressing)
    }

    /// Whether it goes to the spare address of its host. Returns `None` if it goes to a group.
    #[must_use]
    pub fn is_to_spare(&self) -> Option<bool> {
        let is_to_group = matches!(self.body, Body::MarkedDatagram { group: Some(_), .. });
        if is_to_group { None } else { Some(self.flags().contains(Addressing::TO_SPARE)) }
    }

    /// Translates its addresses like a NAT, for a host that knows only the usual ones.
    pub fn translate(&mut self, is_from_spare: bool, is_to_spare: bool) {
        let mut flags = self.flags();
        flags.set(Addressing::FROM_SPARE, is_from_spare);
        flags.set(Addressing::TO_SPARE, is_to_spare);
        self.addressing = flags.bits();
    }

    /// Whether it opens a TCP connection.
    #[must_use]
    pub fn is_connect(&self) -> bool {
        matches!(self.body, Body::Segment(Segment { flag: Flag::Syn, .. }))
    }

    /// Whether it ends its sender's side of a TCP connection.
    #[must_use]
    pub fn is_close(&self) -> bool {
        matches!(self.body, Body::Segment(Segment { flag: Flag::Fin | Flag::Reset, .. }))
    }

    /// Whether it repeats a TCP segment.
    #[must_use]
    pub fn is_retransmission(&self) -> bool {
        matches!(self.body, Body::Segment(Segment { is_retransmission: true, .. }))
    }

    /// Whether it has data of a TCP connection.
    #[must_use]
    pub fn has_data(&self) -> bool {
        matches!(&self.body, Body::Segment(segment) if !segment.data.is_empty())
    }

    /// Returns its source port and its destination port.
    #[must_use]
    pub const fn ports(&self) -> (u16, u16) {
        (self.source_port, self.destination_port)
    }

    /// Makes a TCP segment reset its connection instead.
    pub fn turn_into_reset(&mut self) {
        if let Body::Segment(segment) = &mut self.body {
            *segment = Segment::bare(segment.connection, Flag::Reset);
        }
    }

    /// Returns its data of a TCP connection, if it has some that is sent for the first time.
    #[must_use]
    pub fn new_data(&self) -> Option<&[u8]> {
        match &self.body {
            Body::Segment(segment) if !segment.data.is_empty() && !segment.is_retransmission => Some(&segment.data),
            _ => None,
        }
    }

    /// Lets the packet show its data, with these masks.
    #[must_use]
    pub fn with_masks(self, masks: &Masks) -> Self {
        Self { masks: Some(masks.clone()), ..self }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Body {
    /// A datagram. Only a connected socket learns that the port was unreachable.
    Datagram {
        data: Bytes,
        is_connected: bool,
    },
    PortUnreachable,
    Segment(Segment),
    /// A datagram to a multicast group or a broadcast address, or one whose header is not the usual one.
    MarkedDatagram {
        data: Bytes,
        is_connected: bool,
        group: Option<IpAddr>,
        marks: Marks,
    },
    /// A message of ICMP that a program has sent, or the reply to one.
    Icmp {
        data: Bytes,
        marks: Marks,
    },
}

/// The fields of an IP header that a sender chooses, and a receiver can ask for.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Marks {
    pub hop_limit: u8,
    pub traffic_class: u8,
}

impl Marks {
    pub const USUAL: Self = Self { hop_limit: 64, traffic_class: 0 };
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Segment {
    /// The random numbers of the connecting and the accepting end, which is 0 in a SYN. Like initial sequence numbers,
    /// they tell connections between the same ports apart, so that old duplicates cannot open one again.
    pub connection: [u32; 2],
    pub flag: Flag,
    /// The position of `data` in the stream, from 0. A FIN takes one position.
    pub sequence: u64,
    pub acknowledged: u64,
    /// The position at which the sender's receive window ends.
    pub window_end: u64,
    pub is_retransmission: bool,
    pub data: Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Flag {
    Syn,
    SynAck,
    Ack,
    Fin,
    /// A keepalive or zero-window probe, which asks for an acknowledgement.
    Probe,
    Reset,
    /// The answer to a SYN for an address that its host has left. It stands for ICMP's "host unreachable".
    Unreachable,
}

impl Segment {
    pub(super) fn bare(connection: [u32; 2], flag: Flag) -> Self {
        let data = Bytes::new();
        Self { connection, flag, sequence: 0, acknowledged: 0, window_end: 0, is_retransmission: false, data }
    }
}

impl Wire for Packet {
    const MAX_BYTES: usize = 66 * 1024;

    fn kind(&self) -> &'static str {
        let segment = match &self.body {
            Body::Datagram { .. } | Body::MarkedDatagram { .. } => return "UDP datagram",
            Body::PortUnreachable => return "UDP port unreachable",
            Body::Icmp { .. } => return "ICMP",
            Body::Segment(segment) => segment,
        };
        match segment.flag {
            _ if segment.is_retransmission => TCP_RETRANSMISSION,
            _ if !segment.data.is_empty() => http_kind(&segment.data).unwrap_or("TCP data"),
            Flag::Syn => "TCP connect",
            Flag::SynAck => "TCP accept",
            Flag::Fin | Flag::Reset | Flag::Unreachable => "TCP close",
            Flag::Ack | Flag::Probe => TCP_CONTROL,
        }
    }

    fn packet_payload(&self) -> Option<Payload> {
        let masks = self.masks.as_ref();
        let (data, shown) = match &self.body {
            Body::Segment(Segment { data, .. }) if data.is_empty() => return Some(Payload::Empty),
            Body::Segment(segment) => (&segment.data, contents(segment, masks).to_string()),
            Body::Datagram { data, .. } | Body::MarkedDatagram { data, .. } => (data, format!("{self:?}")),
            Body::PortUnreachable | Body::Icmp { .. } => return None,
        };
        let Some(masks) = masks else { return Some(Payload::Binary(shown)) };
        let is_text = http_kind(data).is_some() || readable(data).is_some();
        let shown = words::of(&masks.mask_bytes(data), is_text).unwrap_or(shown);
        Some(if is_text { Payload::Text(shown) } else { Payload::Binary(shown) })
    }
}

fn http_kind(data: &[u8]) -> Option<&'static str> {
    let is_request = |kind: &&str| data.strip_prefix(&kind.as_bytes()[5..]).is_some_and(|it| it.starts_with(b" /"));
    REQUESTS.into_iter().find(is_request).or(data.starts_with(b"HTTP/1.").then_some(RESPONSE))
}

impl Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, to) = (self.source_port, self.destination_port);
        let masks = self.masks.as_ref();
        match &self.body {
            Body::MarkedDatagram { data, group: Some(group), .. } => {
                write!(f, "{} (UDP {from}→{to} of {group})", payload(data, masks))
            }
            Body::Datagram { data, .. } | Body::MarkedDatagram { data, .. } => {
                write!(f, "{} (UDP {from}→{to})", payload(data, masks))
            }
            Body::PortUnreachable => write!(f, "UDP port {from} is unreachable"),
            Body::Icmp { data, .. } => match (data.first().copied().unwrap_or_default(), echo_types(self.is_v6())) {
                (kind, [request, _]) if kind == request => f.write_str("echo request"),
                (kind, [_, reply]) if kind == reply => f.write_str("echo reply"),
                (kind, _) => write!(f, "ICMP of type {kind}"),
            },
            Body::Segment(segment) => write!(f, "{} (TCP {from}→{to})", contents(segment, masks)),
        }
    }
}

fn contents(Segment { flag, data, .. }: &Segment, masks: Option<&Masks>) -> impl Display {
    fmt::from_fn(move |f| match flag {
        Flag::Syn => f.write_str("connect"),
        Flag::SynAck => f.write_str("accept"),
        Flag::Probe => f.write_str("probe"),
        Flag::Reset => f.write_str("reset"),
        Flag::Unreachable => f.write_str("no route to host"),
        Flag::Ack if data.is_empty() => f.write_str("acknowledgement"),
        Flag::Fin if data.is_empty() => f.write_str("close"),
        Flag::Ack => payload(data, masks).fmt(f),
        Flag::Fin => write!(f, "{}, then close", payload(data, masks)),
    })
}

/// Shows HTTP/1 as its first line and its body, and anything else as quoted text with escapes.
fn payload(data: &[u8], masks: Option<&Masks>) -> impl Display {
    fmt::from_fn(move |f| {
        let Some(masks) = masks else { return write!(f, "{} bytes", data.len()) };
        let data = &*masks.mask_bytes(data);
        let find = |text: &[u8]| data.windows(text.len()).position(|it| it == text);
        let Some(line) = http_kind(data).and(find(b"\r\n")).map(|end| String::from_utf8_lossy(&data[..end])) else {
            return quoted(data, f);
        };
        let words = line.split(' ').filter(|word| !word.starts_with("HTTP/1."));
        write!(f, "{}", words.collect::<Vec<_>>().join(" ").escape_debug())?;
        match find(b"\r\n\r\n").map(|end| &data[end + 4..]) {
            None => f.write_str(" …"),
            Some([]) => Ok(()),
            Some(body) => f.write_str(" ").and_then(|()| quoted(body, f)),
        }
    })
}

fn quoted(data: &[u8], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match readable(data) {
        Some(text) => {
            write!(f, "`{}`", text.escape_debug().to_string().replace("\\\"", "\""))
        }
        _ if data.len() > SHOWN_MAX
            && let Some(words) = words::of(data, false) =>
        {
            f.write_str(&words)
        }
        _ if data.len() <= SHOWN_MAX => write!(f, "b\"{}\"", data.escape_ascii()),
        _ => write!(f, "b\"{}\"… ({} bytes)", data[..SHOWN_MAX].escape_ascii(), data.len()),
    }
}

fn readable(data: &[u8]) -> Option<&str> {
    let is_unprintable = |letter: char| letter.is_control() && !letter.is_whitespace();
    str::from_utf8(data).ok().filter(|text| !text.contains(is_unprintable))
}

#[cfg(test)]
mod tests {
    use rumormill_core::secrets::{Masked, Scope};

    use super::*;

    #[test]
    fn payloads_are_shown_as_http_text_or_escaped_bytes() {
        for (data, kind, text) in [
            (&b"PUT /a?b HTTP/1.1\r\nhost: x\r\n\r\n7"[..], "HTTP PUT", "PUT /a?b `7`"),
            (b"HTTP/1.1 404 Not Found\r\ndate: x\r\n\r\n", RESPONSE, "404 Not Found"),
            (b"GET /a HTTP/1.1\r\nho", "HTTP GET", "GET /a …"),
            (b"GET /\x1b[2J HTTP/1.1\r\n\r\n", "HTTP GET", r"GET /\u{1b}[2J"),
            (b"GET \"key\"\r\n", "TCP data", r#"`GET "key"\r\n`"#),
            (b"\x00\xff", "TCP data", r#"b"\x00\xff""#),
        ] {
            let body = Body::Segment(Segment { data: data.into(), ..Segment::bare([0; 2], Flag::Ack) });
            let packet = Packet { addressing: 0, source_port: 1, destination_port: 80, body, masks: Some(Masks::NONE) };
            assert_eq!((packet.kind(), format!("{packet:?}")), (kind, format!("{text} (TCP 1→80)")));
        }
    }

    #[test]
    fn data_is_shown_only_through_masks_which_are_not_encoded() {
        let body = Body::Datagram { data: b"AUTH hush-one"[..].into(), is_connected: false };
        let bare = Packet { addressing: 0, source_port: 1, destination_port: 53, body, masks: None };
        let masks = Masks::new(vec![Masked { text: "hush-one".into(), scope: Scope::Anywhere }]);
        let masked = bare.clone().with_masks(&masks);
        assert_eq!(format!("{masked:?}"), "`AUTH ***` (UDP 1→53)");
        assert_eq!(masked.measure().hash, bare.measure().hash);

        let mut encoded = Vec::new();
        masked.encode(&mut encoded);
        let decoded = Packet::decode(&encoded).unwrap();
        assert_eq!(format!("{decoded:?}"), "13 bytes (UDP 1→53)");
        assert!(matches!(decoded.packet_payload(), Some(Payload::Binary(text)) if !text.contains("hush")));
    }
}
