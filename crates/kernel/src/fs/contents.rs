//! The bytes of a file, as sparse pages that copies share until one of them writes.

use std::collections::BTreeMap;
use std::ops::{Deref, Range};
use std::sync::Arc;

use rumormill_core::Bytes;
use serde::{Deserialize, Serialize};

use super::extents::Extents;

/// The unit in which Linux allocates a file and writes it back.
pub(crate) const PAGE_BYTES: usize = 4096;

const ZEROS: [u8; PAGE_BYTES] = [0; PAGE_BYTES];

/// The bytes of a file. Holes and zeros take no memory, since databases allocate much in advance.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Contents {
    allocated: Extents,
    /// Those of the allocated pages that may differ from zeros, by their numbers.
    pages: BTreeMap<usize, Page>,
    size: usize,
}

/// The start of a page, whose rest is zeros. It is never changed, only replaced.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Bytes", into = "Bytes")]
struct Page(Arc<[u8]>);

impl Deref for Page {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl From<Bytes> for Page {
    fn from(bytes: Bytes) -> Self {
        Self((*bytes).into())
    }
}

impl From<Page> for Bytes {
    fn from(page: Page) -> Self {
        (*page).into()
    }
}

/// Returns the numbers of the pages that hold some of these bytes.
pub(super) fn pages_of(bytes: &Range<usize>) -> Range<usize> {
    if bytes.is_empty() { 0..0 } else { bytes.start / PAGE_BYTES..bytes.end.div_ceil(PAGE_BYTES) }
}

/// Returns those of the bytes that lie in a page.
fn part_in(page: usize, bytes: &Range<usize>) -> Range<usize> {
    bytes.start.max(page * PAGE_BYTES)..bytes.end.min((page + 1) * PAGE_BYTES)
}

impl Contents {
    /// Returns about how much memory they take.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.pages.values().map(|page| page.len() + 2 * size_of::<(usize, Page)>()).sum()
    }

    /// Returns a file that is one hole.
    pub(super) const fn hole(size: usize) -> Self {
        Self { allocated: Extents::NONE, pages: BTreeMap::new(), size }
    }

    /// Returns the number of bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.size
    }

    /// Returns up to `length` bytes from `start` on.
    #[must_use]
    pub fn read(&self, start: usize, length: usize) -> Vec<u8> {
        let wanted = start..start.saturating_add(length).min(self.size);
        let mut bytes = vec![0; wanted.len()];
        for (&number, page) in self.pages.range(pages_of(&wanted)) {
            let part = part_in(number, &wanted);
            let stored = page.get(part.start % PAGE_BYTES..).unwrap_or_default();
            let length = stored.len().min(part.len());
            bytes[part.start - start..][..length].copy_from_slice(&stored[..length]);
        }
        bytes
    }

    /// Returns the bytes that may differ from zero, with their offsets.
    pub fn chunks(&self) -> impl Iterator<Item = (usize, &[u8])> {
        self.pages.iter().filter(|(_, page)| !page.is_empty()).map(|(number, page)| (number * PAGE_BYTES, &**page))
    }

    pub(crate) fn allocated_bytes(&self) -> u64 {
        (self.allocated.count() * PAGE_BYTES) as u64
    }

    /// Returns the space that a write of this range would allocate.
    pub(crate) fn missing_bytes(&self, range: &Range<usize>) -> u64 {
        let pages = pages_of(range);
        ((pages.len() - self.allocated.count_within(&pages)) * PAGE_BYTES) as u64
    }

    /// Returns the first offset from `start` on that is in no hole, as for `SEEK_DATA`.
    pub(crate) fn next_data(&self, start: usize) -> Option<usize> {
        let number = self.allocated.since(start / PAGE_BYTES).next()?.start;
        Some(start.max(number * PAGE_BYTES)).filter(|offset| *offset < self.size)
    }

    /// Returns the first offset from `start` on that is in a hole. The end of the file counts as one.
    pub(crate) fn next_hole(&self, start: usize) -> usize {
        let first = start / PAGE_BYTES;
        let extent = self.allocated.since(first).next().filter(|pages| pages.contains(&first));
        extent.map_or(start, |pages| pages.end * PAGE_BYTES).min(self.size)
    }

    pub(crate) fn write(&mut self, offset: usize, data: &[u8]) {
        let range = offset..offset + data.len();
        for number in pages_of(&range) {
            let part = part_in(number, &range);
            let page = self.pages.get(&number).map_or(&[][..], |page| page);
            let end = part.end - number * PAGE_BYTES;
            let mut bytes = ZEROS;
            bytes[..page.len()].copy_from_slice(page);
            bytes[end - part.len()..end].copy_from_slice(&data[part.start - offset..part.end - offset]);
            if bytes == ZEROS {
                self.pages.remove(&number);
            } else {
                self.pages.insert(number, Page(bytes[..end.max(page.len())].into()));
            }
        }
        self.allocate(&range);
        self.size = self.size.max(range.end);
    }

    pub(super) fn resize(&mut self, size: usize) {
        if size < self.size {
            self.allocated.remove(size.div_ceil(PAGE_BYTES)..usize::MAX);
            self.pages.split_off(&size.div_ceil(PAGE_BYTES));
            if let Some(page) = self.pages.get_mut(&(size / PAGE_BYTES)) {
                *page = Page(page[..page.len().min(size % PAGE_BYTES)].into());
            }
        }
        self.size = size;
    }

    /// Reserves the space of a range, and keeps the size.
    pub(super) fn allocate(&mut self, range: &Range<usize>) {
        self.allocated.add(pages_of(range));
    }

    /// Frees the whole pages of a range, and zeroes the rest of it.
    pub(super) fn punch(&mut self, range: &Range<usize>) {
        self.allocated.remove(range.start.div_ceil(PAGE_BYTES)..range.end / PAGE_BYTES);
        let numbers: Vec<usize> = self.pages.range(pages_of(range)).map(|(number, _)| *number).collect();
        for number in numbers {
            let part = part_in(number, range);
            if part.len() == PAGE_BYTES {
                self.pages.remove(&number);
            } else if part.start < self.size {
                self.write(part.start, &ZEROS[..part.end.min(self.size) - part.start]);
            }
        }
    }

    /// Shares the memory of the pages in a range that are equal in `other`.
    pub(super) fn share(&mut self, other: &Self, range: &Range<usize>) {
        for (number, page) in self.pages.range_mut(pages_of(range)) {
            if let Some(equal) = other.pages.get(number).filter(|it| *it == page) {
                page.clone_from(equal);
            }
        }
    }

    /// Removes the pages that are equal in `other`, and returns their numbers.
    pub(super) fn take_equal(&mut self, other: &Self) -> Vec<usize> {
        self.pages.extract_if(.., |number, page| other.pages.get(number) == Some(page)).map(|it| it.0).collect()
    }

    /// Undoes [`Contents::take_equal`].
    pub(super) fn restore_equal(&mut self, other: &Self, numbers: &[usize]) {
        self.pages.extend(numbers.iter().filter_map(|number| Some((*number, other.pages.get(number)?.clone()))));
    }
}
