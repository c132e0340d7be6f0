//! Generates parameter variants for searching and shrinking, and saves counterexamples.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use rumormill_core::Value;
use rumormill_core::plan::Fault;
use rumormill_core::property::label;
use rumormill_experiment::{Experiment, Kind, Parameter, Problem, Program, Setup, Stop};
use rumormill_sim::search::{Case, Counterexample, shell_word};
use rumormill_sim::{Report, Settings, StopRule};
use serde::Serialize;

use super::Resolved;

/// The maximum number of runs that shrinking tries.
pub const TRIES_MAX: u32 = rumormill_sim::search::SHRINK_TRIES_MAX;

/// The maximum number of saved files whose names differ only in a numeric suffix.
const NAME_SUFFIX_MAX: u32 = 1_000;

/// The maximum size of the header comment in a saved experiment. Bounded because experiment files have a size limit.
const COMMENT_BYTES_MAX: usize = 12 << 10;

/// The size of a run, as reported during shrinking.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Size {
    /// The number of peers.
    pub peers: u32,
    /// The number of faults in its plan.
    pub faults: usize,
    /// The total workload: per-peer parameters, such as the number of messages to create, summed over all peers.
    pub total: u64,
    /// The virtual time of the failure, in seconds.
    pub seconds: f64,
}

impl Size {
    pub(super) fn of(settings: &Settings, report: &Report) -> Self {
        let sums = settings.parameters.0.values().map(|value| match value {
            Value::PerPeer(each) => each.iter().sum(),
            _ => 0,
        });
        let faults =
            settings.plan.faults.iter().filter(|it| !matches!(it.fault, Fault::Wait | Fault::Sessions { .. })).count();
        Self { peers: settings.peers, faults, total: sums.sum(), seconds: report.virtual_time.as_secs_f64() }
    }
}

/// One experiment, resolved with several sets of parameter values.
pub(super) struct Variants {
    /// The variants to search, assigned to seeds round-robin.
    searched: Vec<Resolved>,
    /// Variants derived by shrinking.
    derived: Mutex<Vec<Resolved>>,
}

impl Variants {
    pub(super) fn new(searched: Vec<Resolved>) -> Self {
        Self { searched, derived: Mutex::default() }
    }

    pub(super) fn count(&self) -> u64 {
        self.searched.len() as u64
    }

    pub(super) fn of_seed(&self, seed: u64) -> &Resolved {
        &self.searched[(seed % self.count()) as usize]
    }

    /// Returns the variant whose parameters match `settings`, or else the variant assigned to the seed in `settings`.
    pub(super) fn of_settings(&self, settings: &Settings) -> Resolved {
        let derived = self.derived.lock().unwrap_or_else(PoisonError::into_inner);
        let found = derived.iter().find(|resolved| resolved.setup.parameters == settings.parameters);
        found.unwrap_or_else(|| self.of_seed(settings.seed)).clone()
    }

    /// Returns the shrinking candidates for these settings. Each simplifies the value of one parameter.
    pub(super) fn smaller(&self, settings: &Settings) -> Vec<Settings> {
        let (current, mut all) = (self.of_settings(settings), Vec::new());
        let derived = &mut *self.derived.lock().unwrap_or_else(PoisonError::into_inner);
        for parameter in &current.experiment.parameters {
            let value = current.order.values.get(&parameter.name).unwrap_or(&parameter.default);
            for value in simpler(parameter, value) {
                let mut smaller = current.clone();
                smaller.order.values.insert(parameter.name.clone(), value);
                let known = derived.iter().find(|known| known.order.values == smaller.order.values);
                let setup = known
                    .map(|known| known.setup.clone())
                    .or_else(|| current.experiment.resolve(&smaller.order.values).ok());
                let (is_new, Some(setup)) = (known.is_none(), setup) else { continue };
                smaller.setup = Setup { stop: current.setup.stop, ..setup };
                if smaller.setup.totals.values().sum::<u64>() <= current.setup.totals.values().sum() {
                    all.push(Settings { seed: settings.seed, ..smaller.settings() });
                }
                derived.extend(is_new.then_some(smaller));
            }
        }
        all
    }
}

