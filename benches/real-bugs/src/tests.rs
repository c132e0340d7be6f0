//! Shows with aimed faults that the wrapper of raft-rs can expose its stale read, whether or not a search finds it.

use rumormill_core::plan::{Fault, Intercept, Latency, Messages, Peers, Plan};
use rumormill_core::{Duration, Launch};
use rumormill_search::testing::{Failure, Summary};
use rumormill_search::{Search, Subject};
use rumormill_sim::Settings;

use crate::raft::Raft;

/// Runs the schedule, with or without the duplicate of the first read's request.
fn run(has_duplicate: bool) -> Result<Summary, Failure> {
    let ms = Duration::from_millis;
    let one = |peer| Peers::Numbers(vec![peer]);
    let call = |peer, text: &str| Fault::Request { peers: one(peer), text: text.into() };
    let to_leader = |from, kind: &str, action| Fault::Intercept {
        messages: Messages { from: one(from), to: one(1), kind: Some(kind.into()) },
        action,
    };
    let clocks = |drift_ppm| Fault::Clock { peers: Peers::Numbers(vec![2, 3]), offset_ns: 0, drift_ppm };
    let duplicate = to_leader(2, "MsgReadIndex", Intercept::DuplicateNext(ms(2500)));
    let faults = [
        // Peer 1 wins the first election, because the other clocks are slow.
        (0, clocks(-500_000)),
        (500, clocks(0)),
        (600, call(1, r#"#1 {"write":1}"#)),
        // Peer 2's heartbeat response confirms the first read, and peer 3's is held.
        (1000, to_leader(3, "MsgHeartbeatResponse", Intercept::Hold)),
        (1000, if has_duplicate { duplicate } else { Fault::Wait }),
        (1010, call(2, r#"#2 "read""#)),
        // A new leader commits a write, and then a second read waits at the old leader.
        (1100, Fault::Partition { groups: vec![one(1)] }),
        (3000, call(2, r#"#3 {"write":3}"#)),
        (3300, call(1, r#"#4 "read""#)),
        // The duplicate is now queued behind the second read, so the held response confirms both.
        (3600, to_leader(3, "MsgHeartbeatResponse", Intercept::Release)),
        (3700, Fault::Wait),
    ];
    let mut plan = faults.into_iter().fold(Plan::default(), |plan, (at, fault)| plan.with_fault(ms(at), fault));
    plan.network.latency = Latency::Constant(ms(10));
    let settings = |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 3) };
    Search::of(Subject::new(Raft::properties()), 1..=1, settings).threads(1).check()
}

#[test]
fn a_duplicated_read_request_releases_a_stale_read() {
    run(false).unwrap();
    let failure = run(true).unwrap_err().to_string();
    assert!(failure.contains("property linearizable was violated") && failure.contains("#4"), "{failure}");
    println!("{failure}");
}
