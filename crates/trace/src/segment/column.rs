//! Reads the values of one column in a row group.

use bytes::Bytes;
use parquet::file::metadata::ColumnChunkMetaData;

use super::decode;
use super::pages::{Encoding, Page, Pages};
use super::thrift::Thrift;

/// A sequential reader of a column, which decodes one page at a time.
pub(super) struct Column<V> {
    pages: Pages,
    /// The definition levels of an optional column: for each row of the page, 1 if it has a value.
    levels: Option<Vec<u32>>,
    rows: usize,
    next_row: usize,
    next_value: usize,
    values: V,
}

/// The decoded values of a page.
pub(super) trait Values: Default {
    /// Loads a dictionary of `count` values.
    fn set_dictionary(&mut self, bytes: Vec<u8>, count: usize) -> Option<()>;

    /// Replaces the current page's values with the `count` values that begin at `start`.
    fn set_page(&mut self, bytes: Vec<u8>, start: usize, count: usize, encoding: Encoding) -> Option<()>;
}

impl<V: Values> Column<V> {
    pub(super) fn open(file: &Bytes, chunk: &ColumnChunkMetaData) -> Result<Self, String> {
        Ok(Self {
            pages: Pages::open(file, chunk)?,
            levels: (chunk.column_descr().max_def_level() > 0).then(Vec::new),
            rows: 0,
            next_row: 0,
            next_value: 0,
            values: V::default(),
        })
    }

    /// Advances to the next row, and returns the index of its value in the page unless it is null.
    #[inline]
    fn advance(&mut self) -> Result<Option<usize>, String> {
        while self.next_row == self.rows {
            self.turn_page()?;
        }
        self.next_row += 1;
        if let Some(levels) = &self.levels
            && levels[self.next_row - 1] == 0
        {
            return Ok(None);
        }
        self.next_value += 1;
        Ok(Some(self.next_value - 1))
    }

    pub(super) fn skip(&mut self, mut rows: usize) -> Result<(), String> {
        while rows > 0 {
            if self.next_row == self.rows {
                // Pages that are skipped entirely need not be decompressed.
                rows -= self.pages.skip(rows)?;
                if rows == 0 {
                    break;
                }
                self.turn_page()?;
                continue;
            }
            let step = rows.min(self.rows - self.next_row);
            let passed = self.next_row..self.next_row + step;
            self.next_value += match &self.levels {
                Some(levels) => levels[passed].iter().filter(|&&level| level != 0).count(),
                None => step,
            };
            self.next_row += step;
            rows -= step;
        }
        Ok(())
    }

    #[cold]
    fn turn_page(&mut self) -> Result<(), String> {
        let page = self.pages.next()?.ok_or("a column is shorter than the others")?;
        Ok(self.take(page).ok_or("the values of a page are damaged")?)
    }

    fn take(&mut self, page: Page) -> Option<()> {
        if page.is_dictionary {
            return self.values.set_dictionary(page.bytes, page.count);
        }
        let (mut start, mut count) = (0, page.count);
        if let Some(levels) = &mut self.levels {
            levels.clear();
            let mut reader = Thrift(&page.bytes);
            let length = reader.length()?;
            decode::hybrid(&mut Thrift(reader.take(length)?), 1, page.count, levels)?;
            start = 4 + length;
            count = levels.iter().filter(|&&level| level != 0).count();
        }
        self.values.set_page(page.bytes, start, count, page.encoding)?;
        (self.rows, self.next_row, self.next_value) = (page.count, 0, 0);
        Some(())
    }
}

/// The values of a 64-bit integer column.
#[derive(Default)]
pub(super) struct Numbers {
    values: Vec<u64>,
    dictionary: Vec<u64>,
}

impl Values for Numbers {
    fn set_dictionary(&mut self, bytes: Vec<u8>, count: usize) -> Option<()> {
        self.dictionary.clear();
        decode::plain(&mut Thrift(&bytes), count, &mut self.dictionary)
    }

    fn set_page(&mut self, bytes: Vec<u8>, start: usize, count: usize, encoding: Encoding) -> Option<()> {
        self.values.clear();
        let mut reader = Thrift(bytes.get(start..)?);
        match encoding {
            Encoding::Plain => decode::plain(&mut reader, count, &mut self.values),
            Encoding::Delta => decode::delta(&mut reader, count, &mut self.values),
            Encoding::Dictionary => {
                let indices = indices(&mut reader, count)?;
                if indices.iter().max().is_some_and(|&index| index as usize >= self.dictionary.len()) {
                    return None;
                }
                self.values.extend(indices.iter().map(|&index| self.dictionary[index as usize]));
                Some(())
            }
        }
    }
}

