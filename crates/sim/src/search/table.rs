//! The runs with one fault each with which a search of services begins, and what each fault does to each service.

use std::collections::BTreeMap;
use std::fmt;

use rumormill_core::Duration;
use rumormill_core::facts::Symptom;
use rumormill_core::facts::health::Health;
use rumormill_core::facts::quotation::without_output;
use rumormill_core::plan::Fault;
use rumormill_core::property::Gap;
use serde::{Deserialize, Serialize};

use crate::Settings;
use crate::director::Director;
use crate::engine::{CheckedEngine, Control};
use crate::evidence::Inconclusive;
use crate::shard::activity::{is_disturbance, names_of};

/// What each fault does to each service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Table {
    /// The seed of all its runs.
    pub seed: u64,
    /// The names of the columns.
    pub services: Vec<String>,
    /// One for each fault that was tried.
    pub rows: Vec<Row>,
    /// The faults that were left out, for lack of time or because a simpler one fails already.
    pub untried: Vec<String>,
}

/// One run of a [`Table`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Row {
    /// Its fault, such as `kill db for 2s`. As the experiment's parameter `fault`, this text repeats the run.
    pub fault: String,
    /// One for each service.
    pub cells: Vec<Cell>,
    /// The first line of why the run fails, if it does.
    pub failure: Option<String>,
}

/// What one fault does to one service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cell {
    /// The worst that happens to it.
    pub effect: Effect,
    /// If it recovers or restarts: the time from the fault's end until it works for good.
    pub seconds: Option<f64>,
}

/// See [`Cell`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Effect {
    /// None of its checks fails.
    Unaffected,
    /// It fails for a while.
    Recovers,
    /// It exits by itself, and works after a restart.
    Restarts,
    /// It does not work again in time.
    NeverRecovers,
    /// Another failure has ended the run too early to tell.
    #[default]
    Unknown,
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.effect {
            Effect::Unaffected => f.write_str("unaffected"),
            Effect::Recovers => write!(f, "recovers after {:.0} s", self.seconds.unwrap_or_default()),
            Effect::Restarts => f.write_str("restarts"),
            Effect::NeverRecovers => f.write_str("never recovers"),
            Effect::Unknown => f.write_str("not judged"),
        }
    }
}

/// The rounds in which the rows run. Cheap ones come first, in case the time runs out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Round {
    /// No fault. If this fails, no fault can be blamed.
    Calm,
    /// A brief fault of one service.
    Brief,
    /// One that outlasts the usual timeouts.
    Long,
    /// A fault of two services. It tells nothing new while that of one fails.
    Pairs,
}

/// The rows that a search is to run.
#[derive(Clone, Debug, Default)]
pub struct Opening {
    /// The round, the fault and the settings of each.
    pub rows: Vec<(Round, String, Settings)>,
    /// Whether the rows leave half of the time budget to the seeds.
    pub shares_time: bool,
}

impl Opening {
    /// Services without a harness pass only once each has had each fault.
    pub(crate) fn gap_of(&self, table: &Table) -> Option<Inconclusive> {
        let is_untried =
            |(round, fault, _): &(Round, String, Settings)| *round != Round::Pairs && table.untried.contains(fault);
        let why = "the time ran out before each service had had each fault. Raise --time-budget, or add --table=false";
        (!self.shares_time && self.rows.iter().any(is_untried)).then(|| Inconclusive::new(Gap::NoEvidence, why))
    }
}

/// A row before the columns of all rows are known.
#[derive(Serialize, Deserialize)]
pub(crate) struct Observation {
    index: usize,
    /// The cells, by the number of their host and the name of their column.
    cells: BTreeMap<(u32, String), Cell>,
    failure: Option<String>,
}

impl Observation {
    /// Reads a run that has ended, and has recorded its activity.
    pub(crate) fn of(index: usize, run: &CheckedEngine) -> Option<Self> {
        let recovery = Director::of(run)?.recovery()?;
        let report = run.report();
        let names = names_of(&run.shards);
        let applied = || run.shards[0].applied();
        let faults = || applied().filter(|entry| is_disturbance(&entry.fault)).map(|entry| entry.at);
        let ready = applied().find(|entry| matches!(entry.fault, Fault::AwaitReady { .. })).map(|entry| entry.at);
        let began = faults().min().or(ready).unwrap_or_default();
        let ended = faults().max().unwrap_or(began);
        let is_time_up = matches!(report.symptom(), Symptom::Unrecovered { .. });

        let mut cells = BTreeMap::new();
        for (&(peer, is_of_tests), changes) in &recovery.changes {
            let has_been = |wanted| changes.iter().any(|&(time, health)| time >= began && health == wanted);
            // A frozen service runs no check that could fail.
            let was_frozen = applied().any(|entry| matches!(entry.fault, Fault::Pause { .. }) && entry.names(peer));
            let &(since, last) = changes.last()?;
            let effect = match last {
                Health::Lost => Effect::NeverRecovers,
                _ if !recovery.has_begun && !is_time_up => Effect::Unknown,
                Health::Well if has_been(Health::Restarted) => Effect::Restarts,
                Health::Well if has_been(Health::Ill) || was_frozen => Effect::Recovers,
                Health::Well => Effect::Unaffected,
                _ if is_time_up && recovery.has_begun => Effect::NeverRecovers,
                _ => Effect::Unknown,
            };
            let seconds = Duration::from_nanos(since.saturating_sub(ended)).as_secs_f64();
            let seconds = matches!(effect, Effect::Recovers | Effect::Restarts).then_some(seconds);
            let name = names.of(peer);
            let column = if is_of_tests { format!("tests in {name}") } else { name.to_string() };
            cells.insert((peer, column), Cell { effect, seconds });
        }
        let failure = without_output(report.failure_text()).lines().next().map(String::from);
        Some(Self { index, cells, failure })
    }
}

impl Table {
    pub(crate) fn of(opening: &Opening, seed: u64, observed: &[Observation]) -> Self {
        let columns = std::collections::BTreeSet::from_iter(observed.iter().flat_map(|row| row.cells.keys()));
        let services = columns.iter().map(|(_, name)| name.clone()).collect();
        let mut table = Self { seed, services, ..Self::default() };
        for (index, (_, fault, _)) in opening.rows.iter().enumerate() {
            let Some(row) = observed.iter().find(|row| row.index == index) else {
                table.untried.push(fault.clone());
                continue;
            };
            let cells = columns.iter().map(|column| row.cells.get(column).copied().unwrap_or_default()).collect();
            table.rows.push(Row { fault: fault.clone(), cells, failure: row.failure.clone() });
        }
        table
    }

    /// Whether it has more than the run without a fault.
    #[must_use]
    pub fn has_faults(&self) -> bool {
        self.rows.len() > 1
    }
}

#[test]
fn only_pairs_can_be_missing_from_a_pass_without_a_harness() {
    let rows = [(Round::Long, "single"), (Round::Pairs, "pair")];
    let rows = Vec::from(rows.map(|(round, fault)| (round, fault.to_string(), Settings::new(1, 2))));
    let has_gap = |untried: &str, shares_time| {
        let table = Table { untried: vec![untried.into()], ..Table::default() };
        Opening { rows: rows.clone(), shares_time }.gap_of(&table).is_some()
    };
    assert_eq!([has_gap("single", false), has_gap("pair", false), has_gap("single", true)], [true, false, false]);
}
