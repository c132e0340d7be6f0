//! Additions to the public API of `rumormill_check` in release 977f1a26.

mod root {
    use rumormill_check::TraceChecker;

    fn items() {
        methods! {
            TraceChecker {
                vacuous(&TraceChecker) -> &[&'static str];
                undecided(&TraceChecker) -> &[(&'static str, String)];
            }
        }
    }
}

mod jepsen {
    use rumormill_check::jepsen::{Checker, Model};

    use rumormill_core::Rng;

    fn items() {
        fields! { Checker { is_exactly_once: bool, prefix: Option<String> } }
        methods! {
            Checker {
                draw(&Checker, &mut Rng, u64) -> String;
                all_calls(&Checker, u64) -> Option<Vec<String>>;
            }
            Model { all_calls(Model, u64) -> Option<Vec<String>> }
        }
        variants! { Model { Queue } }
    }
}

mod workload {
    use rumormill_check::workload::{Call, RECOVERS, Workload};

    fn items() {
        constants! { RECOVERS: &str; }
    }

    fn generic_1<W: Workload>() {
        methods! { Call<W> { texts(u64, &[W::Operation]) -> Option<Vec<String>> } }
    }
}