impl Column<Numbers> {
    /// Appends the next `count` rows to `out`. `convert` gets `None` for a null.
    pub(super) fn read<T>(
        &mut self,
        count: usize,
        out: &mut Vec<T>,
        convert: impl Fn(Option<u64>) -> T,
    ) -> Result<(), String> {
        let end = out.len() + count;
        while out.len() < end {
            if self.next_row == self.rows {
                self.turn_page()?;
            }
            let rows = self.next_row..self.rows.min(self.next_row + end - out.len());
            self.next_row = rows.end;
            let mut numbers = self.values.values[self.next_value..].iter().copied();
            match &self.levels {
                None => out.extend(numbers.by_ref().take(rows.len()).map(|number| convert(Some(number)))),
                Some(levels) => {
                    out.extend(
                        levels[rows].iter().map(|&level| convert(if level == 0 { None } else { numbers.next() })),
                    );
                }
            }
            self.next_value = self.values.values.len() - numbers.len();
        }
        Ok(())
    }
}

/// The values of a byte array column, as ranges in the page or the dictionary.
#[derive(Default)]
pub(super) struct Texts {
    bytes: Vec<u8>,
    ranges: Vec<(u32, u32)>,
    dictionary: Vec<u8>,
    dictionary_ranges: Vec<(u32, u32)>,
    is_in_dictionary: bool,
    /// The dictionary index of each value, if the page is dictionary-encoded.
    indices: Vec<u32>,
    /// Caches the result of `code_of` for each dictionary entry, or [`UNKNOWN`]. Cleared when `epoch` changes.
    codes: Vec<u32>,
    epoch: u64,
}

/// Marks a code that has not been computed yet.
const UNKNOWN: u32 = u32::MAX;

impl Values for Texts {
    fn set_dictionary(&mut self, bytes: Vec<u8>, count: usize) -> Option<()> {
        self.dictionary_ranges.clear();
        self.codes.clear();
        self.dictionary = bytes;
        decode::plain_texts(&self.dictionary, 0, count, &mut self.dictionary_ranges)
    }

    fn set_page(&mut self, bytes: Vec<u8>, start: usize, count: usize, encoding: Encoding) -> Option<()> {
        self.ranges.clear();
        self.bytes = bytes;
        self.is_in_dictionary = encoding == Encoding::Dictionary;
        match encoding {
            Encoding::Plain => decode::plain_texts(&self.bytes, start, count, &mut self.ranges),
            Encoding::Delta => None,
            Encoding::Dictionary => {
                self.indices = indices(&mut Thrift(self.bytes.get(start..)?), count)?;
                let texts = self.dictionary_ranges.len();
                self.indices.iter().all(|&index| (index as usize) < texts).then_some(())
            }
        }
    }
}

impl Texts {
    #[inline]
    fn text(&self, position: usize) -> Result<&str, String> {
        match self.bytes(position) {
            [] => Ok(""),
            bytes => std::str::from_utf8(bytes).map_err(|_| "a string is not UTF-8".into()),
        }
    }

    #[inline]
    fn bytes(&self, position: usize) -> &[u8] {
        let ((start, end), bytes) = if self.is_in_dictionary {
            (self.dictionary_ranges[self.indices[position] as usize], &self.dictionary)
        } else {
            (self.ranges[position], &self.bytes)
        };
        &bytes[start as usize..end as usize]
    }
}

impl Column<Texts> {
    /// Returns the next row's text, or an empty string for a null.
    #[inline]
    pub(super) fn text(&mut self) -> Result<&str, String> {
        let Some(position) = self.advance()? else { return Ok("") };
        self.values.text(position)
    }

    /// Returns the next row's bytes, or an empty slice for a null.
    pub(super) fn bytes(&mut self) -> Result<&[u8], String> {
        Ok(self.advance()?.map_or(&[], |position| self.values.bytes(position)))
    }

    /// Maps the next row's text to an integer with `code_of`, caching results for dictionary entries per `epoch`.
    #[inline]
    pub(super) fn code(
        &mut self,
        epoch: u64,
        mut code_of: impl FnMut(&str) -> Result<u32, String>,
    ) -> Result<u32, String> {
        let Some(position) = self.advance()? else { return code_of("") };
        let values = &mut self.values;
        if !values.is_in_dictionary {
            return code_of(values.text(position)?);
        }
        if values.epoch != epoch || values.codes.is_empty() {
            values.codes.clear();
            values.codes.resize(values.dictionary_ranges.len(), UNKNOWN);
            values.epoch = epoch;
        }
        let index = values.indices[position] as usize;
        if values.codes[index] == UNKNOWN {
            values.codes[index] = code_of(values.text(position)?)?;
        }
        Ok(values.codes[index])
    }
}

/// Decodes dictionary indices: one byte with their bit width, then the hybrid-encoded values.
fn indices(reader: &mut Thrift<'_>, count: usize) -> Option<Vec<u32>> {
    let mut indices = Vec::with_capacity(count);
    if count > 0 {
        let width = u32::from(reader.byte()?);
        (width <= u32::BITS).then(|| decode::hybrid(reader, width, count, &mut indices))??;
    }
    Some(indices)
}
