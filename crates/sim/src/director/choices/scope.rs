//! What a nemesis may do, and to whom.

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use rumormill_core::facts::SiteKind::{self, AfterSync, BeforeSend, BeforeSync, Call, Function, Metadata, Send, Write};
use rumormill_core::plan::{FaultKind, Hazards, Nemesis, SiteSet, Tactic};
use rumormill_core::time::nanos;

use super::moves::{Family, LEEWAY, MOVES, Move};
use crate::director::Style;
use crate::director::swarm::Action;
use crate::draws::{draw, pick, weighted};

/// How many faults a run has.
pub(in crate::director) struct Load {
    /// The numbers of sequences, with their weights.
    pub(in crate::director) sequences: &'static [(u32, u32)],
    /// The faults of a branch last for between the nemesis's duration divided by the first number and by the second.
    pub(in crate::director) horizon: [u64; 2],
}

const LONG: Load = Load { sequences: &[(3, 2), (5, 5), (8, 1)], horizon: [2, 1] };
const SHORT: Load = Load { sequences: &[(1, 3), (2, 3), (3, 2), (5, 2)], horizon: [64, 1] };

/// The usual load of servers. A server takes long to restart, and one that is always down tests little.
const SERVERS: Load = Load { sequences: &[(1, 1), (2, 2), (3, 2), (5, 4)], horizon: [12, 1] };

/// That of a run with [outages](Scope::has_outages).
const OUTAGES: Load = Load { sequences: &[(1, 1), (2, 8)], ..SERVERS };

/// The sets of sites at which a host may go down or freeze. Only its files and its packets outlive a host, so these
/// are the sites at which it changes a file or sends.
const LASTING_SITES: [&[SiteKind]; 4] =
    [SiteKind::LASTING, &[BeforeSync, AfterSync, Metadata], &[BeforeSync, Write], &[Send]];

/// Whether a server's fault that needs no site waits for one anyway, with the weight of each answer.
const AT_SITE: [(bool, u32); 2] = [(true, 2), (false, 1)];

/// The mask that selects all 64 groups into which a [`SiteSet`] divides the sites of a kind.
const ALL_GROUPS: u64 = u64::MAX;

/// The moment at which a move must be able to happen.
#[derive(Clone, Copy)]
pub(super) enum Place<'a> {
    /// No particular moment: the move will wait for its own trigger.
    Anywhere,
    /// An event that is not a visit.
    Event,
    /// A host's visit of a site.
    Visit { peer: u32, site: &'a Site },
}

/// The faults and the peers that a nemesis allows. They are the same in all branches of a run.
pub(in crate::director) struct Scope {
    kinds: Vec<FaultKind>,
    /// The number of requests among which the nemesis picks.
    pub(super) requests: usize,
    /// The faults that the servers are exposed to. `None` if the peers are not servers, and so have no sites.
    hazards: Option<Hazards>,
    /// The peers that may go down, in order.
    pub(in crate::director) victims: Vec<u32>,
    /// The minority of the victims whose files may be damaged.
    fragile: Vec<u32>,
    peers: u32,
    /// Whether the faults are few, long and mostly crashes, as in every other seed of a cluster of servers. A failover
    /// or a transfer of state needs one server to stay away while the others work.
    pub(in crate::director) has_outages: bool,
    /// The weight of each of [`MOVES`], or zero for a move that is not allowed.
    weights: [u32; MOVES.len()],
    /// The planned duration and end of the nemesis.
    pub(in crate::director) duration: u64,
    pub(in crate::director) end: u64,
}

impl Scope {
    pub(in crate::director) fn new(
        nemesis: &Nemesis,
        from: u64,
        seed: u64,
        peers: u32,
        hazards: Option<Hazards>,
    ) -> Self {
        let victims = nemesis.peers.resolve(seed, peers);
        let mut fragile = victims.clone();
        Rng::new(seed).shuffle(&mut fragile);
        let may_damage = hazards.is_some_and(|hazards| hazards.damaged_files);
        fragile.truncate(if may_damage { victims.len().saturating_sub(1) / 2 } else { 0 });
        let mut scope = Self {
            kinds: nemesis.kinds.clone(),
            requests: nemesis.requests.len(),
            hazards,
            has_outages: hazards.is_some() && victims.len() > 1 && hash(&("outages", seed)).is_multiple_of(2),
            victims,
            fragile,
            peers,
            weights: [0; MOVES.len()],
            duration: nanos(nemesis.duration),
            end: from + nanos(nemesis.duration),
        };
        scope.weights = MOVES.map(|(fault, kind, weight)| scope.weight_of(fault, kind, weight));
        scope
    }

