//! The commands that local programs, such as BitDrizzle's command line, send to a node's local port.

use super::id::Key;
use super::message::{Parsed, text};

/// A command that a client sends to a node's local (client) port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Ping,
    /// Requests the node's neighbors.
    Status {
        /// Whether to use the human-readable format instead of CSV.
        full: bool,
    },
    /// Discovers a ring by scanning the given host's ports.
    FindPeer(String),
    /// Finds the owner of a key.
    Lookup(Key),
    /// Counts the nodes.
    Size,
    /// Joins the ring that an earlier `FindPeer` command discovered.
    Join,
    Leave,
    Write {
        key: Key,
        value: String,
    },
    Read(Key),
    Delete(Key),
    /// Lists the values that the node stores.
    Dump,
}

const VERBS: [&str; 11] = [
    "PING",
    "GET_NET_STAT",
    "FIND_PEER",
    "LOOKUP",
    "NETWORK_SIZE",
    "JOIN_NETWORK",
    "LEAVE_NETWORK",
    "WRITE_DATA",
    "READ_DATA",
    "DELETE",
    "DUMP_PEER_DATA",
];

impl Command {
    /// Parses a command from the bytes received so far.
    pub fn parse(bytes: &[u8]) -> Parsed<Self> {
        let text = match text(bytes) {
            Ok(text) => text,
            Err(parsed) => return parsed,
        };
        let (verb, rest) = match text.split_once('|') {
            Some((verb, rest)) => (verb, Some(rest)),
            None => (text, None),
        };
        let plain = |command| Parsed::when(rest.is_some(), command);
        match (verb, rest) {
            ("PING", _) => plain(Self::Ping),
            ("NETWORK_SIZE", _) => plain(Self::Size),
            ("JOIN_NETWORK", _) => plain(Self::Join),
            ("LEAVE_NETWORK", _) => plain(Self::Leave),
            ("DUMP_PEER_DATA", _) => plain(Self::Dump),
            ("GET_NET_STAT", Some(how)) => {
                Parsed::when(["FULL", "CSV"].contains(&how), Self::Status { full: how == "FULL" })
            }
            ("FIND_PEER", Some(host)) => Parsed::Perhaps(Self::FindPeer(host.trim().into())),
            ("LOOKUP", Some(key)) => parse_key_request(key, Self::Lookup),
            ("READ_DATA", Some(key)) => parse_key_request(key, Self::Read),
            ("DELETE", Some(key)) => parse_key_request(key, Self::Delete),
            ("WRITE_DATA", Some(rest)) => write(rest),
            (verb, None) if VERBS.iter().any(|whole| whole.starts_with(verb)) => Parsed::Part,
            _ => Parsed::Wrong,
        }
    }
}

fn parse_key_request(text: &str, make: fn(Key) -> Command) -> Parsed<Command> {
    match Key::typed(text) {
        Some(key) => Parsed::when(key.is_hash(), make(key)),
        None if text.trim().is_empty() => Parsed::Part,
        None => Parsed::Wrong,
    }
}

/// Parses `key|value`. The value extends to the end of the input.
fn write(rest: &str) -> Parsed<Command> {
    let Some((key, value)) = rest.split_once('|') else { return Parsed::Part };
    let Some(key) = Key::typed(key) else { return Parsed::Wrong };
    Parsed::when(key.is_of(value), Command::Write { key, value: value.into() })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn parses_bitdrizzle_client_commands() {
        let key = Key::of("blue");
        let text = key.to_string();
        for (sent, command) in [
            ("PING|".into(), Command::Ping),
            ("GET_NET_STAT|FULL".into(), Command::Status { full: true }),
            ("GET_NET_STAT|CSV".into(), Command::Status { full: false }),
            (format!("LOOKUP|{text}"), Command::Lookup(key.clone())),
            (format!("READ_DATA|{}", text.to_lowercase()), Command::Read(key.clone())),
            (format!("DELETE|{text}"), Command::Delete(key.clone())),
            ("NETWORK_SIZE|".into(), Command::Size),
            ("JOIN_NETWORK|".into(), Command::Join),
            ("LEAVE_NETWORK|".into(), Command::Leave),
            ("DUMP_PEER_DATA|".into(), Command::Dump),
            (format!("WRITE_DATA|{text}|blue"), Command::Write { key, value: "blue".into() }),
        ] {
            assert_eq!(Command::parse(sent.as_bytes()), Parsed::Whole(command), "{sent}");
        }
        assert_eq!(Command::parse(b"FIND_PEER|127.0.0.1"), Parsed::Perhaps(Command::FindPeer("127.0.0.1".into())));
    }

    #[test]
    fn invalid_commands_are_rejected() {
        for wrong in ["POST / HTTP/1.1\r\n", "PINGS|", "LOOKUP|a|b", "WRITE_DATA||x"] {
            assert_eq!(Command::parse(wrong.as_bytes()), Parsed::Wrong, "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn write_command_accepts_arbitrary_text_values(value in "(?s)[|:\n0é]{0,9}.{0,30}") {
            let key = Key::of(&value);
            let sent = format!("WRITE_DATA|{key}|{value}");
            for end in 0..sent.len() {
                let early = Command::parse(&sent.as_bytes()[..end]);
                prop_assert!(matches!(early, Parsed::Part | Parsed::Perhaps(_)), "{:?} after {} bytes", early, end);
            }
            prop_assert_eq!(Command::parse(sent.as_bytes()), Parsed::Whole(Command::Write { key, value }));
        }
    }
}
