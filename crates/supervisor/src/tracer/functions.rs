//! The functions of executables and libraries as sites.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use object::{Object, ObjectSection, ObjectSymbol};
use rumormill_core::facts::{Deed, Site};
use rumormill_core::plan::SiteSet;

use crate::deployment::root::Root;
use crate::symbols::{self, Entry, is_runtime};

pub struct Function {
    /// Where it starts in its file.
    pub offset: u64,
    pub site: Site,
    pub group: u64,
}

/// The functions of the files that have been read, by their paths.
#[derive(Default)]
pub struct Functions(RefCell<BTreeMap<String, Rc<[Function]>>>);

impl Functions {
    pub fn of(&self, path: &str, root: &Root) -> Rc<[Function]> {
        Rc::clone(
            self.0
                .borrow_mut()
                .entry(path.into())
                .or_insert_with(|| read(path, &root.path_in_host(path)).unwrap_or_default().into()),
        )
    }
}

fn read(path: &str, path_in_host: &str) -> Option<Vec<Function>> {
    let (_, name) = path_in_host.rsplit_once('/').filter(|_| !is_runtime(path_in_host))?;
    let bytes = std::fs::read(path).ok()?;
    let function = |Entry { address, offset, symbol }| {
        let function = symbol.map_or_else(|| format!("{address:#x}"), ToString::to_string);
        let site = Site::new(Deed::EnterFunction, format_args!("{function} of {name}"));
        Function { offset, group: SiteSet::group_of(&site), site }
    };
    Some(symbols::unwound(&object::File::parse(&*bytes).ok()?)?.into_iter().map(function).collect())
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
