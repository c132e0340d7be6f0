//! Looks up the values of references when the hosts are about to run, and collects the texts to mask in their output.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use rumormill_core::secrets::Masks;
use serde_json::Value as Json;

use super::copies::Ordinary;
use super::credential_files::add_mounted_credentials;
use super::credentials;
use super::literals::Literals;
use super::parts::{self, Part};
use super::reference::{BETWEEN_FILES, OPENING, RAW, Reference, WRITTEN};
use crate::env_file::{self, Variables};
use crate::interpolation::Lookup;
use crate::notes::Notes;
use crate::variables::DOT_ENV;
use crate::{files, har, load};

/// Where the values of references are.
pub struct Sources<'a> {
    /// The folder at which the paths of env files start. For a pack, that is the receiver's.
    pub folder: &'a Path,
    /// The variables of this process.
    pub environment: &'a dyn Fn(&str) -> Option<String>,
    /// The values that a pack has brought, by their references.
    pub packed: &'a BTreeMap<String, String>,
    /// The values that the command line or the job of a cluster has brought, by their references.
    pub given: &'a BTreeMap<String, String>,
    /// Reads the literals of an experiment file.
    pub read_experiment: &'a dyn Fn(&Path) -> Literals,
}

/// The secrets that the hosts of an experiment get.
#[derive(Default)]
pub struct Secrets {
    /// The values by their references.
    pub values: BTreeMap<String, Secret>,
    /// The files that Compose `secrets` name.
    pub files: Vec<PathBuf>,
    /// The secrets that a text cannot have by chance, apart from literals.
    pub(super) distinct: Vec<String>,
}

/// The value of a reference.
pub struct Secret {
    /// The variable that has it, or the name of a literal.
    pub name: String,
    /// The Compose file or the experiment file of a literal.
    pub written_in: Option<String>,
    /// Its text.
    pub value: String,
}

/// Replaces each reference in the arguments of `servers(..)` with its value. `folder` is the experiment's.
///
/// The masks cover those values, the contents of the files that are mounted as secrets, and the credentials in `.env`,
/// in mounted settings and in a HAR file.
///
/// # Errors
/// When a value cannot be found. The message names all that are missing.
pub fn fill(arguments: &mut Json, folder: &Path, sources: &Sources) -> Result<(Secrets, Masks), String> {
    // In the experiment of a Compose file, the requests of the HTTP clients come from that file too.
    let is_compose_file = arguments.get("compose_options").is_some();
    let Some(hosts) = arguments.get_mut("hosts").and_then(Json::as_array_mut) else {
        return Ok((Secrets::default(), Masks::NONE));
    };
    let mut filler = Filler::new(folder, sources);
    for host in hosts.iter_mut() {
        let is_service = is_compose_file || host["from_compose"] == true;
        filler.fill_value(host, is_service);
    }
    if !filler.missing.is_empty() {
        return Err(Vec::from_iter(filler.missing.into_values()).join("\n"));
    }

    let Filler { mut secrets, defaults, .. } = filler;
    let mut outside = Vec::from_iter(secrets.files.iter().filter_map(|file| files::read_lossy(file)));
    // A program can read `.env` through a mount.
    outside.extend(credentials_in(&defaults));
    let ordinary = Ordinary::of(hosts);
    let mut texts = Vec::new();
    for secret in secrets.values.values() {
        match secret.written_in {
            Some(_) => texts.extend(ordinary.forms_of(&secret.value)),
            None => outside.push(secret.value.clone()),
        }
    }
    // A program can print its settings.
    let mounts = hosts.iter().flat_map(|host| host["mounts"].as_array().into_iter().flatten());
    let mut in_settings = Vec::new();
    for source in BTreeSet::from_iter(mounts.filter_map(|mount| mount["source"].as_str())) {
        add_mounted_credentials(&folder.join(source), 2, &mut in_settings);
    }
    for file in hosts.iter().filter_map(|host| host["har"]["file"].as_str()) {
        for (name, text) in har::named_texts(&har::read(&folder.join(file)).unwrap_or_default()) {
            in_settings.extend(credentials::find_in(name, text).into_iter().map(|found| text[found.range].to_owned()));
        }
    }
    for value in in_settings {
        texts.extend(ordinary.forms_of(&value));
    }
    for value in outside {
        texts.extend(ordinary.forms_of(&value));
        if ordinary.is_distinct(value.trim()) {
            secrets.distinct.push(value.trim().into());
        }
    }
    Ok((secrets, Masks::new(texts)))
}

fn credentials_in(variables: &Variables) -> Vec<String> {
    let mut credentials = Vec::new();
    for (name, value) in variables {
        for found in credentials::find_in(name, value) {
            credentials.push(value[found.range].to_owned());
        }
    }
    credentials
}

