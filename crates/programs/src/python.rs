//! Starts protocols written with the Python SDK.

use std::path::Path;
use std::process::{Command, Stdio};

use rumormill_supervisor::python::{configured, interpreter};
use serde::{Deserialize, Serialize};

use crate::Invocation;

pub use rumormill_supervisor::python::select;

/// The Python SDK's modules, which are embedded. A child loads this copy, so it needs no installed package
/// and its SDK version always matches the host's.
const MODULES: [(&str, &str); 33] = [
    ("rumormill._codec", include_str!("../python/_codec.py")),
    ("rumormill", include_str!("../python/__init__.py")),
    ("rumormill._lint", include_str!("../python/_lint.py")),
    ("rumormill._display", include_str!("../python/_display.py")),
    ("rumormill._reason", include_str!("../python/_reason.py")),
    ("rumormill._checks", include_str!("../python/_checks.py")),
    ("rumormill._debugger", include_str!("../python/_debugger.py")),
    ("rumormill._loader", include_str!("../python/_loader.py")),
    ("rumormill._finishing", include_str!("../python/_finishing.py")),
    ("rumormill._child", include_str!("../python/_child.py")),
    ("rumormill.testing", include_str!("../python/testing.py")),
    // For programs with their own sockets.
    ("rumormill._visual", include_str!("../python/_visual.py")),
    ("rumormill.ipv8", include_str!("../python/ipv8.py")),
    // For an exhaustive check.
    ("rumormill._key", include_str!("../python/_key.py")),
    ("rumormill._globals", include_str!("../python/_globals.py")),
    ("rumormill._inputs", include_str!("../python/_inputs.py")),
    ("rumormill._orders", include_str!("../python/_orders.py")),
    ("rumormill._tracked", include_str!("../python/_tracked.py")),
    ("rumormill._exhaustive", include_str!("../python/_exhaustive.py")),
    // For asyncio programs.
    ("rumormill.asyncio", include_str!("../python/asyncio/__init__.py")),
    ("rumormill.asyncio._classes", include_str!("../python/asyncio/_classes.py")),
    ("rumormill.asyncio._confine", include_str!("../python/asyncio/_confine.py")),
    ("rumormill.asyncio._environment", include_str!("../python/asyncio/_environment.py")),
    ("rumormill.asyncio._harness", include_str!("../python/asyncio/_harness.py")),
    ("rumormill.asyncio._imports", include_str!("../python/asyncio/_imports.py")),
    ("rumormill.asyncio._isolated", include_str!("../python/asyncio/_isolated.py")),
    ("rumormill.asyncio._locks", include_str!("../python/asyncio/_locks.py")),
    ("rumormill.asyncio._observer", include_str!("../python/asyncio/_observer.py")),
    ("rumormill.asyncio._outside", include_str!("../python/asyncio/_outside.py")),
    ("rumormill.asyncio._process", include_str!("../python/asyncio/_process.py")),
    ("rumormill.asyncio._states", include_str!("../python/asyncio/_states.py")),
    ("rumormill.asyncio._tasks", include_str!("../python/asyncio/_tasks.py")),
    ("rumormill.asyncio._variables", include_str!("../python/asyncio/_variables.py")),
];

const BOOTSTRAP: &str = "\
import sys
sys.path[:] = filter(None, sys.path)
import importlib.machinery, json, os
if sys.version_info < (3, 10):
    sys.exit('Python 3.10 or later is needed; name its interpreter in RUMORMILL_PYTHON')
sources = dict(json.loads(os.environ.pop(it)) for it in list(os.environ) if it.startswith('RUMORMILL_SDK_MODULE_'))
class Embedded:
    def find_spec(self, name, *_):
        return importlib.machinery.ModuleSpec(name, self, is_package=True) if name in sources else None
    def create_module(self, spec):
        return None
    def exec_module(self, module):
        exec(compile(sources[module.__name__], '<' + module.__name__ + '>', 'exec'), vars(module))
sys.meta_path.insert(0, Embedded())
";

