//! The snapshots and tapes of one supervisor. Only the thread that traces a frozen process can copy it.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::cache::{Cache, Key};
use super::memo::Memo;

/// A snapshot must save at least this much work. Real time decides where snapshots are, and so no result.
pub(super) const WORK_MIN: Duration = Duration::from_millis(4);

pub(super) struct SnapshotCache {
    pub memo: Arc<Memo>,
    items: RefCell<Cache<Rc<dyn Any>>>,
}

impl SnapshotCache {
    pub fn new(memo: Arc<Memo>) -> Self {
        Self { memo, items: RefCell::default() }
    }

    pub fn get<Item: Any>(&self, key: Key) -> Option<Rc<Item>> {
        Rc::clone(self.items.borrow_mut().get(key)?).downcast().ok()
    }

    pub fn put(&self, key: Key, item: impl Any, bytes: usize) {
        self.items.borrow_mut().insert(key, Rc::new(item), bytes, self.memo.snapshot_budget());
    }

    pub fn remove(&self, key: Key) {
        self.items.borrow_mut().remove(key);
    }
}
