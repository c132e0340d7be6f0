//! `rumormill check --model`: checks Jepsen histories.

pub(crate) mod files;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use rumormill_check::jepsen::{Analysis, Checker, Consistency, Datum, History, Model, Order, Outcome, timeline};
use serde_json::{Value, json};

use crate::{CommandResult, Exit, Failure, output};

const INVALID: u8 = 1;
const BAD_INPUT: u8 = 2;
const UNDECIDED: u8 = 3;

/// How many operations decide which models are suggested.
const SAMPLE_OPERATIONS: usize = 200;

/// The options for histories.
#[derive(clap::Args, Clone, Debug)]
#[command(next_help_heading = "Histories")]
pub(crate) struct HistoryArgs {
    /// Read a history as EDN, JSON or log lines, and check it against this model
    #[arg(long, short, value_parser = named(Model::NAMED))]
    pub(crate) model: Option<Model>,
    /// What transactions must satisfy, separated by commas [default: strict-serializable]
    #[arg(long, short, value_name = "MODELS", value_delimiter = ',', requires = "model")]
    consistency_models: Vec<Consistency>,
    /// Check each key separately: the field `key`, or else the first of each value [key value] [default: for kv, and for
    /// registers with such pairs]
    #[arg(long, requires = "model")]
    independent: bool,
    /// The initial value of each register, string or counter, in EDN or JSON; for transactions, a map gives each key's
    /// [default: nil]
    #[arg(long, value_name = "VALUE", value_parser = Datum::parse, allow_negative_numbers = true, requires = "model")]
    initial: Option<Datum>,
    /// What orders the events [default: index or file, and the verdict must also hold by time]
    #[arg(long, value_parser = named(Order::NAMED), requires = "model")]
    order: Option<Order>,
    /// For rw-register: each key's versions follow real time [default: implied by strict-serializable]
    #[arg(long, requires = "model")]
    linearizable_keys: bool,
    /// For rw-register: each key's versions follow each process [default: implied by strong-session-serializable]
    #[arg(long, requires = "model")]
    sequential_keys: bool,
    /// For rw-register: a write follows the version that its transaction read [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(hide_possible_values = true, requires = "model")]
    wfr_keys: Option<bool>,
    /// Multiply the limits of the search, of dependencies and of memory by this [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..), requires = "model")]
    scale_limits: Option<u16>,
    /// The sum of a bank's balances [default: that of the first read]
    #[arg(long, value_name = "N", requires = "model")]
    total_amount: Option<i64>,
    /// A bank's balances may be negative
    #[arg(long, requires = "model")]
    allow_negative_balances: bool,
    /// For queue: report an element that is delivered twice
    #[arg(long, requires = "model")]
    exactly_once: bool,
    /// Where the timeline of an invalid history is written [default: NAME-timeline.html]
    #[arg(long, value_name = "FILE", requires = "model")]
    html: Option<PathBuf>,
}

/// Returns a parser that accepts the names in `all` and lists them in the help.
pub(crate) fn named<T: Copy + Send + Sync>(all: &'static [(&'static str, T)]) -> impl TypedValueParser<Value = T> {
    let value = |name: String| all.iter().find(|(known, _)| *known == name).map(|(_, value)| *value).ok_or("unknown");
    PossibleValuesParser::new(all.iter().map(|(name, _)| *name)).try_map(value)
}

impl HistoryArgs {
    fn checker(&self) -> anyhow::Result<Checker> {
        let model = self.model.unwrap_or(Model::CasRegister);
        let takes_initial = !matches!(
            model,
            Model::Mutex | Model::Set | Model::SetFull | Model::Queue | Model::Bank | Model::ListAppend
        );
        ensure!(self.initial.is_none() || takes_initial, "--initial is for registers, kv and counter");
        let is_integer = self.initial.as_ref().is_none_or(|initial| initial.int().is_some());
        ensure!(is_integer || model != Model::Counter, "--initial must be an integer for a counter");
        let has_version_order = self.linearizable_keys || self.sequential_keys || self.wfr_keys.is_some();
        ensure!(
            !has_version_order || model == Model::RwRegister,
            "--linearizable-keys, --sequential-keys and --wfr-keys are for rw-register"
        );
        if !self.consistency_models.is_empty() && !matches!(model, Model::RwRegister | Model::ListAppend) {
            output::warning("--consistency-models is ignored: it is for rw-register and list-append");
        }
        if (self.total_amount.is_some() || self.allow_negative_balances) && model != Model::Bank {
            output::warning("--total-amount and --allow-negative-balances are ignored: they are for bank");
        }
        ensure!(!self.exactly_once || model == Model::Queue, "--exactly-once is for queue");
        let mut checker = Checker::new(model);
        checker.is_exactly_once = self.exactly_once;
        (checker.is_independent, checker.total) = (self.independent, self.total_amount);
        checker.allows_negative_balances = self.allow_negative_balances;
        checker.initial = self.initial.clone().unwrap_or_default();
        (checker.has_linearizable_keys, checker.has_sequential_keys) = (self.linearizable_keys, self.sequential_keys);
        checker.has_wfr_keys = self.wfr_keys.unwrap_or(true);
        checker.limit_scale = self.scale_limits.unwrap_or(1).into();
        if !self.consistency_models.is_empty() {
            checker.consistency.clone_from(&self.consistency_models);
        }
        Ok(checker)
    }
}

