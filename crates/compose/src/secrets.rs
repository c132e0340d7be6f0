//! Keeps secrets out of the hosts of a Compose file, which runs and saved failures store.
//!
//! The hosts get a reference in place of each value: `{secret:NAME}` for a variable of the environment, and
//! `{secret:NAME@FILE}` for one of an env file. [`fill`] looks the values up when the hosts are about to run.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;

use rumormill_core::secrets::{password_in_url, remember, remembered};
use serde_json::Value;

use crate::env_file::{self, Variables};
use crate::files;
use crate::interpolation::Lookup;
use crate::notes::Notes;
use crate::variables::DOT_ENV;

const OPENING: &str = "{secret:";

/// Precedes the path of an env file in the format `raw`.
pub(crate) const RAW: &str = "raw:";

/// Separates env files that are read together.
pub(crate) const BETWEEN_FILES: &str = "|";

/// A variable is a credential if its name has one of the first as a part, or one of the second as a word.
const PARTS: [&str; 7] = ["PASSWORD", "PASSWD", "PASSPHRASE", "SECRET", "TOKEN", "CREDENTIAL", "APIKEY"];
const WORDS: [&str; 10] = ["PASS", "PW", "PWD", "KEY", "AUTH", "COOKIE", "SALT", "DSN", "PAT", "WEBHOOK"];

/// The starts of well-known kinds of keys and tokens.
const PREFIXES: [&str; 9] = ["-----BEGIN", "AKIA", "eyJ", "ghp_", "github_pat_", "glpat-", "sk-", "sk_live_", "xoxb-"];

fn is_credential(name: &str, value: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let has_such_name = PARTS.iter().any(|part| name.contains(part)) || name.split('_').any(|it| WORDS.contains(&it));
    let is_place = name == "PWD" || ["_FILE", "_PATH", "_DIR"].iter().any(|end| name.ends_with(end));
    let is_switch = ["", "0", "1", "yes", "no", "true", "false"].contains(&&*value.to_ascii_lowercase());
    let has_such_value = password_in_url(value).is_some() || PREFIXES.iter().any(|start| value.starts_with(start));
    has_such_name && !is_place && !is_switch || has_such_value
}

/// Decides which variables of one Compose file are stored.
pub(crate) struct Concealer {
    is_active: bool,
    hidden: RefCell<BTreeSet<String>>,
    stored: RefCell<BTreeSet<String>>,
}

impl Concealer {
    pub(crate) fn new(is_active: bool) -> Self {
        Self { is_active, hidden: RefCell::default(), stored: RefCell::default() }
    }

    pub(crate) fn is_active(&self) -> bool {
        self.is_active
    }

    /// Returns a variable's value, or its reference. `file` has the variable, with `others` that it may be made of.
    pub(crate) fn screen(&self, name: &str, value: String, file: Option<&str>, others: &Variables) -> String {
        let is_part = |(name, part): (&String, &String)| is_credential(name, part) && value.contains(part);
        if value.contains(OPENING) || name.starts_with("COMPOSE_") {
            value
        } else if is_credential(name, &value) || others.iter().any(is_part) {
            self.hide(name, value, file)
        } else {
            self.stored.borrow_mut().insert(name.into());
            value
        }
    }

    pub(crate) fn hide(&self, name: &str, value: String, file: Option<&str>) -> String {
        if !self.is_active {
            return value;
        }
        self.hidden.borrow_mut().insert(name.into());
        format!("{OPENING}{name}{}}}", file.map(|file| format!("@{file}")).unwrap_or_default())
    }

    /// Whether a variable of the environment must not be shown.
    pub(crate) fn conceals(&self, name: &str, environment: Lookup) -> bool {
        self.hidden.borrow().contains(name) || is_credential(name, &environment(name).unwrap_or_default())
    }

    /// Says which values runs and saved failures will have.
    pub(crate) fn note(&self) -> Option<String> {
        let [stored, hidden] =
            [&self.stored, &self.hidden].map(|names| Vec::from_iter(names.borrow().clone()).join(", "));
        let others = if hidden.is_empty() { hidden } else { format!(", but only the names of {hidden}") };
        (self.is_active && !stored.is_empty())
            .then(|| format!("runs and saved failures store the values of {stored}{others}"))
    }
}

fn read_env_files(names: &str, folder: &Path, outer: Lookup) -> Variables {
    let mut variables = Variables::new();
    for name in names.split(BETWEEN_FILES) {
        let raw = name.strip_prefix(RAW);
        let text = files::read_with_line_ends(&folder.join(raw.unwrap_or(name))).unwrap_or_default();
        // What precedes an error is still of use, and a variable that is missing is reported.
        _ = match raw {
            Some(_) => env_file::parse_raw(&text, outer, &mut variables),
            None => env_file::parse(&text, name, outer, &mut variables, &Notes::default()),
        };
    }
    variables
}

/// Looks in the reference's file, in the environment, in `.env`, and at what the job of a cluster has brought.
fn value_of(reference: &str, folder: &Path, environment: Lookup) -> Result<String, String> {
    let (name, file) = reference.split_once('@').map_or((reference, None), |(name, file)| (name, Some(file)));
    let defaults = read_env_files(DOT_ENV, folder, environment);
    let outer = |name: &str| environment(name).or_else(|| defaults.get(name).cloned());
    let in_file = file.and_then(|files| read_env_files(files, folder, &outer).remove(name));
    in_file.or_else(|| outer(name)).or_else(|| remembered().remove(reference)).ok_or_else(|| {
        let file = file.unwrap_or(DOT_ENV).trim_start_matches(RAW);
        format!(
            "the secret {name} is stored only by its name; set that variable, or put it in {}",
            folder.join(file).display()
        )
    })
}

fn fill_text(text: &str, folder: &Path, environment: Lookup) -> Result<String, String> {
    let (mut filled, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once(OPENING)
        && let Some((reference, after)) = after.split_once('}')
    {
        let value = value_of(reference, folder, environment)?;
        remember(reference, &value);
        filled.extend([before, &value]);
        rest = after;
    }
    Ok(filled + rest)
}

/// Replaces each reference in the arguments of `servers(..)` with its value. From now on, this process masks those values,
/// and the contents of the files that are mounted as secrets. Paths start at `folder`.
///
/// # Errors
/// When a value cannot be found.
pub fn fill(arguments: &mut Value, folder: &Path, environment: &dyn Fn(&str) -> Option<String>) -> Result<(), String> {
    // In the experiment of a Compose file, the requests of the HTTP clients come from that file too.
    let is_compose_file = arguments.get("compose_options").is_some();
    let is_service = |host: &&mut Value| is_compose_file || host["from_compose"] == true;
    let hosts = arguments.get_mut("hosts").and_then(Value::as_array_mut).into_iter().flatten();
    hosts.filter(is_service).try_for_each(|host| fill_value(host, folder, environment))
}

fn fill_value(value: &mut Value, folder: &Path, environment: Lookup) -> Result<(), String> {
    match value {
        Value::String(text) => *text = fill_text(text, folder, environment)?,
        Value::Array(items) => items.iter_mut().try_for_each(|item| fill_value(item, folder, environment))?,
        Value::Object(fields) => {
            if fields.remove("is_secret") == Some(true.into())
                && let Some(source) = fields.get("source").and_then(Value::as_str)
            {
                remember(&format!("@{source}"), &files::read(&folder.join(source)).unwrap_or_default());
            }
            fields.values_mut().try_for_each(|field| fill_value(field, folder, environment))?;
        }
        _ => {}
    }
    Ok(())
}
