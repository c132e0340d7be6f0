//! Building blocks for a system's servers: TCP and HTTP listeners with limits, routers with JSON errors and an OpenAPI
//! document, and the parts that every node with open membership needs.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod auth;
pub mod backup;
pub mod connections;
pub mod descriptors;
pub mod http;
pub mod known;
pub mod middleware;
pub mod node;
pub mod openapi;
pub mod pending;
pub mod problem;
pub mod tcp;

/// How long a client may take to send the body of a request.
pub const BODY_WITHIN: std::time::Duration = std::time::Duration::from_secs(30);