/// Returns the masks for the credentials among these variables.
#[must_use]
pub fn masks_of_variables(variables: &BTreeMap<String, String>) -> Masks {
    let mut texts = Vec::new();
    let ordinary = Ordinary::of(&[]);
    for credential in credentials_in(variables) {
        texts.extend(ordinary.forms_of(&credential));
    }
    Masks::new(texts)
}

struct Filler<'a> {
    folder: &'a Path,
    sources: &'a Sources<'a>,
    /// The variables of `.env`.
    defaults: Variables,
    /// The values in each file that a reference has named.
    files: BTreeMap<String, Variables>,
    secrets: Secrets,
    /// What to do about each secret that was not found, by its name.
    missing: BTreeMap<String, String>,
}

impl<'a> Filler<'a> {
    fn new(folder: &'a Path, sources: &'a Sources<'a>) -> Self {
        let defaults = read_env_files(DOT_ENV, sources.folder, sources.environment);
        Self {
            folder,
            sources,
            defaults,
            files: BTreeMap::new(),
            secrets: Secrets::default(),
            missing: BTreeMap::new(),
        }
    }

    /// A host that is no service has only literals. Other braces there may be a script's.
    fn fill_value(&mut self, value: &mut Json, is_service: bool) {
        match value {
            Json::String(text) if text.contains(OPENING) => {
                let mut filled = String::new();
                for part in parts::around_references(text) {
                    match part {
                        Part::Hole { text, .. } if is_service || text.contains(WRITTEN) => {
                            filled += &self.value_of(&text[OPENING.len()..text.len() - 1]);
                        }
                        Part::Plain(text) | Part::Hole { text, .. } => filled += &text,
                        Part::Secret { .. } | Part::Border => {}
                    }
                }
                *text = filled;
            }
            Json::Array(items) => {
                for item in items {
                    self.fill_value(item, is_service);
                }
            }
            Json::Object(fields) => {
                if fields.remove("is_secret") == Some(true.into())
                    && let Some(source) = fields.get("source").and_then(Json::as_str)
                {
                    self.secrets.files.push(self.folder.join(source));
                }
                for field in fields.values_mut() {
                    self.fill_value(field, is_service);
                }
            }
            _ => {}
        }
    }

    /// Looks in a pack, in the project, and at what the command line or the job of a cluster has brought.
    fn value_of(&mut self, text: &str) -> String {
        let reference = Reference::parse(text);
        let packed = self.sources.packed.get(text).cloned();
        let given = self.sources.given.get(text).cloned();
        let Some(value) = packed.or_else(|| self.in_project(reference)).or(given) else {
            let file = reference.written_in().or(reference.file).unwrap_or(DOT_ENV).trim_start_matches(RAW);
            let folder = if reference.written_in().is_some() { self.folder } else { self.sources.folder };
            let (name, file) = (reference.name, folder.join(file));
            let advice = format!("set that variable, or put it in {}", file.display());
            self.missing.insert(name.into(), format!("the secret {name} is stored only by its name; {advice}"));
            return String::new();
        };
        let written_in = reference.written_in().map(String::from);
        self.secrets
            .values
            .insert(text.into(), Secret { name: reference.name.into(), written_in, value: value.clone() });
        value
    }

    /// Looks in the reference's file, in the environment, and in `.env`.
    fn in_project(&mut self, reference: Reference) -> Option<String> {
        let Sources { folder, environment, read_experiment, .. } = self.sources;
        let outer = |name: &str| environment(name).or_else(|| self.defaults.get(name).cloned());
        let mut value = None;
        if let Some(file) = reference.file {
            let values = self.files.entry(file.into()).or_insert_with(|| match reference.written_in() {
                Some(file) if file.ends_with(".star") => read_experiment(&self.folder.join(file)).values,
                Some(file) => load::literals_of(&self.folder.join(file)).values,
                None => read_env_files(file, folder, &outer),
            });
            value = values.get(reference.name).cloned();
        }
        let value = value.or_else(|| outer(reference.name))?;
        let Some(number) = reference.number else { return Some(value) };
        let found = credentials::find(&value).into_iter().nth(number.checked_sub(1)?)?;
        Some(value[found.range].into())
    }
}

fn read_env_files(names: &str, folder: &Path, outer: Lookup) -> Variables {
    let mut variables = Variables::new();
    for name in names.split(BETWEEN_FILES) {
        let raw = name.strip_prefix(RAW);
        let text = files::read(&folder.join(raw.unwrap_or(name))).unwrap_or_default();
        // What precedes an error is still of use, and a variable that is missing is reported.
        _ = match raw {
            Some(_) => env_file::parse_raw(&text, outer, &mut variables),
            None => env_file::parse(&text, name, outer, &mut variables, &Notes::default()),
        };
    }
    variables
}
