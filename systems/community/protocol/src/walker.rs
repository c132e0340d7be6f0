//! The random walk's candidate table, and the policy for choosing the next peer to visit.
//!
//! Time is counted in tenths of a walk step rather than read from a clock, so clock errors have no effect. With
//! Dispersy's 5 s step, the candidate lifetimes equal Dispersy's 57.5 s and 27.5 s.

use std::collections::BTreeMap;

use rumormill_core::{PeerId, Rng};
use serde::Serialize;

use crate::{Introduction, MemberKey, Summary};

pub(crate) const STEP: u64 = 10;
const FAST_STEP: u64 = 4;
const FAST_STEPS: u64 = 15;
const LIFETIME: u64 = 115;
const INTRO_LIFETIME: u64 = 55;
const REVISIT_AFTER: u64 = 55;

/// The maximum number of candidates (known peers). On overflow, the stalest unverified candidate is evicted.
pub const CANDIDATES_MAX: usize = 256;

/// A candidate's category: how the member last had contact with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Category {
    /// The candidate recently answered an introduction request.
    Walk,
    /// The candidate recently sent an introduction request.
    Stumble,
    /// Another peer recently introduced the candidate.
    Intro,
    /// A bootstrap peer, or one that was known before a restart.
    Discovered,
}

impl Category {
    /// All categories.
    pub const ALL: [Self; 4] = [Self::Walk, Self::Stumble, Self::Intro, Self::Discovered];

    /// Returns the category's name in lower case.
    #[must_use]
    pub const fn name(self) -> &'static str {
        ["walk", "stumble", "intro", "discovered"][self as usize]
    }
}

/// What a member knows about another peer.
#[derive(Clone, Debug, Default)]
pub struct Candidate {
    /// The last introduction request or response received from the candidate.
    last: Option<Box<Introduction>>,
    /// The ID of the outstanding request to this candidate.
    pending: Option<u16>,
    is_discovered: bool,
    walked: Option<u64>,
    replied: Option<u64>,
    stumbled: Option<u64>,
    introduced: Option<u64>,
}

impl Candidate {
    /// Returns the candidate's member key, if it has sent an introduction request or response.
    #[must_use]
    pub fn member(&self) -> Option<MemberKey> {
        self.last.as_ref().map(|last| last.member)
    }

    /// Returns the candidate's latest database summary. A plain IPv8 peer sends none.
    #[must_use]
    pub fn summary(&self) -> Option<Summary> {
        self.last.as_ref()?.summary
    }

    fn category(&self, now: u64) -> Option<Category> {
        let is_recent = |since: Option<u64>, lifetime| since.is_some_and(|since| now <= since + lifetime);
        let tests = [
            is_recent(self.replied, LIFETIME),
            is_recent(self.stumbled, LIFETIME),
            is_recent(self.introduced, INTRO_LIFETIME),
            self.is_discovered,
        ];
        Category::ALL.into_iter().zip(tests).find_map(|(category, holds)| holds.then_some(category))
    }
}

/// NAT traversal statistics.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Reachability {
    /// Whether an introduction request has arrived from a peer that this member had not contacted first.
    pub is_connectable: bool,
    /// The number of introduction requests sent to a newly introduced peer, as the first contact with it.
    pub first_requests: u64,
    /// The number of `first_requests` that received a response.
    pub first_responses: u64,
}

/// The state of a member's random walk, including its candidates (known peers).
#[derive(Clone, Debug, Default)]
pub struct Walker {
    candidates: BTreeMap<PeerId, Candidate>,
    now: u64,
    /// The last request's id, and whether it was the first contact with an introduced peer.
    last_request: Option<(u16, bool)>,
    /// NAT traversal statistics.
    pub reachability: Reachability,
}

/// Whether two addresses differ only in their last 16 bits, which on a real node are the port.
fn is_same_host(one: PeerId, other: PeerId) -> bool {
    one.0 >> 16 == other.0 >> 16
}

impl Walker {
    /// Returns the candidates, with their categories.
    pub fn candidates(&self) -> impl Iterator<Item = (PeerId, Category, &Candidate)> {
        self.candidates.iter().filter_map(|(&peer, candidate)| Some((peer, candidate.category(self.now)?, candidate)))
    }

    /// Returns the candidates from which a message has recently arrived.
    pub fn active(&self) -> impl Iterator<Item = (PeerId, &Candidate)> {
        self.candidates().filter(|(_, category, _)| *category <= Category::Stumble).map(|(peer, _, it)| (peer, it))
    }

    /// Returns the latest introduction from each candidate that recently answered a request.
    fn verified(&self) -> impl Iterator<Item = &Introduction> {
        self.candidates()
            .filter(|(_, category, _)| *category == Category::Walk)
            .filter_map(|(.., it)| it.last.as_deref())
    }

    pub(crate) fn knows(&self, peer: PeerId) -> bool {
        self.candidates.contains_key(&peer)
    }

    pub(crate) fn summary(&self, peer: PeerId) -> Option<Summary> {
        self.candidates.get(&peer)?.summary()
    }

    /// Returns the median global time of the verified candidates, if more than five have reported one.
    pub(crate) fn median_time(&self) -> Option<u64> {
        let mut times: Vec<u64> = self.verified().filter_map(|last| Some(last.summary?.time)).collect();
        times.sort_unstable();
        (times.len() > 5).then(|| times[(times.len() - 1) / 2])
    }

