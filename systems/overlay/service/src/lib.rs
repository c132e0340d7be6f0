//! Real [`overlay`] nodes that relay TCP connections, and their [`tracker`]. Linking this crate registers the overlay's
//! protocol, experiment, commands, status view and paper reproduction with the workbench.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod commands;
pub mod overlay;
mod status_view;
pub mod tracker;

use rumormill_cli::{StatusView, register};
use rumormill_overlay_experiments as _;

register!(StatusView(status_view::routes));
