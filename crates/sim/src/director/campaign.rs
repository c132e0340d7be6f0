//! A *campaign* strikes some kinds of sites in one way. Every site gets about the same share of it, however often it is
//! visited. So a rename that happens once is hit as often as all commits together.

use std::ops::Range;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use rumormill_core::plan::SiteKind::{
    self, AfterSync, BeforeSend, BeforeSync, Call, Function, Metadata, Open, Send, Write,
};
use rumormill_core::plan::{SiteSet, Strike};
use rumormill_core::time::nanos;
use serde::{Deserialize, Serialize};

use crate::draws::log_uniform;
use crate::peers::Sparse;

/// The probabilities of the draws in this file.
mod odds {
    /// Damage flips a bit, and does not truncate.
    pub const FLIP: f64 = 0.7;
    /// Pauses are aimed at the moment before a send.
    pub const PAUSE_BEFORE_SEND: f64 = 0.5;
    /// Only some groups of system calls are watched.
    pub const FEW_CALLS: f64 = 0.5;
    /// Only some groups of functions are watched.
    pub const FEW_FUNCTIONS: f64 = 0.6;
    /// Only some sites have failing syncs.
    pub const FEW_SYNCS: f64 = 0.6;
    /// A campaign begins with a wait.
    pub const LATE_START: f64 = 0.6;
}

pub(super) const MILLISECOND: u64 = 1_000_000;

/// Shrinking moves a visit a little. So a strike is armed this much early, and a crash comes in the middle of a freeze
/// of twice this length.
pub(super) const LEEWAY: u64 = 10 * MILLISECOND;

pub(super) const FREEZE_FOR_CRASH: Strike = Strike::Freeze(Duration::from_nanos(2 * LEEWAY));

/// A crash lasts between these parts of the nemesis's duration.
pub(super) const CRASH_PARTS: (u64, u64) = (100, 3);

/// The choices of sites at which a campaign takes hosts down.
const CRASH_SITES: [&[SiteKind]; 6] = [
    SiteKind::LASTING,
    &[BeforeSync, AfterSync, Metadata],
    &[BeforeSync, Write],
    &[BeforeSync, AfterSync],
    &[AfterSync, Metadata],
    &[Send],
];

/// The sites to which a search's branches go back, for each aim.
pub(super) const CRASH_POINTS: [(Aim, &[SiteKind]); 8] = [
    (Aim::Crash, SiteKind::LASTING),
    (Aim::FailedSync, &[BeforeSync]),
    (Aim::FullDisk, &[Metadata]),
    (Aim::Pause, &[BeforeSend, Send]),
    (Aim::HungSync, &[BeforeSync]),
    (Aim::StalledSync, &[BeforeSync]),
    (Aim::Damage, &[Open]),
    (Aim::HastySend, &[Send, Write, Metadata, BeforeSync]),
];

/// The probability of a stall at a visit of a function. A host reports only the first few, so these are not spread over time.
const FUNCTION_CHANCE: f64 = 0.3;

/// The probability that a recovering server crashes at its first visit of a site.
/// Later visits pass, so each life gets further than the last.
const RECOVERY_CHANCE: f64 = 0.35;

/// The probability of a strike at one visit is at most this, so that a program gets past even a rare site.
const VISIT_CHANCE_MAX: f64 = 0.5;

/// A campaign has its usual number of stalls if so many of them would fill its time, and more if they are shorter.
const STALLS_IN_ROW: u64 = 40;

/// What a campaign does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Aim {
    Crash,
    Pause,
    StalledSync,
    StallAtCall,
    StallAtFunction,
    SlowThread,
    FailedSync,
    FullDisk,
    Damage,
    /// Reboots this server at the steps of its recovery from an [outage](super::outage).
    CrashInRecovery(u32),
    /// Holds the syncs at one site until the power is cut. Unlike in a freeze, the other threads go on, and may
    /// acknowledge what is not yet durable.
    HungSync,
    /// Cuts the power of a server that has sent messages and only now writes, and lets them reach just one other server.
    /// That one then has a vote or a number that its sender has forgotten. Only a search's branches do this.
    HastySend,
}

impl Aim {
    /// Whether, at a point that a search has chosen, a host, a sync or a thread waits for long while the others go on.
    pub(crate) const fn is_pause(self) -> bool {
        matches!(self, Self::Pause | Self::HungSync | Self::StalledSync | Self::StallAtFunction)
    }

    /// Whether its points are *late points*, which a search tries only after some dozen seeds.
    pub(crate) const fn is_late(self) -> bool {
        self.is_pause() || matches!(self, Self::Damage | Self::HastySend)
    }
}

