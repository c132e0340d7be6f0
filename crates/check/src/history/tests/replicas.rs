//! Tests that violate one guarantee at a time: total order, exactly-once, durability and convergence.

use crate::history::{Builder, Order, Promise, SessionHistory, Verdict};

fn check(promise: Promise, write: impl FnOnce(&mut Builder)) -> Verdict {
    let mut build = SessionHistory::build();
    write(&mut build);
    promise.check(&build.history())
}

/// Returns the verdict as text, starting with its pattern; `""` if the guarantee holds.
fn verdict_text(promise: Promise, write: impl FnOnce(&mut Builder)) -> String {
    match check(promise, write) {
        Verdict::Holds { .. } => String::new(),
        Verdict::Violated(witness) => format!("{}: {}", witness.pattern, witness.text),
        Verdict::Undecided { why } => format!("undecided: {why}"),
    }
}

/// Adds three concurrent forced updates and a causal one.
fn forced(build: &mut Builder) {
    for session in 1..=3 {
        build.session(session).write("x", session).order(Order::Forced);
    }
    build.session(4).write("y", 1);
}

#[test]
fn forced_updates_have_the_same_order_at_every_replica() {
    let order = |one: &[(u64, u64)], two: &[(u64, u64)]| {
        verdict_text(Promise::OneOrder, |build| {
            forced(build);
            build.replica(1, one, "").replica(2, two, "");
        })
    };
    assert_eq!(order(&[(1, 0), (4, 0), (2, 0), (3, 0)], &[(1, 0), (2, 0), (4, 0)]), "");
    let expected = "ForcedOrder: after a common prefix of 1 forced updates, replica 2 executed \"session 3 wrote x \
         = 3\" (3.0), but replica 1 executed \"session 2 wrote x = 2\" (2.0)";
    assert_eq!(order(&[(1, 0), (2, 0), (3, 0)], &[(1, 0), (3, 0), (2, 0)]), expected);
    assert!(order(&[(1, 0), (2, 0)], &[(2, 0)]).starts_with("ForcedOrder"), "replica 2 skipped an update");
    assert!(order(&[(1, 0), (1, 0)], &[]).contains("twice in the forced order"));
}

#[test]
fn total_order_of_forced_updates_is_checked_across_state_transfers() {
    let order = |received: &[(u64, u64)], executed: &[(u64, u64)]| {
        verdict_text(Promise::OneOrder, |build| {
            forced(build);
            // Replica 1 is checked first, but only replica 2 reveals the order of the updates in its state transfer.
            build.replica(1, &[], "").received(received, executed);
            build.replica(2, &[(1, 0), (2, 0), (3, 0)], "");
        })
    };
    assert_eq!(order(&[(2, 0), (1, 0), (4, 0)], &[(3, 0)]), "");
    assert!(
        order(&[(2, 0)], &[(3, 0)]).contains("installed a snapshot with \"session 2 wrote x = 2\" (2.0) but without")
    );
    assert!(order(&[(1, 0)], &[(3, 0)]).starts_with("ForcedOrder: after a common prefix of 1"));
    let unknown = verdict_text(Promise::OneOrder, |build| {
        forced(build);
        build.replica(1, &[], "").received(&[(1, 0), (2, 0)], &[]);
    });
    assert!(unknown.starts_with("undecided: replica 1 installed a snapshot"), "{unknown}");
    assert!(verdict_text(Promise::OneOrder, forced).starts_with("undecided: no replica"));
}

#[test]
fn total_order_of_forced_updates_must_respect_causality() {
    let order = |executed: &[(u64, u64)]| {
        verdict_text(Promise::OneOrder, |build| {
            build.session(1).write("x", 1).order(Order::Forced);
            build.session(2).read("x", 1).add("n", 1).order(Order::Immediate).lost();
            build.replica(1, executed, "");
        })
    };
    assert_eq!(order(&[(1, 0), (2, 1)]), "");
    let expected = "ForcedAgainstCausal: the forced order has \"session 2 added 1 to n (outcome unknown)\" (2.1) \
         before \"session 1 wrote x = 1\" (1.0), on which it depends";
    assert_eq!(order(&[(2, 1), (1, 0)]), expected);
    assert!(order(&[(2, 1)]).starts_with("ForcedAgainstCausal"), "the dependency is missing");
}

#[test]
fn forced_updates_must_execute_in_version_order() {
    let order = |versions: [u64; 3]| {
        verdict_text(Promise::OneOrder, |build| {
            for (session, version) in (1..).zip(versions) {
                build.session(session).insert("s", "a").order(Order::Forced).version(version);
            }
            build.replica(1, &[(1, 0), (2, 0), (3, 0)], "").replica(2, &[(1, 0), (2, 0), (3, 0)], "");
        })
    };
    assert_eq!(order([1, 2, 3]), "");
    let expected = "ForcedOrder: \"session 3 put a into s\" (3.0) follows \"session 2 put a into s\" (2.0) in the \
         forced order, but has the lower version";
    assert_eq!(order([1, 5, 3]), expected);
}

