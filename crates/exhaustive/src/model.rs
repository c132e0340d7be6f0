//! What an exhaustive check takes from a protocol and its settings.

use std::collections::BTreeSet;

use rumormill_check::RUNTIME_PROPERTIES;
use rumormill_core::dynamic::{Config, Dynamic, Hosted};
use rumormill_core::plan::{Fault, FaultKind, Peers};
use rumormill_core::property::{Property, Rule};
use rumormill_core::{PeerId, Rng};
use rumormill_sim::Settings;
use rumormill_sim::peers::keys::Keys;
use rumormill_sim::subject::Identify;

use crate::ExhaustiveError;
use crate::budgets::{BUDGET_MAX, Budgets};
use rumormill_sim::subject::Subject;

/// An id has four bits for its peer.
pub(crate) const PEERS_MAX: u32 = 16;

/// The number of random streams with which a handler that draws is run.
pub(crate) const SAMPLES: usize = 64;

/// That number for a handler whose draws have so few alternatives that all can be found.
pub(crate) const SAMPLES_MAX: usize = 2_048;

/// The number of seeds or incarnations that are compared to see whether something depends on them.
const SEEDS_COMPARED: u64 = 16;

/// Sampling ends once it has this many different results.
pub(crate) const RESULTS_MAX: usize = 16;

pub(crate) struct Model<'a> {
    pub subject: &'a Subject,
    pub settings: Settings,
    pub config: Config,
    pub clone: fn(&Dynamic) -> Dynamic,
    pub identify: Identify,
    pub keys: Keys,
    pub roles: Vec<Role>,
    /// The seeds of the random streams.
    pub samples: Vec<u32>,
    /// The properties that can be checked, and the others with the reason.
    pub properties: Vec<Property<Dynamic>>,
    pub unchecked: Vec<(&'static str, &'static str)>,
    /// Which budgets are raised by default.
    pub raised: [bool; 4],
    pub down_max: u32,
    /// Whether the plan loses messages, so that a run can end although some were not delivered.
    pub is_lossy: bool,
    /// Whether each peer has a clock, which shows the deadline of its last timer.
    pub is_timed: bool,
    /// Whether the states are in another process, whose keys are exact and whose properties do not see the time.
    pub is_remote: bool,
    /// Whether the state with which a peer is created depends on the seed.
    pub has_random_init: bool,
    /// Whether the topology, or the peers that the plan selects, depend on the seed.
    pub has_random_roles: bool,
    /// The id of the clients' first operation.
    pub first_id: u64,
    /// An estimate of the memory that a state needs, apart from what its key shows.
    pub item_bytes: u64,
}

/// What the plan says of one peer.
#[derive(Default, PartialEq)]
pub(crate) struct Role {
    pub neighbors: Vec<PeerId>,
    pub may_crash: bool,
    pub takes_calls: bool,
    /// The plan's requests to it, in order.
    pub requests: Vec<String>,
}

impl<'a> Model<'a> {
    pub fn new(subject: &'a Subject, settings: Settings) -> Result<Self, ExhaustiveError> {
        let (settings, config) = subject.configured(&settings)?;
        let (clone, identify) =
            subject.clone.or(subject.copy).zip(subject.identify).ok_or(ExhaustiveError::OpaqueState)?;
        if settings.peers > PEERS_MAX {
            return Err(ExhaustiveError::TooManyPeers(settings.peers));
        }
        let mut model = Self {
            subject,
            keys: Keys::new(settings.seed, settings.peers),
            roles: Vec::new(),
            samples: samples(),
            properties: Vec::new(),
            unchecked: Vec::new(),
            raised: [true; 4],
            down_max: PEERS_MAX,
            is_lossy: super::faults::loses_messages(&settings.plan),
            has_random_init: false,
            has_random_roles: false,
            first_id: 1,
            item_bytes: if subject.copy.is_some() { 2_000 } else { 300 },
            settings,
            config,
            clone,
            identify,
            is_timed: false,
            is_remote: false,
        };
        model.read_plan()?;
        model.select_properties();
        model.is_remote = identify(&model.new_state(1, 0)).map_err(ExhaustiveError::Unidentified)?.inputs.is_some();
        for peer in 1..=model.settings.peers {
            let incarnations = if model.has_random_init { 0 } else { SEEDS_COMPARED };
            let mut keys = BTreeSet::new();
            for incarnation in 0..incarnations {
                let state = model.new_state(peer, incarnation);
                keys.insert(identify(&state).map_err(ExhaustiveError::Unidentified)?.key);
            }
            model.has_random_init |= keys.len() > 1;
        }
        Ok(model)
    }

    fn read_plan(&mut self) -> Result<(), ExhaustiveError> {
        let Settings { seed, peers, ref plan, .. } = self.settings;
        for timed in plan.schedule() {
            match &timed.fault {
                Fault::Nemesis(nemesis) => {
                    let has = |kinds: &[FaultKind]| nemesis.kinds.iter().any(|kind| kinds.contains(kind));
                    self.raised[1] = has(&[FaultKind::Crash, FaultKind::PowerCut, FaultKind::Kill]);
                    self.raised[2] = has(&[FaultKind::Duplicate]) || plan.network.conditions.duplication > 0.0;
                    self.down_max = nemesis.down_max.unwrap_or(peers).min(peers);
                }
                Fault::Request { text, .. } if !timed.fault.is_adaptive() => {
                    self.first_id = self.first_id.max(crate::history::id_of(text).map_or(0, |id| id.saturating_add(1)));
                }
                Fault::Sessions { .. } => return Err(ExhaustiveError::Sessions),
                _ => {}
            }
        }
        self.roles = self.roles_with(seed);
        self.has_random_roles = (1..SEEDS_COMPARED).any(|step| self.roles_with(seed.wrapping_add(step)) != self.roles);
        Ok(())
    }

