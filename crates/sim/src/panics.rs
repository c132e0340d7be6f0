//! Catches a protocol's panics and captures their locations, without printing them.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `run` and describes its panic, if any. After a panic, the state that `run` was mutating may be inconsistent.
///
/// The previous panic hook runs only if `RUST_BACKTRACE` is enabled, because a search hits the same panic many times.
///
/// # Errors
/// The location and message of the panic.
pub fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    install_hook();
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    IS_CATCHING.set(was_catching);
    result.map_err(|panic| {
        let text = panic.downcast_ref::<&str>().copied().or_else(|| Some(panic.downcast_ref::<String>()?));
        let text = text.unwrap_or("no message");
        // `resume_unwind` has no location. It relays an out-of-process protocol's failure, whose text is complete.
        LOCATION.take().map_or_else(|| text.into(), |location| format!("panicked at {location}: {text}"))
    })
}

fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if IS_CATCHING.get() {
                LOCATION.set(info.location().map(ToString::to_string));
            }
            if !IS_CATCHING.get() || std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0") {
                previous(info);
            }
        }));
    });
}
