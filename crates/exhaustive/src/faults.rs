//! Which faults a check covers, and which of its plan's faults it leaves out.

use std::collections::BTreeSet;

use rumormill_core::plan::{Churn, Conditions, DiskFate, Fault, FaultKind, Intercept, Plan};
use rumormill_core::property::listed;
use rumormill_sim::recoveries::{ActiveFault, remove_redundant_recoveries};

use crate::Extent;
use crate::model::Model;

/// What a check needs in order to cover a fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// The fault only delays or loses messages, or delays timers.
    Nothing,
    Crashes,
    Duplicates,
    Operations,
    /// Handlers that do not read the clock.
    NoClocks,
    /// The model lacks the fault. So it is for any fault that this file does not name.
    Unmodelled,
}

impl Need {
    pub fn of(fault: &Fault) -> Self {
        match fault {
            Fault::Crash { .. } | Fault::Restart { disk: DiskFate::Kept, .. } => Self::Crashes,
            Fault::EventLimit { .. } | Fault::Retime(_) => Self::Nothing,
            Fault::Intercept { action: Intercept::DuplicateNext(_), .. } => Self::Duplicates,
            Fault::Clients(_) => Self::Operations,
            Fault::Clock { .. } => Self::NoClocks,
            Fault::Request { .. } if !fault.is_adaptive() => Self::Nothing,
            Fault::Partition { .. } | Fault::Cut { .. } | Fault::Heal | Fault::DropInFlight | Fault::Nat { .. } => {
                Self::Nothing
            }
            Fault::Link { .. } | Fault::Conditions(_) | Fault::Intercept { .. } => Self::Nothing,
            Fault::Pause { .. } | Fault::Resume { .. } | Fault::Slow { .. } => Self::Nothing,
            Fault::Wait | Fault::FaultPoint { .. } | Fault::Reseed { .. } => Self::Nothing,
            _ => Self::Unmodelled,
        }
    }

    pub fn of_kind(kind: FaultKind) -> Self {
        match kind {
            FaultKind::Partition | FaultKind::Pause | FaultKind::Loss | FaultKind::Delay => Self::Nothing,
            FaultKind::Crash | FaultKind::PowerCut | FaultKind::Kill => Self::Crashes,
            FaultKind::Duplicate => Self::Duplicates,
            FaultKind::Clock => Self::NoClocks,
            _ => Self::Unmodelled,
        }
    }

    /// Whether the model has such a fault without spending a budget.
    pub fn is_free(self, model: &Model<'_>) -> bool {
        self == Self::Nothing || self == Self::NoClocks && !model.is_timed
    }

    /// Whether some completed budgets allow this many such faults.
    fn is_met(self, count: u32, model: &Model<'_>, completed: &[Extent]) -> bool {
        let budgets = match self {
            Self::Crashes => [0, count, 0, 0],
            Self::Duplicates => [0, 0, count, 0],
            Self::Operations => [0, 0, 0, count],
            _ => return self.is_free(model),
        };
        completed.iter().any(|extent| extent.covers(budgets))
    }
}

/// Returns the conditions of the network, and all to which the plan changes some links.
fn conditions(plan: &Plan) -> impl Iterator<Item = &Conditions> {
    let changes = plan.faults.iter().filter_map(|timed| match &timed.fault {
        Fault::Conditions(conditions) | Fault::Link { conditions: Some(conditions), .. } => Some(conditions),
        _ => None,
    });
    changes.chain([&plan.network.conditions])
}

/// Whether a run of the plan can end although some messages were not delivered.
pub(crate) fn loses_messages(plan: &Plan) -> bool {
    let loses = |fault: &Fault| match fault {
        Fault::Nemesis(nemesis) => {
            let loses = |kind: &FaultKind| matches!(kind, FaultKind::Loss | FaultKind::Partition | FaultKind::Crash);
            nemesis.kinds.iter().any(|kind| loses(kind) || FaultKind::PARTS_OF_CRASH.contains(kind))
        }
        Fault::Partition { .. } | Fault::Cut { .. } | Fault::Nat { .. } => true,
        Fault::Crash { .. } | Fault::Kill { .. } | Fault::Shutdown { .. } => true,
        Fault::Intercept { action, .. } => matches!(action, Intercept::DropNext | Intercept::DropFor(_)),
        _ => false,
    };
    plan.churn.is_some()
        || conditions(plan).any(|conditions| conditions.loss > 0.0)
        || plan.faults.iter().any(|timed| loses(&timed.fault))
}

/// Names the faults under which the properties `held` were checked.
pub(crate) fn covered(model: &Model<'_>, completed: &[Extent], held: &[String]) -> Vec<String> {
    let mut names = Vec::from(["delay", "reordering", "pause"].map(String::from));
    // Unless the plan loses messages, a final state has none left, so `eventually` never sees a loss.
    let mut lossless = model.eventual();
    lossless.retain(|name| !model.is_lossy && held.iter().any(|other| other == name));
    if lossless.is_empty() {
        names.extend(["loss".into(), "partition".into()]);
    } else if lossless.len() < held.len() {
        names.extend(["loss", "partition"].map(|name| format!("{name} (not for {})", listed(&lossless))));
    }
    let others = [("crash", Need::Crashes), ("duplicate", Need::Duplicates), ("clock", Need::NoClocks)];
    names.extend(others.into_iter().filter(|(_, need)| need.is_met(1, model, completed)).map(|(name, _)| name.into()));
    names
}

