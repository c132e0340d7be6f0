//! Finds a function's caller by the table `.eh_frame`: see LSB 5.0, 10.6.1, and DWARF 5, 6.4.
//!
//! It knows the encodings and the rules that compilers use on x86-64, and gives up at any other.

use std::ops::Range;

use object::{File, Object, ObjectSection};

/// DWARF's numbers of the two registers from which a frame is found.
const RBP: u64 = 6;
const RSP: u64 = 7;

pub const WORD_BYTES: u64 = 8;

/// How a frame is laid out at one instruction.
#[derive(Clone, Copy)]
pub struct Layout {
    /// The frame ends this far above `rbp`, or else above `rsp`. Its last word is the return address.
    pub size: u64,
    pub is_from_rbp: bool,
    /// How far below that end the caller's `rbp` is saved, if it is.
    pub saved_rbp: Option<u64>,
}

impl Layout {
    /// That of a function's first instruction.
    pub const AT_ENTRY: Self = Self { size: WORD_BYTES, is_from_rbp: false, saved_rbp: None };
}

struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn bytes<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    /// Reads an unsigned LEB128.
    fn number(&mut self) -> Option<u64> {
        let last = self.0.iter().position(|byte| *byte < 0x80)?;
        Some(self.0.split_off(..=last)?.iter().rev().fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
    }

    fn skip_block(&mut self) -> Option<()> {
        let length = self.number()? as usize;
        self.0.split_off(..length).map(drop)
    }
}

/// The entries of a file's table: the addresses of each function, and its rules.
struct Entries<'a> {
    rest: Reader<'a>,
    /// The address at which the table ends.
    end: u64,
}

impl<'a> Entries<'a> {
    fn of(file: &File<'a>) -> Option<Self> {
        let section = file.section_by_name(".eh_frame")?;
        let table = section.data().ok()?;
        Some(Self { rest: Reader(table), end: section.address().wrapping_add(table.len() as u64) })
    }
}

impl<'a> Iterator for Entries<'a> {
    type Item = (Range<u64>, Reader<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let length = u32::from_le_bytes(self.rest.bytes()?) as usize;
            let entry_address = self.end.wrapping_sub(self.rest.0.len() as u64);
            let mut entry = Reader(self.rest.0.split_off(..length)?);
            // An entry with the id 0 has what functions share, which is always the same.
            if entry.bytes()? == [0; 4] {
                continue;
            }
            let start = entry_address.wrapping_add_signed(4 + i64::from(i32::from_le_bytes(entry.bytes()?)));
            let addresses = start..start.saturating_add(u32::from_le_bytes(entry.bytes()?).into());
            return Some((addresses, entry));
        }
    }
}

/// Returns the addresses of each function of a file.
pub fn functions(file: &File<'_>) -> Vec<Range<u64>> {
    Entries::of(file).into_iter().flatten().map(|(addresses, _)| addresses).collect()
}

/// Returns the addresses of the function that has an address of the file, and the layout of its frame there.
pub fn function_at(file: &File<'_>, address: u64) -> Option<(Range<u64>, Option<Layout>)> {
    let (addresses, rules) = Entries::of(file)?.find(|(addresses, _)| addresses.contains(&address))?;
    let layout = layout_at(rules, address - addresses.start);
    Some((addresses, layout))
}

/// Executes a function's rules up to an offset in its code.
fn layout_at(mut rules: Reader<'_>, offset: u64) -> Option<Layout> {
    rules.skip_block()?;
    let (mut layout, mut remembered, mut reached) = (Layout::AT_ENTRY, Vec::new(), 0);
    while reached <= offset
        && let Some([rule]) = rules.bytes()
    {
        let operand = u64::from(rule & 0x3f);
        match rule {
            // DW_CFA_nop
            0x00 => {}
            // DW_CFA_advance_loc and its longer forms
            0x40..=0x7f => reached += operand,
            0x02 => reached += u64::from(u8::from_le_bytes(rules.bytes()?)),
            0x03 => reached += u64::from(u16::from_le_bytes(rules.bytes()?)),
            0x04 => reached += u64::from(u32::from_le_bytes(rules.bytes()?)),
            // DW_CFA_offset and DW_CFA_restore
            0x80..=0xbf if operand == RBP => layout.saved_rbp = rules.number()?.checked_mul(WORD_BYTES),
            0xc0..=0xff if operand == RBP => layout.saved_rbp = None,
            0xc0..=0xff => {}
            // The offset of another register, and DW_CFA_GNU_args_size
            0x80..=0xbf | 0x2e => _ = rules.number()?,
            // DW_CFA_remember_state and DW_CFA_restore_state
            0x0a => remembered.push(layout),
            0x0b => layout = remembered.pop()?,
            // DW_CFA_def_cfa, DW_CFA_def_cfa_register and DW_CFA_def_cfa_offset
            0x0c | 0x0d => {
                layout.is_from_rbp = rules.number().filter(|register| [RBP, RSP].contains(register))? == RBP;
                if rule == 0x0c {
                    layout.size = rules.number()?;
                }
            }
            0x0e => layout.size = rules.number()?,
            _ => return None,
        }
    }
    Some(layout)
}
