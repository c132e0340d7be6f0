//! Programs with their own sockets, which report what they do in VisualDispersy's line protocol (`docs/run/programs.md`).

mod launcher;
pub mod parser;

pub use launcher::{Launcher, Totals};