    /// Returns this member's external address by plurality vote of its verified peers, and whether any of them sees a
    /// different port, which indicates a symmetric NAT.
    #[must_use]
    pub fn external_address(&self) -> Option<(PeerId, bool)> {
        let mut votes: Vec<PeerId> = self.verified().map(|last| last.destination).collect();
        votes.sort_unstable();
        let winner = votes.chunk_by(PeerId::eq).max_by_key(|equal| equal.len())?[0];
        Some((winner, votes.iter().any(|&vote| vote != winner && is_same_host(vote, winner))))
    }

    fn entry(&mut self, peer: PeerId) -> &mut Candidate {
        if self.candidates.len() >= CANDIDATES_MAX && !self.candidates.contains_key(&peer) {
            let stalest = self.candidates.iter().min_by_key(|(_, it)| {
                (it.is_discovered, it.pending.is_some() || it.replied.is_some(), it.stumbled.max(it.introduced))
            });
            stalest.map(|(&peer, _)| peer).and_then(|peer| self.candidates.remove(&peer));
        }
        self.candidates.entry(peer).or_default()
    }

    pub(crate) fn discover(&mut self, peer: PeerId) {
        self.entry(peer).is_discovered = true;
    }

    /// Advances to the next walk step, and returns its duration in tenths of a normal step. Early steps are shorter.
    pub(crate) fn advance(&mut self) -> u64 {
        let is_starting = self.now < FAST_STEPS * FAST_STEP && self.active().count() <= 15;
        let tenths = if is_starting { FAST_STEP } else { STEP };
        self.now += tenths;
        let now = self.now;
        self.candidates.retain(|_, it| it.category(now).is_some() || it.walked.is_some_and(|at| now <= at + LIFETIME));
        tenths
    }

    /// Chooses the peer to walk to, and the request's id.
    pub(crate) fn walk(&mut self, rng: &mut Rng) -> Option<(PeerId, u16)> {
        let is_alone = self.active().next().is_none();
        let is_eligible = |it: &Candidate| is_alone || it.walked.is_none_or(|at| self.now >= at + REVISIT_AFTER);
        let preferred = match rng.below(80) {
            0..38 => Category::Walk,
            38..57 => Category::Stumble,
            57..76 => Category::Intro,
            _ => Category::Discovered,
        };
        let eligible = self.candidates().filter(|(.., it)| is_eligible(it));
        // If no candidate has the preferred category, take the least recently visited one.
        let (peer, category, _) = eligible
            .min_by_key(|(_, category, it)| (*category != preferred, it.walked, it.stumbled.or(it.introduced)))?;
        let (id, now) = (rng.next_u64() as u16, self.now);
        let candidate = self.entry(peer);
        let is_first = category == Category::Intro && candidate.walked.is_none() && candidate.stumbled.is_none();
        (candidate.walked, candidate.pending) = (Some(now), Some(id));
        self.last_request = Some((id, is_first));
        self.reachability.first_requests += u64::from(is_first);
        Some((peer, id))
    }

    /// Handles an introduction request, and returns the internal and external address of the peer to introduce.
    pub(crate) fn stumbled(&mut self, from: PeerId, request: Box<Introduction>, rng: &mut Rng) -> Option<[PeerId; 2]> {
        let reachable = self.active().filter_map(|(peer, it)| {
            let last = it.last.as_ref().filter(|_| peer != from)?;
            (!(last.is_symmetric && request.is_symmetric) || is_same_host(peer, from)).then_some([last.lan, peer])
        });
        let introduced = rng.choose(&reachable.collect::<Vec<_>>()).copied();
        let now = self.now;
        let candidate = self.entry(from);
        let is_first_contact = candidate.walked.is_none() && candidate.stumbled.is_none();
        (candidate.stumbled, candidate.last) = (Some(now), Some(request));
        self.reachability.is_connectable |= is_first_contact;
        introduced
    }

    /// Handles an introduction response. Returns false if it matches no request.
    pub(crate) fn replied(&mut self, me: PeerId, from: PeerId, response: Box<Introduction>) -> bool {
        let Some(candidate) = self.candidates.get_mut(&from).filter(|it| it.pending == Some(response.id)) else {
            return false;
        };
        self.reachability.first_responses += u64::from(self.last_request == Some((response.id, true)));
        let (external, introduced) = (response.destination, response.introduced);
        (candidate.pending, candidate.replied, candidate.last) = (None, Some(self.now), Some(response));
        if let Some([lan, wan]) = introduced {
            // Behind the same NAT, also try the peer's LAN address, because many NATs do not support hairpinning.
            let is_neighbor = external != me && is_same_host(wan, external) && lan.0 >> 16 != 0;
            for peer in [Some(wan), is_neighbor.then_some(lan)].into_iter().flatten() {
                if peer != me && peer != external {
                    self.entry(peer).introduced = Some(self.now);
                }
            }
        }
        true
    }

    /// Handles a hole-punching packet. If its sender is behind a symmetric NAT, `from` is not the introduced address.
    pub(crate) fn punctured(&mut self, from: PeerId, id: u16) {
        if self.last_request.is_some_and(|(last, _)| last == id) {
            self.entry(from).introduced = Some(self.now);
        }
    }
}
