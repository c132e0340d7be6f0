//! Assertions and fault points for the source of a service that `rumormill-tokio` simulates.
//!
//! Outside a simulation each macro loads one word and does not evaluate its arguments. This crate has no `unsafe` code
//! and replaces nothing in libc, so it can be an ordinary dependency.

use std::fmt::Arguments;
use std::sync::OnceLock;

#[doc(hidden)]
pub use inventory;

/// Fails the run unless the condition holds. Takes a message as `assert!` does. A search lists each `always!` that no
/// run reached.
#[macro_export]
macro_rules! always {
    ($condition:expr $(,)?) => {
        $crate::always!($condition, "{}", stringify!($condition))
    };
    ($condition:expr, $($message:tt)+) => {{
        const NAME: &str = concat!("always! at ", file!(), ":", line!());
        static IS_REACHED: ::std::sync::Once = ::std::sync::Once::new();
        $crate::inventory::submit!($crate::Site { name: NAME, can_fail: true });
        if let Some(report) = $crate::SIMULATOR.get() {
            let holds: bool = $condition;
            if !holds {
                report($crate::Event::Violated(concat!(file!(), ":", line!()), format_args!($($message)+)));
            }
            IS_REACHED.call_once(|| _ = report($crate::Event::Reached(NAME)));
        }
    }};
}

/// Declares that the condition should hold here in some run. A search branches from the runs in which it does, and
/// lists the name if there is none.
#[macro_export]
macro_rules! sometimes {
    ($condition:expr, $name:literal $(,)?) => {{
        $crate::inventory::submit!($crate::Site { name: $name, can_fail: false });
        if let Some(report) = $crate::SIMULATOR.get() {
            if $condition {
                report($crate::Event::Reached($name));
            }
        }
    }};
}

/// Returns whether to take a rare but legal path now (FoundationDB's `BUGGIFY`). Always false outside a simulation.
#[must_use]
pub fn fault_point(name: &str) -> bool {
    SIMULATOR.get().is_some_and(|report| report(Event::FaultPoint(name)))
}

/// Set only in the process of a simulated run. It returns whether a fault point fires.
#[doc(hidden)]
pub static SIMULATOR: OnceLock<fn(Event<'_>) -> bool> = OnceLock::new();

#[doc(hidden)]
pub enum Event<'a> {
    /// The place in the source, and the message.
    Violated(&'static str, Arguments<'a>),
    Reached(&'static str),
    FaultPoint(&'a str),
}

/// A use of one of the macros.
#[doc(hidden)]
pub struct Site {
    pub name: &'static str,
    pub can_fail: bool,
}

inventory::collect!(Site);
