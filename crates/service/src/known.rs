//! Persists a node's known peers, so that it can rejoin after a restart without bootstrap contacts.

use std::fs;
use std::io;
use std::path::Path;

use rumormill_net::Contact;

/// Maximum number of saved contacts.
pub const KNOWN_MAX: usize = 16;

/// Loads the saved contacts, one on each line of `file`. Invalid lines are skipped, and a missing file has no contacts.
pub fn load(folder: &Path, file: &str) -> Vec<Contact> {
    let text = fs::read_to_string(folder.join(file)).unwrap_or_default();
    text.lines().filter_map(|line| line.parse().ok()).take(KNOWN_MAX).collect()
}

/// Replaces the saved contacts.
pub fn save(folder: &Path, file: &str, contacts: &[Contact]) -> io::Result<()> {
    let lines: String = contacts.iter().take(KNOWN_MAX).map(|contact| format!("{contact}\n")).collect();
    rumormill_fs::replace(&folder.join(file), lines)
}

#[cfg(test)]
mod tests {
    use rumormill_net::PeerKey;

    use super::*;

    #[test]
    fn contacts_round_trip_through_disk() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(load(folder.path(), "ring"), []);
        let contact = |port| Contact { key: PeerKey([port as u8; 32]), address: ([127, 0, 0, 1], port).into() };
        let all: Vec<Contact> = (1..20).map(contact).collect();
        save(folder.path(), "ring", &all).unwrap();
        assert_eq!(load(folder.path(), "ring"), all[..KNOWN_MAX]);
        save(folder.path(), "ring", &[]).unwrap();
        assert_eq!(load(folder.path(), "ring"), []);
    }
}
