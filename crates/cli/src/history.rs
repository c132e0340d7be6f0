//! `rumormill check --model`: checks Jepsen histories.

pub(crate) mod files;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, ensure};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use rumormill_check::jepsen::{Analysis, Checker, Consistency, Datum, History, Model, Order, Outcome, timeline};
use serde_json::{Value, json};

use crate::{CommandResult, Exit, Failure, output};

/// The result of checking a history. Of several, the greatest decides the exit code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    Valid,
    Undecided,
    /// The history could not be read, or does not fit the model.
    Refused,
    Invalid,
}

impl Verdict {
    fn exit(self) -> Exit {
        match self {
            Self::Valid => Exit::Success,
            Self::Invalid => Exit::Failed,
            Self::Refused => Exit::Code(2),
            Self::Undecided => crate::exit::INCONCLUSIVE,
        }
    }

    /// Returns the value of the field `valid` in JSON.
    fn is_valid(self) -> Option<bool> {
        match self {
            Self::Valid => Some(true),
            Self::Invalid => Some(false),
            Self::Undecided | Self::Refused => None,
        }
    }
}

/// A history that has been checked.
struct Checked {
    history: History,
    analysis: Analysis,
    /// The file of the timeline, if one was written.
    timeline: Option<PathBuf>,
}

impl Checked {
    fn verdict(&self) -> Verdict {
        match self.analysis.is_valid() {
            Some(true) => Verdict::Valid,
            Some(false) => Verdict::Invalid,
            None => Verdict::Undecided,
        }
    }

    /// Returns the report for `--json`. `file` is where the history was read from.
    fn document(&self, file: &Path) -> Value {
        let mut document = json!(self.analysis);
        document["valid"] = json!(self.analysis.is_valid());
        document["timeline"] = json!(self.timeline);
        document["file"] = json!(file.to_string_lossy());
        document["events"] = json!(self.history.event_counts());
        add_witnesses(&mut document, &self.history, &self.analysis);
        document
    }

    fn show(&self) {
        show(&self.history, &self.analysis, self.timeline.as_deref());
    }
}

/// The number of operations from which the fitting models are guessed.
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
    PossibleValuesParser::new(all.iter().map(|(name, _)| *name)).try_map(|name: String| {
        match all.iter().find(|(known, _)| *known == name) {
            Some((_, value)) => Ok(*value),
            None => Err("unknown"),
        }
    })
}

impl HistoryArgs {
    /// Builds the checker that the options describe. Fails if an option contradicts the model.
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
        checker.is_independent = self.independent;
        checker.total = self.total_amount;
        checker.allows_negative_balances = self.allow_negative_balances;
        checker.initial = self.initial.clone().unwrap_or_default();
        checker.has_linearizable_keys = self.linearizable_keys;
        checker.has_sequential_keys = self.sequential_keys;
        checker.has_wfr_keys = self.wfr_keys.unwrap_or(true);
        checker.limit_scale = self.scale_limits.unwrap_or(1).into();
        if !self.consistency_models.is_empty() {
            checker.consistency.clone_from(&self.consistency_models);
        }
        Ok(checker)
    }
}

/// Checks the histories in `paths`, and prints their verdicts.
pub(crate) fn check(args: &HistoryArgs, paths: &[String], is_json: bool) -> CommandResult {
    let checker = args.checker().map_err(Failure::Input)?;
    let verdict = match paths {
        [file] if !Path::new(file).is_dir() => check_one(args, Path::new(file), is_json, &checker),
        _ => check_all(args, paths, is_json, &checker),
    };
    Ok(verdict.map_err(Failure::Input)?.exit())
}

fn check_one(args: &HistoryArgs, file: &Path, is_json: bool, checker: &Checker) -> anyhow::Result<Verdict> {
    let checked = check_file(args, checker, file, &timeline_name(file)).with_context(|| file.display().to_string())?;
    if is_json {
        output::json(&checked.document(file));
    } else {
        checked.show();
    }
    let verdict = checked.verdict();
    // Skip the destructor: freeing millions of values would take a large share of the running time.
    std::mem::forget(checked);
    Ok(verdict)
}

/// Checks several histories, continuing past unreadable ones. Returns the worst verdict.
fn check_all(args: &HistoryArgs, paths: &[String], is_json: bool, checker: &Checker) -> anyhow::Result<Verdict> {
    let mut files = Vec::new();
    for path in paths {
        files.extend(files::find(path.as_ref())?);
    }
    let count = files.len();
    ensure!(count == 1 || args.html.is_none(), "--html names the timeline of one history, but there are {count}");

    let mut verdicts = Vec::new();
    let mut documents = Vec::new();
    for (file, name) in files.iter().zip(distinct_timeline_names(&files)) {
        if !is_json {
            output::line(&output::strong(&file.display().to_string()));
        }
        match check_file(args, checker, file, &name) {
            Ok(checked) => {
                verdicts.push(checked.verdict());
                if is_json {
                    documents.push(checked.document(file));
                } else {
                    checked.show();
                }
            }
            Err(error) => {
                output::note(&format!("error: {}: {error:#}", file.display()));
                verdicts.push(Verdict::Refused);
                documents.push(json!({ "file": file.to_string_lossy(), "valid": null, "error": format!("{error:#}") }));
            }
        }
    }

    let worst = verdicts.iter().copied().max().unwrap_or(Verdict::Valid);
    if is_json {
        output::json(&json!({ "valid": worst.is_valid(), "histories": documents }));
    } else {
        let [valid, invalid, undecided, refused] =
            [Verdict::Valid, Verdict::Invalid, Verdict::Undecided, Verdict::Refused]
                .map(|wanted| verdicts.iter().filter(|&&verdict| verdict == wanted).count());
        output::line(&format!("histories: {valid} valid, {invalid} invalid, {undecided} undecided, {refused} refused"));
    }
    Ok(worst)
}

