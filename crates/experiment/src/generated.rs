//! Generates experiments for files that are not Starlark: a Python protocol, or the settings of one run.

use std::path::Path;
use std::time::Duration;

use rumormill_core::plan::Plan;
use rumormill_core::{Topology, Value};

use crate::gallery::{read_text, stem};
use crate::program::resolved;
use crate::write::quote;
use crate::{Experiment, Kind, Mode, Parameter, Problem, Program, Setup, Stop, Values};

/// The end of the default experiment of a Python protocol. Only the loaded class can tell whether its peers finish.
const PYTHON_STOP: &str =
    "    stop = targets_met(within = \"60s\"),  # After 15 s if the protocol never calls done.\n)\n";

/// Splits `file.py` or `file.py:Class` into the path and the possibly empty `:Class` suffix.
pub(crate) fn python_target(name: &str) -> Option<(&Path, &str)> {
    let (path, class) = name.split_at(name.rfind(".py")? + 3);
    let names_class = class.starts_with(':') && !class.contains(['/', '.']);
    if class.is_empty() || names_class { Some((Path::new(path), class)) } else { None }
}

/// Generates the default experiment for a protocol written in Python.
pub(crate) fn python(path: &Path, class: &str) -> Result<Experiment, Problem> {
    let code = read_text(path, 16)?;
    let target = quote(&format!("{}{class}", resolved(path).file_name().unwrap_or_default().display()));
    let lines = code.lines().filter_map(|line| line.split('#').next());
    // Earlier releases needed `--isolate`, and their saved failures have the parameter.
    let option = if code.contains("asyncio") {
        "\n        flag(\"isolate\", True, help = \"Has no effect: each asyncio Host is a process with its own globals\"),"
    } else {
        ""
    };
    let source = format!(
        r#"experiment(
    title = {target},
    about = "The protocol under random faults.",
    protocol = python({target}),
    parameters = [
        count("peers", 3, help = "Number of peers"),
        count("clients", 4, max = 100, help = "Number of clients; 0 for a protocol without a workload"),
        span("nemesis", "3s", max = "10s", help = "How long a nemesis causes random faults; 0s for none"),
        flag("final_reads", True, help = "Whether a Protocol must answer its clients again after the last fault"),
        number("loss", 0.0, min = 0.0, max = 0.9, help = "Probability that a message is lost"),{option}
    ],
    explore = {{"peers": [3, 5]}},
    topology = full(),
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    faults = lambda p: (
        [at("0s", nemesis(p.nemesis))] +
        ([at("0s", clients(p.clients, "3s"))] if p.clients else []) +
        ([at("0s", final_reads())] if p.clients and p.final_reads else [])
    ),
{PYTHON_STOP}"#
    );
    let experiment = Experiment::read(&stem(path), source, Some(path.into()))?;
    // Reject undeclared parameters now, because at run time the error would look like a bug in the protocol.
    let keys = lines.flat_map(|line| line.split("cx.config[").skip(1));
    let mut names = keys.filter_map(|key| key.strip_prefix(['"', '\''])?.split(['"', '\'']).next());
    match names.find(|name| experiment.parameter(name).is_none()) {
        Some(name) => Err(Problem::new(format!("the protocol reads the parameter \"{name}\", which has no value"))
            .next(format!("declare it in an experiment file, or write cx.config.get(\"{name}\", DEFAULT)"))
            .in_file(experiment.file())),
        None => Ok(experiment),
    }
}

impl Experiment {
    /// Whether this experiment was generated as the default for a Python protocol file.
    #[must_use]
    pub fn is_python_default(&self) -> bool {
        let is_python = self.path.as_ref().is_some_and(|path| path.extension().is_some_and(|it| it == "py"));
        is_python && self.modes.contains(&Mode::Sim)
    }

    /// Returns the stop rule for a protocol that never finishes, if this is the default experiment of a Python protocol,
    /// or the copy of one that a cluster or a recorded run has.
    #[must_use]
    pub fn stop_if_endless(&self) -> Option<Stop> {
        if !self.source.ends_with(PYTHON_STOP) {
            return None;
        }
        Some(Stop { targets_met: false, time_limit: Duration::from_secs(15) })
    }

    /// Generates an experiment from the run saved at `path`. An experiment file cannot express every setting, so also
    /// pass `setup` to [`Gallery::with_saved`](crate::Gallery::with_saved).
    ///
    /// # Errors
    /// When the number of peers or the time limit is out of range.
    pub fn of_saved(
        path: &Path,
        protocol: &str,
        program: Option<&Program>,
        check: Vec<String>,
        seed: u64,
        setup: &Setup,
    ) -> Result<Self, Problem> {
        let read = |outline: &Self, setup: &Setup| {
            let written = outline.write("", &outline.name, &Values::new(), setup, Some(seed));
            let written = program.iter().fold(written, |it, program| it.naming(program, &path.join("..")));
            Self::read(&outline.name, written.text, Some(path.into()))
        };
        let mut outline = Self {
            name: stem(path),
            title: format!("{protocol}: seed {seed}"),
            about: "A saved counterexample.".into(),
            protocol: protocol.into(),
            modes: vec![Mode::Sim],
            parameters: setup.parameters.0.iter().filter_map(|(name, value)| parameter(name, value)).collect(),
            check,
            network: String::new(),
            faults: Vec::new(),
            stop: String::new(),
            source: "".into(),
            path: None,
            variables: Default::default(),
        };
        let bare = Setup { plan: Plan::default(), topology: Topology::Full, ..setup.clone() };
        read(&outline, setup).or_else(|_| read(&outline, &bare)).or_else(|_| {
            outline.parameters.retain(|parameter| parameter.name == "peers");
            read(&outline, &bare).map_err(|problem| Problem { line: None, column: None, ..problem })
        })
    }
}

/// Declares a parameter with `value` as its default. `peers` cannot be changed, because faults refer to peer numbers.
fn parameter(name: &str, value: &Value) -> Option<Parameter> {
    let (kind, default) = match value {
        Value::Count(count) => (Kind::Count, (*count).into()),
        Value::Number(number) => (Kind::Number, (*number).into()),
        Value::Flag(flag) => (Kind::Flag, (*flag).into()),
        Value::Text(text) => (Kind::Text, text.as_str().into()),
        Value::Span(span) => (Kind::Span, humantime::format_duration(*span).to_string().into()),
        Value::PerPeer(each) => {
            let changes = each.windows(2).zip(1..).filter(|(pair, _)| pair[0] != pair[1]);
            let cases: String = changes.map(|(pair, peer)| format!("{} if peerid <= {peer} else ", pair[0])).collect();
            (Kind::Expression, serde_json::Value::from(format!("{cases}{}", each.last()?)))
        }
        _ => return None,
    };
    let fixed = default.as_f64().filter(|_| name == "peers");
    let (help, choices, variables) = Default::default();
    Some(Parameter {
        name: name.into(),
        kind,
        default,
        help,
        min: fixed,
        max: fixed,
        choices,
        variables,
        is_fixed: false,
    })
}
