//! A selfish overlay: nodes that choose their neighbors by best response ([`overlay`]), byte streams routed over
//! those links ([`router`]), and the tracker through which nodes meet ([`tracker`]).
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod overlay;
pub mod router;
pub mod tracker;

pub use overlay::Overlay;
pub use router::Router;

#[cfg(debug_assertions)]
rumormill_core::compile_adapters!(Overlay);
