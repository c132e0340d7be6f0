//! What a host's code tells the simulator.

use std::time::Duration;

use rumormill_core::facts::Symptom;
use rumormill_kernel::driver::Effects;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) enum Effect {
    Kernel(Effects),
    Note(String),
    Reach(String),
    Publish(String),
    Complete(u64, String),
    GiveUp(u64, String),
    Done,
    Fail(Symptom, String),
    /// An `always!` has failed.
    Violate {
        location: String,
        why: String,
    },
    /// The run cannot be simulated, for this reason.
    Refuse(String),
    /// The run has hung, and none of its other steps took longer than this.
    LongestStep(Duration),
}
