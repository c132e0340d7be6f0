//! Tests of the tracker's failure detection, and regression tests for bugs in the original egoTracker.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Instant, Rng};

use super::*;

fn node(number: u64) -> Node {
    Node::parse(&format!("10.0.0.{number}:7000")).unwrap()
}

fn at(seconds: u64) -> Instant {
    Instant::from_nanos(seconds * 1_000_000_000)
}

/// Announces a link from this node to the next one.
fn announce(tracker: &mut Tracker, number: u64, now: u64) -> Reply {
    let line = format!("UPT@{}@{}@10|", node(number), node(number + 1));
    tracker.hear(&line, &format!("10.0.0.{number}"), at(now))
}

fn registered(nodes: u64) -> Tracker {
    let mut tracker = Tracker::new(Config::default());
    for number in 1..=nodes {
        assert!(!tracker.hear(&format!("REG@{}", node(number)), "10.0.0.1", at(0)).close);
    }
    tracker
}

/// Returns events as (second, event).
fn timeline<'a>(events: impl IntoIterator<Item = &'a EventRecord>) -> Vec<(u64, Event)> {
    events.into_iter().map(|happened| (happened.at.as_nanos() / 1_000_000_000, happened.event)).collect()
}

/// Sweeps at `now` seconds. `answers` decides which suspects respond to their probes.
fn sweep(tracker: &mut Tracker, now: u64, answers: impl Fn(&Node) -> bool) {
    let config = *tracker.config();
    for suspect in tracker.periodic_rmv(at(now)) {
        let answered = answers(&suspect);
        let took = if answered { Duration::ZERO } else { config.probe_timeout * config.probes };
        tracker.probed(&suspect, answered, at(now) + took);
    }
}

#[test]
fn only_crashed_nodes_are_removed_despite_false_failure_reports() {
    let node = {
        let nodes: Vec<Node> = (0..=10).map(node).collect();
        move |number: u64| nodes[number as usize].clone()
    };
    for seed in 1..=rumormill_test_kit::scaled(100, 1_000) {
        let mut rng = Rng::new(seed);
        let mut tracker = registered(10);
        // Nodes 1 to 5 stay up, but 4 and 5 fail all probes. Nodes 6 to 10 crash. All nodes send false failure reports.
        let crash: BTreeMap<u64, u64> = (6..=10).map(|number| (number, 60 + rng.below(400))).collect();
        let phase: Vec<u64> = (0..=10).map(|_| rng.below(60)).collect();
        let mut last: BTreeMap<u64, u64> = (1..=10).map(|number| (number, 0)).collect();
        let mut reported: BTreeMap<u64, u64> = BTreeMap::new();
        for now in 1..900 {
            for number in 1..=10 {
                if crash.get(&number).is_none_or(|crash| now < *crash)
                    && (now + phase[number as usize]).is_multiple_of(60)
                {
                    assert!(announce(&mut tracker, number, now).lines.is_empty(), "seed {seed}: {number} at {now}");
                    last.insert(number, now);
                    reported.remove(&number);
                }
                if rng.chance(0.1) {
                    // Pick a victim other than the reporter, because a node that reports itself is removed immediately.
                    let victim = (number + rng.below(9)) % 10 + 1;
                    let line = format!("RMV@{}@{}", node(victim), node(number));
                    tracker.hear(&line, &format!("10.0.0.{}", if rng.chance(0.5) { number } else { 99 }), at(now));
                    reported.entry(victim).or_insert(now);
                }
            }
            if now % 50 == 0 {
                sweep(&mut tracker, now, |suspect| *suspect <= node(3) && *suspect != node(10));
            }
            for number in (1..=10).filter(|_| now % 10 == 0) {
                let is_there = tracker.members().contains_key(&node(number));
                let silent = now - last[&number];
                assert!(
                    is_there || crash.get(&number).is_some_and(|crash| now >= *crash),
                    "seed {seed}: {number} is alive"
                );
                assert!(!is_there || silent <= 240, "seed {seed}: {number} is silent for {silent} s");
            }
        }
        assert_eq!(tracker.members().len(), 5);
        assert!(tracker.links().all(|link| tracker.members().contains_key(&link.target) || link.target == node(6)));
    }
}

