//! Additions to the public API of `rumormill_trace` in release 6e0076a.

mod root {
    use rumormill_trace::{
        Cone, EventPosition, Explanation, LinkLatency, Operation, Operations, RecordError, Recorder, Run, RunFile,
        Violation,
    };

    use rumormill_core::{Instant, trace::Event, trace::EventId};
    use std::{fmt::Debug, path::Path};

    fn items() {
        fields! {
            Operation {
                peer: u64, id: u64, text: String, key: Option<f32>, invoked: (EventId, Instant), root: EventId,
                completed: Option<(EventId, Instant)>, result: String, has_failed: bool,
            }
            Cone { origin: usize } Explanation { event: Option<EventId>, peers: Vec<u64>, html: String }
        }
        implements! {
            Operation: Clone + Debug + PartialEq + Send + Sync; Operations, Explanation: Clone + Debug + Send + Sync;
        }
        methods! {
            Operations {
                new(usize) -> Operations; id_of(&Event) -> Option<u64>; add(&mut Operations, &Event);
                invoked(&Operations) -> u64; changes(&Operations) -> u64;
            }
            Recorder { lossless(&Path, RunFile) -> Result<Recorder, RecordError> }
            Run { explain(&Run, &Violation) -> Explanation }
        }
        let _: &dyn Iterator<Item = (u64, u64, &Operation)> = &Operations::iter(crate::value::<&Operations>());
    }
}
