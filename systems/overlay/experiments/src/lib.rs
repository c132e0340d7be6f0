//! The overlay in the workbench: its experiment and paper reproduction.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::Lab;
use rumormill_overlay_protocol::Overlay;

/// Adds the protocol, its experiment and the reproduction to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.protocol::<Overlay>("overlay")
        .embedded(&[("overlay", include_str!("../overlay.star"))])
        .reproduction(reproduce::REPRODUCTION)
}
