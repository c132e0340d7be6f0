//! Additions to the public API of `rumormill_overlay_protocol` in release 6e0076a.

mod root {
    use rumormill_overlay_protocol::{Overlay, Router, overlay, router, tracker};

    use rumormill_core::Stacks;

    fn items() {
        implements! { Router: Stacks<Overlay>; }
    }
}

mod overlay {
    use rumormill_overlay_protocol::overlay::{
        Config, Distances, Indication, LINKS_MAX, LinkState, Message, Overlay, Request, States, TARGET, Timer,
        coordinates, game, wiring,
    };
}

mod overlay_coordinates {
    use rumormill_overlay_protocol::overlay::coordinates::Coordinates;
}

mod overlay_game {
    use rumormill_overlay_protocol::overlay::game::Game;
}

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

mod router {
    use rumormill_overlay_protocol::router::{
        Account, Indication, LinkUtility, NAME_MAX, Neighbor, Request, Router, STREAMS_MAX, StreamId, WINDOW,
        WRITE_MAX, WiringReport, Worth,
    };
}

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