/// What follows the bootstrap in a lock-step child, in the process of a host, and in a launched peer.
const CHILD: &str = "import rumormill._child, rumormill.testing\nrumormill._child.main(*sys.argv[1:])";
const HOST: &str = "import rumormill.asyncio._process\nrumormill.asyncio._process.main(sys.argv[1])";
const LAUNCHED: &str = "import rumormill._visual\nrumormill._visual.launch(*sys.argv[1:])";

/// A script that prints the Python version and, inside a virtual environment, the interpreter's path.
const PROBE: &str = "\
import sys
print('%s %d.%d' % (sys.implementation.name.replace('cpython', 'Python'), *sys.version_info[:2]))
if sys.prefix != sys.base_prefix: print(sys.executable)
";

/// A Python interpreter, described so that another host can find its equivalent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interpreter {
    /// The implementation and minor version, which determine hashes and hence the iteration order of sets.
    version: String,
    /// The interpreter's path, if it belongs to a virtual environment.
    environment: Option<String>,
}

impl Interpreter {
    /// Returns the interpreter that this process uses, or `None` if it cannot be run.
    #[must_use]
    pub fn current() -> Option<Self> {
        Self::probe(&interpreter())
    }

    fn probe(name: &str) -> Option<Self> {
        let output = Command::new(name).args(["-c", PROBE]).stdin(Stdio::null()).output().ok()?;
        let text = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
        let mut lines = text.lines().map(String::from);
        Some(Self { version: lines.next()?, environment: lines.next() })
    }

    /// Returns the implementation and minor version, such as `Python 3.12`.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Finds an interpreter of the same version on this host. Tries only `named` if given, and otherwise
    /// `$RUMORMILL_PYTHON`, the same virtual environment and `python3`, in that order.
    ///
    /// # Errors
    /// When no candidate matches. The error lists the versions found.
    pub fn find_equivalent(&self, named: Option<&str>) -> Result<String, String> {
        let candidates = match named {
            Some(name) => vec![name.into()],
            None => configured().into_iter().chain(self.environment.clone()).chain(["python3".into()]).collect(),
        };
        let mut others = Vec::new();
        for name in candidates {
            match Self::probe(&name) {
                Some(found) if found.version == self.version => return Ok(name),
                Some(found) => others.push(format!("{name} is {}", found.version)),
                None => others.push(format!("{name} does not run")),
            }
        }
        Err(format!("the job needs {}, but here {}", self.version, others.join(", and ")))
    }
}

/// Returns the lock-step program for `file.py` or `file.py:Class`. Prefers the [selected](select) interpreter, then
/// `$RUMORMILL_PYTHON`, the activated virtual environment, this binary's own environment, and `python3` on `PATH`.
#[must_use]
pub fn invocation(target: &str, folder: &Path) -> Invocation {
    script(interpreter(), CHILD, target, folder)
}

/// Returns the program that calls a function of a Python file with the five arguments of a
/// [`Launcher`](crate::reporter::Launcher).
#[must_use]
pub fn launched(file: &str, function: &str, folder: &Path) -> Invocation {
    script(interpreter(), LAUNCHED, &format!("{file}:{function}"), folder)
}

/// Returns the command of hosts with processes of their own, whose child has named this interpreter and target.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn of_hosts(interpreter: String, target: &str) -> Invocation {
    script(interpreter, HOST, target, Path::new("/"))
}

fn script(interpreter: String, main: &str, target: &str, folder: &Path) -> Invocation {
    // Each has a variable of its own, since one holds at most 128 KiB: see execve(2).
    let variable = |(index, module)| (format!("RUMORMILL_SDK_MODULE_{index}"), serde_json::json!(module).to_string());
    let modules = MODULES.iter().enumerate().map(variable);
    Invocation {
        command: vec![interpreter, "-c".into(), format!("{BOOTSTRAP}{main}"), target.into()],
        folder: folder.into(),
        environment: modules.chain([("PYTHONHASHSEED".into(), "0".into())]).collect(),
    }
}
