//! Tests of the general trace properties.

use rumormill_core::property::Monitor;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};

use crate::{DeliveredWasSent, DoneMeansTargetsMet, NobodyActsWhileDown};

fn event(peer: u32, count: u64, kind: Kind) -> Event {
    Event::new(EventId::new(peer, count), Instant::from_nanos(count), PeerId(peer.into()), kind)
}

fn sent(peer: u32, count: u64, to: u64) -> Event {
    Event { other: Some(PeerId(to)), name: "push".into(), ..event(peer, count, Kind::Sent) }
}

fn delivered(peer: u32, count: u64, from: u32, cause: u64) -> Event {
    let cause = Some(EventId::new(from, cause));
    Event { other: Some(PeerId(from.into())), name: "push".into(), cause, ..event(peer, count, Kind::Delivered) }
}

/// Runs a monitor over the events. The error holds the failing event's index, or `events.len()` if `end` failed.
fn check(mut monitor: impl Monitor, events: &[Event]) -> Result<(), (usize, String)> {
    for (place, event) in events.iter().enumerate() {
        monitor.event(event).map_err(|why| (place, why))?;
    }
    monitor.end().map_err(|why| (events.len(), why))
}

#[test]
fn duplicate_deliveries_and_late_send_events_are_accepted() {
    let often = [sent(1, 1, 2), delivered(2, 1, 1, 1), delivered(2, 2, 1, 1)];
    assert_eq!(check(DeliveredWasSent::default(), &often), Ok(()));
    let known_late = [delivered(2, 1, 1, 1), sent(1, 1, 2)];
    assert_eq!(check(DeliveredWasSent::default(), &known_late), Ok(()));
    // The sender was killed before its sends reached the trace.
    let killed = [delivered(2, 1, 1, 1), event(1, 99, Kind::Crashed), delivered(3, 1, 1, 2)];
    assert_eq!(check(DeliveredWasSent::default(), &killed), Ok(()));
}

#[test]
fn a_delivery_without_a_matching_send_is_a_violation() {
    let wrong = |events: &[Event]| check(DeliveredWasSent::default(), events).unwrap_err();
    let never = wrong(&[delivered(2, 1, 1, 1)]);
    assert_eq!(never.0, 1, "found at the end");
    assert!(never.1.contains("the trace has no matching send"), "{}", never.1);
    let to_another = wrong(&[sent(1, 1, 3), delivered(2, 1, 1, 1)]);
    assert_eq!(to_another.0, 1);
    let expected =
        "a push from peer 1 was delivered to peer 2, but the message that was sent was a push from peer 1 to peer 3";
    assert_eq!(to_another.1, expected);
    let no_sending = wrong(&[event(1, 1, Kind::Timer), event(1, 2, Kind::Timer), delivered(2, 1, 1, 1)]);
    assert_eq!(no_sending.0, 2);
    let forged = Event { other: Some(PeerId(3)), ..delivered(2, 1, 1, 1) };
    assert_eq!(wrong(&[sent(1, 1, 2), forged]).0, 1);
    let renamed = Event { name: "pull".into(), ..delivered(2, 1, 1, 1) };
    assert_eq!(wrong(&[sent(1, 1, 2), renamed]).0, 1);
}

#[test]
fn activity_between_crash_and_restart_is_a_violation() {
    let crash = |count| event(1, count, Kind::Crashed);
    let rests = [event(1, 1, Kind::Started), crash(9), event(1, 10, Kind::Dropped), event(1, 20, Kind::Restarted)];
    assert_eq!(check(NobodyActsWhileDown::default(), &rests), Ok(()));
    let acts_again = [&rests[..], &[sent(1, 21, 2)]].concat();
    assert_eq!(check(NobodyActsWhileDown::default(), &acts_again), Ok(()));
    assert_eq!(check(NobodyActsWhileDown::default(), &[crash(9), sent(1, 5, 2)]), Ok(()), "sent before the crash");
    let acts_while_down = check(NobodyActsWhileDown::default(), &[crash(9), sent(1, 10, 2)]).unwrap_err();
    assert_eq!(acts_while_down, (1, "peer 1 is down, but its trace has the event sent push".into()));
}

#[test]
fn finishing_with_an_unmet_progress_target_is_a_violation() {
    let progress = |count, value| Event { name: "all".into(), value, goal: 3, ..event(1, count, Kind::Progress) };
    let done = |count| event(1, count, Kind::Done);
    assert_eq!(check(DoneMeansTargetsMet::default(), &[progress(1, 1), done(2), progress(3, 3)]), Ok(()));
    assert_eq!(check(DoneMeansTargetsMet::default(), &[progress(1, 1)]), Ok(()), "the peer never called done");
    let crashed = [progress(1, 1), done(2), event(1, 3, Kind::Crashed)];
    assert_eq!(check(DoneMeansTargetsMet::default(), &crashed), Ok(()));
    let wrong = check(DoneMeansTargetsMet::default(), &[progress(1, 3), done(2), progress(3, 2)]).unwrap_err();
    assert_eq!(wrong, (3, "peer 1 reported done, but its target all is at 2 of 3".into()));
}
