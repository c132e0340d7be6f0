//! What an explanation needs to know of simulated hosts: their traits, and the messages between them.

use rumormill_core::dynamic::Message;

/// What the blame for a failure depends on, of one host.
#[derive(Clone, Copy, Default)]
pub struct HostTraits {
    /// Whether a crash only kills it, and so loses none of its files.
    pub keeps_files: bool,
    /// Whether it is a service of a Compose file.
    pub is_service: bool,
    /// Whether its image is pulled, although others are built. Its bugs are then not the team's own.
    pub is_third_party: bool,
}

/// A message as it leaves its sender, or as it reaches its receiver.
pub struct Passage {
    /// The sender.
    pub from: u32,
    /// The receiver.
    pub to: u32,
    /// Whether it reaches the receiver now.
    pub is_arrival: bool,
    /// The message.
    pub message: Message,
}

/// Returns lines of text for all passages of a run.
pub(super) type Interleaving = dyn Fn(&[Passage]) -> Vec<String> + Send + Sync;
