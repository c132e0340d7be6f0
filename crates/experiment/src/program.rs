//! An external program that an experiment runs in place of a registered protocol.

use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::write::{quote, span};
use crate::{Experiment, Written, language};

/// An external program, as declared by a function such as `python(..)` in an experiment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Program {
    /// How the program is run.
    pub kind: ProgramKind,
    /// The protocol name under which runs are recorded.
    pub name: String,
    /// The program and its arguments, or the Python file alone.
    pub command: Vec<String>,
    /// The working directory.
    pub folder: PathBuf,
    /// The timeout for each handler call; `None` for the default.
    pub timeout: Option<Duration>,
    /// The other arguments of `python(..)`, `program(..)`, `servers(..)` or `maelstrom(..)`.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub arguments: Map<String, Value>,
}

/// How a [`Program`] is run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ProgramKind {
    /// A protocol class written with the Python SDK, run in lock step.
    Python,
    /// Any program that speaks the lock-step protocol.
    LockStep,
    /// One process per peer, which uses its own sockets and sends its events over the reporter protocol.
    Reporter,
    /// A program for each host, supervised in virtual time.
    Servers,
    /// A Maelstrom node for each peer, supervised in virtual time.
    Maelstrom,
}

impl Program {
    /// Whether its peers are simulated hosts that run unmodified programs.
    #[must_use]
    pub fn has_hosts(&self) -> bool {
        matches!(self.kind, ProgramKind::Servers | ProgramKind::Maelstrom)
    }

    /// The argument of `python(..)` that says that the program has asyncio hosts. Earlier releases needed it.
    pub const ISOLATE: &str = "isolate";

    /// The argument of `program(..)` that names the Python function to call.
    pub const FUNCTION: &str = "function";

    /// Creates a lock-step program with the default timeout.
    #[must_use]
    pub fn lock_step(name: &str, command: Vec<String>, folder: &Path) -> Self {
        let (name, folder) = (name.into(), resolved(folder));
        Self { kind: ProgramKind::LockStep, name, command, folder, timeout: None, arguments: Map::new() }
    }

    /// Returns the names of the hosts of `servers(..)`, in the order of their numbers.
    #[must_use]
    pub fn host_names(&self) -> Vec<String> {
        let hosts = self.arguments.get("hosts").and_then(Value::as_array).into_iter().flatten();
        hosts.map(|host| host["name"].as_str().unwrap_or_default().into()).collect()
    }

    /// Whether this experiment source declares an external program.
    #[must_use]
    pub fn is_named_by(source: &str) -> bool {
        Self::named_by(source).is_some()
    }

    pub(crate) fn named_by(source: &str) -> Option<Self> {
        // Search for the function names first, because evaluating the file takes longer than most runs.
        ["python", "lock_step", "program", "servers", "maelstrom"]
            .iter()
            .find(|function| source.contains(**function))?;
        language::define("", source).ok()?.program
    }
}

impl Experiment {
    /// Returns the experiment's external program. Only a file on disk may declare one, so this returns `None` if the
    /// source came from a recorded run or a request. Its hosts have references in place of secrets.
    #[must_use]
    pub fn program(&self) -> Option<Program> {
        Some(self.program_with_literals()?.0)
    }

    /// Returns the program as its file declares it, with the secrets that are written there.
    pub(crate) fn declared_program(&self) -> Option<Program> {
        let file = self.path.as_ref()?;
        let program = Program::named_by(&self.source)?;
        Some(Program { folder: resolved(&resolved(file).parent()?.join(&program.folder)), ..program })
    }

    /// Returns the name by which a file in `folder` can refer to it. `typed` is the name by which it was found.
    #[must_use]
    pub fn name_from(&self, folder: &Path, typed: &str) -> String {
        let Some(path) = &self.path else { return self.name.clone() };
        let class = crate::generated::python_target(typed).map_or("", |(_, class)| class);
        // The file itself may be a link, and its paths then start at the link's folder.
        let file = resolved(path.parent().unwrap_or(path)).join(path.file_name().unwrap_or_default());
        format!("{}{class}", path_from(&resolved(folder), &file).display())
    }

    /// Returns the source of a saved run as it must be in its program's own folder.
    #[must_use]
    pub fn source_beside_program(&self) -> Option<String> {
        let Program { folder, name, .. } = Program::named_by(&self.source).filter(|_| self.is_saved_run())?;
        let [old, new] =
            [&*folder.to_string_lossy(), ""].map(|it| format!(", folder = {}, name = {}", quote(it), quote(&name)));
        let (before, after) = self.source.rsplit_once(&old)?;
        Some([before, &new, after].concat())
    }
}

impl Written {
    /// Sets the generated file's protocol to `program`. Paths are relative to `folder`, where the file will be saved.
    #[must_use]
    pub fn naming(self, program: &Program, folder: &Path) -> Self {
        let words = program.command.iter().map(|word| quote(word)).collect::<Vec<_>>().join(", ");
        let arguments = program.arguments.iter().map(|(name, value)| format!("{name} = {}", literal(value)));
        let arguments = arguments.collect::<Vec<_>>().join(", ");
        let call = match program.kind {
            ProgramKind::Python if arguments.is_empty() => format!("python({words}"),
            ProgramKind::Python => format!("python({words}, {arguments}"),
            ProgramKind::LockStep => format!("lock_step([{words}]"),
            ProgramKind::Reporter if arguments.is_empty() => format!("program([{words}]"),
            ProgramKind::Reporter => format!("program([{words}], {arguments}"),
            ProgramKind::Servers => format!("servers({arguments}"),
            ProgramKind::Maelstrom => format!("maelstrom([{words}], {arguments}"),
        };
        let relative = path_from(&resolved(folder), &program.folder);
        let timeout = program.timeout.map(|timeout| format!(", timeout = {}", span(timeout))).unwrap_or_default();
        let (name, folder) = (quote(&program.name), quote(&relative.to_string_lossy()));
        let [old, new] = [name.clone(), format!("{call}, folder = {folder}, name = {name}{timeout})")]
            .map(|value| format!("\n    protocol = {value},\n"));
        Self { text: self.text.replacen(&old, &new, 1), ..self }
    }
}

/// Writes a JSON value in Starlark.
#[must_use]
pub fn literal(value: &Value) -> String {
    match value {
        Value::Null => "None".into(),
        Value::Bool(flag) => if *flag { "True" } else { "False" }.into(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => quote(text),
        Value::Array(items) => format!("[{}]", items.iter().map(literal).collect::<Vec<_>>().join(", ")),
        Value::Object(entries) => {
            let entries = entries.iter().map(|(key, value)| format!("{}: {}", quote(key), literal(value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
    }
}

/// Returns the relative path from a folder to a file. Both are absolute.
pub(crate) fn path_from(folder: &Path, file: &Path) -> PathBuf {
    let shared = folder.components().zip(file.components()).take_while(|(one, other)| one == other).count();
    let up = folder.components().skip(shared).map(|_| Component::ParentDir);
    up.chain(file.components().skip(shared)).collect()
}

/// Returns the absolute path without symlinks and `..`, even if it does not exist yet.
pub(crate) fn resolved(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(Path::new(".").join(path)).unwrap_or_else(|_| path.into()).components() {
        match component {
            Component::ParentDir => _ = resolved.pop(),
            name => resolved.push(name),
        }
        resolved = resolved.canonicalize().unwrap_or(resolved);
    }
    resolved
}
