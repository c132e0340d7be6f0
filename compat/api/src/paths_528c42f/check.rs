//! Additions to the public API of `rumormill_check` in release 528c42f.

mod history {
    use rumormill_check::history::SessionHistory;
}

mod jepsen {
    use rumormill_check::jepsen::{
        Analysis, BadInput, Checker, Consistency, Datum, EventCounts, History, Linearization, Model, Operation, Order,
    };

    use rumormill_core::{Protocol, Rng, property::Property, trace::Event};
    use serde::Serialize;
    use std::{fmt::Debug, fmt::Display, str::FromStr};

    fn items() {
        fields! {
            Checker {
                initial: Datum, has_linearizable_keys: bool, has_sequential_keys: bool, has_wfr_keys: bool,
                limit_scale: usize,
            }
            EventCounts { read: usize, used: usize, ignored: usize, other_lines: usize } Operation { id: u64 }
            Linearization { initial: String, order: Vec<(usize, String)>, stuck: usize, concurrent: Vec<usize> }
        }
        methods! {
            Checker { linearize(&Checker, &History, usize) -> Option<Linearization> }
            Datum { parse(&str) -> Result<Datum, String> }
            History {
                event_counts(&History) -> EventCounts; read_in_order(&[u8], Option<Order>) -> Result<History, BadInput>;
                memory_needed(&[u8]) -> u64;
                observe(&mut History, &Event, fn(&Operation) -> bool) -> Result<(), String>;
            }
            Model { draw(Model, &mut Rng, u64) -> String }
            Analysis { verdict(&Analysis, &History, bool) -> Result<(), String> }
        }
        aliases! { <Checker as FromStr>::Err = String; }
        implements! {
            Checker: FromStr; EventCounts: Copy + Debug + Default + Eq + Send + Serialize + Sync;
            Linearization: Clone + Debug + Eq + Send + Sync; Order: Copy + Debug + Eq + Send + Sync;
            Consistency: Display;
        }
        constants! {
            History::MEMORY_PER_BYTE_MAX: u64; Order::NAMED: &[(&str, Order)]; Model::NAMED: &[(&str, Model)];
        }
        variants! { Order { File, Index, Time } Model { Register, MultiRegister } }
    }

    fn generic_1<P: Protocol>() {
        methods! { Checker { property<P>(&Checker) -> Property<P> } }
    }
}

mod workload {
    use rumormill_check::workload::recovers;

    use rumormill_core::{Protocol, property::Property};
    use std::time::Duration;

    fn generic_1<P: Protocol>() {
        functions! { recovers<P>(Duration) -> Property<P>; }
    }
}
