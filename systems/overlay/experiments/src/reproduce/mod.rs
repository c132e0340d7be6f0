//! The gains and costs of selfish neighbor selection: EGOIST's tables and figures, measured and as published.
//!
//! Most come from the message-free wiring game, on the 50 bundled PlanetLab sites or on generated networks; `messages`
//! runs the protocol itself.

mod cheaters;
mod churn;
mod cost;
mod messages;
mod min_max;
mod networks;
mod newcomer;
mod paths;
mod policies;
mod rewiring;
mod sampling;
mod searches;
mod social_cost;

use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Cell, Findings, Table, Unit};
use rumormill_cli::reproduce::{Halt, Session};

pub(super) const REPRODUCTION: Reproduction = Reproduction {
    name: "egoist",
    title: "Selfish neighbor selection in overlays",
    source: "Smaragdakis et al.: EGOIST, CoNEXT 2008; Selfish Overlay Network Creation and Maintenance, ToN 19(1), 2011",
    about: "cost of best response against random, regular and closest neighbors, also with churn and cheaters",
    seconds: 120,
    parts: &[
        "cost", "social", "newcomer", "rewiring", "messages", "churn", "cheaters", "sampling", "worst", "paths",
        "searches",
    ],
    run,
};

const NOTES: [&str; 7] = [
    "Delays are half the round-trip times between 50 PlanetLab sites (medians of 2017); the papers measured live in \
     2007, between 50 other sites. So the ranking of the policies and their approximate ratios are comparable, but \
     exact values are not.",
    "Loads, bandwidths and the two generated networks are synthetic, following the papers' descriptions: loads are \
     heavy-tailed, and the bandwidth between two sites is that of the slower access link, reduced over long \
     distances. BRITE is a Barabási-Albert graph of 1,000 routers, and the AS level is one of 497.",
    "Ratios are relative to best response on the same network. Higher bandwidth is better, so its ratios are below 1.",
    "The papers are inconsistent in two places: their text says \"200-400 % higher at k=2\" where their figure shows \
     120 to 295 %, and k-Random overtakes k-Closest from four links in the live results, but only from k = 11 in \
     Table I. Neither claim is checked here.",
    "Delays vary here as slowly as the data suggests, and each node computes a full best response in each epoch. The \
     papers' implementation replaces one link at a time, so it rewires less. Under churn, our nodes learn of every \
     failure immediately, and theirs from announcements every 20 s. Without that stale link state, HybridBR's \
     donated links gain nothing.",
    "For cheaters, the papers do not state the direction of their ratio; all values are within 3 % of 1.",
    "Not reproduced: results that need the papers' own applications (Quake III) or pathChirp measurements. For \
     searches, the dissertation gives only the maximum gain.",
];

type Part = fn(&Session<'_>) -> Result<Vec<Table>, Halt>;

/// The parts of the reproduction, in the same order as their names in the registered `parts` list.
const PARTS: [Part; 11] = [
    cost::tables,
    social_cost::tables,
    newcomer::tables,
    rewiring::tables,
    messages::tables,
    churn::tables,
    cheaters::tables,
    sampling::tables,
    min_max::tables,
    paths::tables,
    searches::tables,
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let mut tables = Vec::new();
    for (name, part) in REPRODUCTION.parts.iter().zip(PARTS) {
        if session.wants(name) {
            tables.extend(part(session)?);
        }
    }
    tables.iter_mut().for_each(claim_agreement);
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}

/// Creates an empty table that compares measured and published values for each setting and policy.
fn compared(title: &str, setting: &str) -> Table {
    let columns = [
        (setting, Unit::Plain),
        ("policy", Unit::Plain),
        ("ours", Unit::Number),
        ("paper", Unit::Number),
        ("ratio", Unit::Number),
    ];
    Table::new(title, &columns)
}

/// If the table has published values, adds a check that the measured values are close to them.
fn claim_agreement(table: &mut Table) {
    let ratios = table
        .rows
        .iter()
        .filter_map(|row| if let Some(&Cell::Number(ratio)) = row.last() { Some(ratio) } else { None });
    let (count, near) = (ratios.clone().count(), ratios.filter(|ratio| (0.5..=2.0).contains(ratio)).count());
    if count > 0 && table.columns.iter().any(|column| column.name == "paper") {
        table.claim(&format!("the paper's values, within a factor of 2 ({near} of {count} rows)"), near == count);
    }
}

/// Adds a row to a table from [`compared`]. `paper` is `None` if no value was published.
fn row(table: &mut Table, setting: impl Into<Cell>, policy: &str, ours: f64, paper: Option<f64>) {
    let (paper, ratio) = match paper {
        Some(paper) => (paper.into(), (ours / paper).into()),
        None => (Cell::Nothing, Cell::Nothing),
    };
    table.row([setting.into(), policy.into(), ours.into(), paper, ratio]);
}

/// Returns the indices of the table columns to reproduce. Quick mode selects the first and third. The second is the
/// slowest, because it has the highest degree for which the search is exhaustive.
fn selected_columns(session: &Session<'_>, columns: usize) -> Vec<usize> {
    if session.quick { vec![0, 2] } else { (0..columns).collect() }
}

fn mean(numbers: impl IntoIterator<Item = f64>) -> f64 {
    let (sum, count) = numbers.into_iter().fold((0.0, 0.0), |(sum, count), number| (sum + number, count + 1.0));
    if count > 0.0 { sum / count } else { f64::NAN }
}

fn median(numbers: impl IntoIterator<Item = f64>) -> f64 {
    let mut numbers: Vec<f64> = numbers.into_iter().collect();
    numbers.sort_by(f64::total_cmp);
    numbers.get(numbers.len() / 2).copied().unwrap_or(f64::NAN)
}
