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
    looked_at: u32,
    #[serde(skip)]
    here: Bitfield,
    left: usize,
    #[serde(skip)]
    picker: Picker,
    /// The requested blocks, each with its number of outstanding requests.
    #[serde(skip)]
    flying: BTreeMap<u32, u8>,
}

impl Missing {
    pub(super) fn new(catalog: Catalog, rng: &mut Rng) -> Self {
        let (count, picker) = (catalog.count(), Picker::new(catalog.count(), rng));
        Self { catalog, looked_at: 0, here: Bitfield::none(count), left: count, picker, flying: BTreeMap::new() }
    }

    /// Returns the next block to look up on disk. Each is returned once, before any block is requested.
    pub(super) fn next_to_scan(&mut self) -> Option<Id> {
        let next = (!self.is_scan_complete()).then(|| self.catalog.hash(self.looked_at))?;
        self.looked_at += 1;
        Some(next)
    }

    pub(super) const fn is_scan_complete(&self) -> bool {
        self.looked_at as usize == self.catalog.count()
    }

    /// Returns whether `held` is valid for this content's number of blocks.
    pub(super) fn is_valid(&self, held: &Held) -> bool {
        !matches!(held, Held::Some(bits) if !bits.fits(self.catalog.count()))
    }

    pub(super) const fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    pub(super) const fn here(&self) -> &Bitfield {
        &self.here
    }

    /// Returns the number of missing blocks.
    pub(super) const fn left(&self) -> usize {
        self.left
    }

    /// Returns the number of missing blocks that `held` includes.
    pub(super) fn useful(&self, held: &Held) -> usize {
        match held {
            Held::Nothing => 0,
            Held::Some(bits) => bits.iter().filter(|&number| !self.here.has(number)).count(),
            Held::All => self.left,
        }
    }

    /// Counts a neighbor's blocks towards their availability. A seed is ignored, as it changes no relative rarity.
    pub(super) fn add_holder(&mut self, held: &Held, rng: &mut Rng) {
        if let Held::Some(bits) = held {
            bits.iter().for_each(|number| self.picker.add_holder(number, rng));
        }
    }

    /// Increments a block's availability. Returns whether this peer lacks the block.
    pub(super) fn add_held(&mut self, number: u32, rng: &mut Rng) -> bool {
        self.picker.add_holder(number, rng);
        !self.here.has(number)
    }

    /// Reverses `add_holder`.
    pub(super) fn remove_holder(&mut self, held: &Held, rng: &mut Rng) {
        if let Held::Some(bits) = held {
            bits.iter().for_each(|number| self.picker.remove_holder(number, rng));
        }
    }

    /// Selects a block to request from a neighbor that has `held`. `is_asked` identifies its outstanding requests.
    pub(super) fn ask(&mut self, held: &Held, is_asked: impl Fn(Id) -> bool) -> Option<Id> {
        if !self.is_scan_complete() {
            return None;
        }
        let number = self.picker.pick(|number| held.has(number)).or_else(|| {
            // Endgame mode (Cohen 2003, section 2.4.4): the last blocks should not wait for the slowest peer.
            let is_end = self.picker.left() == 0;
            let may_help = |number: u32, requests: u8| {
                requests < ENDGAME_REQUESTS && held.has(number) && !is_asked(self.catalog.hash(number))
            };
            let mut flying = self.flying.iter().map(|(&number, &requests)| (number, requests));
            flying.find(|&(number, requests)| is_end && may_help(number, requests)).map(|(number, _)| number)
        })?;
        self.picker.take(number);
        *self.flying.entry(number).or_insert(0) += 1;
        Some(self.catalog.hash(number))
    }

    /// Cancels one outstanding request for a block.
    pub(super) fn cancel_request(&mut self, hash: Id, rng: &mut Rng) {
        let Some(number) = self.catalog.number(hash) else { return };
        let Some(requests) = self.flying.get_mut(&number) else { return };
        *requests -= 1;
        if *requests == 0 {
            self.flying.remove(&number);
            self.picker.put_back(number, rng);
        }
    }

    /// Verifies a block and marks it as stored. Returns its number if it was missing.
    ///
    /// # Errors
    /// If the bytes do not match `hash`, or no valid content has this root.
    pub(super) fn take(&mut self, hash: Id, bytes: &[u8]) -> Result<Option<u32>, Refused> {
        match self.catalog.number(hash) {
            Some(number) if !self.here.has(number) => self.catalog.check(number, bytes)?,
            _ => return Ok(None),
        }
        Ok(self.mark_stored(hash))
    }

    /// Marks a block as stored without verifying it. Returns its number if it was missing.
    pub(super) fn mark_stored(&mut self, hash: Id) -> Option<u32> {
        let number = self.catalog.number(hash).filter(|&number| !self.here.has(number))?;
        self.flying.remove(&number);
        self.picker.take(number);
        self.here.add(number);
        self.left -= 1;
        Some(number)
    }
}
