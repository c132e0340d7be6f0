//! A view shared between the run that writes it and the browser clients that read it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::View;

/// A view that a run writes and browser clients read, from any thread.
#[derive(Clone, Debug)]
pub struct SharedView(Arc<Mutex<View>>);

impl SharedView {
    /// Wraps a view for sharing.
    #[must_use]
    pub fn new(view: View) -> Self {
        Self(Arc::new(Mutex::new(view)))
    }

    /// Locks the view. Poisoning is ignored, because a panic leaves at most one event partly counted.
    pub fn lock(&self) -> MutexGuard<'_, View> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Subscribes a browser client to the view.
    #[must_use]
    pub fn watch(&self) -> Watcher {
        let mut view = self.lock();
        let (cursor, epoch) = (view.open(), view.epoch());
        Watcher { view: self.clone(), cursor, epoch, is_new: true }
    }
}

/// One browser client's subscription to a view. Dropping it unsubscribes the client.
#[derive(Debug)]
pub struct Watcher {
    view: SharedView,
    cursor: usize,
    epoch: u64,
    /// Whether the client has yet to receive its first frame, which tells it that it is following the live run.
    is_new: bool,
}

impl Watcher {
    /// Returns the `hello` message as JSON.
    #[must_use]
    pub fn hello(&self) -> String {
        self.view.lock().hello()
    }

    /// Returns the next frame of changes as JSON, or `None` if nothing has changed. If the browser client must reset,
    /// returns a `hello` message instead.
    #[must_use]
    pub fn frame(&mut self) -> Option<String> {
        let mut view = self.view.lock();
        if view.epoch() != self.epoch {
            (self.epoch, self.is_new) = (view.epoch(), true);
            return Some(view.hello());
        }
        let place = std::mem::take(&mut self.is_new).then(|| view.present());
        view.frame(self.cursor, place.as_ref(), place.is_some())
    }

    /// Sets the peer groups that the browser client has expanded.
    pub fn focus(&self, groups: &[u32]) {
        self.view.lock().focus(self.cursor, groups);
    }

    /// Returns the watched view.
    #[must_use]
    pub const fn view(&self) -> &SharedView {
        &self.view
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.view.lock().close(self.cursor);
    }
}