#[derive(Clone)]
pub(super) struct Campaign {
    pub(super) aim: Aim,
    pub(super) sites: SiteSet,
    from: u64,
    /// The time from then until the end of the nemesis.
    span: u64,
    /// The number of strikes that it expects in that time, and how many more it may make.
    expected: u64,
    remaining: u64,
    /// The typical duration of its faults.
    pub(super) length: u64,
    /// For the hash of each site: the number of visits, and the time of the last.
    visits: Sparse<(u64, u64)>,
    /// For each [`family`]: the number of its visited sites.
    families: Sparse<usize>,
    /// The servers that it strikes.
    targets: Vec<u32>,
    hang: Option<Hang>,
}

/// The hash of the site whose syncs hang, and the time of the power cut. After that they hang again.
#[derive(Clone, Copy)]
struct Hang {
    site: u64,
    until: u64,
}

/// Returns about this many of the 64 groups of sites.
fn some_groups(rng: &mut Rng, count: u64) -> u64 {
    (0..count).fold(0, |groups, _| groups | 1 << rng.below(u64::BITS.into()))
}

/// The sites after one system call share their strikes, since a common call follows many others.
fn family(site: &Site) -> u64 {
    site.last_call().map_or_else(|| hash(site), hash)
}

pub(super) fn draw_around(rng: &mut Rng, length: u64) -> u64 {
    (length / 2 + rng.below(length + 1)).next_multiple_of(MILLISECOND)
}

pub(super) fn draw_damage(rng: &mut Rng) -> Strike {
    let place = rng.below(1 << 30) as u32;
    if rng.chance(odds::FLIP) { Strike::FlipBit(place) } else { Strike::Truncate(place) }
}

impl Campaign {
    pub(super) fn draw(rng: &mut Rng, aim: Aim, targets: Vec<u32>, window: &Range<u64>, duration: u64) -> Self {
        let lasting = CRASH_SITES[rng.below(CRASH_SITES.len() as u64) as usize];
        // The kinds of sites, the range of the number of strikes, and the parts of `duration` that one lasts.
        let (kinds, (fewest, most), (shortest, longest)): (&[SiteKind], _, _) = match aim {
            Aim::Crash | Aim::HastySend => (lasting, (2, 6), CRASH_PARTS),
            // A lease may end between its check and the request that it allows (Kleppmann, "How to do distributed locking").
            Aim::Pause if rng.chance(odds::PAUSE_BEFORE_SEND) => (&[BeforeSend], (4, 12), (20, 3)),
            // A pause matters to the other hosts, also those of a service that has no files.
            Aim::Pause => (if lasting.contains(&Send) { lasting } else { SiteKind::LASTING }, (2, 8), (20, 2)),
            Aim::StalledSync => (&[BeforeSync], (2, 16), (100, 2)),
            Aim::StallAtCall => (&[Call], (16, 128), (1000, 15)),
            Aim::StallAtFunction => (&[Function], (16, 64), (500, 25)),
            Aim::SlowThread => (&[Call], (4, 32), (20, 2)),
            Aim::HungSync => (&[BeforeSync], (2, 3), (30, 6)),
            Aim::FailedSync => (&[BeforeSync], (2, 5), (1, 1)),
            Aim::FullDisk => (&[Write, Metadata], (1, 4), (100, 4)),
            Aim::Damage => (&[Open], (2, 8), (1, 1)),
            Aim::CrashInRecovery(_) => (SiteKind::OF_FILES, (4, 8), (1, 1)),
        };
        let groups = match kinds {
            // With all groups, a large program's busiest code gets the stalls. With few, a small one gets hardly any.
            [Call] if rng.chance(odds::FEW_CALLS) => some_groups(rng, 16),
            [Function] if rng.chance(odds::FEW_FUNCTIONS) => some_groups(rng, 3),
            // A failure at one site may be fatal, and the recovery would repair what one at another site has done.
            _ if aim == Aim::FailedSync && rng.chance(odds::FEW_SYNCS) => rng.next_u64(),
            _ => u64::MAX,
        };
        // Early crashes would keep a server from ever getting to its later work, and functions are watched only briefly.
        let starts_late = matches!(aim, Aim::Crash | Aim::StallAtFunction) && rng.chance(odds::LATE_START);
        let wait = if starts_late { rng.below((window.end - window.start) * 3 / 4 + 1) } else { 0 };
        let count = log_uniform(rng, fewest, most);
        let length = log_uniform(rng, duration / shortest, duration / longest);
        // A server has hundreds of such sites, and a race needs the right state too. Short stalls leave time for many.
        let factor = if aim == Aim::StallAtCall { (duration / length.max(1) / STALLS_IN_ROW).clamp(1, 8) } else { 1 };
        let expected = count * factor;
        Self {
            aim,
            sites: SiteSet::new(kinds, groups),
            from: window.start + wait,
            span: (window.end - window.start - wait).max(1),
            expected,
            remaining: 2 * expected,
            length,
            visits: Sparse::default(),
            families: Sparse::default(),
            targets,
            hang: None,
        }
    }