#[test]
fn a_crashed_node_reported_by_two_peers_is_removed_within_150_seconds() {
    for phase in 0..50 {
        let mut tracker = registered(6);
        for now in 1..=150 {
            if now == 20 {
                for reporter in [1, 2] {
                    let line = format!("RMV@{}@{}", node(5), node(reporter));
                    tracker.hear(&line, &format!("10.0.0.{reporter}"), at(now));
                }
            }
            if (now + phase) % 50 == 0 && now <= 141 {
                sweep(&mut tracker, now, |node| *node != self::node(5));
            }
        }
        assert!(!tracker.members().contains_key(&node(5)) && tracker.members().len() == 5, "phase {phase}");
    }
}

/// Regression test: egoTracker removed a live node after one report, and never removed an unreported crashed node.
#[test]
fn a_single_failure_report_does_not_remove_a_live_node() {
    let mut tracker = registered(6);
    tracker.hear("RMV@10.0.0.2:7000@10.0.0.3:7000", "10.0.0.3", at(10));
    assert_eq!(tracker.members()[&node(2)].standing, MemberState::Suspect);
    sweep(&mut tracker, 50, |_| false);
    assert!(tracker.members().contains_key(&node(2)));
    announce(&mut tracker, 2, 60);
    assert_eq!(tracker.members()[&node(2)].standing, MemberState::Alive);
    assert_eq!(
        timeline(&tracker.members()[&node(2)].events),
        [(0, Event::Register), (10, Event::Remove), (59, Event::ProbeFail), (60, Event::Update)]
    );
    sweep(&mut tracker, 200, |_| false);
    assert_eq!(tracker.members().keys().collect::<Vec<_>>(), [&node(2)], "all others were silent");
}

/// A removed node's history is kept for a while, and continues if it registers again.
#[test]
fn the_history_of_a_node_survives_its_removal() {
    let mut tracker = registered(3);
    (10..20).for_each(|now| drop(announce(&mut tracker, 3, now)));
    sweep(&mut tracker, 200, |node| *node != self::node(3));
    let history = [(0, Event::Register), (19, Event::Update), (209, Event::ProbeFail), (209, Event::Gone)];
    assert_eq!(timeline(&tracker.gone()[&node(3)].events), history, "consecutive announcements are merged");
    tracker.add_overlay_node(node(3), at(210));
    assert_eq!(timeline(&tracker.members()[&node(3)].events), [&history[..], &[(210, Event::Register)]].concat());
    tracker.hear("RMV@10.0.0.3:7000@10.0.0.3:7000", "10.0.0.3", at(220));
    assert_eq!(timeline(&tracker.gone()[&node(3)].events).last(), Some(&(220, Event::Leave)));
}

/// Regression test: egoTracker never listed a removed node again, and answered its registration with an empty line.
#[test]
fn a_removed_node_gets_a_nack_and_can_register_again() {
    let mut tracker = registered(3);
    sweep(&mut tracker, 200, |node| *node != self::node(3));
    assert_eq!(announce(&mut tracker, 3, 210).lines, [Packet::Refused(Reason::Unknown)]);
    for time in [211, 212] {
        let reply = tracker.hear("REG@10.0.0.3:7000", "10.0.0.3", at(time));
        let [Packet::Overlay { nodes, .. }] = &reply.lines[..] else { panic!("{reply:?}") };
        assert_eq!((nodes.len(), reply.close), (3, false));
    }
    assert!(announce(&mut tracker, 3, 213).lines.is_empty());
    assert_eq!(tracker.members()[&node(3)].incarnation, 2);
}

