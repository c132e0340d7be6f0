//! Additions to the public API of `rumormill_trace` in release 977f1a26.

mod root {
    use rumormill_trace::{Line, LineKind, Logs, Run};

    use rumormill_core::{Instant, explanation::Names, trace::Event, trace::EventId};
    use serde::Serialize;
    use std::{collections::BTreeMap, fmt::Debug};

    fn items() {
        fields! {
            Line { event: EventId, time: Instant, peer: u32, kind: LineKind, text: String }
            Logs { lines: Vec<Line>, names: Names, notes: Vec<String>, unready: BTreeMap<u32, String> }
        }
        implements! {
            Line: Clone + Debug + Eq + Send + Sync;
            LineKind: Copy + Debug + Eq + Send + Serialize + Sync;
            Logs: Clone + Debug + Default + Send + Sync;
        }
        variants! { LineKind { Output, Fault, Violation } }
        methods! {
            Logs {
                host_names(&Run) -> Names;
                of(&Run, Option<u32>) -> Logs;
                add(&mut Logs, &Event);
            }
        }
    }
}
