//! Who has written a note of a peer's log. A program can print any text, so the text cannot tell.

/// The author of a note without a name. A trace stores it as the note's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Author {
    /// The peer itself.
    Peer = 0,
    /// Its simulated disk, which tells of a [`LostChange`](super::LostChange) or of an error.
    Disk = 1,
    /// The simulator, which tells that a fault point fires, or that a fault strikes at a site.
    Fault = 2,
}

impl Author {
    /// Returns the author of the note with this name and value.
    #[must_use]
    pub fn of(name: &str, value: u64) -> Self {
        let is_its_author = |author: &Self| name.is_empty() && *author as u64 == value;
        [Self::Disk, Self::Fault].into_iter().find(is_its_author).unwrap_or(Self::Peer)
    }
}