pub(crate) fn check(args: &HistoryArgs, paths: &[String], is_json: bool) -> CommandResult {
    let checker = args.checker().map_err(Failure::Input)?;
    let code = match paths {
        [file] if !Path::new(file).is_dir() => {
            let (history, code, document) =
                check_file(args, is_json, &checker, file.as_ref(), &timeline_name(file.as_ref()))
                    .with_context(|| file.clone())
                    .map_err(Failure::Input)?;
            document.iter().for_each(output::json);
            // Skip the destructor: freeing millions of values would take a large share of the running time.
            std::mem::forget(history);
            code
        }
        _ => check_all(args, paths, is_json, &checker).map_err(Failure::Input)?,
    };
    Ok(match code {
        0 => Exit::Success,
        INVALID => Exit::Failed,
        code => Exit::Code(code),
    })
}

/// Checks several histories, continuing past unreadable ones. Returns the exit code.
fn check_all(args: &HistoryArgs, paths: &[String], is_json: bool, checker: &Checker) -> anyhow::Result<u8> {
    let files = paths.iter().map(|path| files::find(path.as_ref())).collect::<Result<Vec<_>, _>>()?.concat();
    let count = files.len();
    ensure!(count == 1 || args.html.is_none(), "--html names the timeline of one history, but there are {count}");
    let (mut counts, mut documents, mut names) = ([0; 4], Vec::new(), BTreeSet::new());
    for file in &files {
        // Every Jepsen test uses the same file names, so prefix the timeline's name with the test's folder name.
        let folder = file.parent().and_then(Path::file_name).map(|name| format!("{}-", name.display()));
        let mut name = folder.unwrap_or_default() + &timeline_name(file);
        if !names.insert(name.clone()) {
            name = format!("{name}-{}", documents.len() + 1);
        }
        if !is_json {
            output::line(&output::strong(&file.display().to_string()));
        }
        let (code, document) = match check_file(args, is_json, checker, file, &name) {
            Ok((_, code, document)) => (code, document),
            Err(error) => {
                output::note(&format!("error: {}: {error:#}", file.display()));
                (
                    BAD_INPUT,
                    Some(json!({ "file": file.to_string_lossy(), "valid": null, "error": format!("{error:#}") })),
                )
            }
        };
        counts[usize::from(code)] += 1;
        documents.push(document);
    }
    let code = [INVALID, BAD_INPUT, UNDECIDED].into_iter().find(|&code| counts[usize::from(code)] > 0).unwrap_or(0);
    if is_json {
        output::json(&json!({ "valid": (code <= INVALID).then_some(code == 0), "histories": documents }));
    } else {
        let [valid, invalid, refused, undecided] = counts;
        output::line(&format!("histories: {valid} valid, {invalid} invalid, {undecided} undecided, {refused} refused"));
    }
    Ok(code)
}

/// Returns the error for a history that is given without a model.
pub(crate) fn lack_of_model(file: &str) -> Failure {
    let history = Path::new(file).is_file().then(|| files::read(file.as_ref(), None, 1).ok()).flatten();
    let advice = match history.as_ref().and_then(|history| fitting_models(history, None)) {
        Some(models) => format!("Its operations fit {models}"),
        None => format!("The models are {}", Vec::from_iter(Model::NAMED.iter().map(|(name, _)| *name)).join(", ")),
    };
    Failure::input(anyhow!("{file} looks like a history; name its model with --model. {advice}"))
}

