//! Integration tests of run folders: recording, metrics and exports.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod exports;
mod extremes;
mod metrics;
mod recording;