#[test]
fn a_final_read_must_return_the_newest_write() {
    let ends = |value: i32, version: u64| {
        verdict_text(Promise::ExactlyOnce, |build| {
            build.session(1).write("x", 1).version(version).write("x", 3).version(9).lost();
            build.session(2).write("x", 2).version(5);
            build.quiet().session(3).read("x", value);
        })
    };
    assert_eq!([ends(2, 4), ends(1, 6), ends(3, 4)], [""; 3], "the third write's outcome is unknown");
    let expected = "Lost: session 3 read x = 1 after quiescence, although session 2 wrote x = 2, which is newer and \
         was acknowledged";
    assert_eq!(ends(1, 4), expected);
    let absent = verdict_text(Promise::ExactlyOnce, |build| {
        build.session(1).write("x", 1);
        build.quiet().session(3).absent("x");
    });
    assert!(absent.starts_with("Lost"), "{absent}");
}

#[test]
fn duplicate_or_spurious_execution_violates_exactly_once() {
    let once = |executed: &[(u64, u64)]| {
        verdict_text(Promise::ExactlyOnce, |build| {
            build.session(1).add("n", 1).add("n", 2).lost();
            build.replica(3, executed, "");
        })
    };
    assert_eq!(once(&[(1, 0), (1, 1)]), "");
    assert_eq!(once(&[(1, 0), (1, 0)]), "Twice: replica 3 executed \"session 1 added 1 to n\" (1.0) twice");
    assert_eq!(once(&[(8, 0)]), "NobodyAsked: replica 3 executed the call 8.0, an update that no client invoked");
    let received = |received: &[(u64, u64)]| {
        verdict_text(Promise::ExactlyOnce, |build| {
            build.session(1).add("n", 1);
            build.replica(3, &[(1, 0)], "").received(received, &[(1, 0)]);
        })
    };
    assert_eq!(received(&[]), "", "the transferred state lacks the call");
    assert!(received(&[(1, 0)]).starts_with("Twice"));
}

#[test]
fn out_of_bounds_counter_read_violates_exactly_once() {
    let total = |total: i64, quiet: bool| {
        verdict_text(Promise::ExactlyOnce, |build| {
            build.session(1).add("n", 4).add("n", 3).lost().add("n", -2);
            if quiet {
                build.quiet();
            }
            build.session(2).total("n", total);
        })
    };
    for fine in [2, 5] {
        assert_eq!(total(fine, true), "");
    }
    let expected = "WrongTotal: session 2 read n as 6 in total, but the invoked additions (1 with an unknown \
         outcome) sum to between 2 and 5";
    assert_eq!(total(6, true), expected);
    assert!(total(1, true).starts_with("WrongTotal"), "an acknowledged addition is lost");
    // Before quiescence, some additions may not have propagated.
    for fine in [-2, 0, 7] {
        assert_eq!(total(fine, false), "");
    }
    assert!(total(8, false).ends_with("sum to between -2 and 7"));
    let early = verdict_text(Promise::ExactlyOnce, |build| _ = build.session(1).total("n", 1).add("n", 1));
    assert!(early.ends_with("sum to exactly 0"), "{early}");
}

#[test]
fn lost_or_spurious_set_member_violates_exactly_once() {
    let members = |members: &[&str], quiet: bool| {
        verdict_text(Promise::ExactlyOnce, |build| {
            build.session(1).insert("s", "a").insert("s", "b").lost();
            if quiet {
                build.quiet();
            }
            build.session(2).members("s", members);
        })
    };
    assert_eq!(members(&["a"], true), "");
    assert_eq!(members(&["b", "a"], true), "");
    assert_eq!(members(&[], false), "");
    assert!(members(&["b"], true).starts_with("Lost: "));
    assert!(members(&["a", "c"], false).starts_with("ThinAirRead: "));
}

#[test]
fn acknowledged_updates_must_reach_every_live_replica() {
    let lost = |executed: &[(u64, u64)]| {
        verdict_text(Promise::NothingLost, |build| {
            build.session(1).write("x", 1).add("n", 1).lost();
            build.quiet();
            build.session(1).write("x", 2);
            build.replica(3, executed, "");
        })
    };
    assert_eq!(lost(&[(1, 0)]), "");
    assert_eq!(lost(&[(1, 1)]), "Lost: \"session 1 wrote x = 1\" was acknowledged, but replica 3 never executed it");
    let gone = verdict_text(Promise::NothingLost, |build| {
        build.session(1).write("x", 1);
        build.replica(3, &[(1, 0)], "").received(&[], &[]).quiet();
    });
    assert!(gone.starts_with("Lost"), "a state transfer dropped the write");
    let unknown = verdict_text(Promise::NothingLost, |build| _ = build.session(1).write("x", 1));
    assert!(unknown.starts_with("undecided: the start of quiescence is unknown"), "{unknown}");
}