/// Regression test: egoTracker ignored a node's updates after 5,000 of them, or after the node restarted.
#[test]
fn updates_are_accepted_after_wraparound_and_restart() {
    let mut tracker = registered(3);
    let mut update = |number: u64, now: u64, target: u64| {
        let line = format!("UPT@{:040x}@{}@{}@{}@1|", number + now * 10_000, number % 5_000, node(1), node(target));
        tracker.hear(&line, "10.0.0.1", at(now));
        tracker.members()[&node(1)].about.links[0].0 == node(target)
    };
    assert!(update(4_998, 1, 2) && update(4_999, 2, 3) && update(5_000, 3, 2) && update(5_001, 4, 3));
    assert!(!update(4_999, 5, 2), "a stale update");
    assert!(update(3, 400, 2), "any sequence number is accepted after a long silence");
    tracker.hear("REG@10.0.0.1:7000", "10.0.0.1", at(401));
    let line = format!("UPT@{:040x}@0@{}@{}@1|", 7, node(1), node(3));
    tracker.hear(&line, "10.0.0.1", at(402));
    assert_eq!(tracker.members()[&node(1)].about.links[0].0, node(3), "it booted again");
    tracker.hear(&format!("UPT@{:040x}@1@{}@{}@1|", 7, node(1), node(2)), "10.0.0.1", at(403));
    assert_eq!(tracker.members()[&node(1)].about.links[0].0, node(3), "a duplicate update");
}

#[test]
fn node_history_records_failure_reports_and_failed_probes() {
    let mut tracker = registered(5);
    tracker.hear("RMV@10.0.0.2:7000@10.0.0.3:7000", "10.0.0.3", at(10));
    sweep(&mut tracker, 50, |_| false);
    let events = &tracker.members()[&node(2)].events;
    assert_eq!(events.back().map(|last| last.event), Some(Event::ProbeFail));
    assert_eq!(events[1].by.as_deref(), Some("10.0.0.3:7000"), "the reporter is recorded");
}

/// Regression test: egoTracker unpickled its input, which allowed arbitrary code execution.
#[test]
fn malformed_and_overlong_input_gets_a_nack() {
    let mut tracker = registered(2);
    for line in ["(dp0\nS'a'", "", "GET / HTTP/1.1", "REG@10.0.0.1:7000#", "NACK@FULL"] {
        assert_eq!(tracker.hear(line, "10.0.0.1", at(1)).lines, [Packet::Refused(Reason::Syntax)], "{line}");
    }
    let long = format!("UPT{}", "@10.0.0.1:7000@10.0.0.2:7000@1|".repeat(600));
    assert_eq!(tracker.hear(&long, "10.0.0.1", at(1)).lines, [Packet::Refused(Reason::TooLong)]);
}

#[test]
fn the_tracker_limits_nodes_and_checks_the_source_of_a_deregistration() {
    let mut tracker = Tracker::new(Config { nodes_max: 2, told_max: Some(1), ..Config::default() });
    for number in [1, 2] {
        let reply = tracker.add_overlay_node(node(number), at(0));
        assert!(matches!(&reply.lines[..], [Packet::Overlay { nodes, .. }] if *nodes == [node(number)]));
    }
    assert_eq!(tracker.add_overlay_node(node(3), at(0)).lines, [Packet::Refused(Reason::Full)]);
    tracker.hear("RMV@10.0.0.1:7000@10.0.0.1:7000", "10.0.0.2", at(1));
    assert_eq!(tracker.members().len(), 2, "the report comes from another host");
    tracker.hear("RMV@10.0.0.1:7000@10.0.0.1:7000", "10.0.0.1", at(1));
    assert_eq!((tracker.members().len(), tracker.gone().len()), (1, 1));
    let saved = postcard::to_vec(&tracker).unwrap();
    let resumed = postcard::from_bytes::<Tracker>(&saved).unwrap().resumed(at(9_000));
    assert_eq!(resumed.members()[&node(2)].silent(at(9_001)), Duration::from_secs(1));
}
