//! The fault table. A search of services begins with one run for each fault, and records what it does to each service.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use rumormill_core::Duration;
use rumormill_core::facts::Symptom;
use rumormill_core::facts::health::Health;
use rumormill_core::facts::quotation::without_output;
use rumormill_core::plan::{Fault, Round, TableFault, TableFaultKind};
use rumormill_core::property::Gap;
use rumormill_sim::Settings;
use rumormill_sim::director::Director;
use rumormill_sim::engine::{CheckedEngine, Control};
use rumormill_sim::evidence::Inconclusive;
use rumormill_sim::shard::activity::{is_disturbance, names_of};
use serde::{Deserialize, Serialize};

use crate::Scenarios;

/// What each fault does to each service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Table {
    /// The seed of all runs in the table.
    pub seed: u64,
    /// The names of the columns.
    pub services: Vec<String>,
    /// One row for each fault that was tried.
    pub rows: Vec<Row>,
    /// The faults that were left out, for lack of time or because a simpler one fails already.
    pub untried: Vec<String>,
    /// The runs that precede the rows.
    #[serde(default)]
    pub scenarios: Scenarios,
}

/// One run of a [`Table`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Row {
    /// The run's fault, such as `kill db for 2s`. As the experiment's parameter `fault`, this text repeats the run.
    pub fault: String,
    /// The kind of that fault. It is no part of the JSON form.
    #[serde(skip)]
    pub kind: TableFaultKind,
    /// One cell for each service.
    pub cells: Vec<Cell>,
    /// The first line of why the run fails, if it does.
    pub failure: Option<String>,
}

/// What one fault does to one service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cell {
    /// The worst that happens to the service.
    pub effect: Effect,
    /// If the service recovers or restarts: the time from the fault's end until it works for good.
    pub seconds: Option<f64>,
    /// In the column of the HTTP requests: how many first attempts have failed, and how many there were.
    pub requests: Option<[u64; 2]>,
}

/// How a service reacts to a fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Effect {
    /// None of the service's checks fails.
    Unaffected,
    /// The service runs, but nothing checks whether it works.
    Unchecked,
    /// Some HTTP requests fail at first.
    FailsRequests,
    /// The service fails for a while.
    Recovers,
    /// The service exits by itself, and works after a restart.
    Restarts,
    /// The service does not work again in time.
    NeverRecovers,
    /// Another failure has ended the run too early to tell.
    #[default]
    Unknown,
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some([failed, sent]) = self.requests {
            return write!(f, "{failed} of {sent} fail");
        }
        match self.effect {
            Effect::Unaffected => f.write_str("unaffected"),
            Effect::Unchecked => f.write_str("not checked"),
            Effect::FailsRequests => f.write_str("some fail"),
            Effect::Recovers => write!(f, "recovers after {:.0} s", self.seconds.unwrap_or_default()),
            Effect::Restarts => f.write_str("restarts"),
            Effect::NeverRecovers => f.write_str("never recovers"),
            Effect::Unknown => f.write_str("not judged"),
        }
    }
}

/// The plan of a [`Table`]: the rows with which a search opens, before it runs its seeds.
#[derive(Clone, Debug, Default)]
pub struct TablePlan {
    /// The fault and the settings of each row.
    pub rows: Vec<(TableFault, Settings)>,
    /// Whether the rows leave half of the time budget to the seeds. They do if the services have a test harness.
    pub shares_time: bool,
    /// The services that have no health check, each with whether it at least has a port to watch.
    pub unchecked: BTreeMap<String, bool>,
}

impl TablePlan {
    /// Returns why a search with this table is inconclusive, if it is. Services without a harness pass only once each
    /// has had each fault.
    pub(crate) fn gap_of(&self, table: &Table) -> Option<Inconclusive> {
        if self.shares_time {
            return None;
        }
        let why = "the time ran out before each service had had each fault. Raise --time-budget, or add --table=false";
        for (fault, _) in &self.rows {
            if fault.round != Round::Pairs && table.untried.contains(&fault.text) {
                return Some(Inconclusive::new(Gap::NoEvidence, why));
            }
        }
        None
    }

    /// Fills in the kinds of a table's rows, which a shard's file does not store.
    pub(crate) fn restore_kinds(&self, table: &mut Table) {
        for row in &mut table.rows {
            if let Some((fault, _)) = self.rows.iter().find(|(fault, _)| fault.text == row.fault) {
                row.kind = fault.kind;
            }
        }
    }
}

/// The result of one row, before the columns of all rows are known.
#[derive(Serialize, Deserialize)]
pub(crate) struct Observation {
    /// The row's index in [`TablePlan::rows`].
    index: usize,
    /// The cells, by the number of their host and the name of their column.
    cells: BTreeMap<(u32, String), Cell>,
    failure: Option<String>,
}

