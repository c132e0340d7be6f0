//! Causal consistency: litmus histories, each bad pattern in isolation, and differential tests.

use proptest::prelude::*;

use super::naive::Naive;
use super::random::{reads_and_writes, with_versions};
use crate::history::{Builder, SessionHistory, Verdict, causal};

fn history(write: impl FnOnce(&mut Builder)) -> SessionHistory {
    let mut build = SessionHistory::build();
    write(&mut build);
    build.history()
}

/// Returns the bad patterns that the consistency, convergence and memory checkers find; `""` for none.
fn found(history: &SessionHistory) -> [&'static str; 3] {
    [causal::consistency(history), causal::convergence(history), causal::memory(history)].map(|verdict| match verdict {
        Verdict::Holds { .. } => "",
        Verdict::Violated(witness) => witness.pattern,
        Verdict::Undecided { why } => panic!("{why}"),
    })
}

fn text(verdict: &Verdict) -> &str {
    verdict.witness().map_or("", |witness| &witness.text)
}

/// Figure 3 of Bouajjani et al., "On Verifying Causal Consistency" (POPL 2017).
#[test]
fn litmus_histories_match_published_verdicts() {
    let a = history(|build| {
        build.session(1).write("x", 1).read("x", 2);
        build.session(2).write("x", 2).read("x", 1);
    });
    assert_eq!(found(&a), ["", "CyclicCF", ""], "causal memory, but not convergent");
    let b = history(|build| {
        build.session(1).write("z", 1).write("x", 1).write("y", 1);
        build.session(2).write("x", 2).absent("z").read("y", 1).read("x", 2);
    });
    assert_eq!(found(&b), ["", "", "WriteHBInitRead"], "convergent, but not causal memory");
    let c = history(|build| {
        build.session(1).write("x", 1);
        build.session(2).write("x", 2).read("x", 1).read("x", 2);
    });
    assert_eq!(found(&c), ["", "CyclicCF", "CyclicHB"], "only causally consistent");
    let d = history(|build| {
        build.session(1).write("x", 1).absent("y").write("y", 1).read("x", 1);
        build.session(2).write("x", 2).absent("y").write("y", 2).read("x", 2);
    });
    assert_eq!(found(&d), ["", "", ""], "all three hold, but not sequential consistency");
    let e = history(|build| {
        build.session(1).write("x", 1).write("y", 1);
        build.session(2).read("y", 1).write("x", 2);
        build.session(3).read("x", 2).read("x", 1);
    });
    assert_eq!(found(&e), ["WriteCORead"; 3], "not even causally consistent");
}

#[test]
fn bad_patterns_are_explained_in_the_witness() {
    let out_of_thin_air = history(|build| _ = build.session(1).write("x", 1).read("x", 9));
    assert_eq!(found(&out_of_thin_air), ["ThinAirRead"; 3]);
    let expected = "session 1 read x = 9, but no operation wrote that value to x";
    assert_eq!(text(&causal::consistency(&out_of_thin_air)), expected);

    let forgotten = history(|build| {
        build.session(1).write("x", 1).write("y", 2);
        build.session(2).read("y", 2).absent("x");
    });
    assert_eq!(found(&forgotten), ["WriteCOInitRead"; 3]);
    let expected = "session 1 wrote x = 1 and then wrote y = 2; session 2 read y = 2 and then found x absent. The \
         key cannot be absent: a write to it causally precedes the read";
    assert_eq!(text(&causal::consistency(&forgotten)), expected);

    let overwritten = history(|build| {
        build.session(1).write("x", 5).write("x", 7);
        build.session(3).read("x", 7).read("x", 5);
    });
    assert_eq!(found(&overwritten), ["WriteCORead"; 3]);
    let expected = "session 1 wrote x = 7; session 3 read x = 7 and then read x = 5. That value of x had been \
         overwritten: session 1 wrote x = 5 and then wrote x = 7";
    assert_eq!(text(&causal::consistency(&overwritten)), expected);

    let oracle = history(|build| {
        build.session(1).read("x", 1).write("y", 1);
        build.session(2).read("y", 1).write("x", 1);
    });
    assert_eq!(found(&oracle), ["CyclicCO"; 3]);
    let witness = causal::consistency(&oracle).witness().unwrap().clone();
    assert_eq!(witness.operations.len(), 4, "{witness}");
    assert!(witness.text.contains("session 2 read y = 1 and then wrote x = 1"), "{witness}");

    let disagreement = history(|build| {
        build.session(1).write("x", 1);
        build.session(2).write("x", 2);
        build.session(3).read("x", 1).read("x", 2);
        build.session(4).read("x", 2).read("x", 1);
    });
    assert_eq!(found(&disagreement), ["", "CyclicCF", ""]);
    let witness = causal::convergence(&disagreement).witness().unwrap().clone();
    assert!(
        witness.text.contains("session 1 wrote x = 1 before session 2 wrote x = 2, because session 3 "),
        "{witness}"
    );
    assert!(
        witness.text.contains("session 2 wrote x = 2 before session 1 wrote x = 1, because session 4 "),
        "{witness}"
    );
}

