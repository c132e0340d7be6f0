//! Catches a protocol's panics and captures their locations, without printing them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Mutex, Once};

use rumormill_core::facts::{Citations, Complaint, Place, Symptom};

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `run` and describes its panic, if any. After a panic, the state that `run` was mutating may be inconsistent.
///
/// A search reproduces the same panic many times, so it is forwarded to the previous panic hook only if
/// `RUST_BACKTRACE` enables backtraces, and only once per location.
///
/// # Errors
/// The location and message of the panic.
pub fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    Ok(catch(run)?)
}

/// Like [`catch_panic`], and keeps the facts of a panic or of a [raised](Complaint::raise) complaint.
pub fn catch<T>(run: impl FnOnce() -> T) -> Result<T, Complaint> {
    install_hook();
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    IS_CATCHING.set(was_catching);
    result.map_err(|payload| match (Complaint::of_unwinding(&*payload), LOCATION.take()) {
        (Complaint::Failed(_, message), Some(location)) if !payload.is::<Complaint>() => {
            let text = format!("panicked at {location}: {message}");
            let place = Place::at(&location, &message).into();
            Complaint::Failed(Symptom::Panic { location, place, cited: Citations::parse(&message) }, text)
        }
        (complaint, _) => complaint,
    })
}

fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let (previous, printed) = (panic::take_hook(), Mutex::new(BTreeSet::new()));
        panic::set_hook(Box::new(move |info| {
            if !IS_CATCHING.get() {
                return previous(info);
            }
            let location = info.location().map(ToString::to_string);
            let wants_backtrace = std::env::var_os("RUST_BACKTRACE").is_some_and(|value| value != "0");
            if wants_backtrace && printed.lock().is_ok_and(|mut printed| printed.insert(location.clone())) {
                previous(info);
            }
            LOCATION.set(location);
        }));
    });
}
