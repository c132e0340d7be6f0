//! Real [`overlay`] nodes that relay TCP connections, and their [`tracker`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod commands;
pub mod overlay;
mod status_view;
pub mod tracker;

use rumormill_cli::Lab;

/// Adds the commands `overlay` and `tracker`, and the tracker's status view, to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.command::<commands::Overlay>().command::<commands::Tracker>().status_view(status_view::routes)
}
