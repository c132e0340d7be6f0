//! Which Python interpreter runs workloads and protocols.

use std::sync::RwLock;

/// The interpreter that [`select`] has chosen.
static SELECTED: RwLock<Option<String>> = RwLock::new(None);

/// Selects the interpreter for this process, overriding the environment.
pub fn select(interpreter: &str) {
    SELECTED.write().iter_mut().for_each(|selected| **selected = Some(interpreter.into()));
}

/// Returns the interpreter that the environment names.
pub fn configured() -> Option<String> {
    std::env::var("RUMORMILL_PYTHON").ok().filter(|name| !name.is_empty())
}

/// Returns the interpreter of the virtual environment in which this binary is installed. An activated environment takes
/// precedence, because tools such as pipx install the binary in a private one that lacks the user's libraries.
fn of_own_environment() -> Option<String> {
    let python = std::env::current_exe().ok()?.with_file_name("python3");
    let is_installed = python.is_file() && python.parent()?.with_file_name("pyvenv.cfg").is_file();
    let is_activated = std::env::var_os("VIRTUAL_ENV").is_some_and(|folder| !folder.is_empty());
    python.to_str().filter(|_| is_installed && !is_activated).map(String::from)
}

/// Returns the name or the absolute path of the interpreter.
pub fn interpreter() -> String {
    let selected = SELECTED.read().ok().and_then(|selected| selected.clone());
    let name = selected.or_else(configured).or_else(of_own_environment).unwrap_or_else(|| "python3".into());
    // Resolve a relative path against the user's working directory, not the experiment's folder.
    match std::path::absolute(&name) {
        Ok(path) if name.contains('/') => path.to_string_lossy().into(),
        _ => name,
    }
}