    /// Returns the weight of a row of [`MOVES`] for this nemesis, or zero if the move is not allowed.
    fn weight_of(&self, fault: Move, kind: Option<FaultKind>, weight: u32) -> u32 {
        let has_kind = match kind {
            Some(FaultKind::Crash) => self.may_crash(),
            Some(kind) => self.has(kind),
            None => true,
        };
        let has_disk_errors = self.hazards.is_some_and(|hazards| hazards.disk_errors);
        let is_possible = match fault {
            Move::Request => self.requests > 0,
            Move::Strike(tactic) if !self.uses(tactic) => false,
            // What a failed sync has dropped stays readable until a crash.
            Move::Strike(Tactic::FailedSync) => has_disk_errors && self.may_crash(),
            Move::Strike(Tactic::FullDisk) => has_disk_errors,
            Move::Strike(Tactic::Damage) => !self.fragile.is_empty(),
            _ => true,
        };
        // TCP makes up for most faults of packets, so a server has more to fear from its own disk and threads.
        let factor = match fault {
            _ if self.hazards.is_none() => 1,
            // The other servers fail over, and the crashed server has to catch up.
            Move::Inject(Action::Crash) if self.has_outages => 100,
            Move::Inject(Action::Crash) if self.victims.len() > 1 => 24,
            Move::Strike(_) | Move::Inject(Action::Reboot | Action::Crash) => 8,
            Move::Inject(Action::Isolate | Action::Split | Action::Cut | Action::Pause) if self.victims.len() > 1 => 4,
            _ => 1,
        };
        if has_kind && is_possible { weight * factor } else { 0 }
    }

    pub(super) fn has(&self, kind: FaultKind) -> bool {
        self.kinds.contains(&kind)
    }

    pub(in crate::director) fn may_crash(&self) -> bool {
        self.has(FaultKind::Crash) || FaultKind::PARTS_OF_CRASH.into_iter().any(|way| self.has(way))
    }

    /// Whether the peers are servers, the only peers that have sites.
    pub(in crate::director) const fn has_sites(&self) -> bool {
        self.hazards.is_some()
    }

