//! Reads Compose files from temporary folders.
#![allow(clippy::unwrap_used)]

mod comparison;
mod merging;
mod refusals;
mod services;
mod syntax;

use rumormill_compose::{Error, Options, Stack};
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
    rumormill_compose::read(&folder.path().join(files[0].0), folder.path(), &variable).map(|project| project.hosts)
}

/// The same, with the fields of [`Options`].
fn read_with(files: &[(&str, &str)], options: Value) -> Result<Stack, Error> {
    let folder = folder_with(files);
    let options: Options = serde_json::from_value(options).unwrap();
    rumormill_compose::read_stack(&folder.path().join(files[0].0), folder.path(), &variable, &options)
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
