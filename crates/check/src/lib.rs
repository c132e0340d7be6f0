//! Properties that apply to every protocol, a checker for trace properties, and consistency checkers for histories.
//!
//! A protocol declares its own properties ([`rumormill_core::property`]). The ones here are universal, such as that no
//! peer receives an unsent message or acts while crashed. They read only the trace, so they work in every mode and on
//! any recorded run. [`history`] checks a replicated store's guarantees against what its clients observed, [`workload`]
//! generates client operations, and [`jepsen`] reads and checks histories in Jepsen's format.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod checker;
mod general;
pub mod history;
mod inactive_while_down;
pub mod jepsen;
mod no_creation;
mod targets_met;
#[cfg(test)]
mod tests;
mod wording;
pub mod workload;

pub use checker::TraceChecker;
pub use general::{RUNTIME_PROPERTIES, general};
pub use inactive_while_down::NobodyActsWhileDown;
pub use no_creation::{DeliveredWasSent, PENDING_MAX, SENT_MAX};
pub use targets_met::DoneMeansTargetsMet;
#[doc(hidden)]
pub use wording::plain_words;