    /// Returns how many faults a run has after a turn of this style.
    pub(in crate::director) const fn load(&self, style: Style) -> &'static Load {
        match style {
            _ if self.has_outages => &OUTAGES,
            _ if self.has_sites() => &SERVERS,
            Style::Short => &SHORT,
            Style::Seed | Style::Long => &LONG,
        }
    }

    /// Returns how many choices a sequence makes at the full [price](Move::price), with the weight of each number.
    pub(super) const fn sequence_lengths(&self) -> &'static [(u32, u32)] {
        if self.has_outages {
            &[(1, 2), (2, 2), (4, 3)]
        } else if self.has_sites() {
            &[(1, 2), (2, 2), (4, 2), (8, 1)]
        } else {
            &[(1, 1), (3, 2), (8, 4), (100, 2)]
        }
    }

    pub(in crate::director) fn has_peer(&self, peer: u32) -> bool {
        (1..=self.peers).contains(&peer)
    }

    fn uses(&self, tactic: Tactic) -> bool {
        self.hazards.is_some_and(|hazards| !hazards.without.contains(tactic))
    }

    /// Whether the freeze around a crash at `time` would end before the nemesis does.
    pub(in crate::director) const fn has_time_to_strike(&self, time: u64) -> bool {
        time + 2 * LEEWAY < self.end
    }

    /// Whether a move may hit this host at a site.
    pub(super) fn may_strike(&self, fault: Move, peer: u32) -> bool {
        let hosts = if fault == Move::Strike(Tactic::Damage) { &self.fragile } else { &self.victims };
        hosts.contains(&peer)
    }

    /// Draws a target: a victim if the peers are servers, and otherwise any peer.
    pub(super) fn any_target(&self, rng: &mut Rng) -> u32 {
        // A victim is drawn in either case. Skipping the draw would change the runs that have been saved.
        match rng.choose(&self.victims) {
            Some(&server) if self.has_sites() => server,
            _ => 1 + rng.below(self.peers.into()) as u32,
        }
    }

    /// Returns the moves that the nemesis allows, each with its weight.
    fn allowed_moves(&self) -> impl Iterator<Item = (Move, u32)> {
        let moves = MOVES.iter().map(|(fault, ..)| *fault);
        moves.zip(self.weights).filter(|(_, weight)| *weight > 0)
    }

    /// Returns the family and the weight of each allowed move.
    pub(in crate::director) fn families(&self) -> impl Iterator<Item = (Family, u32)> {
        self.allowed_moves().map(|(fault, weight)| (fault.family(), weight))
    }

    /// Returns the sites of a host to which a search may go back.
    pub(in crate::director) fn surveyed_sites(&self, peer: u32) -> SiteSet {
        let mut sites = SiteSet::default();
        if !self.uses(Tactic::CrashPoints) {
            return sites;
        }
        for (fault, _) in self.allowed_moves() {
            if self.may_strike(fault, peer) && !matches!(fault.site_kinds(), [Call | Function]) {
                sites = sites.union(SiteSet::new(fault.site_kinds(), ALL_GROUPS));
            }
        }
        sites
    }

    /// Draws a move that can happen at `place`, and that is of `family` if there is such a move.
    pub(super) fn draw_move(&self, rng: &mut Rng, family: Option<Family>, place: Place<'_>) -> Option<Move> {
        if let Some(fault) = weighted(rng, &self.candidates(family, place)) {
            return Some(fault);
        }
        weighted(rng, &self.candidates(None, place))
    }

    /// Returns all moves with their weights. The weight is zero unless the move is of `family` and suits `place`.
    fn candidates(&self, family: Option<Family>, place: Place<'_>) -> [(Move, u32); MOVES.len()] {
        std::array::from_fn(|index| {
            let (fault, ..) = MOVES[index];
            let is_candidate = self.can_happen_at(fault, place) && family.is_none_or(|family| family == fault.family());
            (fault, if is_candidate { self.weights[index] } else { 0 })
        })
    }

    fn can_happen_at(&self, fault: Move, place: Place<'_>) -> bool {
        match place {
            Place::Anywhere => true,
            Place::Event => !matches!(fault, Move::Strike(_)),
            Place::Visit { peer, site } => fault.site_kinds().contains(&site.kind()) && self.may_strike(fault, peer),
        }
    }

    /// Draws a move that needs no event.
    pub(super) fn draw_injection(&self, rng: &mut Rng) -> Option<Move> {
        let injections: Vec<_> = self.allowed_moves().filter(|(fault, _)| matches!(fault, Move::Inject(_))).collect();
        weighted(rng, &injections)
    }

    /// Draws the sites that can trigger a move. If the set is empty, events other than visits trigger the move.
    pub(super) fn draw_sites(&self, rng: &mut Rng, fault: Move) -> SiteSet {
        let kinds = match fault {
            // A lease may end between its check and the request that it allows (Kleppmann, "How to do distributed locking").
            Move::Strike(Tactic::Pause) => pick(rng, [&[BeforeSend], SiteKind::LASTING]),
            Move::Strike(_) => fault.site_kinds(),
            _ if self.uses(Tactic::Crash) && draw(rng, &AT_SITE) => pick(rng, LASTING_SITES),
            _ => return SiteSet::default(),
        };
        // A strike watches either all groups of sites or a few. With all, a large program's busiest code gets the
        // strikes. With a few, a small program may get none. A breakpoint at each function would cost too much.
        let (count, many_groups) =
            if kinds == [Function] { (3, SiteSet::PROMISING_FUNCTIONS) } else { (24, ALL_GROUPS) };
        let mut few_groups = 0;
        for _ in 0..count {
            few_groups |= 1 << rng.below(u64::BITS.into());
        }
        let groups = if matches!(fault, Move::Strike(_)) { pick(rng, [few_groups, many_groups]) } else { ALL_GROUPS };
        SiteSet::new(kinds, groups)
    }

    /// Draws a host that must reboot for a move to find its site. Returns `None` if the move needs no reboot.
    pub(super) fn draw_host_to_reboot(&self, rng: &mut Rng, fault: Move) -> Option<u32> {
        if fault != Move::Strike(Tactic::Damage) || !self.may_crash() {
            return None;
        }
        rng.choose(&self.fragile).copied()
    }
}
