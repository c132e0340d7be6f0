//! Additions to the public API of `rumormill_trace` in release 528c42f.

mod root {
    use rumormill_trace::{Explanation, Recorder, Run, RunFile};

    fn items() {
        methods! {
            Recorder { save_explanation(&Recorder, &rumormill_core::explanation::Explanation) }
            Run {
                explanation(&Run) -> Option<rumormill_core::explanation::Explanation>;
                explain_outcome(&Run) -> Option<Explanation>;
            }
            RunFile { reports_only_sends(&RunFile) -> bool }
        }
    }
}
