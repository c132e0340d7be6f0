//! Helpers for `cargo test`: [`check_seeds`] runs many seeds, and [`replay`] reruns a saved counterexample.

mod check;

use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use rumormill_core::property::Property;
use rumormill_sim::evidence::Inconclusive;
use rumormill_sim::{Report, Settings, Simulate};

use crate::{Case, Search, Subject};

pub use check::{RunFailure, run};
pub use rumormill_sim::evidence::Summary;

/// Simulates `P` once for each seed and checks all of its [`properties`](rumormill_core::Launch::properties).
///
/// `settings` maps a seed to its settings. The `seed` field is overwritten, and the protocol is configured from
/// `parameters`, with `peers` added if missing. A run passes if it completes, every property holds and every message
/// round-trips through its codec. Seeds run in parallel, some twice to detect [nondeterminism](rumormill_sim::determinism). A
/// failing run is shrunk, explained, and saved under `target` for `rumormill run`. Use [`Search`] for coverage guidance,
/// a time budget or another folder.
///
/// ```no_run
/// use rumormill_core::Duration;
/// use rumormill_core::plan::{Peers, Plan};
/// use rumormill_sim::Settings;
/// use rumormill_search::testing::{Failure, check_seeds};
///
/// # fn example<Gossip: rumormill_sim::Simulate>() -> Result<(), Failure> {
/// let ms = Duration::from_millis;
/// let plan = Plan::default()
///     .with_loss(0.1)
///     .with_partition(ms(0)..ms(500), Peers::Share { from: 0.0, to: 0.5 })
///     .with_crash(ms(100)..ms(700), Peers::Random { count: 3, draw: 0 });
/// let summary = check_seeds::<Gossip>(1..=100, |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 20) })?;
/// println!("{summary}");
/// # Ok(())
/// # }
/// ```
///
/// # Errors
/// When a seed fails, the range is empty, the protocol has no properties, or the search is
/// [inconclusive](crate::Gap). The error names the lowest failing seed.
pub fn check_seeds<P: Simulate>(
    seeds: RangeInclusive<u64>,
    settings: impl Fn(u64) -> Settings + Sync,
) -> Result<Summary, Failure> {
    Search::of(Subject::new(P::properties()), seeds, settings).guided(false).check()
}

/// Replays a JSON counterexample saved by a [`Search`] or `rumormill explore`, and checks the properties of `P`. Under
/// `cargo test`, paths are relative to the crate root.
///
/// A change of the protocol can make the run pass by its timing alone. So if it passes, its neighbours and a new
/// search [run too](crate::verification), and the verdict is printed.
///
/// # Errors
/// When one of those fails, the failed property is no longer checked, or the file is not a counterexample for `P`.
pub fn replay<P: Simulate>(file: impl AsRef<Path>) -> Result<Report, Failure> {
    replay_with(file.as_ref(), P::properties(), Subject::new)
}

/// Replays a counterexample as [`replay`] does. `subject` receives those of the `properties` that its search checked.
#[doc(hidden)]
pub fn replay_with<P: Simulate>(
    file: &Path,
    properties: Vec<Property<P>>,
    subject: impl FnOnce(Vec<Property<P>>) -> Subject,
) -> Result<Report, Failure> {
    let case = Case::read(file).map_err(|error| Failure::of_replay(file, error))?;
    let subject = case.subject(properties, subject).map_err(|error| Failure::of_replay(file, error))?;
    check::serve_if_requested(&subject);
    case.replay(subject).map_err(|error| Failure::of_replay(file, error))
}

/// Why a test did not pass. `Debug` prints the same text as `Display`, so a test can use `?` or `unwrap`.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// The range of seeds is empty, or the time budget expired before any run finished.
    #[error("nothing was checked: no seed was run; pass a range such as 1..=100, and time for it")]
    NoSeeds,
    /// The protocol has no properties.
    #[error("nothing was checked: the protocol has no properties; return at least one from Launch::properties")]
    NoProperties,
    /// No run failed, but the runs did not exercise the protocol.
    #[error("inconclusive: {0}")]
    Inconclusive(Inconclusive),
    /// A run violated a property, did not complete, panicked, was nondeterministic or could not start.
    #[error("seed {seed} failed: {reason}")]
    Seed {
        /// The lowest seed that failed.
        seed: u64,
        /// What went wrong.
        reason: String,
    },
    /// An exhaustive check has found a violation, was inconclusive, or could not run.
    #[error("{0}")]
    NotProved(String),
    /// A saved counterexample still fails, or cannot be run.
    #[error("{}: {reason}", file.display())]
    Replay {
        /// The file.
        file: PathBuf,
        /// What went wrong.
        reason: String,
    },
}

impl Failure {
    fn of_replay(file: &Path, reason: impl fmt::Display) -> Self {
        Self::Replay { file: file.into(), reason: reason.to_string() }
    }
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
