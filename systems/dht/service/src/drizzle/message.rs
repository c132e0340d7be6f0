//! The messages that nodes send to each other's peer ports.
//!
//! Messages have no framing: BitDrizzle treats the bytes of one read as a whole message. Here a message is complete
//! when its hash matches its content, or otherwise when no more bytes arrive.

use super::contact::Contact;
use super::id::Key;

/// Maximum size of a message in bytes. BitDrizzle receives each message with a single read of this size.
pub(super) const MESSAGE_BYTES_MAX: usize = 8_192;

/// Maximum size of a value in bytes. The rest of a message still fits, even with the longest host name.
pub const VALUE_BYTES_MAX: usize = 7_800;

pub(super) const UPDATED_PRED: &str = "UPDATED_PRED_OK";

pub(super) const UPDATED_SUCC: &str = "UPDATED_SUCC_OK";

/// The response to a successful write.
pub(super) const WRITTEN: &str = "OK";

/// The response to a read of a key without a value.
pub(super) const MISSING: &str = "failed read";

/// The tombstone: the value of a deleted key.
pub(super) const DELETED: &str = "0";

/// The result of parsing the bytes received so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Parsed<T> {
    /// A message that is certainly complete, whatever bytes follow.
    Whole(T),
    /// A message that is complete if no more bytes follow.
    Perhaps(T),
    /// An incomplete message.
    Part,
    /// Invalid, regardless of further input.
    Wrong,
}

impl<T> Parsed<T> {
    /// Returns the parsed message, assuming that no more bytes follow. Returns `None` if it is incomplete or invalid.
    pub fn at_end(self) -> Option<T> {
        match self {
            Self::Whole(message) | Self::Perhaps(message) => Some(message),
            Self::Part | Self::Wrong => None,
        }
    }

    /// Returns `Whole` if `sure`, and `Perhaps` otherwise.
    pub fn when(sure: bool, message: T) -> Self {
        if sure { Self::Whole(message) } else { Self::Perhaps(message) }
    }
}

/// A message between nodes, which is sent to the receiver's peer port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Message {
    /// Requests the receiver's address.
    FindPeer,
    /// Requests the next hop for a key. The key's owner responds with its own address.
    Lookup(Key),
    /// Inserts a node as the receiver's predecessor. The response names the previous one.
    Insert(Contact),
    /// Sets the receiver's predecessor.
    UpdatePred(Contact),
    /// Sets the receiver's successor.
    UpdateSucc(Contact),
    /// Stores a value.
    Write {
        key: Key,
        /// The value. Writing `0` deletes the key, unless the key is the hash of `0`.
        value: String,
        /// Tells the receiver not to replicate the value, because the sender will. BitDrizzle ignores this marker.
        only_keep: bool,
    },
    /// Requests the receiver's value for a key.
    Read(Key),
}

impl Message {
    /// Encodes the message as sent by `from`.
    pub fn text(&self, from: &Contact) -> String {
        let Contact { host, port, .. } = from;
        let named = |verb, node: &Contact| format!("{verb}|{}|{}|{}", node.id, node.host, node.port);
        match self {
            Self::FindPeer => "FIND_PEER".into(),
            Self::Lookup(key) => format!("LOOKUP|{key}|{host}|{port}"),
            Self::Insert(node) => named("INSERT", node),
            Self::UpdatePred(node) => named("UPDATE_PRED", node),
            Self::UpdateSucc(node) => named("UPDATE_SUCC", node),
            Self::Write { key, value, only_keep } => {
                // Encode `only_keep` as sender port 0. Receivers do not use this port, and no node has port 0.
                let port = if *only_keep { 0 } else { *port };
                format!("WRITE_DATA|{key}|{value}|{host}|{port}")
            }
            Self::Read(key) => format!("READ_DATA|{key}|{host}|{port}"),
        }
    }

    /// Whether `answer` is certainly a complete response to this message. If not, the caller waits for more bytes.
    pub fn is_answered(&self, answer: &str) -> bool {
        match self {
            Self::FindPeer => false,
            Self::Lookup(_) | Self::Insert(_) => {
                Contact::answered(answer).is_some_and(|node| answer.starts_with(&node.id.to_string()))
            }
            Self::UpdatePred(_) => answer == UPDATED_PRED,
            Self::UpdateSucc(_) => answer == UPDATED_SUCC,
            Self::Write { .. } => answer == WRITTEN,
            Self::Read(key) => answer == MISSING || answer == DELETED || key.is_of(answer),
        }
    }

    /// Parses the bytes received so far on a peer port.
    pub fn parse(bytes: &[u8]) -> Parsed<Self> {
        let text = match text(bytes) {
            Ok(text) => text,
            Err(parsed) => return parsed,
        };
        let Some((verb, rest)) = text.split_once('|') else {
            return match text {
                "FIND_PEER" => Parsed::Whole(Self::FindPeer),
                _ if VERBS.iter().any(|verb| verb.starts_with(text)) => Parsed::Part,
                _ => Parsed::Wrong,
            };
        };
        match verb {
            "FIND_PEER" => Parsed::Whole(Self::FindPeer),
            "LOOKUP" => parse_key_request(rest, Self::Lookup),
            "READ_DATA" => parse_key_request(rest, Self::Read),
            "INSERT" => parse_node_request(rest, Self::Insert),
            "UPDATE_PRED" => parse_node_request(rest, Self::UpdatePred),
            "UPDATE_SUCC" => parse_node_request(rest, Self::UpdateSucc),
            "WRITE_DATA" => write(rest),
            _ => Parsed::Wrong,
        }
    }
}