/// Names the faults of the plan that the completed budgets do not cover.
pub(crate) fn left_out(model: &Model<'_>, completed: &[Extent]) -> Vec<String> {
    let is_met = |need: Need, count: u32| need.is_met(count, model, completed);
    let mut names = BTreeSet::from_iter(
        planned(model).into_iter().filter(|planned| !is_met(planned.1, 1)).map(|(name, _)| name.into()),
    );
    if is_met(Need::Crashes, 1) {
        let crashed = crashed_peers(model);
        if !is_met(Need::Crashes, crashed.len() as u32) {
            names.insert(format!("crash (the plan has {}, which is more than the budget)", crashed.len()));
        }
        let spared = crashed.iter().flatten().filter(|&&peer| !model.roles[peer as usize - 1].may_crash);
        names.extend(spared.map(|peer| format!("crash of peer {peer}")));
    }
    if !model.eventual().is_empty() {
        names.extend(lasting(model).into_iter().map(|name| format!("{name} (for {})", listed(&model.eventual()))));
    }
    names.into_iter().collect()
}

/// Returns the name of each fault in the plan, with what it needs.
fn planned(model: &Model<'_>) -> Vec<(&'static str, Need)> {
    const LOST_DISKS: (&str, Need) = ("lost disks", Need::Unmodelled);
    let settings = &model.settings;
    let mut all = Vec::new();
    for timed in &settings.plan.faults {
        match &timed.fault {
            Fault::Nemesis(nemesis) => {
                all.extend(nemesis.kinds.iter().map(|&kind| (kind.name(), Need::of_kind(kind))));
                // The model's crashes are power cuts. It never runs `on_stop`, nor keeps a write that can still be lost.
                let others = [FaultKind::Sigkill, FaultKind::Shutdown].map(|kind| (kind.name(), Need::Unmodelled));
                all.extend(others.into_iter().filter(|_| nemesis.kinds.contains(&FaultKind::Crash)));
                if !nemesis.requests.is_empty() {
                    all.push(("the nemesis's requests", Need::Unmodelled));
                }
                let loses_disks = !nemesis.lose_disks.resolve(settings.seed, settings.peers).is_empty();
                if loses_disks {
                    all.push(LOST_DISKS);
                }
            }
            Fault::Restart { disk: DiskFate::Lost, .. } => all.push(LOST_DISKS),
            // It only ends another fault, which is named.
            Fault::Restart { .. } => {}
            fault => all.push((fault.name(), Need::of(fault))),
        }
    }
    if conditions(&settings.plan).any(|conditions| conditions.duplication > 0.0) {
        all.push(("duplicate", Need::Duplicates));
    }
    if let Some(churn) = &settings.plan.churn {
        all.push(("churn", Need::Crashes));
        if let Churn::Exponential { disk: DiskFate::Lost, .. } | Churn::Schedule { disk: DiskFate::Lost, .. } = churn {
            all.push(LOST_DISKS);
        }
    }
    all
}

/// Returns the peer of each scheduled crash, or `None` if the run decides it.
fn crashed_peers(model: &Model<'_>) -> Vec<Option<u32>> {
    let settings = &model.settings;
    let mut crashed = Vec::new();
    for timed in &settings.plan.faults {
        match &timed.fault {
            Fault::Crash { .. } if timed.fault.is_adaptive() => crashed.push(None),
            Fault::Crash { peers } => {
                crashed.extend(peers.resolve(settings.seed, settings.peers).into_iter().map(Some))
            }
            _ => {}
        }
    }
    crashed
}

/// Names the faults that the plan never ends, although a final state has none.
pub(crate) fn lasting(model: &Model<'_>) -> BTreeSet<&'static str> {
    let mut settings = model.settings.clone();
    settings.plan.faults.sort_by_key(|timed| timed.at);
    let name = |fault: ActiveFault| match fault {
        ActiveFault::Peer("down", _) => Some("peers that stay down"),
        ActiveFault::Peer("paused", _) => Some("peers that stay paused"),
        ActiveFault::Hold(_) => Some("messages that stay held"),
        _ => None,
    };
    let mut names = BTreeSet::from_iter(remove_redundant_recoveries(&mut settings).into_iter().filter_map(name));
    let kills = |fault: &Fault| matches!(fault, Fault::Nemesis(nemesis) if nemesis.kinds.contains(&FaultKind::Kill));
    if settings.plan.faults.iter().any(|timed| kills(&timed.fault)) {
        names.insert("peers that stay down");
    }
    names
}
