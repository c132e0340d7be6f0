//! What a host's code tells the simulator.

use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) enum Effect {
    Note(String),
    Reach(String),
    Publish(String),
    Complete(u64, String),
    GiveUp(u64, String),
    Done,
    /// An `always!` has failed.
    Violate {
        location: String,
        why: String,
    },
}