    fn roles_with(&self, seed: u64) -> Vec<Role> {
        let Settings { peers, topology, ref plan, .. } = self.settings;
        let mut roles = Vec::from_iter((0..peers).map(|_| Role::default()));
        let mut crashing = &Peers::All;
        let mut called = &Peers::All;
        for timed in plan.schedule() {
            match &timed.fault {
                Fault::Nemesis(nemesis) => crashing = &nemesis.peers,
                Fault::Clients(clients) => called = &clients.peers,
                Fault::Request { peers: asked, text } => {
                    for peer in asked.resolve(seed, peers) {
                        roles[peer as usize - 1].requests.push(text.clone());
                    }
                }
                _ => {}
            }
        }
        let has_workload = self.draw(0, 0).is_some();
        let [crashing, called] = [crashing, called].map(|named| named.resolve(seed, peers));
        let mut row = Vec::new();
        for (peer, role) in (1..).zip(&mut roles) {
            topology.neighbors(seed, peers, peer, &mut row);
            role.neighbors = row.iter().map(|&neighbor| PeerId(neighbor.into())).collect();
            role.may_crash = crashing.contains(&peer);
            role.takes_calls = has_workload && called.contains(&peer);
        }
        roles
    }

    /// Returns the numbers of the peers that have some role.
    pub fn peers_that(&self, has_role: fn(&Role) -> bool) -> Vec<u32> {
        (1..).zip(&self.roles).filter(|(_, role)| has_role(role)).map(|(peer, _)| peer).collect()
    }

    /// Returns the names of the `eventually` properties.
    pub fn eventual(&self) -> Vec<&'static str> {
        self.properties
            .iter()
            .filter(|property| matches!(property.rule, Rule::Eventually(_)))
            .map(|property| property.name)
            .collect()
    }

    fn select_properties(&mut self) {
        for property in
            self.subject.audit.properties.iter().filter(|property| !RUNTIME_PROPERTIES.contains(&property.name))
        {
            match &property.rule {
                Rule::Reported(_) => {
                    self.unchecked.push((property.name, "only a simulation asks peers for their complaints"));
                }
                Rule::Trace(monitor) if !monitor().reads_only_history() => {
                    self.unchecked.push((property.name, "it reads the trace"));
                }
                Rule::Incremental(invariant) if invariant.key().is_none() => {
                    self.unchecked.push((property.name, "its state cannot be compared; use Property::stateful"));
                }
                _ => self.properties.push(property.clone()),
            }
        }
    }

    pub fn has(&self, is_wanted: fn(&Rule<Dynamic>) -> bool) -> bool {
        self.properties.iter().any(|property| is_wanted(&property.rule))
    }

    /// Returns which budgets can be spent at all.
    pub fn spendable(&self) -> [bool; 4] {
        let may_crash = self.down_max > 0 && self.roles.iter().any(|role| role.may_crash);
        [true, may_crash, true, self.roles.iter().any(|role| role.takes_calls)]
    }

    /// Validates the budgets that a user has given.
    pub fn applicable(&self, budgets: Budgets) -> Result<Budgets, ExhaustiveError> {
        let why = match self.spendable() {
            _ if budgets.to_array().iter().any(|count| *count > BUDGET_MAX) => "a budget is at most 30",
            [_, false, ..] if budgets.crashes > 0 => "the nemesis lets no peer crash; set the budget of crashes to 0",
            [.., false] if budgets.operations > 0 => "the protocol has no workload; set the budget of operations to 0",
            _ => return Ok(budgets),
        };
        Err(ExhaustiveError::Budgets { budgets, why })
    }

    /// Returns the texts that a client may draw for the operation with this index, and whether they are only a sample.
    pub fn operations(&self, index: u32) -> Result<(BTreeSet<String>, bool), ExhaustiveError> {
        let mut drawn = (0..SAMPLES).filter_map(|sample| self.draw(index, sample));
        let Some(all) = Dynamic::list_operations(&self.config, self.first_id.saturating_add(index.into())) else {
            let mut texts = BTreeSet::new();
            while texts.len() < RESULTS_MAX
                && let Some(text) = drawn.next()
            {
                texts.insert(text);
            }
            return Ok((texts, true));
        };
        match drawn.find(|text| !all.contains(text)) {
            Some(text) => Err(ExhaustiveError::UnlistedOperation(text)),
            None => Ok((all.into_iter().collect(), false)),
        }
    }

    pub fn draw(&self, index: u32, sample: usize) -> Option<String> {
        let id = self.first_id.saturating_add(index.into());
        Dynamic::draw_operation(&self.config, &mut Rng::new(self.samples[sample].into()), id)
    }
}

/// Returns seeds whose first draws are evenly spread: the two extremes, then the middle, the quarters and so on.
fn samples() -> Vec<u32> {
    let mut seeds = Vec::from_iter(0..4096_u32);
    seeds.sort_by_cached_key(|&seed| Rng::new(seed.into()).next_u64());
    let ranks = (1..SAMPLES_MAX as u16 - 1).map(|index| usize::from(index.reverse_bits() >> 4));
    [0, 4095].into_iter().chain(ranks).map(|rank| seeds[rank]).collect()
}
