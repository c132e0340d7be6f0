//! The overlay in the workbench: linking this crate registers its experiment and paper reproduction.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_overlay_protocol::Overlay;

register!(Protocols(|registry| registry.protocol::<Overlay>("overlay")));
register!(Experiments(&[("overlay", include_str!("../overlay.star")),]));
register!(reproduce::REPRODUCTION);
