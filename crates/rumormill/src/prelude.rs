//! The imports that most protocols need: `use rumormill::prelude::*;`.

pub use rumormill_core::coverage::Coverage;
pub use rumormill_core::property::{Monitor, Property};
pub use rumormill_core::{
    Byzantine, Context, Duration, Instant, Launch, Measure, Never, ParameterError, Parameters, PeerId, Protocol, Rng,
    Seat, Stacks, Value, Wire, WireError, parameters, roles, variant_name,
};
#[cfg(unix)]
pub use rumormill_search::lock_step::Serve;
pub use serde::{Deserialize, Serialize};
