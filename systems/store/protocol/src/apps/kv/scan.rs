//! Cursor-based scans: SCAN, HSCAN and SSCAN.
//!
//! Names are visited in hash order and a cursor is a hash value, so it is valid at every replica.

use std::collections::BinaryHeap;

use super::entry::{Entry, Register};
use super::{Answer, HashedKey, KeyValue, Kind, MAX_SCAN, glob};
use crate::apps::Bytes;

/// Soft limit on the size of a page, in bytes.
const PAGE_BYTES: usize = 1 << 20;

/// Target number of pages in a collection scan, unless they would exceed [`PAGE_BYTES`]. It is small because fields and
/// members are stored by name but scanned by hash, so every page requires a pass over the whole collection.
const PAGES: usize = 32;

/// An item that a scan visits: its position, and the name and value to return if it is selected.
type Item<'a> = (u64, Option<(&'a Bytes, Option<&'a Bytes>)>);

impl KeyValue {
    pub(super) fn scan(
        &self,
        now: u64,
        cursor: u64,
        pattern: Option<&Bytes>,
        count: u32,
        kind: Option<Kind>,
    ) -> Answer {
        let items = self.entries.range(HashedKey { hash: cursor, key: Bytes::new() }..).map(|(hashed_key, state)| {
            let is_selected = state.at(now).is_some_and(|entry| kind.is_none_or(|kind| kind == entry.kind));
            (hashed_key.hash, is_selected.then_some((&hashed_key.key, None)))
        });
        page(items, pattern, count.clamp(1, MAX_SCAN) as usize)
    }
}

/// Returns one page of a hash's fields and values, or of a set's members.
pub(super) fn scan_collection(entry: Option<&Entry>, cursor: u64, pattern: Option<&Bytes>, count: u32) -> Answer {
    let count = (count.clamp(1, MAX_SCAN) as usize).max(entry.map_or(0, |entry| entry.count / PAGES));
    let cells = entry.into_iter().flat_map(|entry| entry.rest.iter());
    let items = cells.filter_map(|(register, cell)| match (register, cell.seen.as_ref()?) {
        (Register::Field(name), value) => Some((HashedKey::hash(name), Some((name, Some(value))))),
        (Register::Member(name), _) => Some((HashedKey::hash(name), Some((name, None)))),
        (Register::Text, _) => None,
    });
    let mut rest: BinaryHeap<_> = items.filter(|(hash, _)| *hash >= cursor).map(std::cmp::Reverse).collect();
    page(std::iter::from_fn(|| rest.pop().map(|item| item.0)), pattern, count)
}

/// Builds a page from about `count` items. `items` must be sorted by position.
fn page<'a>(items: impl Iterator<Item = Item<'a>>, pattern: Option<&Bytes>, count: usize) -> Answer {
    let (mut keys, mut last, mut bytes) = (Vec::new(), None, 0);
    for (visited, (position, item)) in items.enumerate() {
        let item = item.filter(|(name, _)| pattern.is_none_or(|pattern| glob::matches(pattern, name)));
        let item = item.into_iter().flat_map(|(name, value)| std::iter::once(name).chain(value));
        bytes += item.clone().map(|bytes| bytes.len() + 4).sum::<usize>();
        // Never split items with the same hash across pages.
        if (visited >= count || bytes > PAGE_BYTES) && last.is_some_and(|last| last != position) {
            return Answer::Page { cursor: position, keys };
        }
        last = Some(position);
        keys.extend(item.cloned());
    }
    Answer::Page { cursor: 0, keys }
}
