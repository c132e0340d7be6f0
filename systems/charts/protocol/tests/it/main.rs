//! The integration tests of statecharts.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod examples;
mod miros_differential;
mod scxml;
mod snapshots;
