//! Additions to the public API of `rumormill_membership_protocol` in release 6e0076a.

mod root {
    use rumormill_membership_protocol::{
        Body, Config, ConfigError, Detector, Indication, Lifeguard, MemberState, Membership, MembershipUpdate, Message,
        PAGE_MAX, PIGGYBACK_MAX, PhiConfig, Request, Rumor, Stage, Standing, Status, SuspicionTime, Swim, SwimConfig,
        TARGET, Timer, phi,
    };

    use rumormill_core::{PeerId, Stacks};

    fn items() {
        methods! { Membership { member_state(&Membership, PeerId) -> Option<MemberState> } }
        implements! { Swim: Stacks<Membership>; }
    }
}

mod phi {
    use rumormill_membership_protocol::phi::{Arrivals, PhiConfig, phi};
}
