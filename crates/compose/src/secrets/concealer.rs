//! Decides which of a project's variables are stored, and which become references.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::copies::{self, Ordinary};
use super::literals::Literals;
use super::reference::{OPENING, Reference};
use super::{credentials, parts};

/// A variable's secret that has no digit and is shorter may be another value by chance. If that became a reference, it
/// would change for a user who has another secret.
const UNMISTAKABLE_BYTES_MIN: usize = 12;

/// What has been concealed in the files of one project.
#[derive(Default)]
pub(crate) struct Concealer {
    /// The variables that are secrets whatever their names.
    secret_variables: RefCell<BTreeSet<String>>,
    /// The value of each reference.
    values: RefCell<BTreeMap<String, String>>,
    /// The reference of each secret whose copies are replaced too.
    references: RefCell<BTreeMap<String, String>>,
    hidden: RefCell<BTreeSet<String>>,
    stored: RefCell<BTreeMap<String, String>>,
}

impl Concealer {
    pub(crate) fn add_literals(&self, literals: Literals) {
        self.secret_variables.borrow_mut().extend(literals.variables);
        for (value, reference) in literals.references {
            self.values.borrow_mut().insert(reference.clone(), value.clone());
            self.references.borrow_mut().entry(value).or_insert(reference);
        }
    }

    /// Returns a variable's value with references in place of its secrets. `file` has the variable.
    pub(crate) fn screen(&self, name: &str, value: String, file: Option<&str>) -> String {
        let screened = self.learn(name, &value, file);
        if screened != value {
            self.hidden.borrow_mut().insert(name.into());
        } else if !value.contains(OPENING) && !name.starts_with("COMPOSE_") {
            self.stored.borrow_mut().insert(name.into(), value);
        }
        screened
    }

    /// Returns the reference of a variable that a Compose secret names.
    pub(crate) fn hide(&self, name: &str, value: &str, file: Option<&str>) -> String {
        self.hidden.borrow_mut().insert(name.into());
        self.add(Reference { name, number: None, file }, value)
    }

    /// Notes the secrets in a variable, of which other values may be made. Returns it with references in their place.
    pub(crate) fn learn(&self, name: &str, value: &str, file: Option<&str>) -> String {
        let whole = Reference { name, number: None, file };
        if value.contains(OPENING) {
            // An env file has put references into the value, so the number of a credential in it is unknown.
            return if parts::has_secret(name, value) { whole.in_braces() } else { value.into() };
        }
        let is_received = self.secret_variables.borrow().contains(name) && !credentials::is_harmless(value);
        if is_received || credentials::is_credential(name, value) {
            return self.add(whole, value);
        }
        let mut screened = String::new();
        let mut end = 0;
        for (found, number) in credentials::find(value).into_iter().zip(1..) {
            screened += &value[end..found.range.start];
            end = found.range.end;
            screened += &self.add(Reference { number: Some(number), ..whole }, &value[found.range]);
        }
        screened + &value[end..]
    }

    fn add(&self, reference: Reference, value: &str) -> String {
        let reference = reference.in_braces();
        self.values.borrow_mut().insert(reference.clone(), value.into());
        if value.len() >= UNMISTAKABLE_BYTES_MIN || value.contains(|letter: char| letter.is_ascii_digit()) {
            self.references.borrow_mut().entry(value.into()).or_insert(reference.clone());
        }
        reference
    }

    /// Returns a text with the values of its references.
    pub(crate) fn reveal(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (reference, value) in self.values.borrow().iter() {
            text = text.replace(reference, value);
        }
        text
    }

    /// Replaces the copies of the secrets in the hosts, and in the `requests` of `x-rumormill`.
    pub(crate) fn replace_copies(&self, hosts: &mut [Json], requests: Vec<&mut Json>) {
        let ordinary = Ordinary::of(hosts);
        let references = self.references.borrow();
        for field in hosts.iter_mut().flat_map(copies::passed_on).chain(requests) {
            copies::replace(field, &references, &ordinary);
        }
        let mut stored = self.stored.borrow_mut();
        for (name, value) in std::mem::take(&mut *stored) {
            let mut screened = Json::from(value.as_str());
            copies::replace(&mut screened, &references, &ordinary);
            if screened == value {
                stored.insert(name, value);
            } else {
                self.hidden.borrow_mut().insert(name);
            }
        }
    }

    /// Whether a variable must not be shown.
    pub(crate) fn conceals(&self, name: &str, value: &str) -> bool {
        self.hidden.borrow().contains(name) || self.learn(name, value, None) != value
    }

    /// Says which values runs and saved failures will have.
    pub(crate) fn note(&self) -> Option<String> {
        let stored = Vec::from_iter(self.stored.borrow().keys().cloned()).join(", ");
        let hidden = Vec::from_iter(self.hidden.borrow().clone()).join(", ");
        match (stored.is_empty(), hidden.is_empty()) {
            (true, _) => None,
            (false, true) => Some(format!("runs and saved failures store the values of {stored}")),
            (false, false) => {
                Some(format!("runs and saved failures store the values of {stored}, but no secret of {hidden}"))
            }
        }
    }
}
