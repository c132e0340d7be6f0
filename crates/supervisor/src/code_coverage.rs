//! The code that the programs of a search have reached: their functions, and the edges of those built for Antithesis.
//!
//! The programs need no instrumentation: the [tracer](crate::tracer) gives their functions breakpoints. As in UnTracer (Nagy
//! and Hicks, IEEE S&P 2019), a function that has turned out to be *common* gets none in later processes, so a search soon
//! runs at nearly its full speed.
//!
//! Functions become common only between the rounds of a search, and stay so. A cached outcome or a snapshot therefore
//! reports at least what a new process would, and the same once the common ones are left out.

mod names;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock};

use object::{Object, ObjectSymbol};
use rumormill_core::coverage::hash;
use rumormill_sim::subject::code::CodeGuidance;

use crate::deployment::root::Root;
use crate::lock;
use crate::symbols::{self, Entry};

pub use names::rust_path;
pub(crate) use names::{in_source, is_interpreter, is_own, is_system_library};

/// The instruction `int3`, with which a program's own breakpoint begins.
const BREAKPOINT: u8 = 0xcc;

/// A function or an edge has a *key*, which is its value of [`CODE`](rumormill_core::coverage::CODE).
#[derive(Default)]
pub(crate) struct CodeCoverage {
    is_on: AtomicBool,
    has_diverged: AtomicBool,
    has_server: AtomicBool,
    /// By their real paths, or else by their contents. `None` if a file is not covered.
    files: Mutex<BTreeMap<String, Option<Arc<CoveredFile>>>>,
    keys: Mutex<Keys>,
}

#[derive(Default)]
struct Keys {
    common: BTreeSet<u64>,
    /// Those of any run so far.
    reached: BTreeSet<u64>,
    edges: BTreeSet<u64>,
}

/// An executable or a library.
pub(crate) struct CoveredFile {
    path_in_host: String,
    /// In the order of their offsets.
    functions: Vec<Function>,
    /// Set once one of its processes has listened at a socket, to the path by which that knows it. It may be a link.
    path_in_server: OnceLock<String>,
}

pub(crate) struct Function {
    offset: u64,
    pub key: u64,
    /// What its breakpoint replaces.
    pub first_byte: u8,
    name: Option<Box<str>>,
}

impl CoveredFile {
    fn parse(bytes: &[u8], path_in_host: String) -> Option<Self> {
        let file = object::File::parse(bytes).ok()?;
        if file.dynamic_symbols().any(|symbol| symbol.name() == Ok(names::MAIN_OF_NODE_JS)) {
            return None;
        }
        let of_go = symbols::of_go(&file);
        let named = of_go.is_none().then(|| symbols::named(&file)).flatten();
        let of_go = of_go.into_iter().flatten().filter(|it| it.symbol.is_some_and(names::is_own_go));
        let others = symbols::unwound(&file).into_iter().chain(named).flatten();
        let others = others.filter(|it| it.symbol.is_none_or(names::is_own));
        // Two images can have different programs at one path.
        let identity = hash(&(&path_in_host, bytes.len()));
        let function = |Entry { offset, symbol, .. }| {
            let first_byte = bytes.get(offset as usize).copied().filter(|byte| *byte != BREAKPOINT)?;
            Some(Function { offset, key: hash(&(identity, offset)), first_byte, name: symbol.map(Box::from) })
        };
        let mut functions = Vec::from_iter(of_go.chain(others).filter_map(function));
        functions.sort_by_key(|function| function.offset);
        functions.dedup_by_key(|function| function.offset);
        (!functions.is_empty()).then(|| Self { path_in_host, functions, path_in_server: OnceLock::new() })
    }

    pub fn function_at(&self, offset: u64) -> Option<&Function> {
        Some(&self.functions[self.functions.binary_search_by_key(&offset, |function| function.offset).ok()?])
    }

    /// `program` is given if this file is the server's executable.
    pub fn note_server(&self, program: Option<&str>) {
        self.path_in_server.get_or_init(|| program.unwrap_or(&self.path_in_host).into());
    }
}

impl CodeCoverage {
    pub fn is_on(&self) -> bool {
        self.is_on.load(Relaxed)
    }

    /// Returns the file at a real path, if it is covered.
    pub fn file(&self, path: &str, root: &Root) -> Option<Arc<CoveredFile>> {
        let read = || {
            let path_in_host = root.path_in_host(path);
            let bytes = (!is_system_library(&path_in_host)).then(|| std::fs::read(path).ok())??;
            CoveredFile::parse(&bytes, path_in_host).map(Arc::new)
        };
        lock(&self.files).entry(path.into()).or_insert_with(read).clone()
    }

    /// The same for a program on a host's own disk, which is no real file.
    pub fn simulated_file(&self, bytes: &[u8], path_in_host: &str) -> Option<Arc<CoveredFile>> {
        let parse = || CoveredFile::parse(bytes, path_in_host.into()).map(Arc::new);
        lock(&self.files).entry(format!("{:x} {path_in_host}", hash(&bytes))).or_insert_with(parse).clone()
    }

    /// Says that some process has listened at a socket.
    pub fn note_server(&self) {
        self.has_server.store(true, Relaxed);
    }

    /// Returns those offsets in a range of a file that need a breakpoint.
    pub fn uncommon_functions(&self, file: &CoveredFile, offsets: Range<u64>) -> Vec<u64> {
        let Keys { common, .. } = &*lock(&self.keys);
        let is_wanted = |function: &&Function| offsets.contains(&function.offset) && !common.contains(&function.key);
        file.functions.iter().filter(is_wanted).map(|function| function.offset).collect()
    }

    pub fn note_edges(&self, keys: &[u64]) {
        lock(&self.keys).edges.extend(keys);
    }

    /// Records what an outcome has reached, and returns what is not common.
    pub fn add(&self, mut keys: Vec<u64>) -> Vec<u64> {
        if !keys.is_empty() {
            let Keys { common, reached, .. } = &mut *lock(&self.keys);
            keys.retain(|key| !common.contains(key));
            reached.extend(&keys);
        }
        keys
    }

    /// Says that a host has done something else than in an earlier run with the same inputs.
    pub fn note_divergence(&self) {
        self.has_diverged.store(true, Relaxed);
    }
}

impl CodeGuidance for CodeCoverage {
    fn begin(&self) {
        self.is_on.store(true, Relaxed);
    }

    fn ignore(&self, keys: &[u64]) {
        lock(&self.keys).common.extend(keys);
    }

    fn has_breakpoints(&self) -> bool {
        self.is_on() && lock(&self.files).values().any(Option::is_some)
    }

    fn end_if_suspect(&self, have_runs_differed: bool) -> bool {
        let is_suspect = self.has_breakpoints() && (have_runs_differed || self.has_diverged.load(Relaxed));
        is_suspect && self.is_on.swap(false, Relaxed)
    }
}
