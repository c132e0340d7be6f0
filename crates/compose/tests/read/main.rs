//! Reads Compose files from temporary folders.
#![allow(clippy::unwrap_used)]

mod refusals;
mod services;
mod syntax;

use rumormill_compose::Error;
use serde_json::Value;

/// Writes the files and reads the first. The environment has `SET`, `EMPTY` and `HOME`.
fn read(files: &[(&str, &str)]) -> Result<Vec<Value>, Error> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text.replace("FOLDER", folder.path().to_str().unwrap())).unwrap();
    }
    let variables = |name: &str| match name {
        "SET" => Some("set".to_owned()),
        "EMPTY" => Some(String::new()),
        "HOME" => Some("/nowhere".to_owned()),
        _ => None,
    };
    rumormill_compose::read(&folder.path().join(files[0].0), folder.path(), &variables).map(|project| project.hosts)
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