const VERBS: [&str; 7] = ["FIND_PEER", "LOOKUP", "INSERT", "UPDATE_PRED", "UPDATE_SUCC", "WRITE_DATA", "READ_DATA"];

/// Decodes UTF-8. A truncated last character means that the message is incomplete.
pub(super) fn text<T>(bytes: &[u8]) -> Result<&str, Parsed<T>> {
    if bytes.len() > MESSAGE_BYTES_MAX {
        return Err(Parsed::Wrong);
    }
    std::str::from_utf8(bytes).map_err(|error| if error.error_len().is_none() { Parsed::Part } else { Parsed::Wrong })
}

/// Parses `key|host|port`, and ignores the sender's address.
fn parse_key_request(rest: &str, make: fn(Key) -> Message) -> Parsed<Message> {
    let mut fields = rest.split('|');
    let [key, host, port] = [(); 3].map(|()| fields.next());
    match (key.map(Key::exact), host, port) {
        (Some(Some(key)), Some(_), Some(port)) if !port.is_empty() => Parsed::Whole(make(key)),
        (Some(None), Some(_), _) => Parsed::Wrong,
        _ => Parsed::Part,
    }
}

/// Parses `hash|host|port`.
fn parse_node_request(rest: &str, make: fn(Contact) -> Message) -> Parsed<Message> {
    let fields: Vec<&str> = rest.splitn(4, '|').collect();
    match fields[..] {
        [hash, host, port] if !port.is_empty() => match Contact::read(host, port) {
            Some(node) => Parsed::when(hash == node.id.to_string(), make(node)),
            None => Parsed::Wrong,
        },
        [_, _, _, _] => Parsed::Wrong,
        _ => Parsed::Part,
    }
}

/// Parses `key|value|host|port` from both ends, because the value may contain any character.
fn write(rest: &str) -> Parsed<Message> {
    let Some((key, rest)) = rest.split_once('|') else { return Parsed::Part };
    let Some(key) = Key::exact(key) else { return Parsed::Wrong };
    let mut fields = rest.rsplitn(3, '|');
    let (Some(port), Some(host), Some(value)) = (fields.next(), fields.next(), fields.next()) else {
        return Parsed::Part;
    };
    let only_keep = port == "0";
    if !only_keep && Contact::read(host, port).is_none() {
        return Parsed::Part;
    }
    Parsed::when(key.is_of(value), Message::Write { key, value: value.into(), only_keep })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn node() -> impl Strategy<Value = Contact> {
        ("[a-z0-9.:-]{1,20}", 1_u16..).prop_map(|(host, port)| Contact::new(&host, port))
    }

    fn message() -> impl Strategy<Value = Message> {
        let key = || "[0-9A-F]{32}|[a-z]{1,9}".prop_map(|text| Key::exact(&text).unwrap());
        let value = prop_oneof!["(?s).{0,60}", "[|0-9a:]{0,20}"];
        prop_oneof![
            Just(Message::FindPeer),
            key().prop_map(Message::Lookup),
            key().prop_map(Message::Read),
            node().prop_map(Message::Insert),
            node().prop_map(Message::UpdatePred),
            node().prop_map(Message::UpdateSucc),
            (key(), value, any::<(bool, bool)>()).prop_map(|(key, value, (own, only_keep))| {
                let key = if own { Key::of(&value) } else { key };
                Message::Write { key, value, only_keep }
            }),
        ]
    }

    proptest! {
        #[test]
        fn messages_round_trip(message in message(), from in node()) {
            let text = message.text(&from);
            prop_assert_eq!(Message::parse(text.as_bytes()).at_end(), Some(message));
        }

        /// No prefix of a message is rejected, or taken for a different complete message.
        #[test]
        fn a_truncated_message_is_never_mistaken_for_a_different_one(message in message(), from in node()) {
            let text = message.text(&from);
            for end in 0..text.len() {
                match Message::parse(&text.as_bytes()[..end]) {
                    Parsed::Whole(early) => prop_assert_eq!(&early, &message, "after {} bytes", end),
                    Parsed::Wrong => prop_assert!(false, "refused after {} bytes", end),
                    Parsed::Perhaps(_) | Parsed::Part => {}
                }
            }
        }

        #[test]
        fn parsing_arbitrary_bytes_does_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = Message::parse(&bytes);
        }
    }

    #[test]
    fn invalid_messages_are_rejected_immediately() {
        for wrong in ["GET / HTTP/1.1\r\n", "FIND_ME", "LOOKUP||h|1", "INSERT|x|h|99999", "INSERT|x|h|1|2", "LOOKED|"] {
            assert_eq!(Message::parse(wrong.as_bytes()), Parsed::Wrong, "{wrong}");
        }
        assert_eq!(Message::parse(b"LOOKUP|\xff"), Parsed::Wrong);
        assert_eq!(Message::parse(&[b'F'; MESSAGE_BYTES_MAX + 1]), Parsed::Wrong);
    }

    #[test]
    fn the_largest_write_fits_the_message_size_limit() {
        let from = Contact::new(&"h".repeat(super::super::contact::HOST_BYTES_MAX), 65_535);
        let key = Key::exact(&"k".repeat(super::super::id::KEY_BYTES_MAX)).unwrap();
        let message = Message::Write { key, value: "v".repeat(VALUE_BYTES_MAX), only_keep: false };
        assert!(message.text(&from).len() <= MESSAGE_BYTES_MAX);
    }
}
