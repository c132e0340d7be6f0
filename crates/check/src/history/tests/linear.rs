//! Linearizability: example histories, and differential tests against Stateright on small random histories.

use proptest::prelude::*;
use proptest::sample::Index;
use rumormill_core::Instant;
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialConsistencyTester, SequentialSpec};

use super::random::reads_and_writes;
use crate::history::linear::{immediate_linearizability, linearizability};
use crate::history::{Builder, Kind, Operation, Order, SessionHistory, Value, Verdict, causal};

fn check(write: impl FnOnce(&mut Builder)) -> Verdict {
    let mut build = SessionHistory::build();
    write(&mut build);
    linearizability(&build.history())
}

#[test]
fn linearizable_read_must_reflect_completed_writes() {
    assert!(check(|build| _ = build.session(1).write("x", 1).read("x", 1)).holds());
    let stale = check(|build| {
        build.session(1).write("x", 1);
        build.session(2).write("x", 2);
        build.session(3).read("x", 1);
    });
    let expected = "NotLinearizable: the value 1 precedes the value 2, because operation 1.0 wrote x = 1 (returned \
         1.000 s) before operation 2.0 wrote x = 2 (invoked 2.000 s); but the value 2 precedes the value 1, because \
         operation 2.0 wrote x = 2 (returned 3.000 s) before operation 3.0 read x = 1 (invoked 4.000 s) (operations \
         1.0, 2.0, 3.0)";
    assert_eq!(stale.witness().unwrap().to_string(), expected);
    let thin = check(|build| _ = build.session(1).read("x", 1));
    assert!(thin.witness().unwrap().text.ends_with("but no write of that value had been invoked by then"), "{thin}");
    // A value that is written twice forces the general search.
    let searched = check(|build| {
        build.session(1).write("x", 1).write("x", 1);
        build.session(2).write("x", 2);
        build.session(3).read("x", 1);
    });
    let expected = "operation 3.0 read x = 1 (invoked 6.000 s, returned 7.000 s), but no linearization of the \
         operations invoked by then explains it; the other operations have a linearization that ends with: \
         operation 1.0 wrote x = 1 (invoked 0.000 s, returned 1.000 s); operation 1.1 wrote x = 1 (invoked 2.000 s, \
         returned 3.000 s); operation 2.0 wrote x = 2 (invoked 4.000 s, returned 5.000 s)";
    assert_eq!(searched.witness().unwrap().text, expected);
}

#[test]
fn concurrent_operations_may_linearize_in_any_order() {
    let overlaps = |first: i32, second: i32| {
        check(|build| {
            build.session(1).write("x", 1).during(0, 9);
            build.session(2).write("x", 2).during(1, 8);
            build.session(3).read("x", first).during(10, 11).read("x", second).during(12, 13);
        })
    };
    assert!(overlaps(1, 1).holds() && overlaps(2, 2).holds());
    assert!(overlaps(1, 2).is_violated() && overlaps(2, 1).is_violated());
    // Once a read has observed a write, all later reads must observe it (Herlihy and Wing).
    let seen = |second: Option<i32>| {
        check(|build| {
            build.session(1).write("x", 1).during(0, 9);
            build.session(2).read("x", 1).during(1, 2);
            match second {
                Some(value) => build.session(3).read("x", value).during(3, 4),
                None => build.session(3).absent("x").during(3, 4),
            };
        })
    };
    assert!(seen(Some(1)).holds());
    assert!(seen(None).is_violated());
}

#[test]
fn session_order_breaks_timestamp_ties() {
    let touching = |session: u64| {
        check(|build| {
            build.session(1).write("x", 1).during(0, 1);
            build.session(session).absent("x").during(1, 2);
        })
    };
    assert!(touching(2).holds());
    assert!(touching(1).is_violated());
}

