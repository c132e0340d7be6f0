//! Reads Compose files from temporary folders.
#![allow(clippy::unwrap_used)]

mod comparison;
mod merging;
mod refusals;
mod secrets;
mod services;
mod syntax;

use std::collections::BTreeMap;
use std::path::Path;

use rumormill_compose::{Error, Literals, Options, Sources, Stack};
use serde_json::Value;

fn folder_with(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text.replace("FOLDER", folder.path().to_str().unwrap())).unwrap();
    }
    folder
}

const ENVIRONMENT: [(&str, &str); 3] = [("SET", "set"), ("EMPTY", ""), ("HOME", "/nowhere")];

fn variable(name: &str) -> Option<String> {
    ENVIRONMENT.iter().find(|(known, _)| *known == name).map(|(_, value)| value.to_string())
}

/// Writes the files and reads the first.
fn read(files: &[(&str, &str)]) -> Result<Vec<Value>, Error> {
    let folder = folder_with(files);
    let stack =
        rumormill_compose::read(&folder.path().join(files[0].0), folder.path(), &variable, &Options::default())?;
    let mut hosts = filled(stack.hosts, folder.path(), &variable).unwrap();
    // The tests of secrets have the note on stored variables.
    if let Some(Value::Array(mut notes)) = hosts[0].as_object_mut().unwrap().remove("notes") {
        notes.retain(|note| !note.as_str().unwrap().starts_with("runs and saved failures"));
        if !notes.is_empty() {
            hosts[0]["notes"] = notes.into();
        }
    }
    Ok(hosts)
}

/// Returns the hosts with the values of their secrets.
fn filled(
    hosts: Vec<Value>,
    folder: &Path,
    environment: &dyn Fn(&str) -> Option<String>,
) -> Result<Vec<Value>, String> {
    filled_with(hosts, folder, environment, &BTreeMap::new())
}

/// The same, with the values that the command line has given.
fn filled_with(
    hosts: Vec<Value>,
    folder: &Path,
    environment: &dyn Fn(&str) -> Option<String>,
    given: &BTreeMap<String, String>,
) -> Result<Vec<Value>, String> {
    let sources =
        Sources { folder, environment, packed: &BTreeMap::new(), given, read_experiment: &|_| Literals::default() };
    let mut arguments = serde_json::json!({ "hosts": hosts });
    rumormill_compose::fill_secrets(&mut arguments, folder, &sources)?;
    Ok(arguments["hosts"].as_array().unwrap().clone())
}

/// Like [`read`], with the fields of [`Options`].
fn read_with(files: &[(&str, &str)], options: Value) -> Result<Stack, Error> {
    let folder = folder_with(files);
    let options: Options = serde_json::from_value(options).unwrap();
    rumormill_compose::read(&folder.path().join(files[0].0), folder.path(), &variable, &options)
}

fn load(text: &str) -> Result<Vec<Value>, Error> {
    read(&[("compose.yaml", text)])
}

/// A file with the service `a`, whose `keys` start in line 4.
fn service(keys: &str) -> String {
    format!("services:\n  a:\n    image: i\n    {keys}\n")
}

fn host(keys: &str) -> Value {
    load(&service(keys)).unwrap().remove(0)
}
