//! Simulations of the router under faults.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

mod router;
