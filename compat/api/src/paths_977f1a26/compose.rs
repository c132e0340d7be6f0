//! The public API of `rumormill_compose` in release 977f1a26.

mod root {
    use rumormill_compose::{Error, Project, read};

    use serde_json::Value;
    use std::{fmt::Debug, fmt::Display, path::Path};

    fn items() {
        literals! {
            Error { file: String, line: Option<u32>, what: String, advice: String }
            Project { hosts: Vec<Value> }
        }
        implements! {
            Error: Clone + Debug + Display + Eq + Send + Sync + std::error::Error;
            Project: Clone + Debug + PartialEq + Send + Sync;
        }
        functions! { read(&Path, &Path, &dyn Fn(&str) -> Option<String>) -> Result<Project, Error>; }
    }
}
