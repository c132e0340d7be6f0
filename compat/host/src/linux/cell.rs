//! A cell that lets a kernel move between threads. Only one thread uses it at a time.

use std::sync::{Mutex, MutexGuard, PoisonError};

#[derive(Default)]
pub(super) struct Cell<T>(Mutex<T>);

impl<T> Cell<T> {
    pub fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set(&self, value: T) {
        *self.lock() = value;
    }
}

impl<T: Default> Cell<T> {
    pub fn take(&self) -> T {
        std::mem::take(&mut self.lock())
    }
}

impl<T: Copy> Cell<T> {
    pub fn get(&self) -> T {
        *self.lock()
    }

    pub fn update(&self, change: impl FnOnce(T) -> T) {
        self.set(change(self.get()));
    }
}
