//! Lost updates in code that the profile `suite` optimizes. Its synchronization is inlined, so a search must find it by
//! its instructions and not by its calls.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use tokio::task::JoinHandle;

/// Spawns a task that unlocks the counter between its read and its write.
#[inline(never)]
pub fn increment_locked(counter: Arc<Mutex<u64>>) -> JoinHandle<()> {
    tokio::spawn(async move {
        let old = *counter.lock().unwrap();
        *counter.lock().unwrap() = old + 1;
    })
}

/// Spawns a task that reads and writes the counter with two instructions.
#[inline(never)]
pub fn increment_atomic(counter: Arc<AtomicU64>) -> JoinHandle<()> {
    tokio::spawn(async move { counter.store(counter.load(SeqCst) + 1, SeqCst) })
}