#[test]
fn replicas_must_converge_to_the_same_state() {
    let ends = |one: &[(u64, u64)], two: &[(u64, u64)], digest: &str| {
        verdict_text(Promise::Convergence, |build| {
            build.session(1).write("x", 1);
            build.session(2).write("x", 2);
            build.replica(1, one, "a").replica(2, two, digest);
        })
    };
    assert_eq!(ends(&[(1, 0), (2, 0)], &[(2, 0), (1, 0)], "a"), "");
    let expected = "Divergence: replicas 1 and 2 ended in different states: replica 1 executed \"session 2 wrote x = 2\" \
                (2.0), replica 2 did not";
    assert_eq!(ends(&[(1, 0), (2, 0)], &[(1, 0)], "b"), expected);
    let expected = "Divergence: replicas 1 and 2 ended in different states: replica 1 executed \"session 1 wrote x = 1\" \
                (1.0) where replica 2 executed \"session 2 wrote x = 2\" (2.0)";
    assert_eq!(ends(&[(1, 0), (2, 0)], &[(2, 0), (1, 0)], "b"), expected);
    assert!(ends(&[(1, 0)], &[(1, 0)], "b").contains("the same and in the same order"));
}

#[test]
fn divergent_reads_after_quiescence_violate_convergence() {
    let reads = |second: i32| {
        verdict_text(Promise::Convergence, |build| {
            build.session(1).write("x", 1).write("x", 2);
            build.session(2).read("x", 1);
            build.quiet();
            build.session(2).read("x", 2);
            build.session(3).read("x", second).write("x", 3).read("x", 3);
        })
    };
    assert_eq!(reads(2), "");
    assert_eq!(reads(1), "Divergence: after quiescence, session 2 read x = 2, but session 3 read x = 1");
    let unknown = verdict_text(Promise::Convergence, |build| _ = build.session(1).write("x", 1).read("x", 1));
    assert!(unknown.starts_with("undecided: the history has neither"), "{unknown}");
}

#[test]
fn causal_delivery_is_transitive() {
    let delivery = |executed: &[(u64, u64)]| {
        verdict_text(Promise::CausalDelivery, |build| {
            build.session(1).write("x", 1);
            build.session(2).read("x", 1).write("y", 2);
            build.session(3).read("y", 2).add("n", 1);
            build.replica(7, executed, "");
        })
    };
    assert_eq!(delivery(&[(1, 0), (2, 1), (3, 1)]), "");
    assert!(delivery(&[(2, 1), (1, 0)]).starts_with("CausalDelivery"));
    let expected = "CausalDelivery: replica 7 executed \"session 3 added 1 to n\" (3.1) before it had executed \"session 1 wrote \
                x = 1\" (1.0), on which it depends";
    assert_eq!(delivery(&[(3, 1)]), expected);
    let handed = verdict_text(Promise::CausalDelivery, |build| {
        build.session(1).write("x", 1);
        build.session(2).write("y", 2).after(1, 0);
        build.replica(7, &[(2, 0), (1, 0)], "");
    });
    assert!(handed.starts_with("CausalDelivery"), "a token adds a dependency: {handed}");
    let unknown = verdict_text(Promise::CausalDelivery, |build| _ = build.session(1).write("x", 1));
    assert!(unknown.starts_with("undecided: no replica's executed calls"), "{unknown}");
}

#[test]
fn a_history_can_be_filtered_by_ordering_guarantee() {
    let mut build = SessionHistory::build();
    forced(&mut build);
    build.replica(1, &[(4, 0), (1, 0)], "").received(&[(4, 0), (1, 0)], &[(2, 0)]);
    let only = build.history().only(Order::Forced);
    assert_eq!((only.operations.len(), only.sessions()), (3, 3));
    assert_eq!(only.replicas[0].has().len(), 2);
    assert!(Promise::ExactlyOnce.check(&only).holds());
}

#[test]
fn each_guarantee_parses_from_its_name() {
    for promise in Promise::ALL {
        assert_eq!(promise.name().parse(), Ok(promise));
        assert!(promise.about().ends_with('.'));
        assert!(
            promise.check(&SessionHistory::default()).holds()
                || promise == Promise::NothingLost
                || promise == Promise::Convergence
        );
    }
    let error = "honesty".parse::<Promise>().unwrap_err().to_string();
    assert!(
        error.starts_with("unknown guarantee \"honesty\"; choose one of: read_your_writes, monotonic_reads"),
        "{error}"
    );
}
