//! The lab: the HTTP and WebSocket server behind the page, and the views of runs that it serves.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod bench;
pub mod compare;
mod jobs;
pub mod networks;
mod past;
pub mod reporter;
mod rewind;
pub mod server;
mod told;
pub mod view;