#[test]
fn reading_a_later_write_of_the_same_session_is_a_causal_cycle() {
    let future = history(|build| _ = build.session(1).read("x", 1).write("x", 1));
    assert_eq!(found(&future), ["CyclicCO"; 3]);
}

#[test]
fn passing_a_session_token_creates_a_causal_dependency() {
    let handed = |covers: u64| {
        history(|build| {
            build.session(1).write("x", 1).write("x", 2);
            build.session(2).read("x", 1).after(1, covers);
        })
    };
    assert_eq!(found(&handed(0)), [""; 3]);
    assert_eq!(found(&handed(1)), ["WriteCORead"; 3]);
    let expected = "session 1 wrote x = 2; with that session's token, session 2 read x = 1. That value of x had \
         been overwritten: session 1 wrote x = 1 and then wrote x = 2";
    assert_eq!(text(&causal::consistency(&handed(1))), expected);
    let verdict = causal::consistency(&handed(7));
    assert!(matches!(&verdict, Verdict::Undecided { why } if why.starts_with("2.0 depends on 1.7")), "{verdict}");
}

#[test]
fn pending_write_joins_causal_order_only_when_read() {
    let unread = history(|build| {
        build.session(1).write("x", 1).write("x", 2).lost().read("x", 1);
    });
    assert_eq!(found(&unread), [""; 3]);
    // The unacknowledged write may take effect late, so its session's next write does not depend on it.
    let late = history(|build| {
        build.session(1).write("x", 1).write("x", 2).lost().write("y", 3);
        build.session(2).read("y", 3).read("x", 1).read("x", 2);
    });
    assert_eq!(found(&late), [""; 3]);
    // The pending write still depends on its session's earlier operations.
    let early = history(|build| {
        build.session(1).write("x", 1).write("y", 2).lost();
        build.session(2).read("y", 2).absent("x");
    });
    assert_eq!(found(&early), ["WriteCOInitRead"; 3]);
}

#[test]
fn the_source_of_an_ambiguous_read_is_inferred() {
    // The read of the absent key can only have observed the delete.
    let deleted = history(|build| _ = build.session(1).write("x", 1).delete("x").absent("x"));
    assert_eq!(found(&deleted), [""; 3]);
    // Neither the delete nor the initial state is a possible source, because both were overwritten.
    let undeleted = history(|build| _ = build.session(1).delete("x").write("x", 1).absent("x"));
    assert_eq!(found(&undeleted), ["WriteCOInitRead"; 3]);
    let same_value = history(|build| {
        build.session(1).write("x", 1).write("x", 2);
        build.session(2).write("x", 1);
        build.session(3).read("x", 2).read("x", 1);
    });
    assert_eq!(found(&same_value), [""; 3], "session 2 wrote it, too");
    let attributed = history(|build| {
        build.session(1).write("x", 1).write("x", 2);
        build.session(2).write("x", 1);
        build.session(3).read("x", 2).read("x", 1).from(1, 0);
    });
    assert_eq!(found(&attributed), ["WriteCORead"; 3], "the store attributes the write to session 1");
}

