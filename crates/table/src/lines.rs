//! Decodes a table into lines that end with LF, CRLF or CR.

use std::io::{BufRead, BufReader, Read};

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::{Error, ROW_BYTES_MAX};

/// Returns the encoding of a whole table, given its first lines.
///
/// A table with even one UTF-8 character beyond ASCII is UTF-8, so that a mix of encodings is refused, not garbled.
pub(crate) fn encoding_of(head: &[u8]) -> &'static Encoding {
    if let Some((encoding, _)) = Encoding::for_bom(head) {
        encoding
    } else if head.is_ascii() || head.utf8_chunks().any(|chunk| !chunk.valid().is_ascii()) {
        UTF_8
    } else {
        WINDOWS_1252
    }
}

/// A reader of lines of bounded length.
pub(crate) struct Lines<'a> {
    reader: BufReader<Box<dyn Read + 'a>>,
    bytes: Vec<u8>,
    number: u64,
    is_after_cr: bool,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(reader: impl Read + 'a, encoding: &'static Encoding) -> Self {
        // UTF-8 passes through unchecked, so that `append_to` can name the line of an invalid byte.
        let source = if encoding == UTF_8 { None } else { Some(encoding) };
        let decoder =
            DecodeReaderBytesBuilder::new().encoding(source).utf8_passthru(true).strip_bom(true).build(reader);
        let reader = BufReader::with_capacity(1 << 16, Box::new(decoder) as Box<dyn Read>);
        Self { reader, bytes: Vec::new(), number: 0, is_after_cr: false }
    }

    /// Appends the next line and an LF to `text`. Returns the line's number, or `None` at the end of the file.
    pub(crate) fn append_to(&mut self, text: &mut String) -> Result<Option<u64>, Error> {
        self.bytes.clear();
        self.number += 1;
        if std::mem::take(&mut self.is_after_cr) && self.reader.fill_buf()?.first() == Some(&b'\n') {
            self.reader.consume(1);
        }
        loop {
            let buffer = self.reader.fill_buf()?;
            if buffer.is_empty() && self.bytes.is_empty() {
                return Ok(None);
            }
            let end = memchr::memchr2(b'\n', b'\r', buffer);
            let length = end.unwrap_or(buffer.len());
            self.bytes.extend(&buffer[..length]);
            self.is_after_cr = buffer.get(length) == Some(&b'\r');
            self.reader.consume(length + usize::from(end.is_some()));
            if self.bytes.len() > ROW_BYTES_MAX {
                return Err(Error::Line { line: self.number, expected: "a line of at most 1 MiB", found: "more" });
            }
            if end.is_some() || length == 0 {
                break;
            }
        }
        let Ok(line) = str::from_utf8(&self.bytes) else {
            let found = "another encoding; save the whole file as UTF-8";
            return Err(Error::Line { line: self.number, expected: "UTF-8, as in other lines", found });
        };
        text.push_str(line);
        text.push('\n');
        Ok(Some(self.number))
    }
}
