//! Contacts: a node's public key and address, with a text form for the command line.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::PeerKey;

/// A node's public key and one address, written `KEY@HOST:PORT`. For a contact with all of a peer's addresses, see
/// [`book`](crate::book).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Contact {
    /// The key with which the node must authenticate.
    pub key: PeerKey,
    /// The node's address.
    pub address: SocketAddr,
}

/// The error for text that is not a valid contact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("write the KEY@HOST:PORT that the node prints at startup, with 64 hexadecimal digits and a numeric address")]
pub struct ContactError;

impl fmt::Display for Contact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.key, self.address)
    }
}

impl FromStr for Contact {
    type Err = ContactError;

    fn from_str(text: &str) -> Result<Self, ContactError> {
        let (key, address) = text.trim().split_once('@').ok_or(ContactError)?;
        let (key, address) = (key.parse().map_err(|_| ContactError)?, address.parse().map_err(|_| ContactError)?);
        Ok(Self { key, address })
    }
}

impl From<Contact> for String {
    fn from(contact: Contact) -> Self {
        contact.to_string()
    }
}

impl TryFrom<String> for Contact {
    type Error = ContactError;

    fn try_from(text: String) -> Result<Self, ContactError> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_contact_round_trips_through_its_text_form() {
        for address in ["127.0.0.1:7300", "[::1]:7300"] {
            let contact = Contact { key: PeerKey([7; 32]), address: address.parse().unwrap() };
            assert_eq!(contact.to_string().parse(), Ok(contact));
        }
        for text in ["", "@", "127.0.0.1:7300", "07@127.0.0.1:7300", &format!("{}@localhost", PeerKey([7; 32]))] {
            assert_eq!(text.parse::<Contact>(), Err(ContactError), "{text}");
        }
    }
}
