//! Sites, which are the places in a program's work at which a fault can be aimed, and the faults that strike there.
//!
//! A plan names a [`Site`] by its text.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::words::span;
use crate::coverage::hash;
use crate::facts::{Site, SiteKind};
use crate::rng::mix;

/// What happens to a host at a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Strike {
    /// The thread does not run for this long, as after a change point of PCT (Burckhardt et al., ASPLOS 2010).
    Stall(Duration),
    /// For this long, the thread is late after each of its system calls.
    Slow(Duration),
    /// No thread of the host runs for this long, and no sync ends.
    Freeze(Duration),
    /// The disk has no free space for this long.
    FillDisk(Duration),
    /// The sync fails with `EIO`.
    Fail,
    /// One bit of the opened file changes. The number chooses it.
    FlipBit(u32),
    /// The opened file loses its end. The number chooses how much.
    Truncate(u32),
}

impl Strike {
    /// Returns the name that experiments use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Stall(_) => "stall",
            Self::Slow(_) => "slow",
            Self::Freeze(_) => "freeze",
            Self::FillDisk(_) => "fill_disk",
            Self::Fail => "fail",
            Self::FlipBit(_) => "flip_bit",
            Self::Truncate(_) => "truncate",
        }
    }

    /// Returns how long it lasts, if it does.
    #[must_use]
    pub const fn length(self) -> Option<Duration> {
        match self {
            Self::Stall(length) | Self::Slow(length) | Self::Freeze(length) | Self::FillDisk(length) => Some(length),
            Self::Fail | Self::FlipBit(_) | Self::Truncate(_) => None,
        }
    }

    /// Checks that it can happen at a site.
    ///
    /// # Errors
    /// When the text is no site, or one of another kind.
    pub fn check_at(self, site: &str) -> Result<(), String> {
        let fits = |kind: SiteKind| match self {
            Self::Fail => kind == SiteKind::BeforeSync,
            Self::FlipBit(_) | Self::Truncate(_) => kind == SiteKind::Open,
            _ => true,
        };
        if Site::parse(site).is_some_and(|site| fits(site.kind())) {
            return Ok(());
        }
        let starts = Vec::from_iter(Site::starts_of(fits));
        Err(format!("{:?} cannot strike at {site:?}; its site must start with: {}", self.name(), starts.join(", ")))
    }
}

impl fmt::Display for Strike {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Stall(length) => write!(f, "a thread stalls for {}", span(length)),
            Self::Slow(length) => write!(f, "a thread is slow for {}", span(length)),
            Self::Freeze(length) => write!(f, "all threads stop for {}", span(length)),
            Self::FillDisk(length) => write!(f, "the disk is full for {}", span(length)),
            Self::Fail => f.write_str("the disk fails once"),
            Self::FlipBit(_) => f.write_str("a bit of the file flips"),
            Self::Truncate(_) => f.write_str("the file loses its end"),
        }
    }
}

/// The sites at which a host must ask whether a fault strikes. Asking takes time, but changes nothing in a run.
///
/// The sites of each kind fall into groups by their hashes, and each group has a bit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct SiteSet([u64; SiteKind::COUNT]);

impl SiteSet {
    /// A further group of functions, which the host fills with those that are most worth a stall.
    pub const PROMISING_FUNCTIONS: u64 = 1 << (u64::BITS - 1);

    /// Returns the set that has these groups of each of the kinds.
    #[must_use]
    pub fn new(kinds: &[SiteKind], groups: u64) -> Self {
        let mut set = Self::default();
        kinds.iter().for_each(|kind| set.0[*kind as usize] = groups);
        set
    }

    /// Returns the smallest set that has this site.
    #[must_use]
    pub fn around(site: &Site) -> Self {
        Self::new(&[site.kind()], Self::group_of(site))
    }

    /// Returns the bit of a site's group.
    #[must_use]
    pub fn group_of(site: &Site) -> u64 {
        let groups = if site.kind() == SiteKind::Function { u64::BITS - 1 } else { u64::BITS };
        1 << (mix(hash(site)) % u64::from(groups))
    }

    /// Returns the bits of its groups of one kind.
    #[must_use]
    pub const fn groups(&self, kind: SiteKind) -> u64 {
        self.0[kind as usize]
    }

    /// Whether it has this site. Any function that a host reports counts as promising.
    #[must_use]
    pub fn contains(&self, site: &Site) -> bool {
        let promising = if site.kind() == SiteKind::Function { Self::PROMISING_FUNCTIONS } else { 0 };
        self.groups(site.kind()) & (Self::group_of(site) | promising) != 0
    }

    /// Returns the sites of both sets.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self(std::array::from_fn(|index| self.0[index] | other.0[index]))
    }
}

/// What a nemesis may do to servers, besides its kinds of faults.
#[derive(Clone, Copy, Debug, Default)]
pub struct Hazards {
    /// Syncs may fail, and disks fill up.
    pub disk_errors: bool,
    /// The files of a minority may be damaged.
    pub damaged_files: bool,
    /// What it and the search leave out, for a measurement.
    pub without: super::Tactics,
}

/// Replaces each word that has a digit by `#`, so that the files of one series, or the lines of one format, are equal.
#[must_use]
pub fn template_of(text: &str) -> String {
    let mut template = String::with_capacity(text.len());
    for piece in text.split_inclusive(|letter: char| !letter.is_alphanumeric()) {
        let word = piece.trim_end_matches(|letter: char| !letter.is_alphanumeric());
        template += if word.bytes().any(|byte| byte.is_ascii_digit()) { "#" } else { word };
        template += &piece[word.len()..];
    }
    template
}
