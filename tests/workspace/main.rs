//! Rules for the workspace: dependencies between crates, determinism, packaging and tidiness.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

mod code;
mod dependencies;
mod determinism;
mod guide;
mod packages;
mod tidy;
