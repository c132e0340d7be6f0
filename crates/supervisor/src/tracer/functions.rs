//! Finds the functions of an executable or a library, even a stripped one, in the table with which stacks are unwound.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use object::{Object, ObjectSection, ObjectSymbol, SymbolKind};
use rumormill_core::facts::{Deed, Site};
use rumormill_core::plan::SiteSet;

use crate::deployment::root::Root;

/// Libraries whose functions are no sites. Some of their entries are not at instructions, some check their own code, and
/// all would only take the turn of a server's own functions.
const RUNTIMES: [&str; 9] =
    ["ld-", "libc.", "libc-", "libpthread", "libm.", "libgcc", "libstdc++", "libcrypto", "fips."];

/// How all linkers begin `.eh_frame_hdr`: its version, and the encodings of a pointer, the count and the table (LSB 5.0, 10.6.2).
const HEADER: [u8; 4] = [1, 0x1b, 0x03, 0x3b];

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
    let (_, name) =
        path_in_host.rsplit_once('/').filter(|(_, name)| !RUNTIMES.iter().any(|runtime| name.starts_with(runtime)))?;
    let bytes = std::fs::read(path).ok()?;
    let file = object::File::parse(&*bytes).ok()?;
    let index = file.section_by_name(".eh_frame_hdr")?;
    let text = file.section_by_name(".text")?;
    let ([HEADER, _pointer, _count, table @ ..], _) = index.data().ok()?.as_chunks::<4>() else { return None };
    let symbols = file.dynamic_symbols().chain(file.symbols()).filter(|symbol| symbol.kind() == SymbolKind::Text);
    let names: BTreeMap<u64, &str> =
        symbols.filter_map(|symbol| Some((symbol.address(), symbol.name().ok()?))).collect();
    let (text_offset, text_bytes) = text.file_range()?;
    let function = |entry: &[[u8; 4]]| {
        let address = index.address().wrapping_add_signed(i32::from_le_bytes(entry[0]).into());
        // The entry of a signal trampoline lies one byte before it, whereas optimized functions are aligned.
        let is_start = names.contains_key(&address) || address.is_multiple_of(2);
        let distance = address.checked_sub(text.address()).filter(|distance| is_start && *distance < text_bytes)?;
        let function = names.get(&address).map_or_else(|| format!("{address:#x}"), ToString::to_string);
        let site = Site::new(Deed::EnterFunction, format_args!("{function} of {name}"));
        Some(Function { offset: text_offset + distance, group: SiteSet::group_of(&site), site })
    };
    Some(table.chunks(2).filter_map(function).collect())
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
    symbol.name().ok().map(String::from)
}
