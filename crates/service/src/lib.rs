//! Building blocks for a system's servers: TCP and HTTP listeners with limits, JSON errors, and a node's list of known peers.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod connections;
pub mod known;
pub mod middleware;
pub mod openapi;
pub mod problem;
pub mod tcp;

/// How long a client may take to send the body of a request.
pub const BODY_WITHIN: std::time::Duration = std::time::Duration::from_secs(30);
