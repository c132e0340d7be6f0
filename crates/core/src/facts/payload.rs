//! What a host's packet carries.

/// The data that a program has sent in a packet, as an explanation shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payload {
    /// None: the packet only opens, acknowledges or closes a connection.
    Empty,
    /// Readable text.
    Text(String),
    /// Other bytes, with escapes.
    Binary(String),
}