/// Returns shrinking candidates for a parameter's value, smallest first.
fn simpler(parameter: &Parameter, value: &serde_json::Value) -> Vec<serde_json::Value> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_string);
    let least = parameter.min.map_or(1, |min| min as u64).max(1);
    let fewer = |count: u64| {
        let all = std::collections::BTreeSet::from([
            least,
            2,
            3,
            count / 4,
            count / 2,
            count / 4 * 3,
            count.saturating_sub(1),
        ]);
        all.into_iter().filter(move |fewer| (least..count).contains(fewer))
    };
    let counts = text.replace(['_', ' '], "").parse().into_iter().flat_map(fewer);
    match parameter.kind {
        Kind::Count
            if parameter.name == "peers"
                || rumormill_sim::search::WORKLOAD_SIZES.contains(&parameter.name.as_str()) =>
        {
            counts.map(Into::into).collect()
        }
        Kind::Expression => {
            let simplest = ["1 if peerid == 1 else 0", "1"].into_iter().take_while(|simple| *simple != text);
            simplest
                .map(Into::into)
                .chain(counts.filter(|&count| count > 1).map(|count| count.to_string().into()))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Saves a counterexample as an experiment file, along with the JSON file that `testing::replay` reads.
pub(super) fn save(
    resolved: &Resolved,
    program: Option<&Program>,
    found: &Counterexample,
    folder: &Path,
) -> Result<PathBuf, Problem> {
    let (name, seed) = (&resolved.experiment.name, found.settings.seed);
    let ends = match found.report.violations.first() {
        Some(violation) => format!("violates {}: {}", label(&violation.property), violation.text),
        None => format!("outcome: {}", found.report.outcome),
    };
    let stop = Stop { targets_met: found.settings.stop == StopRule::TargetsMet, time_limit: found.settings.time_limit };
    let setup = Setup { plan: found.settings.plan.clone(), stop, ..resolved.setup.clone() };
    // Add the seed to the title, so that the gallery distinguishes this file from the original experiment.
    let small = Experiment {
        title: format!("{}: seed {seed}", resolved.experiment.title),
        about: format!("The smallest run found that {ends}."),
        check: resolved.order.check.clone().unwrap_or_else(|| resolved.experiment.check.clone()),
        ..resolved.experiment.clone()
    };
    let mut case = Case::parse(&found.json).map_err(Problem::new)?;
    case.protocol = Some(small.protocol.clone());
    let json = case.to_json();
    let mut comment = format!("{name} with seed {seed} {ends}\n{}", found.explanation.join("\n"));
    if comment.len() > COMMENT_BYTES_MAX {
        comment.replace_range(comment.floor_char_boundary(COMMENT_BYTES_MAX).., "…");
    }
    let written = |stem: &str, file: &Path| {
        let head = format!("{comment}\nrumormill run {}", shell_word(&file.to_string_lossy()));
        let written = small.write_seeded(&head, stem, &resolved.order.values, &setup, Some(seed));
        program.iter().fold(written, |written, program| written.naming(program, folder))
    };
    // Never overwrite a file with other contents, which the user may have edited. An identical file is reused.
    for number in 1..=NAME_SUFFIX_MAX {
        let end = if number == 1 { String::new() } else { format!("-{number}") };
        let stem = format!("{name}-seed-{seed}{end}");
        let file = folder.join(format!("{stem}.star"));
        let written = written(&stem, &file);
        let is_free =
            |file: &Path, text: &str| !file.exists() || std::fs::read_to_string(file).is_ok_and(|old| old == text);
        if is_free(&file, &written.text) && is_free(&file.with_extension("json"), &json) {
            write(folder, &file, &written, &json)
                .map_err(|error| Problem::new(format!("{}: cannot be written: {error}", file.display())))?;
            return Ok(file);
        }
    }
    Err(Problem::new(format!(
        "{} already has {NAME_SUFFIX_MAX} counterexamples of {name} with seed {seed}",
        folder.display()
    ))
    .next("delete those that are no longer needed"))
}

fn write(folder: &Path, file: &Path, written: &rumormill_experiment::Written, json: &str) -> std::io::Result<()> {
    std::fs::create_dir_all(folder)?;
    if let Some((name, text)) = &written.matrix {
        rumormill_fs::replace(&folder.join(name), text)?;
    }
    rumormill_fs::replace(&file.with_extension("json"), json)?;
    rumormill_fs::replace(file, &written.text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn shrinker_proposes_smaller_parameter_values() {
        let flood = rumormill_experiment::Gallery::new().find("flood").unwrap();
        let of = |name: &str, value| simpler(flood.parameter(name).unwrap(), &value);
        assert_eq!(of("peers", json!("20")), [1, 2, 3, 5, 10, 15, 19]);
        assert_eq!(of("peers", json!(2)), [json!(1)]);
        assert!(of("peers", json!(1)).is_empty());
        assert_eq!(of("messages", json!("5")), ["1 if peerid == 1 else 0", "1", "2", "3", "4"]);
        assert!(of("messages", json!("1 if peerid == 1 else 0")).is_empty());
        assert!(of("degree", json!(8)).is_empty());
    }
}
