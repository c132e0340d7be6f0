//! The tiers of the tests, and which tests a command selects.

mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::suites::Suite;
use crate::tally::Tally;

/// Whether this platform has the simulated Linux. Elsewhere, its tests are not compiled.
pub const SIMULATES_LINUX: bool = cfg!(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"));

/// Each test is in one tier, and may use the tools of that tier and of the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    Quick,
    Ci,
    Full,
}

impl Tier {
    pub const ALL: [Self; 3] = [Self::Quick, Self::Ci, Self::Full];

    /// A command that runs the tier.
    pub const fn command(self) -> &'static str {
        match self {
            Self::Quick => "cargo xtask test",
            Self::Ci => "cargo xtask test --ci",
            Self::Full => "cargo xtask test --full",
        }
    }

    fn patterns(self) -> impl Iterator<Item = Pattern> {
        let rows = match self {
            Self::Quick => table::QUICK,
            Self::Ci => table::CI,
            Self::Full => table::FULL,
        };
        rows.iter().map(|row| Pattern::parse(row))
    }

    /// Returns the tier of the longest pattern that matches a test. An empty name stands for the rest of its suite.
    pub fn of(suite: &str, test: &str) -> Result<Self> {
        let rows = Self::ALL.into_iter().flat_map(|tier| tier.patterns().map(move |pattern| (tier, pattern)));
        let matching = rows.filter(|(_, pattern)| pattern.matches(suite, test));
        let longest = matching.max_by_key(|(_, pattern)| pattern.prefix.len());
        longest.map(|(tier, _)| tier).with_context(|| format!("{suite} is in no tier; add it to {}", table::FILE))
    }
}

/// The tests of one suite whose names begin alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Pattern {
    suite: &'static str,
    prefix: &'static str,
}

impl Pattern {
    fn parse(row: &'static str) -> Self {
        let (suite, prefix) = row.split_once(' ').unwrap_or((row, ""));
        Self { suite, prefix }
    }

    /// Every pattern of the table.
    fn all() -> impl Iterator<Item = Self> {
        let of_systems = table::SYSTEMS.iter().flat_map(|(_, rows)| *rows).chain(table::EVERY_SYSTEM);
        Tier::ALL.into_iter().flat_map(Tier::patterns).chain(of_systems.map(|row| Self::parse(row)))
    }

    fn matches(self, suite: &str, test: &str) -> bool {
        self.suite == suite && test.starts_with(self.prefix)
    }
}

/// The tests of a built-in system.
pub struct System {
    /// The suites in its folder.
    suites: Vec<String>,
    /// Its tests in other suites.
    patterns: Vec<Pattern>,
}

impl System {
    pub fn named(name: &str, suites: &[Suite]) -> Result<Self> {
        let names = table::SYSTEMS.map(|(name, _)| name).join(", ");
        let found = table::SYSTEMS.iter().find(|(system, _)| *system == name);
        let (_, rows) = found.with_context(|| format!("unknown system {name:?}; the systems are {names}"))?;
        let folder = Path::new("systems").join(name);
        let own = suites.iter().filter(|suite| suite.source.starts_with(&folder));
        Ok(Self {
            suites: own.map(|suite| suite.id.clone()).collect(),
            patterns: rows.iter().chain(table::EVERY_SYSTEM).map(|row| Pattern::parse(row)).collect(),
        })
    }

    fn has(&self, suite: &str, test: &str) -> bool {
        self.suites.iter().any(|own| own == suite) || self.patterns.iter().any(|pattern| pattern.matches(suite, test))
    }
}

/// The tests that one command runs.
pub enum Selection {
    Tier(Tier),
    System(System),
    /// All tiers, with more seeds.
    Everything,
}

impl Selection {
    /// The tier whose tools these tests need.
    pub const fn tools(&self) -> Tier {
        match self {
            Self::Tier(tier) => *tier,
            Self::System(_) => Tier::Ci,
            Self::Everything => Tier::Full,
        }
    }

    pub const fn is_full(&self) -> bool {
        matches!(self, Self::Everything)
    }

    fn has(&self, suite: &str, test: &str) -> bool {
        match self {
            Self::Tier(tier) => Tier::of(suite, test).is_ok_and(|its_tier| its_tier == *tier),
            Self::System(system) => system.has(suite, test),
            Self::Everything => true,
        }
    }

    /// Whether any test of a suite is selected.
    pub fn needs(&self, suite: &str) -> bool {
        Pattern::all().any(|pattern| pattern.suite == suite && self.has(suite, pattern.prefix))
    }

    /// The packages to build. Those of the quick tier are always among them: they enable all features that any tier's
    /// libraries have, so that no library is compiled twice.
    pub fn packages<'a>(&self, suites: &'a [Suite]) -> BTreeSet<&'a str> {
        let needed = suites.iter().filter(|suite| self.needs(&suite.id) || Self::Tier(Tier::Quick).needs(&suite.id));
        needed.map(|suite| suite.package.as_str()).collect()
    }

    /// Returns the selected ones among all `tests` of a suite, and counts the others as left out.
    pub fn choose<'a>(&self, suite: &str, tests: &[&'a str], tally: &mut Tally) -> Result<Vec<&'a str>> {
        // Otherwise a renamed test would change its tier unnoticed.
        for pattern in Pattern::all().filter(|pattern| SIMULATES_LINUX && pattern.suite == suite) {
            let is_used = tests.iter().any(|test| pattern.matches(suite, test));
            ensure!(is_used, "no test of {suite} begins with {:?}; correct {}", pattern.prefix, table::FILE);
        }
        let (chosen, others): (Vec<_>, Vec<_>) = tests.iter().partition(|test| self.has(suite, test));
        for test in others {
            tally.leave_out(Tier::of(suite, test)?, 1);
        }
        Ok(chosen)
    }
}
