//! Rules for the workspace: dependencies between crates, determinism, packaging and tidiness.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod code;
mod dependencies;
mod determinism;
mod guide;
mod layers;
mod packages;
mod profiles;
mod tidy;
