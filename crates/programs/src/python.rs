//! Starts a protocol of the Python SDK.

use std::path::Path;

use crate::Invocation;

/// The SDK's modules. A child uses this copy, so it needs no installed package and cannot have another version.
const MODULES: [(&str, &str); 4] = [
    ("rumormill", include_str!("../python/__init__.py")),
    ("rumormill._lint", include_str!("../python/_lint.py")),
    ("rumormill._child", include_str!("../python/_child.py")),
    ("rumormill.testing", include_str!("../python/testing.py")),
];

const BOOTSTRAP: &str = "\
import sys
sys.path[:] = filter(None, sys.path)
import json, os, types
if sys.version_info < (3, 10):
    sys.exit('Python 3.10 or later is needed; name its interpreter in RUMORMILL_PYTHON')
for name, source in json.loads(os.environ.pop('RUMORMILL_SDK')):
    module = sys.modules[name] = types.ModuleType(name)
    exec(compile(source, '<' + name + '>', 'exec'), vars(module))
    setattr(sys.modules['rumormill'], name.split('.')[-1], module)
sys.modules['rumormill._child'].main(sys.argv[1])
";

/// Returns the lock-step program for `file.py` or `file.py:Class`. The interpreter is `$RUMORMILL_PYTHON` or `python3`.
#[must_use]
pub fn invocation(target: &str, folder: &Path) -> Invocation {
    let interpreter = std::env::var("RUMORMILL_PYTHON").ok().filter(|name| !name.is_empty());
    // A relative path is the user's, not the experiment's.
    let absolute = |name: String| match std::path::absolute(&name) {
        Ok(path) if name.contains('/') => path.to_string_lossy().into(),
        _ => name,
    };
    let environment = [("PYTHONHASHSEED", "0".into()), ("RUMORMILL_SDK", serde_json::json!(MODULES).to_string())];
    Invocation {
        command: vec![interpreter.map_or("python3".into(), absolute), "-c".into(), BOOTSTRAP.into(), target.into()],
        folder: folder.into(),
        environment: environment.map(|(name, value)| (name.into(), value)).into(),
    }
}
