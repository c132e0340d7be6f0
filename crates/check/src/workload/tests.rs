//! Tests that each workload accepts an unreplicated store, and rejects one that loses its state.

use rumormill_core::plan::{Fault, Peers};
use rumormill_core::trace::{self, COMPLETED, Event, EventId};
use rumormill_core::{Never, PeerId};

use super::*;
use crate::TraceChecker;
use crate::history::session::read_your_writes;

struct Nothing;

impl Protocol for Nothing {
    type Config = ();
    type Message = Never;
    type Timer = Never;
    type Request = Never;
    type Indication = Never;

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Never) {}
}

/// A custom workload: each call returns the next ticket number.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Tickets(u32);

impl Workload for Tickets {
    type Operation = ();
    type Reply = u32;

    fn draw(_: &mut Rng, _: u64) {}

    fn apply(&mut self, (): &()) -> u32 {
        self.0 += 1;
        self.0
    }
}

/// Makes thirty calls to one peer and returns the violations. Starting at call `forgets_from`, the peer loses its state
/// before every call. Every seventh reply is lost.
fn violations<W: Workload>(property: Property<Nothing>, forgets_from: u64) -> Vec<String> {
    let (mut checker, mut state, mut rng) = (TraceChecker::new(&[property]), W::default(), Rng::new(1));
    for id in 1..=30 {
        let event = |kind, time| Event::new(EventId(time), Instant::from_nanos(time), PeerId(1), kind);
        let text = Call::<W>::draw(&mut rng, id).unwrap();
        state = if id >= forgets_from { W::default() } else { state };
        let reply = serde_json::to_string(&state.apply(&Call::<W>::parse(&text).unwrap().operation)).unwrap();
        let text = Fault::Request { peers: Peers::Numbers(vec![1]), text }.to_string();
        checker.read(&Event { text, ..event(trace::Kind::Fault, 2 * id) });
        if id % 7 != 0 {
            checker.read(&Event {
                name: COMPLETED.into(),
                value: id,
                text: reply,
                ..event(trace::Kind::Note, 2 * id + 1)
            });
        }
    }
    checker.end();
    checker.violations().iter().map(|violation| violation.text.clone()).collect()
}

fn only_forgetting_violates<W: Workload>(property: fn() -> Property<Nothing>) {
    assert_eq!(violations::<W>(property(), u64::MAX), [""; 0]);
    let found = violations::<W>(property(), 15);
    assert!(found.len() == 1 && found[0].contains("(operations "), "{found:?}");
}

#[test]
fn losing_state_violates_linearizability() {
    only_forgetting_violates::<Register>(linearizable::<_, Register>);
    only_forgetting_violates::<KeyValue>(linearizable::<_, KeyValue>);
    only_forgetting_violates::<Set>(linearizable::<_, Set>);
    only_forgetting_violates::<Counter>(linearizable::<_, Counter>);
    only_forgetting_violates::<Tickets>(linearizable::<_, Tickets>);
}

#[test]
fn session_checkers_run_on_recorded_workloads() {
    only_forgetting_violates::<KeyValue>(|| checked_by::<_, KeyValue>("ryw", read_your_writes));
    let unknown = violations::<Tickets>(checked_by::<_, Tickets>("ryw", read_your_writes), u64::MAX);
    assert!(unknown[0].ends_with("implement Workload::kind"), "{unknown:?}");
}

/// Makes these calls sequentially and returns the first violation's text. Each call is `ID OPERATION REPLY`.
fn violation(property: Property<Nothing>, calls: &[&str]) -> String {
    let mut checker = TraceChecker::new(&[property]);
    for call in calls {
        let (call, reply) = call.rsplit_once(' ').unwrap();
        let value: u64 = call.split_once(' ').unwrap().0.parse().unwrap();
        let event = |kind, time| Event::new(EventId(time), Instant::from_nanos(time), PeerId(1), kind);
        let text = Fault::Request { peers: Peers::Numbers(vec![1]), text: format!("#{call}") }.to_string();
        checker.read(&Event { text, ..event(trace::Kind::Fault, 2 * value) });
        let completion = event(trace::Kind::Note, 2 * value + 1);
        checker.read(&Event { name: COMPLETED.into(), value, text: reply.into(), ..completion });
    }
    checker.end();
    checker.violations()[0].text.clone()
}

#[test]
fn witness_uses_call_ids_and_ignores_unrelated_calls() {
    fn jepsen(model: &str) -> Property<Nothing> {
        model.parse::<crate::jepsen::Checker>().unwrap().property()
    }
    let check = |property: fn() -> Property<Nothing>, calls: [&str; 3], expected: &str| {
        let text = violation(property(), &calls);
        assert!(text.contains(expected), "{text}");
        assert_eq!(text, violation(property(), &calls[1..]));
    };
    let register = [r#"3 "read" null"#, r#"7 {"write":1} null"#, r#"9 "read" null"#];
    check(linearizable::<_, Register>, register, "#7 wrote x = 1 (returned 0.000 s) before #9 found x absent");
    check(|| checked_by::<_, Register>("ryw", read_your_writes), register, "session A found x absent");
    let transactions = [
        r#"3 {"f":"txn","value":[["w",2,1]]} {"type":"ok"}"#,
        r#"7 {"f":"txn","value":[["w",1,1]]} {"type":"ok"}"#,
        r#"9 {"f":"txn","value":[["r",1,null]]} {"type":"ok","value":[["r",1,null]]}"#,
    ];
    check(|| jepsen("rw-register"), transactions, "#9 read key 1 without the write of #7");
    let set = [
        r#"3 {"f":"add","value":2} {"type":"ok"}"#,
        r#"7 {"f":"add","value":1} {"type":"ok"}"#,
        r#"9 {"f":"read"} {"type":"ok","value":[]}"#,
    ];
    check(|| jepsen("set"), set, "lacks 1: #7 add 1, #9 read");
}
