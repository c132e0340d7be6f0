//! Configuration of a node with open membership: it knows only some bootstrap contacts, and any peer may connect.

use std::net::SocketAddr;
use std::path::Path;

use rumormill_core::ParameterError;
use rumormill_net::{Contact, Member, NodeSettings, book};

/// Returns settings for open membership. The node is member 1; its contacts, deduplicated by key, are numbered from 2.
#[must_use]
pub fn settings(
    protocol: &str,
    folder: &Path,
    listen: SocketAddr,
    advertise: Option<SocketAddr>,
    mut contacts: Vec<Contact>,
) -> NodeSettings {
    contacts.sort_unstable();
    contacts.dedup_by_key(|contact| contact.key);
    let mut settings = NodeSettings::new(protocol, folder, 1, listen);
    settings.open = true;
    settings.advertise = advertise.into_iter().collect();
    settings.members = (2..).zip(contacts).map(|(number, contact)| member(number, contact)).collect();
    settings
}

/// Creates member `number` from a contact.
#[must_use]
pub fn member(number: u32, contact: Contact) -> Member {
    Member { number, key: contact.key, addresses: vec![contact.address] }
}

/// Returns the key and the first address of an address book entry, if the entry exists and has an address.
#[must_use]
pub fn contact(entry: Option<book::Contact>) -> Option<Contact> {
    let entry = entry?;
    Some(Contact { key: entry.key, address: *entry.addresses.first()? })
}

/// Checks that the setting `name` is between 1 and `max`.
///
/// # Errors
/// When `value` is not in `1..=max`.
pub fn check_count(name: &str, value: usize, max: usize) -> Result<(), ParameterError> {
    if (1..=max).contains(&value) {
        return Ok(());
    }
    Err(ParameterError::Range { name: name.into(), why: format!("{value} is not between 1 and {max}") })
}
