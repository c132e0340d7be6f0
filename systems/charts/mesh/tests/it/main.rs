//! Integration tests of networked statecharts: direct links, a real RabbitMQ, Python nodes and multi-process examples.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod broker;
mod broker_admin;
mod common;
mod examples;
mod exchange;
mod links;
mod python;
mod rabbit;
