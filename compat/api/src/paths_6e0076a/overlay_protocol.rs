//! What 6e0076a added to the public API of `rumormill_overlay_protocol`.

/// `rumormill_overlay_protocol`.
mod root {
    use rumormill_overlay_protocol::{Overlay, Router, overlay, router, tracker};

    use rumormill_core::Stacks;

    fn items() {
        implements! { Router: Stacks<Overlay>; }
    }
}

/// `rumormill_overlay_protocol::overlay`.
mod overlay {
    use rumormill_overlay_protocol::overlay::{
        Config, Distances, Indication, LINKS_MAX, LinkState, Message, Overlay, Request, States, TARGET, Timer,
        coordinates, game, wiring,
    };
}

/// `rumormill_overlay_protocol::overlay::coordinates`.
mod overlay_coordinates {
    use rumormill_overlay_protocol::overlay::coordinates::Coordinates;
}

/// `rumormill_overlay_protocol::overlay::game`.
mod overlay_game {
    use rumormill_overlay_protocol::overlay::game::Game;
}

/// `rumormill_overlay_protocol::overlay::wiring`.
mod overlay_wiring {
    use rumormill_overlay_protocol::overlay::wiring::{
        BestResponse, Closest, Coverage, Explanation, FullMesh, Graph, Metric, Objective, Offers, Policy, Random,
        Reason, Regular, Sample, UNREACHABLE, VariableDegree, View, explain,
    };

    use std::fmt::Debug;

    fn items() {
        let _: Option<&dyn Policy> = None;
        implements! { View<'_>: Copy + Debug + Send + Sync; }
    }
}

/// `rumormill_overlay_protocol::router`.
mod router {
    use rumormill_overlay_protocol::router::{
        Account, Indication, LinkUtility, NAME_MAX, Neighbor, Request, Router, STREAMS_MAX, StreamId, WINDOW,
        WRITE_MAX, WiringReport, Worth,
    };
}

/// `rumormill_overlay_protocol::tracker`.
mod tracker {
    use rumormill_overlay_protocol::tracker::{
        Announced, Config, Cost, Event, EventRecord, Gone, LINE_BYTES, Link, Member, MemberState, NUMBERS, Node,
        PACKET_BYTES, PORT, Packet, Reason, Reply, Stamp, Tracker, fuzz_packet, overlay_lines,
    };

    fn items() {
        aliases! { <Node as TryFrom<String>>::Error = String; }
        implements! { Node: TryFrom<String>; String: From<Node>; }
    }
}
