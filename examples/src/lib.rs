//! Short protocols to read and copy. Most take the parameter `bug`, which injects a known mistake for a search to find.

use rumormill::prelude::*;

pub mod abd;
pub mod chord;
pub mod foca;
pub mod paxos;
pub mod two_phase_commit;

/// Reads the parameter `bug`: one of the `known` names, or `none`, which is the default.
fn bug<B: Copy>(parameters: &Parameters, known: &[(B, &str)]) -> Result<Option<B>, ParameterError> {
    rumormill::core::parameters::choice(parameters, "bug", known)
}