/// Names the models that can read the first operations of a history, unless the chosen one can.
fn fitting_models(history: &History, chosen: Option<Model>) -> Option<String> {
    let mut sample = History::default();
    for operation in history.operations.iter().filter(|it| it.outcome == Outcome::Ok).take(SAMPLE_OPERATIONS) {
        // One after another, so that no model needs a search.
        sample.invoke(0, &operation.f, operation.argument.clone(), 0).key.clone_from(&operation.key);
        sample.complete(0, Outcome::Ok, operation.result.clone(), 0);
    }
    sample.operations.first()?;
    let fits = |model| Checker::new(model).check(&sample).is_ok();
    let fitting = Model::NAMED.iter().filter(|(_, model)| fits(*model));
    let options: Vec<String> = fitting.map(|(name, _)| format!("--model {name}")).collect();
    (!options.is_empty() && !chosen.is_some_and(fits)).then(|| options.join(" or "))
}

fn timeline_name(file: &Path) -> String {
    file.file_stem().filter(|stem| *stem != "-").map_or("history".into(), |stem| stem.display().to_string())
}

/// Checks one file, and returns its history and exit code. The report is returned if `is_json`, and printed otherwise.
fn check_file(
    args: &HistoryArgs,
    is_json: bool,
    checker: &Checker,
    file: &Path,
    name: &str,
) -> anyhow::Result<(History, u8, Option<Value>)> {
    let page = args.html.clone().unwrap_or_else(|| format!("{name}-timeline.html").into());
    crate::destinations::refuse_if_same(&page.to_string_lossy(), &page, file)?;
    let history = files::read(file, args.order, checker.limit_scale as u64)?;
    let analysis = checker.check(&history).map_err(|error| match fitting_models(&history, Some(checker.model)) {
        Some(models) => anyhow!("{error}; the operations fit {models}"),
        None => error.into(),
    })?;
    let page = write_timeline(page, &file.to_string_lossy(), &history, &analysis);
    let document = is_json.then(|| {
        let mut document = json!(analysis);
        (document["valid"], document["timeline"]) = (json!(analysis.is_valid()), json!(page));
        (document["file"], document["events"]) = (json!(file.to_string_lossy()), json!(history.event_counts()));
        add_witnesses(&mut document, &history, &analysis);
        document
    });
    if document.is_none() {
        show(&history, &analysis, page.as_deref());
    }
    let code = analysis.is_valid().map_or(UNDECIDED, |is_valid| if is_valid { 0 } else { INVALID });
    Ok((history, code, document))
}

/// Summarizes how many events were read, used and ignored, if the history came from a file.
fn account(history: &History) -> Option<String> {
    let events = Some(history.event_counts()).filter(|events| events.read > 0)?;
    let [ok, fail, info] = [Outcome::Ok, Outcome::Fail, Outcome::Info]
        .map(|outcome| history.operations.iter().filter(|operation| operation.outcome == outcome).count());
    let why = if events.ignored > 0 { " (nemesis)" } else { "" };
    let lines = match events.other_lines {
        0 => String::new(),
        count => format!("; {} without an event skipped", output::plural(count as u64, "line")),
    };
    Some(format!(
        "events: {} read, {} used, {} ignored{why}{lines}\noperations: {ok} ok, {fail} fail, {info} info",
        events.read, events.used, events.ignored
    ))
}

/// Writes the timeline if there is a witness, and returns its path. A write error only prints a note.
pub(crate) fn write_timeline(path: PathBuf, title: &str, history: &History, analysis: &Analysis) -> Option<PathBuf> {
    analysis.anomalies.iter().find(|anomaly| !anomaly.operations.is_empty())?;
    let written = rumormill_fs::replace(&path, timeline(title, history, analysis));
    written.inspect_err(|error| output::note(&format!("cannot write {}: {error}", path.display()))).ok()?;
    Some(path)
}

/// Adds the witness operations to each anomaly in `document`.
pub(crate) fn add_witnesses(document: &mut Value, history: &History, analysis: &Analysis) {
    for (index, anomaly) in analysis.anomalies.iter().enumerate() {
        let operations = anomaly.operations.iter().map(|&operation| json!(history.operations[operation]));
        document["anomalies"][index]["operations"] = operations.collect();
    }
}

/// Prints the anomalies and the verdict.
pub(crate) fn show(history: &History, analysis: &Analysis, timeline: Option<&Path>) {
    analysis
        .explain(history)
        .iter()
        .chain(&account(history))
        .chain(&analysis.notes)
        .for_each(|line| output::line(line));
    timeline.iter().for_each(|path| output::line(&format!("timeline: {}", path.display())));
    let operations = output::plural(history.operations.len() as u64, "operation");
    output::line(&match (analysis.is_valid(), &analysis.undecided) {
        (None, Some(why)) => format!("{}: {why}", console::style("undecided").yellow().bold()),
        (Some(true), _) => format!("{}: {operations}", console::style("valid").green().bold()),
        _ => format!("{}: {operations}", console::style("invalid").red().bold()),
    });
}
