//! The four types of NAT, and their mapping timeouts.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::NatKind::{FullCone, PortRestricted, Public, Restricted, Symmetric};
use rumormill_core::plan::{Fault, NatKind};
use rumormill_sim::{Settings, Simulation};

use crate::beacon::{Beacon, peers, run, with};

fn nat(peer: u32, kind: NatKind) -> Fault {
    Fault::Nat { peers: peers([peer]), kind, timeout: Duration::from_millis(250) }
}

fn cut(from: u32, to: u32) -> Fault {
    Fault::Cut { from: peers([from]), to: peers([to]), both: false }
}

/// Puts peer 1 behind this NAT, sends each `(from, to)` 20 ms apart, and returns whether the last message arrived.
fn arrives(kind: NatKind, messages: &[(u32, u32)]) -> bool {
    let mut simulation = Simulation::<Beacon>::new((), with([(0, nat(1, kind))])).unwrap();
    simulation.run_for(Duration::from_millis(1));
    let mut has_arrived = false;
    for &(from, to) in messages {
        let before = simulation.state(to).unwrap().heard.len();
        simulation.request(from, to);
        simulation.run_for(Duration::from_millis(20));
        has_arrived = simulation.state(to).unwrap().heard.len() > before;
    }
    has_arrived
}

#[test]
fn nat_drops_inbound_messages_without_a_mapping() {
    let by_kind = |messages: &[(u32, u32)]| NatKind::ALL.map(|kind| arrives(kind, messages));
    assert_eq!(by_kind(&[(2, 1)]), [true, false, false, false, false]);
    assert_eq!(by_kind(&[(1, 3), (2, 1)]), [true, true, false, false, false]);
    assert_eq!(by_kind(&[(1, 2), (2, 1)]), [true; 5]);
}

#[test]
fn hole_punching_outcome_depends_on_nat_types() {
    for (one, other) in NatKind::ALL.into_iter().flat_map(|one| NatKind::ALL.map(|other| (one, other))) {
        let simulation = run(with([(0, nat(1, one)), (0, nat(2, other))]));
        let works = !matches!((one, other), (Symmetric, PortRestricted | Symmetric) | (PortRestricted, Symmetric));
        let hears = |peer, from| simulation.state(peer).unwrap().beats_from(from).contains(&9);
        assert_eq!([hears(1, 2), hears(2, 1)], [works; 2], "{one:?} and {other:?}");
    }
}

#[test]
fn nat_mapping_requires_recent_outbound_traffic() {
    let beats = |settings| run(settings).state(1).unwrap().beats_from(2);
    for kind in [FullCone, Restricted, PortRestricted] {
        assert_eq!(beats(with([(0, nat(1, kind)), (0, cut(1, 2))])).len(), 9, "a lost message opens the mapping too");
    }
    assert_eq!(beats(with([(0, nat(1, Symmetric)), (0, cut(1, 2))])), [0_u32; 0]);
    for kind in [FullCone, Restricted, PortRestricted] {
        let pause = (350, Fault::Pause { peers: peers([1]) });
        let resume = (950, Fault::Resume { peers: peers([1]) });
        assert_eq!(beats(with([(0, nat(1, kind)), pause, resume])), [1, 2, 3, 4, 5], "{kind:?}");
    }
    let ended = with([(0, nat(1, Symmetric)), (0, nat(2, Symmetric)), (250, Fault::Heal), (650, nat(1, Public))]);
    assert_eq!(run(ended).state(1).unwrap().beats_from(2), [7, 8, 9]);
}

#[test]
fn snapshot_preserves_nat_mappings() {
    let settings = Settings { threads: 2, ..with([(0, nat(1, Symmetric)), (0, nat(4, Restricted))]) };
    let mut simulation = Simulation::<Beacon>::new((), settings).unwrap();
    simulation.run_until(Instant::from_nanos(405_000_000));
    let saved = simulation.save().unwrap();
    assert_eq!(Simulation::<Beacon>::load((), &saved, 1).unwrap().run(), simulation.run());
}
