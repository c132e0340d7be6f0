//! The arguments that several commands share.

use std::path::PathBuf;

use clap::Args;
use rumormill_experiment::{Problem, Values};

use crate::Failure;

/// The environment variable that sets the memory for snapshots in all commands, as `--snapshot-memory` does in one.
pub(crate) const SNAPSHOT_MEMORY: &str = "RUMORMILL_SNAPSHOT_MEMORY";

/// The error for a text that is not an acceptable amount of memory.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is neither 0 nor a size from 1MiB to 1PiB, such as 4GiB")]
pub(crate) struct InvalidMemorySize(String);

/// Parses the memory for snapshots, in bytes.
pub(crate) fn memory_size(text: &str) -> Result<u64, InvalidMemorySize> {
    match text.parse::<bytesize::ByteSize>().map(|size| size.as_u64()) {
        Ok(bytes) if bytes == 0 || (1 << 20..=1 << 50).contains(&bytes) => Ok(bytes),
        _ => Err(InvalidMemorySize(text.into())),
    }
}

/// The folders of experiments and of recorded runs.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Folders")]
pub struct Folders {
    /// A folder of additional experiments
    #[arg(long, global = true, value_name = "DIR", default_value = "experiments")]
    pub experiments: PathBuf,
    /// The folder of recorded runs
    #[arg(long, global = true, value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
}

impl Folders {
    /// Opens a recorded run by its name or path.
    pub(crate) fn open(&self, run: &str) -> Result<rumormill_trace::Run, Failure> {
        rumormill_trace::Run::open(run, &self.runs).map_err(Failure::input)
    }
}

/// JSON or words.
#[derive(Args, Clone, Copy, Debug)]
pub struct JsonArgs {
    /// Print one JSON document on standard output, and everything else on standard error
    #[arg(long)]
    pub json: bool,
}

/// Which experiment, with which values.
#[derive(Args, Clone, Debug)]
pub(crate) struct Choice {
    /// An experiment's name, a .star file, a Compose file, a .py protocol, or for run a saved .json failure; add --help for its parameters
    #[arg(required_unless_present = "file")]
    experiment: Option<String>,
    /// Number of peers
    #[arg(long, value_name = "N")]
    pub(crate) peers: Option<String>,
    /// Messages per peer: an expression that may use peerid, which runs from 1 to the number of peers
    #[arg(long, value_name = "EXPR", allow_hyphen_values = true)]
    pub(crate) messages: Option<String>,
    /// Set a parameter of the experiment; repeatable
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    pub(crate) set: Vec<String>,
    /// Simulator threads; the result is the same for any number [default: depends on the number of peers]
    #[arg(long, value_name = "N")]
    pub(crate) threads: Option<u32>,
    /// Check this property instead of the experiment's; also accepts all and none
    #[arg(long, value_name = "PROPERTY")]
    pub(crate) check: Vec<String>,
    /// Do not check this property, to look past a known bug; repeatable
    #[arg(long, value_name = "PROPERTY")]
    pub(crate) skip_check: Vec<String>,
    /// Stop the run at this time on its own clock
    #[arg(long, value_name = "DURATION")]
    pub(crate) time_limit: Option<String>,
    #[command(flatten)]
    pub(crate) compose: ComposeArgs,
}

/// The heading of [`ComposeArgs`] in `--help`.
const COMPOSE: &str = "Compose files";

