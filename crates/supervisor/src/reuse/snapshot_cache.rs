//! The snapshots and tapes of one supervisor. Only the thread that traces a frozen process can copy it.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use super::cache::{Cache, Key};
use super::memo::Memo;

/// A snapshot must save at least this much work. Real time decides where snapshots are, and so no result.
pub(crate) const WORK_MIN: Duration = Duration::from_millis(4);

/// At least this part of the memory is for other items than shared starts.
const OTHERS_SHARE: usize = 4;

pub(crate) struct SnapshotCache {
    pub memo: Arc<Memo>,
    /// The ends of shared starts are apart, or the snapshots within one branch would evict them all.
    starts: RefCell<Cache<Rc<dyn Any>>>,
    others: RefCell<Cache<Rc<dyn Any>>>,
}

impl SnapshotCache {
    pub fn new(memo: Arc<Memo>) -> Self {
        Self { memo, starts: RefCell::default(), others: RefCell::default() }
    }

    pub fn get<Item: Any>(&self, key: Key) -> Option<Rc<Item>> {
        [&self.starts, &self.others].iter().find_map(|cache| cache.borrow_mut().get(key).cloned())?.downcast().ok()
    }

    pub fn put(&self, key: Key, item: impl Any, bytes: usize) {
        self.others.borrow_mut().insert(key, Rc::new(item), bytes, self.budget_of_others());
    }

    pub fn put_start(&self, key: Key, item: impl Any, bytes: usize) {
        let budget = self.memo.snapshot_budget() - self.memo.snapshot_budget() / OTHERS_SHARE;
        self.starts.borrow_mut().insert(key, Rc::new(item), bytes, budget);
        self.others.borrow_mut().shrink_to(self.budget_of_others());
    }

    fn budget_of_others(&self) -> usize {
        self.memo.snapshot_budget().saturating_sub(self.starts.borrow().bytes())
    }

    pub fn remove(&self, key: Key) {
        self.starts.borrow_mut().remove(key);
        self.others.borrow_mut().remove(key);
    }
}

#[test]
fn other_snapshots_do_not_evict_a_start() {
    let cache = SnapshotCache::new(Arc::new(Memo::new(1 << 20)));
    let bytes = cache.memo.snapshot_budget() * 3 / 10;
    let key = |name: char| Key::default().then(&name);
    for name in "AbcdeF".chars() {
        let put = if name.is_uppercase() { SnapshotCache::put_start } else { SnapshotCache::put };
        put(&cache, key(name), name, bytes);
    }
    assert_eq!("AbcdeF".chars().filter(|name| cache.get::<char>(key(*name)).is_some()).collect::<String>(), "AeF");
}
