//! Short protocols to read and copy. Most take the parameter `bug`, which injects a known mistake for a search to find.

use rumormill::prelude::*;
use serde::de::DeserializeOwned;

pub mod abd;
pub mod chord;
pub mod foca;
pub mod paxos;
pub mod two_phase_commit;

/// Reads the parameter `bug`: one of the `known` names, or `none`, which is the default.
fn bug<B: Copy>(parameters: &Parameters, known: &[(B, &str)]) -> Result<Option<B>, ParameterError> {
    rumormill::core::parameters::choice(parameters, "bug", known)
}

/// The ids of the first peers.
fn everyone<P: Protocol>(cx: &Context<'_, P>, peers: u32) -> Vec<PeerId> {
    (1..=peers).filter_map(|number| cx.peer_id(number)).collect()
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("plain data can be encoded")
}

/// The stored value of a key, or the default on an empty disk.
fn load<P: Protocol, T: DeserializeOwned + Default>(cx: &Context<'_, P>, key: &[u8]) -> T {
    cx.stored(key).map_or_else(T::default, |bytes| postcard::from_bytes(&bytes).expect("the record is intact"))
}