    pub(super) fn concerns(&self, time: u64, peer: u32) -> bool {
        (self.remaining > 0 || self.hang_at(time).is_some()) && time >= self.from && self.targets.contains(&peer)
    }

    fn hang_at(&self, time: u64) -> Option<Hang> {
        self.hang.filter(|hang| time < hang.until)
    }

    /// Decides whether to strike at a visit, and returns the strike with the time at which to arm it.
    pub(super) fn decide(&self, rng: &mut Rng, time: u64, peer: u32, site: &Site, end: u64) -> Option<(Strike, u64)> {
        let (visits, last_visit) = self.visits.get(&hash(site)).copied().unwrap_or_default();
        // A plan has no way to name the second visit at one instant.
        let is_possible = last_visit < time && time + 2 * LEEWAY < end;
        let is_target = self.concerns(time, peer) && self.sites.contains(site);
        let mut is_drawn = || match self.hang {
            Some(hang) => hang.site == hash(site),
            None => rng.chance(self.chance(time, site, visits)),
        };
        let armed_at = time.saturating_sub(LEEWAY).max(last_visit + 1).max(self.from);
        (is_possible && is_target && is_drawn()).then(|| (self.draw_strike(rng, time, end), armed_at))
    }

    pub(super) fn count_visit(&mut self, time: u64, peer: u32, site: &Site) {
        // A visit that only others watch must not change the run.
        if self.concerns(time, peer) && self.sites.contains(site) {
            let (visits, last_visit) = self.visits.entry(hash(site)).or_default();
            if *visits == 0 {
                *self.families.entry(family(site)).or_default() += 1;
            }
            *visits += 1;
            *last_visit = time;
        }
    }

    /// Counts a strike. If a hang begins with it, returns the time of its power cut.
    pub(super) fn count_strike(&mut self, time: u64, site: &Site, strike: Strike) -> Option<u64> {
        if self.hang_at(time).is_some() {
            return None;
        }
        self.remaining = self.remaining.saturating_sub(1);
        let length = nanos(strike.length().filter(|_| self.aim == Aim::HungSync)?);
        let until = time + length.saturating_sub(LEEWAY).max(length / 2);
        self.hang = Some(Hang { site: hash(site), until });
        Some(until)
    }

    /// Returns the probability of a strike at a site that has had this many visits before.
    fn chance(&self, time: u64, site: &Site, visits: u64) -> f64 {
        match self.aim {
            Aim::StallAtFunction => return FUNCTION_CHANCE,
            Aim::CrashInRecovery(_) => return if visits == 0 { RECOVERY_CHANCE } else { 0.0 },
            _ => {}
        }
        // What a server does first also gets a share.
        let mean_gap = (time - self.from + self.span / 10) as f64 / (visits + 1) as f64;
        let known = self.families.get(&family(site)).copied().unwrap_or(0);
        let families = if known == 0 { self.families.len() + 1 } else { self.families.len() };
        let sites_of_family = if visits == 0 { known + 1 } else { known };
        let strikes_per_site = self.expected as f64 / (families * sites_of_family) as f64;
        (strikes_per_site * mean_gap / self.span as f64).min(VISIT_CHANCE_MAX)
    }

    fn draw_strike(&self, rng: &mut Rng, time: u64, end: u64) -> Strike {
        let length = match self.hang_at(time) {
            Some(hang) => (hang.until + LEEWAY - time).next_multiple_of(MILLISECOND),
            None => draw_around(rng, self.length),
        };
        let length = Duration::from_nanos(length.min((end - time) / MILLISECOND * MILLISECOND));
        match self.aim {
            Aim::Crash | Aim::CrashInRecovery(_) | Aim::HastySend => FREEZE_FOR_CRASH,
            Aim::Pause => Strike::Freeze(length),
            Aim::StalledSync | Aim::HungSync | Aim::StallAtCall | Aim::StallAtFunction => Strike::Stall(length),
            Aim::SlowThread => Strike::Slow(length),
            Aim::FailedSync => Strike::Fail,
            Aim::FullDisk => Strike::FillDisk(length),
            Aim::Damage => draw_damage(rng),
        }
    }
}
