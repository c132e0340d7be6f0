//! Former names of public items, kept as deprecated aliases.

use crate::{MANUAL_FAULTS_MAX, RunController, RunHandle};

/// The former name of [`RunController`].
#[deprecated(note = "renamed to `RunController`")]
pub type Hand = RunController;

/// The former name of [`MANUAL_FAULTS_MAX`].
#[deprecated(note = "renamed to `MANUAL_FAULTS_MAX`")]
pub const BY_HAND_MAX: u32 = MANUAL_FAULTS_MAX;

impl RunHandle {
    /// The former name of [`RunHandle::controller`].
    #[deprecated(note = "renamed to `controller`")]
    #[must_use]
    pub fn hand(&self) -> RunController {
        self.controller()
    }
}
