//! Replaying and inspecting runs.

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, Rng, Wire};
use rumormill_sim::{PeerStatus, Retrace, Settings, Simulation, What};

use crate::determinism::{chaotic, run_recorded};
use crate::gossip::{Gossip, Message, config};
use crate::snapshots::slow_disk;

fn recorded(settings: &Settings) -> Vec<Event> {
    run_recorded(settings.clone()).1
}

fn retrace(settings: &Settings) -> Retrace<Gossip> {
    Retrace::new(config(settings), settings.clone()).unwrap()
}

#[test]
fn a_replay_reproduces_each_recorded_event() {
    for threads in [1, 2] {
        let settings = Settings { threads, community: "gossip", ..slow_disk(4, 20) };
        let events = recorded(&settings);
        let mut run = retrace(&settings);
        for event in events.iter().step_by(rumormill_test_kit::scaled(149, 7)) {
            let mut here = run.clone();
            let found = here.go_to(event.id, Instant::MAX).unwrap_or_else(|| panic!("{event:?}"));
            assert_eq!((&found.event, here.now()), (event, event.time));
            assert!(EventId::new(event.peer.0 as u32, here.recorded(event.peer.0 as u32)) >= event.id);
            assert!(here.go_to(event.id, Instant::MAX).is_none(), "the event has already occurred");
            let is_message = matches!(event.kind, Kind::Sent | Kind::Delivered | Kind::Dropped);
            assert_eq!(found.message.is_some(), is_message);
            if let Some(body) = found.message {
                assert_eq!(body.bytes.len() as u64, event.bytes);
                assert_eq!(Message::decode(&body.bytes).unwrap().kind(), event.name);
                assert!(body.text.starts_with(if event.name == "ask" { "Ask(" } else { "Heard(" }));
            }
            if event.time > Instant::ZERO {
                run.run_until(Instant::from_nanos(event.time.as_nanos() - 1));
            }
        }
    }
}

#[test]
fn replay_reproduces_indications_delayed_by_a_slow_disk() {
    let settings = Settings { community: "gossip", ..slow_disk(4, 1) };
    let mut indications = recorded(&settings);
    indications.retain(|event| event.kind == Kind::Indicated && event.time > Instant::ZERO);
    assert!(!indications.is_empty());
    let mut run = retrace(&settings);
    for event in indications.into_iter().take(100) {
        run.run_until(Instant::from_nanos(event.time.as_nanos() - 1));
        assert_eq!(run.clone().go_to(event.id, Instant::MAX).unwrap().event, event);
    }
}

#[test]
fn seeking_and_capturing_peer_state_do_not_affect_a_replay() {
    let settings = slow_disk(4, 1);
    let report = Simulation::<Gossip>::new(config(&settings), settings.clone()).unwrap().run();
    let events = recorded(&settings);
    let mut run = retrace(&settings);
    run.watch(3);
    for event in events.iter().step_by(50) {
        run.go_to(event.id, Instant::MAX);
    }
    while run.run_until(Instant::MAX).is_none() {}
    assert_eq!(run.report(), report);
}

#[test]
fn replay_exposes_state_before_last_activation() {
    let settings = chaotic(4, 20);
    let events = recorded(&settings);
    let deliveries = |event: &&Event| event.kind == Kind::Delivered && event.name == "heard" && event.peer.0 == 5;
    let mut seen = 0;
    for event in events.iter().filter(deliveries) {
        let mut run = retrace(&settings);
        run.watch(5);
        run.go_to(event.id, Instant::MAX).unwrap();
        let (before, after) = (run.before().unwrap(), run.state(5).unwrap());
        // The two states differ only by the number received in this activation.
        let Some(Message::Heard(number, _)) = heard(&settings, event) else { panic!("{event:?}") };
        let mut expected = before.heard.clone();
        if !expected.contains(&number) {
            expected.push(number);
            seen += 1;
        }
        assert_eq!(after.heard, expected);
    }
    assert!(seen > 5, "{seen}");
}

fn heard(settings: &Settings, event: &Event) -> Option<Message> {
    let found = retrace(settings).go_to(event.id, Instant::MAX)?;
    Message::decode(&found.message?.bytes).ok()
}

#[test]
fn replay_can_stop_while_a_resumed_peer_drains_its_backlog() {
    let settings = chaotic(7, 40);
    let events = recorded(&settings);
    // A paused peer handles its whole backlog at once when it resumes.
    let resumed = events.iter().find(|event| event.name == "resume").unwrap();
    let at_once = |peer: u64| {
        let of_peer = events.iter().filter(|event| event.peer.0 == peer && event.time == resumed.time);
        of_peer.filter(|event| event.kind == Kind::Delivered).collect::<Vec<_>>()
    };
    let several = (1..=40).map(at_once).find(|events| events.len() > 2).unwrap();
    let peer = several[0].peer.0 as u32;
    let mut lens = Vec::new();
    for event in &several {
        let mut run = retrace(&settings);
        run.watch(peer);
        run.go_to(event.id, Instant::MAX).unwrap();
        let (before, after) = (run.before().unwrap().heard.len(), run.state(peer).unwrap().heard.len());
        assert!(after == before || after == before + 1);
        assert!(lens.last().is_none_or(|last| *last <= before), "{lens:?} {before}");
        lens.push(after);
    }
}

#[test]
fn inspection_lists_pending_timers_messages_and_writes() {
    let settings = slow_disk(4, 1);
    let mut rng = Rng::new(3);
    let (mut waited, mut undurable, mut down) = (0, 0, 0);
    for _ in 0..60 {
        let at = Instant::from_nanos(rng.below(1_100_000_000));
        let mut run = retrace(&settings);
        run.run_until(at);
        for peer in 1..=40 {
            let seen = run.inspect(peer, 1_000).unwrap();
            assert!(seen.timers.items.iter().chain(&seen.inbox.items).all(|pending| pending.at.unwrap() > at));
            assert!(seen.inbox.items.iter().all(|pending| pending.what == What::Message && pending.bytes > 0));
            assert!(seen.timers.items.windows(2).all(|pair| pair[0].at <= pair[1].at));
            waited += seen.waiting.items.len();
            undurable += seen.disk.entries.items.iter().filter(|entry| entry.durable_at.is_some()).count();
            down += usize::from(matches!(seen.status, PeerStatus::Down | PeerStatus::Away));
            let few = run.inspect(peer, 1).unwrap();
            assert_eq!(few.inbox.items.len() as u64 + few.inbox.more, seen.inbox.items.len() as u64);
        }
    }
    assert!(waited > 20 && undurable > 20 && down > 20, "{waited} {undurable} {down}");
    assert!(retrace(&settings).inspect(41, 10).is_none() && retrace(&settings).inspect(0, 10).is_none());
}