impl Observation {
    /// Reads a run that has ended, and has recorded its activity. Returns `None` if it has not tracked its services'
    /// health.
    pub(crate) fn of(table_plan: &TablePlan, index: usize, run: &CheckedEngine) -> Option<Self> {
        let recovery = Director::of(run)?.recovery()?;
        let report = run.report();
        let names = names_of(&run.shards);
        let judge = Judge {
            fault_time: fault_time(run),
            has_recovery_begun: recovery.has_begun,
            is_time_up: matches!(report.symptom(), Symptom::Unrecovered { .. }),
        };
        let mut cells = BTreeMap::new();
        for (&(peer, is_of_tests), changes) in &recovery.changes {
            let name = names.of(peer);
            let column = if is_of_tests { format!("tests in {name}") } else { name.to_string() };
            let mut cell = judge.cell(changes, was_frozen(run, peer))?;
            if let Some(&has_port) = table_plan.unchecked.get(&column)
                && (cell.effect == Effect::Unaffected || cell.effect == Effect::Recovers && !has_port)
            {
                cell = Cell { effect: Effect::Unchecked, ..Cell::default() };
            }
            cells.insert((peer, column), cell);
        }
        if let Some(requests) = recovery.requests {
            let effect = if requests.failed > 0 { Effect::FailsRequests } else { Effect::Unaffected };
            let cell = Cell { effect, seconds: None, requests: Some([requests.failed, requests.sent]) };
            cells.insert((requests.client, "requests".into()), cell);
        }
        let failure = without_output(report.failure_text()).lines().next().map(String::from);
        Some(Self { index, cells, failure })
    }
}

/// Returns the time from the beginning of a row's fault to its end, in nanoseconds. Without a fault, both are the time
/// at which the hosts were ready.
fn fault_time(run: &CheckedEngine) -> Range<u64> {
    let shard = &run.shards[0];
    let times: Vec<u64> = shard.applied().filter(|entry| is_disturbance(&entry.fault)).map(|entry| entry.at).collect();
    if let (Some(&first), Some(&last)) = (times.iter().min(), times.iter().max()) {
        return first..last;
    }
    let ready = shard.applied().find(|entry| matches!(entry.fault, Fault::AwaitReady { .. }));
    let time = ready.map_or(0, |entry| entry.at);
    time..time
}

fn was_frozen(run: &CheckedEngine, peer: u32) -> bool {
    run.shards[0].applied().any(|entry| matches!(entry.fault, Fault::Pause { .. }) && entry.names(peer))
}

/// Decides the cells of one row.
struct Judge {
    /// See [`fault_time`].
    fault_time: Range<u64>,
    /// Whether the run has come to the point at which the services are expected to recover.
    has_recovery_begun: bool,
    /// Whether the run has ended because some service did not recover in time.
    is_time_up: bool,
}

impl Judge {
    /// Returns the cell of a service, given the changes of its health with their times. Returns `None` if it has none.
    fn cell(&self, changes: &[(u64, Health)], was_frozen: bool) -> Option<Cell> {
        let &(_, last_health) = changes.last()?;
        // Tests must pass several times, but they work from the first of those passes on.
        let &(last_change, _) = changes.iter().rev().take_while(|(_, health)| *health == last_health).last()?;
        let effect = match last_health {
            Health::Lost => Effect::NeverRecovers,
            _ if !self.has_recovery_begun && !self.is_time_up => Effect::Unknown,
            Health::Well if self.has_been(changes, Health::Restarted) => Effect::Restarts,
            // A frozen service runs no check that could fail.
            Health::Well if self.has_been(changes, Health::Ill) || was_frozen => Effect::Recovers,
            Health::Well => Effect::Unaffected,
            _ if self.is_time_up && self.has_recovery_begun => Effect::NeverRecovers,
            _ => Effect::Unknown,
        };
        let mut seconds = None;
        if matches!(effect, Effect::Recovers | Effect::Restarts) {
            seconds = Some(Duration::from_nanos(last_change.saturating_sub(self.fault_time.end)).as_secs_f64());
        }
        Some(Cell { effect, seconds, requests: None })
    }

    /// Whether a service has changed to this health since the fault began.
    fn has_been(&self, changes: &[(u64, Health)], wanted: Health) -> bool {
        changes.iter().any(|&(time, health)| time >= self.fault_time.start && health == wanted)
    }
}

impl Table {
    /// Lays out the rows that have run, with a column for each service that any of them has seen.
    pub(crate) fn of(table_plan: &TablePlan, seed: u64, observed: &[Observation]) -> Self {
        let columns: BTreeSet<_> = observed.iter().flat_map(|row| row.cells.keys()).collect();
        let services = columns.iter().map(|(_, name)| name.clone()).collect();
        let mut table = Self { seed, services, ..Self::default() };
        for (index, (fault, _)) in table_plan.rows.iter().enumerate() {
            if fault.round == Round::Requests {
                continue;
            }
            let Some(row) = observed.iter().find(|row| row.index == index) else {
                table.untried.push(fault.text.clone());
                continue;
            };
            let cells = columns.iter().map(|column| row.cells.get(column).copied().unwrap_or_default()).collect();
            table.rows.push(Row { fault: fault.text.clone(), kind: fault.kind, cells, failure: row.failure.clone() });
        }
        table
    }

    /// Whether the table has more rows than the run without a fault.
    #[must_use]
    pub fn has_faults(&self) -> bool {
        self.rows.len() > 1
    }
}

#[test]
fn only_pairs_can_be_missing_from_a_pass_without_a_harness() {
    let single = TableFault::new(Round::Long, TableFaultKind::Kill, &["a"], "9s");
    let pair = TableFault::new(Round::Pairs, TableFaultKind::Kill, &["a", "b"], "2s");
    let rows = vec![(single, Settings::new(1, 2)), (pair, Settings::new(1, 2))];
    let (single, pair) = ("kill a for 9s", "kill a and b for 2s");
    let has_gap = |untried: &str, shares_time| {
        let table = Table { untried: vec![untried.into()], ..Table::default() };
        TablePlan { rows: rows.clone(), shares_time, ..TablePlan::default() }.gap_of(&table).is_some()
    };
    assert_eq!([has_gap(single, false), has_gap(pair, false), has_gap(single, true)], [true, false, false]);
}