#[test]
fn a_malformed_history_is_undecided_with_a_reason() {
    let mut twice = history(|build| _ = build.session(1).write("x", 1));
    twice.operations.extend(twice.operations.clone());
    let verdict = causal::consistency(&twice);
    assert!(matches!(&verdict, Verdict::Undecided { why } if why.contains("have the id 1.0")), "{verdict}");
    let wrong = history(|build| {
        build.session(1).write("x", 1);
        build.session(2).read("x", 2).from(1, 0);
    });
    let verdict = causal::consistency(&wrong);
    assert!(matches!(&verdict, Verdict::Undecided { why } if why.contains("as its source")), "{verdict}");
}

#[test]
fn a_verdict_converts_to_a_property_result() {
    use rumormill_core::property::CheckResult as _;
    let fine = history(|build| _ = build.session(1).write("x", 1));
    assert_eq!(causal::consistency(&fine).verdict(), Ok(()));
    let wrong = history(|build| _ = build.session(1).read("x", 1));
    let expected = "ThinAirRead: session 1 read x = 1, but no operation wrote that value to x (operations 1.0)";
    assert_eq!(causal::consistency(&wrong).verdict(), Err(expected.into()));
}

#[test]
fn a_history_round_trips_through_json() {
    let written = history(|build| {
        build.session(1).write("x", 1).version(7).label(&[1, 0]).delete("x").lost();
        build.session(2).add("n", -3).insert("s", "a").members("s", &["a"]).read("x", 1).from(1, 0);
        build.replica(1, &[(1, 0)], "abc").received(&[(1, 0), (2, 0)], &[(2, 1)]).quiet();
    });
    let text = serde_json::to_string(&written).unwrap();
    assert_eq!(serde_json::from_str::<SessionHistory>(&text).unwrap(), written, "{text}");
}

/// Ensures that the differential tests exercise every ordering violation.
#[test]
fn history_generator_covers_every_ordering_violation() {
    use proptest::strategy::ValueTree;
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let mut patterns = std::collections::BTreeMap::<&str, usize>::new();
    for _ in 0..4_000 {
        let history = reads_and_writes().new_tree(&mut runner).unwrap().current();
        let [consistency, convergence, memory] = found(&history);
        *patterns.entry(consistency).or_default() += 1;
        if consistency.is_empty() {
            *patterns.entry(convergence).or_default() += 1;
            *patterns.entry(memory).or_default() += 1;
        }
    }
    let kinds = ["", "CyclicCO", "WriteCOInitRead", "WriteCORead", "CyclicCF", "CyclicHB", "WriteHBInitRead"];
    for kind in kinds {
        assert!(patterns.get(kind).is_some_and(|&count| count >= 3), "{kind}: {patterns:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rumormill_test_kit::scaled(400, 4_000)))]

    #[test]
    fn verdicts_on_small_histories_match_the_definitions(history in reads_and_writes()) {
        let naive = Naive::new(&history);
        let verdicts = [causal::consistency(&history), causal::convergence(&history), causal::memory(&history)];
        let holds = verdicts.clone().map(|verdict| verdict.holds());
        prop_assert_eq!(holds, [naive.consistency(), naive.convergence(), naive.memory()], "{:?}", verdicts);
        for verdict in verdicts {
            prop_assert!(verdict.holds() || verdict.witness().is_some_and(|witness| !witness.operations.is_empty()));
        }
    }

    /// Histories with at most six writes are also checked by brute force over all write orders.
    #[test]
    fn convergence_checker_matches_the_definition_on_versioned_writes(history in with_versions()) {
        let (naive, verdict) = (Naive::new(&history), causal::convergence(&history));
        prop_assert_eq!(verdict.holds(), naive.convergence(), "{}", verdict);
        if history.operations.iter().filter(|operation| operation.is_update()).count() <= 6 {
            prop_assert_eq!(verdict.holds(), naive.has_winners(), "{}", verdict);
        }
    }
}
