//! Statecharts that talk: over links and through a real RabbitMQ, with those of Python, and in a program of several processes.
#![allow(clippy::unwrap_used, reason = "a test stops at what it did not expect")]

mod broker;
mod common;
mod examples;
mod exchange;
mod links;
mod python;
mod rabbit;