/// Names a timeline for each file. Every Jepsen test uses the same file names, so a name begins with the test's folder,
/// and ends with the file's position if it would still repeat.
fn distinct_timeline_names(files: &[PathBuf]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut names = Vec::new();
    for (index, file) in files.iter().enumerate() {
        let name = match file.parent().and_then(Path::file_name) {
            Some(folder) => format!("{}-{}", folder.display(), timeline_name(file)),
            None => timeline_name(file),
        };
        names.push(if seen.insert(name.clone()) { name } else { format!("{name}-{}", index + 1) });
    }
    names
}

/// Returns the error for a history that is given without a model.
pub(crate) fn lack_of_model(file: &str) -> Failure {
    let advice = if Path::new(file).is_file()
        && let Ok(history) = files::read(file.as_ref(), None, 1)
        && let Some(models) = fitting_models(&history, None)
    {
        format!("Its operations fit {models}")
    } else {
        let names: Vec<&str> = Model::NAMED.iter().map(|(name, _)| *name).collect();
        format!("The models are {}", names.join(", "))
    };
    Failure::input(anyhow!("{file} looks like a history; name its model with --model. {advice}"))
}

/// Names the models that can read the first operations of a history, unless the chosen one can.
fn fitting_models(history: &History, chosen: Option<Model>) -> Option<String> {
    let mut sample = History::default();
    let succeeded = history.operations.iter().filter(|operation| operation.outcome == Outcome::Ok);
    // The sample's operations do not overlap, so that no model needs a search to check them.
    for operation in succeeded.take(SAMPLE_OPERATIONS) {
        sample.invoke(0, &operation.f, operation.argument.clone(), 0).key.clone_from(&operation.key);
        sample.complete(0, Outcome::Ok, operation.result.clone(), 0);
    }
    if sample.operations.is_empty() || chosen.is_some_and(|model| can_read(model, &sample)) {
        return None;
    }
    let fitting = Model::NAMED.iter().filter(|(_, model)| can_read(*model, &sample));
    let options: Vec<String> = fitting.map(|(name, _)| format!("--model {name}")).collect();
    if options.is_empty() { None } else { Some(options.join(" or ")) }
}

/// Whether `model` has all the operations of `history`. The history need not be valid.
fn can_read(model: Model, history: &History) -> bool {
    Checker::new(model).check(history).is_ok()
}

/// Returns the `NAME` in `NAME-timeline.html` for a history's file, which is `-` for standard input.
fn timeline_name(file: &Path) -> String {
    match file.file_stem() {
        Some(stem) if stem != "-" => stem.display().to_string(),
        _ => "history".into(),
    }
}

/// Reads and checks one file, and writes the timeline of its anomalies, by default to `{name}-timeline.html`.
fn check_file(args: &HistoryArgs, checker: &Checker, file: &Path, name: &str) -> anyhow::Result<Checked> {
    let page = args.html.clone().unwrap_or_else(|| format!("{name}-timeline.html").into());
    crate::destinations::refuse_if_same(&page.to_string_lossy(), &page, file)?;
    let history = files::read(file, args.order, checker.limit_scale as u64)?;
    let analysis = checker.check(&history).map_err(|error| match fitting_models(&history, Some(checker.model)) {
        Some(models) => anyhow!("{error}; the operations fit {models}"),
        None => error.into(),
    })?;
    let timeline = write_timeline(page, &file.to_string_lossy(), &history, &analysis);
    Ok(Checked { history, analysis, timeline })
}

/// Summarizes how many events were read, used and ignored, if the history came from a file.
fn describe_counts(history: &History) -> Option<String> {
    let events = history.event_counts();
    if events.read == 0 {
        return None;
    }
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
    if analysis.anomalies.iter().all(|anomaly| anomaly.operations.is_empty()) {
        return None;
    }
    if let Err(error) = rumormill_fs::replace(&path, timeline(title, history, analysis)) {
        output::note(&format!("cannot write {}: {error}", path.display()));
        return None;
    }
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
    output::lines(analysis.explain(history));
    output::lines(describe_counts(history));
    output::lines(&analysis.notes);
    if let Some(path) = timeline {
        output::line(&format!("timeline: {}", path.display()));
    }
    let operations = output::plural(history.operations.len() as u64, "operation");
    output::line(&match (analysis.is_valid(), &analysis.undecided) {
        (None, Some(why)) => format!("{}: {why}", console::style("undecided").yellow().bold()),
        (Some(true), _) => format!("{}: {operations}", console::style("valid").green().bold()),
        _ => format!("{}: {operations}", console::style("invalid").red().bold()),
    });
}
