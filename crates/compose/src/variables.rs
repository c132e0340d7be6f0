//! Where a variable's value comes from: the environment, or else the env files of the project that names it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;

use crate::env_file::{self, Variables};
use crate::error::Result;
use crate::files;
use crate::interpolation::Lookup;
use crate::notes::Notes;
use crate::paths::Paths;
use crate::secrets::{BETWEEN_FILES, Concealer};

pub(crate) const DOT_ENV: &str = ".env";
pub(crate) const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

/// Every shell has these, so a command need not repeat them.
const OF_LOGIN: [&str; 7] = ["HOME", "LANG", "LOGNAME", "PATH", "PWD", "SHELL", "USER"];

/// The variables of a project's env files. Those of a project that includes it win.
#[derive(Default)]
pub(crate) struct Defaults {
    outer: Option<Rc<Defaults>>,
    /// The paths of the files, as a secret's reference has them.
    files: String,
    values: Variables,
}

impl Defaults {
    /// Returns the outermost that has the variable.
    fn with(&self, name: &str) -> Option<&Self> {
        let outer = self.outer.as_ref().and_then(|outer| outer.with(name));
        if outer.is_none() && self.values.contains_key(name) { Some(self) } else { outer }
    }
}

/// The environment of this process, with what the files have asked of it.
pub(crate) struct Shell<'a> {
    lookup: Lookup<'a>,
    pub concealer: Concealer,
    pub project_name: Option<String>,
    /// The variables that the environment has given (true), and those that nothing has.
    asked: RefCell<BTreeMap<String, bool>>,
}

impl<'a> Shell<'a> {
    pub(crate) fn new(lookup: Lookup<'a>) -> Self {
        Self { lookup, concealer: Concealer::default(), project_name: None, asked: RefCell::default() }
    }

    /// Reads env files, of which later ones win.
    pub(crate) fn defaults(
        &self,
        outer: Option<&Rc<Defaults>>,
        env_files: &[PathBuf],
        paths: &Paths,
        notes: &Notes,
    ) -> Result<Rc<Defaults>> {
        let none = Rc::default();
        let known = |name: &str| self.find(outer.unwrap_or(&none), name).map(|(value, _)| value);
        let mut values = Variables::new();
        for path in env_files {
            let (text, name) = (files::read(path)?, paths.short_name(path));
            env_file::parse(&text, &name, &known, &mut values, notes).map_err(|error| error.in_file(path))?;
        }
        let files = Vec::from_iter(env_files.iter().map(|path| paths.relative(path))).join(BETWEEN_FILES);
        for (name, value) in &values {
            self.concealer.learn(name, value, Some(&files));
        }
        Ok(Rc::new(Defaults { outer: outer.cloned(), files, values }))
    }

    /// Returns a value, and the env files that have given it.
    fn find<'d>(&self, defaults: &'d Defaults, name: &str) -> Option<(String, Option<&'d Defaults>)> {
        if let Some(value) = (self.lookup)(name) {
            self.asked.borrow_mut().insert(name.into(), true);
            self.concealer.learn(name, &value, None);
            return Some((value, None));
        }
        let Some(owner) = defaults.with(name) else {
            self.asked.borrow_mut().insert(name.into(), false);
            return None;
        };
        Some((owner.values.get(name)?.clone(), Some(owner)))
    }

    /// Returns a value, or a reference in place of a credential.
    pub(crate) fn value(&self, defaults: &Defaults, name: &str) -> Option<String> {
        if name == PROJECT_NAME && self.project_name.is_some() {
            return self.project_name.clone();
        }
        let (value, owner) = self.find(defaults, name)?;
        Some(self.concealer.screen(name, value, owner.map(|owner| &*owner.files)))
    }

    /// Returns a value in any case.
    pub(crate) fn plain_value(&self, defaults: &Defaults, name: &str) -> Option<String> {
        let project_name = self.project_name.clone().filter(|_| name == PROJECT_NAME);
        project_name.or_else(|| Some(self.find(defaults, name)?.0))
    }

    /// Returns a reference in any case.
    pub(crate) fn secret(&self, defaults: &Defaults, name: &str) -> Option<String> {
        let (value, owner) = self.find(defaults, name)?;
        Some(self.concealer.hide(name, &value, owner.map(|owner| &*owner.files)))
    }

    /// See [`Stack::is_set`](crate::Stack::is_set).
    pub(crate) fn asked(&self) -> BTreeMap<String, bool> {
        let mut asked = self.asked.borrow().clone();
        asked.retain(|name, _| !OF_LOGIN.contains(&name.as_str()));
        asked
    }

    /// Returns the variables that a command must set to read the files in the same way, apart from credentials.
    pub(crate) fn used(&self) -> Vec<String> {
        let is_plain = |name: &String| (self.lookup)(name).is_some_and(|value| !self.concealer.conceals(name, &value));
        self.asked().into_keys().filter(is_plain).collect()
    }
}
