//! Tests of the lab's server over real sockets: access control, API responses and WebSocket frames.
#![allow(clippy::unwrap_used)]

mod access;
mod client;
mod forms;
mod gallery;
mod history;
#[allow(dead_code, reason = "these tests have an asynchronous client")]
#[path = "../support/http.rs"]
mod http;
mod jobs;
mod lifecycle;
mod manual_faults;
mod metrics;
mod mock_service;
mod model;
mod networks;
mod playback;
mod rewind;
mod runs;
mod services;
mod stores;
mod tree;

// Links the built-in systems.
use rumormill as _;
