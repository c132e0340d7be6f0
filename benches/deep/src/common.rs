//! The imports and helpers that the protocols share.

pub use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;

pub use rumormill_check::workload::{Call, Register, RegisterOp, linearizable};
pub use rumormill_core::parameters::choice;
pub use rumormill_core::property::{Peer, Property, World};
pub use rumormill_core::{
    Context, Duration, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng, Seat, Wire, variant_name,
};
pub use serde::{Deserialize, Serialize};

/// Returns the delay before a peer's first tick. It depends on the peer's number, so that peers do not tick together.
pub fn first_tick(period: Duration, peer: u32) -> Duration {
    period + Duration::from_millis(peer.into())
}

/// Publishes a change of role.
pub fn change_role<P: Protocol>(cx: &mut Context<'_, P>, old: &str, new: &str) {
    if old != new {
        cx.exit(old);
        cx.enter(new);
    }
}

/// Checks that the entries that `peer` considers committed agree with `all`, the longest committed sequence so far, and
/// extends `all` with the new ones.
pub fn extend_committed<T: Clone + Debug + PartialEq>(all: &mut Vec<T>, peer: u32, own: &[T]) -> Result<(), String> {
    if let Some(index) = all.iter().zip(own).position(|(known, entry)| known != entry) {
        return Err(format!(
            "peer {peer} commits {:?} at index {index}, where {:?} was committed",
            own[index], all[index]
        ));
    }
    all.extend_from_slice(own.get(all.len()..).unwrap_or_default());
    Ok(())
}
