//! `rumormill check --model`: checks a Jepsen history.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use rumormill_check::jepsen::{Analysis, BYTES_MAX, Checker, Consistency, History, Model, timeline};
use serde_json::{Value, json};

use crate::args::CheckArgs;
use crate::{CommandResult, Exit, Failure, output};

const UNDECIDED: u8 = 3;

/// The options for histories.
#[derive(clap::Args, Clone, Debug)]
#[command(next_help_heading = "Histories")]
pub(crate) struct HistoryArgs {
    /// Read a history as EDN, JSON or log lines, and check it against this model
    #[arg(long, short, value_parser = named(&Model::ALL))]
    pub(crate) model: Option<Model>,
    /// What transactions must satisfy, separated by commas [default: strict-serializable]
    #[arg(long, short, value_name = "MODELS", value_delimiter = ',', requires = "model")]
    consistency_models: Vec<Consistency>,
    /// Every value is a pair of a key and a value, and keys are checked separately [default: detected for registers]
    #[arg(long, requires = "model")]
    independent: bool,
    /// The sum of a bank's balances [default: that of the first read]
    #[arg(long, value_name = "N", requires = "model")]
    total_amount: Option<i64>,
    /// A bank's balances may be negative
    #[arg(long, requires = "model")]
    allow_negative_balances: bool,
    /// Where the timeline of an invalid history is written [default: NAME-timeline.html]
    #[arg(long, value_name = "FILE", requires = "model")]
    html: Option<PathBuf>,
}

/// Parses one of these names, and lists them in the help.
pub(crate) fn named<T: Copy + Send + Sync>(all: &'static [(&'static str, T)]) -> impl TypedValueParser<Value = T> {
    let value = |name: String| all.iter().find(|(known, _)| *known == name).map(|(_, value)| *value).ok_or("unknown");
    PossibleValuesParser::new(all.iter().map(|(name, _)| *name)).try_map(value)
}

pub(crate) fn check(CheckArgs { run: file, json, history: args, .. }: &CheckArgs) -> CommandResult {
    let mut checker = Checker::new(args.model.unwrap_or(Model::CasRegister));
    (checker.is_independent, checker.total) = (args.independent, args.total_amount);
    checker.allows_negative_balances = args.allow_negative_balances;
    if !args.consistency_models.is_empty() {
        checker.consistency.clone_from(&args.consistency_models);
    }
    let history = read(file).with_context(|| file.clone()).map_err(Failure::Input)?;
    let analysis = checker.check(&history).with_context(|| file.clone()).map_err(Failure::Input)?;
    let stem = Path::new(file).file_stem().filter(|_| file != "-").unwrap_or("history".as_ref());
    let page = args.html.clone().unwrap_or_else(|| format!("{}-timeline.html", stem.display()).into());
    let page = write_timeline(page, file, &history, &analysis);
    if json.json {
        let mut document = json!(analysis);
        (document["valid"], document["timeline"]) = (json!(analysis.is_valid()), json!(page));
        add_witnesses(&mut document, &history, &analysis);
        output::json(&document);
    } else {
        show(&history, &analysis, page.as_deref());
    }
    // Freeing millions of values would take a good part of the time.
    std::mem::forget(history);
    Ok(analysis
        .is_valid()
        .map_or(Exit::Code(UNDECIDED), |is_valid| if is_valid { Exit::Success } else { Exit::Failed }))
}

fn read(file: &str) -> anyhow::Result<History> {
    let too_large = format!("it is larger than {} GiB; split it by key", BYTES_MAX >> 30);
    let mut bytes = Vec::new();
    if file == "-" {
        std::io::stdin().take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    } else {
        let file = std::fs::File::open(file)?;
        ensure!(file.metadata()?.len() <= BYTES_MAX, too_large);
        file.take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    }
    ensure!(bytes.len() as u64 <= BYTES_MAX, too_large);
    Ok(History::read(&bytes)?)
}

/// Writes the timeline if there is a witness, and returns its path. A failure to write it does not hide the verdict.
pub(crate) fn write_timeline(path: PathBuf, title: &str, history: &History, analysis: &Analysis) -> Option<PathBuf> {
    analysis.anomalies.iter().find(|anomaly| !anomaly.operations.is_empty())?;
    let written = rumormill_fs::replace(&path, timeline(title, history, analysis));
    written.inspect_err(|error| output::note(&format!("cannot write {}: {error}", path.display()))).ok()?;
    Some(path)
}

/// Adds its operations to each of a document's anomalies.
pub(crate) fn add_witnesses(document: &mut Value, history: &History, analysis: &Analysis) {
    for (index, anomaly) in analysis.anomalies.iter().enumerate() {
        let operations = anomaly.operations.iter().map(|&operation| json!(history.operations[operation]));
        document["anomalies"][index]["operations"] = operations.collect();
    }
}

/// Prints the anomalies and the verdict.
pub(crate) fn show(history: &History, analysis: &Analysis, timeline: Option<&Path>) {
    analysis.explain(history).iter().chain(&analysis.notes).for_each(|line| output::line(line));
    timeline.iter().for_each(|path| output::line(&format!("timeline: {}", path.display())));
    let operations = output::plural(history.operations.len() as u64, "operation");
    output::line(&match (analysis.is_valid(), &analysis.undecided) {
        (None, Some(why)) => format!("{}: {why}", console::style("undecided").yellow().bold()),
        (Some(true), _) => format!("{}: {operations}", console::style("valid").green().bold()),
        _ => format!("{}: {operations}", console::style("invalid").red().bold()),
    });
}