/// How a Compose file is read.
#[derive(Args, Clone, Debug)]
pub(crate) struct ComposeArgs {
    /// Merge this file into the earlier ones, and read no override file unasked; repeatable
    #[arg(short, long, value_name = "FILE", help_heading = COMPOSE)]
    pub(crate) file: Vec<String>,
    /// Take variables from this file instead of .env; repeatable
    #[arg(long, value_name = "FILE", help_heading = COMPOSE)]
    pub(crate) env_file: Vec<String>,
    /// Also start the services of this profile; repeatable
    #[arg(long, value_name = "NAME", help_heading = COMPOSE)]
    pub(crate) profile: Vec<String>,
    /// Leave out this service; repeatable
    #[arg(long, value_name = "SERVICE", value_delimiter = ',', help_heading = COMPOSE)]
    pub(crate) without: Vec<String>,
    /// A service that runs your tests, which must pass before and after the faults; repeatable
    #[arg(long, value_name = "SERVICE", value_delimiter = ',', help_heading = COMPOSE)]
    pub(crate) test: Vec<String>,
    /// A command that runs your tests in a service, as in 'api: pytest'; repeatable
    #[arg(long, value_name = "SERVICE: COMMAND", help_heading = COMPOSE)]
    pub(crate) test_command: Vec<String>,
    /// Race, crash and retry the requests that a browser has saved in this file
    #[arg(long, value_name = "FILE", help_heading = COMPOSE)]
    pub(crate) har: Option<String>,
}

impl Choice {
    /// Returns the experiment's name or file: the positional argument, or else the first `-f`.
    pub(crate) fn experiment(&self) -> &str {
        self.experiment.as_ref().or(self.compose.file.first()).map_or("", String::as_str)
    }
}

/// The value of `--seeds`: the first and last seed, inclusive.
pub(crate) type Seeds = (u64, u64);

/// Why a text is not a range of seeds.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SeedsError {
    #[error("write for example 1..1000")]
    NotANumber,
    #[error("write --seed 0 for that seed, or a range such as --seeds 1..100")]
    Zero,
    /// A single number could be a count or a seed.
    #[error("write --seeds 1..{0} for {0} seeds, or --seed {0} for that one seed")]
    Ambiguous(u64),
    #[error("the first seed is greater than the last")]
    Descending,
}

/// Parses `FIRST..LAST` or `FIRST..=LAST`, both of which include the last seed.
pub(crate) fn seeds(text: &str) -> Result<Seeds, SeedsError> {
    let Some((first, last)) = text.split_once("..") else {
        return match seed(text)? {
            0 => Err(SeedsError::Zero),
            1 => Ok((1, 1)),
            number => Err(SeedsError::Ambiguous(number)),
        };
    };
    let first = seed(first)?;
    let last = seed(last.trim_start_matches('='))?;
    if first > last {
        return Err(SeedsError::Descending);
    }
    Ok((first, last))
}

fn seed(text: &str) -> Result<u64, SeedsError> {
    text.trim().parse().map_err(|_| SeedsError::NotANumber)
}

/// Returns the requested number of threads, or one per core.
pub(crate) fn threads(requested: Option<u32>) -> u32 {
    requested.unwrap_or_else(cores).clamp(1, 256)
}

fn cores() -> u32 {
    std::thread::available_parallelism().map_or(1, |cores| u32::try_from(cores.get()).unwrap_or(1))
}

/// Parses the values of `--set`.
pub(crate) fn assignments(pairs: &[String], example: &str) -> Result<Values, Problem> {
    let mut values = Values::new();
    for pair in pairs {
        let Some((name, value)) = pair.split_once('=') else {
            let problem = Problem::field("set", format!("\"{pair}\" has no \"=\""));
            return Err(problem.next(format!("for example: --set {example}")));
        };
        values.insert(name.trim().into(), value.into());
    }
    Ok(values)
}

pub(crate) fn positive_duration(text: &str) -> Result<std::time::Duration, &'static str> {
    match humantime::parse_duration(text) {
        Ok(duration) if !duration.is_zero() => Ok(duration),
        _ => Err("write a duration above 0, for example 60s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_ranges_are_parsed() {
        assert_eq!(seeds("1..1000"), Ok((1, 1000)));
        assert_eq!(seeds("3..=5"), Ok((3, 5)));
        assert_eq!(seeds("1"), Ok((1, 1)));
        assert!(seeds("9..1").is_err() && seeds("").is_err() && seeds("1..x").is_err());
    }
}
