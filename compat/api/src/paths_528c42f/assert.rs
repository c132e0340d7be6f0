//! The public API of `rumormill_assert` in release 528c42f.

mod root {
    use rumormill_assert::{always, fault_point, sometimes};

    fn items() {
        functions! { fault_point(&str) -> bool; }
    }
}
