//! Tracks a node's uploads in progress. Garbage collection waits for them, because no key refers to their blocks yet.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::watch;

/// Tracks the uploads in progress by sequence number.
#[derive(Default)]
pub(super) struct Uploads {
    next: AtomicU64,
    open: watch::Sender<BTreeSet<u64>>,
}

/// A guard that marks an upload as in progress until dropped: see [`Node::begin_upload`](super::Node::begin_upload).
#[derive(Debug)]
pub struct Upload {
    number: u64,
    open: watch::Sender<BTreeSet<u64>>,
}

impl Uploads {
    pub fn begin(&self) -> Upload {
        let number = self.next.fetch_add(1, Ordering::SeqCst);
        self.open.send_modify(|open| _ = open.insert(number));
        Upload { number, open: self.open.clone() }
    }

    /// Waits for the uploads currently in progress, ignoring any that begin later.
    pub async fn drain(&self) {
        let later = self.next.load(Ordering::SeqCst);
        _ = self.open.subscribe().wait_for(|open| open.first().is_none_or(|first| *first >= later)).await;
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.open.send_modify(|open| _ = open.remove(&self.number));
    }
}