#[test]
fn a_pending_operation_takes_effect_at_most_once() {
    let unanswered = |totals: &[i64]| {
        check(|build| {
            build.session(1).add("n", 1).unanswered(0);
            for (place, &total) in (0..).zip(totals) {
                build.session(2).total("n", total).during(1 + 2 * place, 2 + 2 * place);
            }
        })
    };
    assert!(unanswered(&[0, 0]).holds() && unanswered(&[0, 1]).holds() && unanswered(&[1, 1]).holds());
    assert!(unanswered(&[1, 0]).is_violated(), "the addition cannot be undone");
    assert!(unanswered(&[1, 2]).is_violated(), "the addition cannot apply twice");
}

#[test]
fn linearizability_checker_supports_counters_sets_and_deletes() {
    assert!(check(|build| _ = build.session(1).add("n", 2).add("n", -5).total("n", -3)).holds());
    assert!(check(|build| _ = build.session(1).add("n", 2).total("n", 3)).is_violated());
    assert!(check(|build| _ = build.session(1).insert("s", "b").insert("s", "a").members("s", &["b", "a"])).holds());
    assert!(check(|build| _ = build.session(1).insert("s", "a").members("s", &[])).is_violated());
    assert!(check(|build| _ = build.session(1).write("x", 1).delete("x").absent("x").write("x", 1)).holds());
    assert!(check(|build| _ = build.session(1).write("x", 1).delete("x").read("x", 1)).is_violated());
}

#[test]
fn immediate_linearizability_checks_only_immediate_operations() {
    let mut build = SessionHistory::build();
    build.session(1).write("x", 1).order(Order::Immediate).write("y", 1);
    build.session(2).absent("y").absent("x");
    assert!(linearizability(&build.history()).is_violated());
    assert_eq!(immediate_linearizability(&build.history()), Verdict::Holds { checked: 1 });
    build.session(3).absent("x").order(Order::Immediate);
    assert!(immediate_linearizability(&build.history()).is_violated());
}

#[test]
fn exceeding_search_limit_yields_undecided_verdict() {
    // Many concurrent additions of distinct amounts, and a read of a value that no subset of them adds up to.
    let verdict = check(|build| {
        for session in 0..40 {
            build.session(session).add("n", 1 << session).during(0, 9);
        }
        build.session(99).total("n", -1).during(1, 10);
    });
    assert!(matches!(&verdict, Verdict::Undecided { why } if why.contains("41 operations of n")), "{verdict}");
}

/// The sequential specification for Stateright's testers: three registers and a counter.
#[derive(Clone, Debug, Default)]
struct Automaton {
    registers: [Option<u8>; 3],
    counter: i64,
}

#[derive(Clone, Debug, PartialEq)]
enum Request {
    Write(usize, Option<u8>),
    Read(usize),
    Add(i64),
    Total,
}

#[derive(Clone, Debug, PartialEq)]
enum Response {
    Done,
    Value(Option<u8>),
    Total(i64),
}

impl SequentialSpec for Automaton {
    type Op = Request;
    type Ret = Response;

    fn invoke(&mut self, request: &Request) -> Response {
        match *request {
            Request::Write(key, value) => self.registers[key] = value,
            Request::Read(key) => return Response::Value(self.registers[key]),
            Request::Add(by) => self.counter += by,
            Request::Total => return Response::Total(self.counter),
        }
        Response::Done
    }
}

fn request() -> impl Strategy<Value = Request> {
    prop_oneof![
        (0..2_usize, prop::option::of(0..3_u8)).prop_map(|(key, value)| Request::Write(key, value)),
        (0..2_usize).prop_map(Request::Read),
        (1..3_i64).prop_map(Request::Add),
        Just(Request::Total),
    ]
}

