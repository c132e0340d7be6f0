//! The properties that apply to every protocol.

use rumormill_core::Protocol;
use rumormill_core::property::Property;

use crate::{DeliveredWasSent, DoneMeansTargetsMet, NobodyActsWhileDown};

/// The general properties that check the runtime itself. A protocol cannot violate them.
pub const RUNTIME_PROPERTIES: [&str; 2] = ["delivered_was_sent", "inactive_while_down"];

/// Returns the properties that apply to every protocol. All are trace properties.
#[must_use]
pub fn general<P: Protocol>() -> Vec<Property<P>> {
    vec![
        Property::on_trace(
            "delivered_was_sent",
            "every delivered message was sent, with the same sender and receiver",
            DeliveredWasSent::default,
        ),
        Property::on_trace(
            "inactive_while_down",
            "a crashed peer does nothing until it restarts",
            NobodyActsWhileDown::default,
        ),
        Property::on_trace(
            "done_means_targets_met",
            "at the end, every peer that reported done meets its targets",
            DoneMeansTargetsMet::default,
        ),
    ]
}
