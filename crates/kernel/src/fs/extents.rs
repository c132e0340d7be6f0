//! The pages that a file has allocated. Databases allocate thousands at once, so they are kept as ranges.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Extents {
    /// The start of each range by its end. No two touch.
    starts: BTreeMap<usize, usize>,
    count: usize,
}

impl Extents {
    pub const NONE: Self = Self { starts: BTreeMap::new(), count: 0 };

    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns the ranges that end after a page's start.
    pub fn since(&self, page: usize) -> impl Iterator<Item = Range<usize>> {
        self.starts.range(page + 1..).map(|(end, start)| *start..*end)
    }

    pub fn count_within(&self, pages: &Range<usize>) -> usize {
        let overlapping = self.since(pages.start).take_while(|it| it.start < pages.end);
        overlapping.map(|it| it.end.min(pages.end) - it.start.max(pages.start)).sum()
    }

    pub fn add(&mut self, mut pages: Range<usize>) {
        if self.count_within(&pages) < pages.len() {
            while let Some(touching) = self.take(pages.start.saturating_sub(1)..pages.end + 1) {
                pages = pages.start.min(touching.start)..pages.end.max(touching.end);
            }
            self.put(pages);
        }
    }

    pub fn remove(&mut self, pages: Range<usize>) {
        while let Some(cut) = self.take(pages.clone()) {
            self.put(cut.start..pages.start);
            self.put(pages.end..cut.end);
        }
    }

    /// Removes the first range that has one of these pages.
    fn take(&mut self, pages: Range<usize>) -> Option<Range<usize>> {
        let range = self.since(pages.start).next().filter(|it| it.start < pages.end && !pages.is_empty())?;
        self.starts.remove(&range.end);
        self.count -= range.len();
        Some(range)
    }

    fn put(&mut self, pages: Range<usize>) {
        if !pages.is_empty() {
            self.count += pages.len();
            self.starts.insert(pages.end, pages.start);
        }
    }
}

#[test]
fn extents_agree_with_a_set_of_pages() {
    let mut rng = rumormill_core::Rng::new(1);
    let (mut extents, mut set) = (Extents::NONE, std::collections::BTreeSet::new());
    for _ in 0..2000 {
        let start = rng.below(40) as usize;
        let pages = start..start + rng.below(6) as usize;
        assert_eq!(extents.count_within(&pages), set.range(pages.clone()).count());
        if rng.chance(0.5) {
            set.extend(pages.clone());
            extents.add(pages);
        } else {
            set.retain(|page| !pages.contains(page));
            extents.remove(pages);
        }
        assert!(extents.since(0).flatten().eq(set.iter().copied()) && extents.count() == set.len());
        assert!(extents.since(0).all(|range| !set.contains(&range.end)));
    }
}
