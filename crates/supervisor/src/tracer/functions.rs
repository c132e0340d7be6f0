//! The functions of executables and libraries as sites, and the points at which they take locks.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use object::{Object, ObjectSection, ObjectSymbol};
use rumormill_core::facts::{Deed, Site};
use rumormill_core::plan::SiteSet;

use crate::deployment::root::Root;
use crate::symbols::{self, Entry, is_runtime};
use crate::synchronization::{LockPoint, lock_points};

/// In a file with more functions than this, only those that take a lock are [promising](SiteSet::PROMISING_FUNCTIONS).
/// They use what another operation may use too.
const ALL_PROMISING_MAX: usize = 500;

#[derive(Clone)]
pub struct Function {
    /// Where it starts in its file.
    pub offset: u64,
    pub site: Site,
    /// The bits of its groups in a [`SiteSet`].
    pub groups: u64,
}

/// The places in one file at which a thread can be stopped.
#[derive(Default)]
pub struct Places {
    pub functions: Vec<Function>,
    pub locks: Vec<LockPoint>,
}

/// Those of the files that have been read, by their paths.
#[derive(Default)]
pub struct Functions(RefCell<BTreeMap<String, Rc<Places>>>);

impl Functions {
    pub fn of(&self, path: &str, root: &Root) -> Rc<Places> {
        Rc::clone(
            self.0
                .borrow_mut()
                .entry(path.into())
                .or_insert_with(|| read(path, &root.path_in_host(path)).unwrap_or_default().into()),
        )
    }
}

fn read(path: &str, path_in_host: &str) -> Option<Places> {
    let (_, name) = path_in_host.rsplit_once('/').filter(|_| !is_runtime(path_in_host))?;
    let bytes = std::fs::read(path).ok()?;
    let file = object::File::parse(&*bytes).ok()?;
    let locks = lock_points(&file)?;
    let locking = BTreeSet::from_iter(locks.iter().map(|point| point.function));

    let mut entries = symbols::unwound(&file).unwrap_or_default();
    let go_functions = symbols::of_go(&file).into_iter().flatten();
    entries.extend(go_functions.filter(|entry| locking.contains(&entry.offset)));
    let is_small = entries.len() <= ALL_PROMISING_MAX;
    let mut functions = Vec::new();
    for Entry { address, offset, symbol } in entries {
        let function = symbol.map_or_else(|| format!("{address:#x}"), ToString::to_string);
        let site = Site::new(Deed::EnterFunction, format_args!("{function} of {name}"));
        let promising = if is_small || locking.contains(&offset) { SiteSet::PROMISING_FUNCTIONS } else { 0 };
        functions.push(Function { offset, groups: SiteSet::group_of(&site) | promising, site });
    }
    Some(Places { functions, locks })
}

/// Returns the name of the function that has an offset of its file. The table for unwinding lacks those of Go.
pub fn name_at(path: &str, offset: u64) -> Option<String> {
    let bytes = std::fs::read(path).ok()?;
    let file = object::File::parse(&*bytes).ok()?;
    let text = file.section_by_name(".text")?;
    let (text_offset, _) = text.file_range()?;
    let address = text.address() + offset.checked_sub(text_offset)?;
    let mut symbols = file.symbols().chain(file.dynamic_symbols());
    let symbol = symbols.find(|symbol| (symbol.address()..symbol.address() + symbol.size()).contains(&address))?;
    symbol.name().ok().map(crate::code_coverage::in_source)
}
