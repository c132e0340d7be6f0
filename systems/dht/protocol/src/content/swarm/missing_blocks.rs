//! Download progress: the blocks that are stored and those still missing.

use std::collections::BTreeMap;

use rumormill_core::Rng;
use serde::Serialize;

use super::bitfield::Bitfield;
use super::index::Catalog;
use super::message::Held;
use super::rarest_first::Picker;
use crate::content::Refused;
use crate::ring::Id;

/// In endgame mode, the number of peers from which an outstanding block is requested.
const ENDGAME_REQUESTS: u8 = 2;

/// The block-level state of a download.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Missing {
    catalog: Catalog,
    #[serde(rename = "looked_at")]
    scanned: u32,
    #[serde(skip)]
    stored: Bitfield,
    left: usize,
    #[serde(skip)]
    picker: Picker,
    /// The requested blocks, each with its number of outstanding requests.
    #[serde(skip)]
    in_flight: BTreeMap<u32, u8>,
}

impl Missing {
    pub(super) fn new(catalog: Catalog, rng: &mut Rng) -> Self {
        let (count, picker) = (catalog.count(), Picker::new(catalog.count(), rng));
        Self { catalog, scanned: 0, stored: Bitfield::none(count), left: count, picker, in_flight: BTreeMap::new() }
    }

    /// Returns the next block to look for on disk. This scan visits each block once, before any block is requested.
    pub(super) fn next_to_scan(&mut self) -> Option<Id> {
        let next = (!self.is_scan_complete()).then(|| self.catalog.hash(self.scanned))?;
        self.scanned += 1;
        Some(next)
    }

    pub(super) const fn is_scan_complete(&self) -> bool {
        self.scanned as usize == self.catalog.count()
    }

    /// Returns whether the bitfield in `held`, if any, matches this torrent's block count.
    pub(super) fn is_valid(&self, held: &Held) -> bool {
        !matches!(held, Held::Some(bits) if !bits.fits(self.catalog.count()))
    }

    pub(super) const fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    pub(super) const fn stored(&self) -> &Bitfield {
        &self.stored
    }

    /// Returns the number of missing blocks.
    pub(super) const fn left(&self) -> usize {
        self.left
    }

    /// Returns how many of the blocks in `held` this peer lacks.
    pub(super) fn useful(&self, held: &Held) -> usize {
        match held {
            Held::Nothing => 0,
            Held::Some(bits) => bits.iter().filter(|&number| !self.stored.has(number)).count(),
            Held::All => self.left,
        }
    }

    /// Increments the availability count of each block in `held`. Seeders are skipped: they do not affect rarity.
    pub(super) fn add_provider(&mut self, held: &Held, rng: &mut Rng) {
        if let Held::Some(bits) = held {
            bits.iter().for_each(|number| self.picker.add_provider(number, rng));
        }
    }

    /// Increments a block's availability. Returns whether this peer lacks the block.
    pub(super) fn add_held(&mut self, number: u32, rng: &mut Rng) -> bool {
        self.picker.add_provider(number, rng);
        !self.stored.has(number)
    }

    /// Reverses `add_provider`.
    pub(super) fn remove_provider(&mut self, held: &Held, rng: &mut Rng) {
        if let Held::Some(bits) = held {
            bits.iter().for_each(|number| self.picker.remove_provider(number, rng));
        }
    }

    /// Picks a block to request from a neighbor that has the blocks in `held`, skipping any that `is_asked` matches.
    pub(super) fn ask(&mut self, held: &Held, is_asked: impl Fn(Id) -> bool) -> Option<Id> {
        if !self.is_scan_complete() {
            return None;
        }
        let number = self.picker.pick(|number| held.has(number)).or_else(|| {
            // Endgame mode (Cohen 2003, section 2.4.4): also request outstanding blocks from this neighbor, in case
            // their current provider is slow.
            let is_end = self.picker.left() == 0;
            let may_help = |number: u32, requests: u8| {
                requests < ENDGAME_REQUESTS && held.has(number) && !is_asked(self.catalog.hash(number))
            };
            let mut in_flight = self.in_flight.iter().map(|(&number, &requests)| (number, requests));
            in_flight.find(|&(number, requests)| is_end && may_help(number, requests)).map(|(number, _)| number)
        })?;
        self.picker.take(number);
        *self.in_flight.entry(number).or_insert(0) += 1;
        Some(self.catalog.hash(number))
    }

    pub(super) fn cancel_request(&mut self, hash: Id, rng: &mut Rng) {
        let Some(number) = self.catalog.number(hash) else { return };
        let Some(requests) = self.in_flight.get_mut(&number) else { return };
        *requests -= 1;
        if *requests == 0 {
            self.in_flight.remove(&number);
            self.picker.put_back(number, rng);
        }
    }

    /// Verifies a block and marks it as stored. Returns its number if it was missing.
    ///
    /// # Errors
    /// If the bytes do not match `hash`, or no valid content has this root.
    pub(super) fn take(&mut self, hash: Id, bytes: &[u8]) -> Result<Option<u32>, Refused> {
        match self.catalog.number(hash) {
            Some(number) if !self.stored.has(number) => self.catalog.check(number, bytes)?,
            _ => return Ok(None),
        }
        Ok(self.mark_stored(hash))
    }

    /// Marks a block as stored without verifying it. Returns its number if it was missing.
    pub(super) fn mark_stored(&mut self, hash: Id) -> Option<u32> {
        let number = self.catalog.number(hash).filter(|&number| !self.stored.has(number))?;
        self.in_flight.remove(&number);
        self.picker.take(number);
        self.stored.add(number);
        self.left -= 1;
        Some(number)
    }
}
