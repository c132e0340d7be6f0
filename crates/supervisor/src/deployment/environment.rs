//! The variables that programs inherit from the user, which a saved failure stores.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::places::Places;

/// The variables through which interpreters find their libraries. A program sees no others of the user's.
const INHERITED: [&str; 10] = [
    "PATH",
    "LD_LIBRARY_PATH",
    "PYTHONPATH",
    "VIRTUAL_ENV",
    "PYENV_VERSION",
    "NODE_PATH",
    "GEM_PATH",
    "RUBYLIB",
    "JAVA_HOME",
    "CLASSPATH",
];

/// The inherited variables that are set. Even their lengths matter, since they move a program's stack.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Environment(pub(crate) BTreeMap<String, String>);

impl Environment {
    /// Returns the variables of this process.
    #[must_use]
    pub fn current() -> Self {
        Self(INHERITED.into_iter().filter_map(|name| Some((name.into(), std::env::var(name).ok()?))).collect())
    }

    /// Gives fixed paths to an experiment's folder and to those that the variables name. Returns the variables with them.
    pub(super) fn with_fixed_paths(&self, project: &Path) -> (Places, Self) {
        let mut places = Places::new(project, self.0.get("PATH").map_or("", String::as_str));
        let mut fixed = self.clone();
        for (name, value) in &mut fixed.0 {
            if name == "PATH" {
                *value = Places::path_variable();
                continue;
            }
            let admit = |(index, real): (usize, &str)| places.admit(&format!("{name}-{index}"), real.as_ref());
            let paths = value.split(':').enumerate().map(admit).map(|path| path.display().to_string());
            *value = Vec::from_iter(paths).join(":");
        }
        (places, fixed)
    }

    /// Returns these variables with the `PATH` of `other`.
    #[must_use]
    pub fn with_path_of(mut self, other: &Self) -> Self {
        self.0.extend(other.0.get_key_value("PATH").map(|(name, value)| (name.clone(), value.clone())));
        self
    }

    /// Describes each variable that was different in `saved`.
    pub fn changes_since<'a>(&'a self, saved: &'a Self) -> impl Iterator<Item = String> {
        let text = |value: Option<&String>| value.map_or("not set".into(), |value| format!("{value:?}"));
        let values = INHERITED.into_iter().map(|name| (name, saved.0.get(name), self.0.get(name)));
        let changed = values.filter(|(_, then, now)| then != now);
        changed.map(move |(name, then, now)| format!("the variable {name} was {}, and is {}", text(then), text(now)))
    }
}
