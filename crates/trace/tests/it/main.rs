//! Integration tests of run folders: recording, metrics and exports.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

mod exports;
mod metrics;
mod recording;
