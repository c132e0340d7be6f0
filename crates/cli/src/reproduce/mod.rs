//! `rumormill reproduce`: reproduces a published table or figure and compares the results with the paper's.
//!
//! Systems [add](crate::Lab::reproduction) [`Reproduction`]s. Each one runs experiments with [`Session::measure`] and
//! returns [`Findings`]: tables, the claims that they test, and notes.

mod findings;
mod plot;
mod session;
mod show;

use std::path::PathBuf;

use rumormill_experiment::{Problem, did_you_mean};
use serde::Serialize;
use serde_json::json;

use super::{CommandResult, Context, Exit, Failure, JsonArgs, Run, output, write_text};
pub use findings::{Cell, Findings, Table, Unit, deviation};
pub use session::{Halt, Session};

/// A published result that `rumormill reproduce` can reproduce.
#[derive(Serialize)]
pub struct Reproduction {
    /// The name on the command line.
    pub name: &'static str,
    /// A short title.
    pub title: &'static str,
    /// The citation of the publication.
    pub source: &'static str,
    /// A one-sentence description of the result.
    pub about: &'static str,
    /// The approximate running time in seconds, without `--quick`.
    pub seconds: u32,
    /// The names of the parts that can be run separately; empty if the reproduction has only one part.
    pub parts: &'static [&'static str],
    /// Runs the experiments and returns the results.
    #[serde(skip)]
    pub run: fn(&Session<'_>) -> Result<Findings, Halt>,
}

/// The output of `--json`.
#[derive(Serialize)]
struct Report<'a> {
    #[serde(flatten)]
    what: &'a Reproduction,
    seed: u64,
    quick: bool,
    holds: bool,
    #[serde(flatten)]
    findings: &'a Findings,
}

/// Reproduce a published table or figure, and compare it with the paper
#[derive(clap::Parser)]
#[command(after_help = "\
The exit code is 0 when every claim holds, 1 when one does not, and 2 for an unknown reproduction.

Examples:
  rumormill reproduce
  rumormill reproduce lazy-replication
  rumormill reproduce lazy-replication --quick --seed 7 --json
  rumormill reproduce egoist cost --csv cost.csv")]
pub(crate) struct ReproduceArgs {
    /// The reproduction to run; omit it to list all
    name: Option<String>,
    /// Run only this part, if it has several
    part: Option<String>,
    /// The random seed: the same seed gives the same tables
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Use fewer and shorter runs: takes seconds, but is less precise
    #[arg(long)]
    quick: bool,
    /// Also write the tables to this file, one row per cell
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,
    /// Also plot the tables in this SVG file; dashed lines are the paper's
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    #[command(flatten)]
    json: JsonArgs,
}

impl Run for ReproduceArgs {
    fn run(self, context: &Context) -> CommandResult {
        let workbench = &context.workbench()?;
        let all: Vec<&Reproduction> = context.lab.reproductions.values().collect();
        let Some(name) = &self.name else {
            if self.json.json {
                output::json(&json!({ "reproductions": all }));
            } else {
                show::list(&all);
            }
            return Ok(Exit::Success);
        };
        let what = find(&all, name)?;
        if let Some(part) = &self.part {
            check_part(what, part)?;
        }
        let session = Session::new(workbench, self.seed, self.quick, self.part.clone());
        let findings = match (what.run)(&session) {
            Ok(findings) => findings,
            Err(Halt::Interrupted) => return Ok(Exit::Interrupted),
            Err(Halt::Broken(error)) => return Err(Failure::Run(error)),
        };
        if let Some(path) = &self.csv {
            write_text(path, &findings.csv())?;
        }
        if let Some(path) = &self.plot {
            write_text(path, &plot::svg(&findings).map_err(Failure::run)?)?;
        }
        let holds = findings.holds();
        if self.json.json {
            output::json(&Report { what, seed: self.seed, quick: self.quick, holds, findings: &findings });
        } else {
            show::findings(what, &findings, self.seed);
        }
        Ok(if holds { Exit::Success } else { Exit::Failed })
    }
}

fn find<'a>(all: &[&'a Reproduction], name: &str) -> Result<&'a Reproduction, Problem> {
    if let Some(reproduction) = all.iter().find(|reproduction| reproduction.name == name) {
        return Ok(reproduction);
    }
    let names: Vec<&str> = all.iter().map(|reproduction| reproduction.name).collect();
    let next = match did_you_mean(name, names.iter().copied()) {
        Some(meant) => format!("did you mean {meant}?"),
        None => format!("available: {}", names.join(", ")),
    };
    Err(Problem::field("name", format!("unknown reproduction \"{name}\"")).next(next))
}

fn check_part(what: &Reproduction, part: &str) -> Result<(), Problem> {
    if what.parts.contains(&part) {
        return Ok(());
    }
    let next = match what.parts {
        [] => "omit the part: this reproduction has only one".into(),
        parts => format!("available: {}", parts.join(", ")),
    };
    Err(Problem::field("part", format!("{} has no part \"{part}\"", what.name)).next(next))
}
