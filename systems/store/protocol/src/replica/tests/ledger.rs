//! A test application that detects replica bugs. Each key is a last-writer-wins register that records its updates.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Application, CallId, Changed, HlcTimestamp, PartError};

/// The replicated key-value state, plus a local record of anomalies.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Ledger {
    pages: BTreeMap<u8, Page>,
    /// Number of repeated executions.
    pub twice: u64,
    /// Dependencies that were missing when an update was executed.
    missed: Vec<HlcTimestamp>,
    /// The highest low watermark that the replica has passed to the application.
    #[serde(rename = "floor")]
    pub low_watermark: u64,
    /// Number of updates executed with a timestamp below `low_watermark`.
    #[serde(rename = "below_floor")]
    pub below_low_watermark: u64,
}

/// The state of one key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Page {
    /// The number of executions of each update.
    entries: BTreeMap<HlcTimestamp, u8>,
    /// The value of the update with the greatest timestamp.
    value: u64,
}

/// Writes a value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Write {
    /// The key.
    pub key: u8,
    /// The value.
    pub value: u64,
    /// Updates that the caller had seen, with their keys.
    pub seen: Vec<(u8, HlcTimestamp)>,
}

/// Reads a key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Read(pub u8);

/// The result of a write or a read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Answer {
    /// The write was executed.
    Written,
    /// All updates of the key.
    Entries(Vec<HlcTimestamp>),
}

impl Ledger {
    /// Returns whether this update was executed.
    #[allow(dead_code, reason = "not every test that includes this file asks")]
    pub fn has(&self, call: CallId) -> bool {
        self.pages.values().any(|page| page.entries.keys().any(|hlc| hlc.call == call))
    }

    /// Returns the dependencies that were executed only after an update that depended on them.
    #[allow(dead_code, reason = "not every test that includes this file asks")]
    pub fn too_early(&self) -> impl Iterator<Item = &HlcTimestamp> {
        self.missed.iter().filter(|hlc| self.has(hlc.call))
    }

    /// Returns the number of distinct executed updates.
    #[allow(dead_code, reason = "not every test that includes this file asks")]
    pub fn len(&self) -> usize {
        self.pages.values().map(|page| page.entries.len()).sum()
    }
}

impl Application for Ledger {
    type Update = Write;
    type Query = Read;
    type Answer = Answer;

    fn update(&mut self, hlc: HlcTimestamp, write: &Write, changed: &mut Changed) -> Answer {
        let is_present = |key, hlc| self.pages.get(key).is_some_and(|page| page.entries.contains_key(hlc));
        self.missed.extend(write.seen.iter().filter(|(key, hlc)| !is_present(key, hlc)).map(|(_, hlc)| *hlc));
        self.below_low_watermark += u64::from(hlc.time < self.low_watermark);
        let page = self.pages.entry(write.key).or_default();
        let times = page.entries.entry(hlc).or_default();
        *times += 1;
        self.twice += u64::from(*times > 1);
        if page.entries.last_key_value().is_some_and(|(last, _)| *last == hlc) {
            page.value = write.value;
        }
        changed.part(&[write.key]);
        Answer::Written
    }

    fn query(&self, &Read(key): &Read) -> Answer {
        Answer::Entries(self.pages.get(&key).map_or(Vec::new(), |page| page.entries.keys().copied().collect()))
    }

    fn compact(&mut self, low_watermark: u64, _: &mut Changed) {
        self.low_watermark = self.low_watermark.max(low_watermark);
    }

    fn part(&self, key: &[u8]) -> Option<Vec<u8>> {
        let page = self.pages.get(key.first()?)?;
        Some(postcard::to_vec(page).unwrap())
    }

    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>> {
        let from = after.and_then(|key| key.first()).map_or(0, |&key| u16::from(key) + 1);
        self.pages.keys().find(|&&key| u16::from(key) >= from).map(|&key| vec![key])
    }

    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError> {
        let wrong = || PartError { why: "a page".into() };
        let page = postcard::from_bytes(value).map_err(|_| wrong())?;
        self.pages.insert(*key.first().ok_or_else(wrong)?, page);
        Ok(())
    }
}
