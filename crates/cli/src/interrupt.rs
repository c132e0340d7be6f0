//! Handles Ctrl-C and termination signals: the first requests a graceful shutdown, the second exits immediately.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

type Stop = Box<dyn Fn() + Send>;

/// Records whether the user requested a stop, and holds the callbacks to run when that happens.
#[derive(Clone, Default)]
pub struct Interrupt {
    requested: Arc<AtomicBool>,
    stops: Arc<Mutex<Vec<Stop>>>,
}

impl Interrupt {
    /// Installs the signal handler. Only the first `Interrupt` of a process receives signals.
    pub fn listen() -> Self {
        let interrupt = Self::default();
        let shared = interrupt.clone();
        let listening = ctrlc::set_handler(move || {
            if shared.requested.swap(true, Ordering::SeqCst) {
                std::process::exit(130);
            }
            shared.stops.lock().unwrap_or_else(PoisonError::into_inner).iter().for_each(|stop| stop());
        });
        if let Err(error) = listening {
            tracing::warn!("cannot handle Ctrl-C, so it will exit immediately: {error}");
        }
        interrupt
    }

    /// Registers a callback that runs when the user requests a stop.
    pub fn tell(&self, stop: impl Fn() + Send + 'static) {
        let mut stops = self.stops.lock().unwrap_or_else(PoisonError::into_inner);
        if self.is_asked() {
            stop();
        }
        stops.push(Box::new(stop));
    }

    /// Whether the user has requested a stop.
    pub fn is_asked(&self) -> bool {
        self.requested.load(Ordering::SeqCst)
    }

    /// The cancellation flag, which is set when the user requests a stop.
    pub fn flag(&self) -> &AtomicBool {
        &self.requested
    }
}