fn kind(request: &Request, response: &Response) -> Kind {
    let text = |value: Option<u8>| value.map(|value| Value::from(u64::from(value)));
    let name = |key: usize| ["x", "y"][key].to_string();
    match (request, response) {
        (Request::Write(key, value), _) => Kind::Write { key: name(*key), value: text(*value) },
        (Request::Read(key), Response::Value(value)) => Kind::Read { key: name(*key), value: text(*value), from: None },
        (Request::Read(key), _) => Kind::Read { key: name(*key), value: None, from: None },
        (Request::Add(by), _) => Kind::Add { key: "n".into(), by: *by },
        (Request::Total, Response::Total(total)) => Kind::Total { key: "n".into(), total: *total },
        (Request::Total, _) => Kind::Total { key: "n".into(), total: 0 },
    }
}

/// One step of a session: the session, its request, whether the request takes effect on invocation, and a random index
/// that may select a stale state to respond from.
type Move = (u64, Request, bool, Index);

fn moves() -> impl Strategy<Value = Vec<Move>> {
    prop::collection::vec((0..4_u64, request(), any::<bool>(), any::<Index>()), 1..18)
}

/// Runs `moves`, and returns Stateright's verdict and the equivalent history for our checker.
fn both(moves: &[Move]) -> (bool, SessionHistory) {
    let mut other = LinearizabilityTester::new(Automaton::default());
    let (mut states, mut history) = (vec![Automaton::default()], SessionHistory::default());
    let mut open: [Option<(Request, Option<Response>, usize)>; 4] = Default::default();
    for (time, (session, invocation, early, age)) in (0_u64..).zip(moves) {
        let now = Instant::from_nanos(time * 1_000_000_000);
        let mut perform = |request: &Request| {
            let mut state = states.last().unwrap().clone();
            let response = state.invoke(request);
            states.push(state);
            response
        };
        match open[*session as usize].take() {
            None => {
                other.on_invoke(*session, invocation.clone()).unwrap();
                let response = early.then(|| perform(invocation));
                let number = history.operations.len();
                let kind = kind(invocation, &Response::Done);
                history.operations.push(Operation::new(*session, number as u64, kind, now));
                open[*session as usize] = Some((invocation.clone(), response, number));
            }
            Some((request, response, number)) => {
                let response = response.unwrap_or_else(|| perform(&request));
                // Occasionally respond from a stale state.
                let response = match (age.index(8), response) {
                    (0, Response::Value(_) | Response::Total(_)) => age.get(&states).clone().invoke(&request),
                    (_, response) => response,
                };
                other.on_return(*session, response.clone()).unwrap();
                history.operations[number].kind = kind(&request, &response);
                history.operations[number].returned = Some(now);
            }
        }
    }
    (other.is_consistent(), history)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rumormill_test_kit::scaled(400, 6_000)))]

    #[test]
    fn linearizability_verdicts_agree_with_stateright(moves in moves()) {
        let (linearizable, history) = both(&moves);
        let verdict = linearizability(&history);
        prop_assert_eq!(verdict.holds(), linearizable, "{} {:?}", verdict, history);
        prop_assert_eq!(verdict.is_violated(), !linearizable);
    }

    /// Sequential consistency implies causal convergence and causal memory.
    #[test]
    fn causal_checkers_accept_sequentially_consistent_histories(history in reads_and_writes()) {
        // Stateright tries all orders, so keep the history short.
        let mut history = history;
        history.operations.truncate(9);
        let mut other = SequentialConsistencyTester::new(Automaton::default());
        for operation in &history.operations {
            let key = ["x", "y", "z"].iter().position(|name| *name == operation.key()).unwrap();
            let value = |value: &Option<Value>| value.as_ref().map(|value| value.0.parse::<u8>().unwrap());
            let (request, response) = match &operation.kind {
                Kind::Write { value: written, .. } => (Request::Write(key, value(written)), Response::Done),
                Kind::Read { value: read, .. } => (Request::Read(key), Response::Value(value(read))),
                kind => panic!("{kind:?} is not among them"),
            };
            other.on_invret(operation.id.session, request, response).unwrap();
        }
        if other.is_consistent() {
            prop_assert!(causal::convergence(&history).holds() && causal::memory(&history).holds());
        }
    }
}
