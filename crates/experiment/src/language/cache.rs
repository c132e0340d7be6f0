//! Caches the results of recent evaluations, which depend only on a file's name, its text and the parameters.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

/// The cache's capacity. It fits all experiments, which the lab evaluates whenever the web UI loads.
const ENTRIES_MAX: usize = 128;
/// Larger texts and results are not cached.
const BYTES_MAX: usize = 256 << 10;

pub(super) struct Cache<K, V>(Mutex<VecDeque<(K, V)>>);

impl<K: PartialEq, V: Clone> Cache<K, V> {
    pub const fn new() -> Self {
        Self(Mutex::new(VecDeque::new()))
    }

    /// Returns the cached value of `key`. On a miss, `evaluate` computes the value and its size in bytes.
    pub fn get<E>(&self, key: K, evaluate: impl FnOnce() -> Result<(V, usize), E>) -> Result<V, E> {
        let entries = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, value)) = entries().iter().find(|(known, _)| *known == key) {
            return Ok(value.clone());
        }
        let (value, bytes) = evaluate()?;
        if bytes <= BYTES_MAX {
            let mut entries = entries();
            entries.truncate(ENTRIES_MAX - 1);
            entries.push_front((key, value.clone()));
        }
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_skips_large_results_and_evicts_old_entries() {
        let cache = Cache::new();
        let get = |key, value, bytes| cache.get(key, || Ok::<_, ()>((value, bytes))).unwrap();
        assert_eq!([get(0, "old", 0), get(0, "new", 0)], ["old", "old"]);
        assert_eq!([get(1, "old", BYTES_MAX + 1), get(1, "new", 0)], ["old", "new"]);
        for key in 2..=ENTRIES_MAX {
            _ = get(key, "other", 0);
        }
        assert_eq!([get(1, "newer", 0), get(0, "new", 0)], ["new", "new"]);
    }
}
