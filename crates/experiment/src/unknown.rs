//! Advice for a name that is no experiment, but a project's folder, a file or a program.

use std::path::{Path, PathBuf};

use crate::gallery::{files, stem};
use crate::launched::SIGNATURE;

const COMPOSE_FILES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/// Returns what to do if `name` is a folder with something to run.
pub(crate) fn about_folder(name: &str) -> Option<String> {
    let folder = Some(Path::new(name)).filter(|path| path.is_dir())?;
    let names: Vec<String> = files(&folder.join("experiments")).iter().map(|path| stem(path)).collect();
    if !names.is_empty() {
        let names = names.join(", ");
        return Some(if folder == Path::new(".") {
            format!("name one of this project's experiments: {names}")
        } else {
            format!("it is a project's folder: `cd {name}`, then name one of its experiments: {names}")
        });
    }
    let compose = COMPOSE_FILES.iter().map(|file| folder.join(file)).filter(|path| path.is_file());
    let paths: Vec<String> = compose.chain(files(folder)).map(|path| path.display().to_string()).collect();
    if !paths.is_empty() {
        return Some(format!("it is a folder; name a file in it: {}", paths.join(", ")));
    }
    if !folder.join("Cargo.toml").is_file() {
        return None;
    }
    Some(format!("it is a crate without experiments; for its simulations, `cd {name}` and `cargo test`"))
}

/// Returns what to do if `name` lacks a file's extension, or is a Python file in `folders` that cannot be launched.
pub(crate) fn about_file(name: &str, folders: &[PathBuf]) -> Option<String> {
    if let Some(path) = folders.iter().map(|folder| folder.join(format!("{name}.py"))).find(|path| path.is_file()) {
        let path = path.display();
        return Some(format!("{path} has no top-level {SIGNATURE}; if it has a Protocol, name it by that path"));
    }
    let files = ["star", "py", "yaml", "yml", "json"].map(|extension| format!("{name}.{extension}"));
    files.into_iter().find(|file| Path::new(file).is_file()).map(|file| format!("did you mean the file {file}?"))
}

/// Returns what to do if `name` starts with a program, by its path or on `PATH`.
pub(crate) fn about_program(name: &str) -> Option<String> {
    let program = name.split_whitespace().next()?;
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    let mut folders = std::env::split_paths(&search_path).chain([PathBuf::new()]);
    let is_program = folders.any(|folder| is_executable(&folder.join(program)));
    if !is_program {
        return None;
    }
    Some(format!("{program} is a program; to test a server, start with `rumormill new NAME --server`"))
}

fn is_executable(path: &Path) -> bool {
    let Ok(metadata) = path.metadata() else { return false };
    #[cfg(unix)]
    if std::os::unix::fs::MetadataExt::mode(&metadata) & 0o111 == 0 {
        return false;
    }
    metadata.is_file()
}
