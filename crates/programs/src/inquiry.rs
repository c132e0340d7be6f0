//! What `rumormill debug` and the lab ask about a host.

use std::any::Any;

pub use rumormill_supervisor::inquiry::{Answer, Core, Inquiry, Output, Question};

use crate::HostState;

/// Returns what the peer with this state has now, if it is a supervised host. That does not change its run.
#[must_use]
pub fn host_state(state: &dyn Any) -> Option<Result<HostState, String>> {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    if let Some(host) = state.downcast_ref::<rumormill_supervisor::Supervised>() {
        return Some(host.state());
    }
    state.downcast_ref::<crate::lock_step::Remote>()?.host_state()
}
