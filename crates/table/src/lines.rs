//! Decodes a file into lines that end with LF, CRLF or CR.

use std::io::{BufRead, BufReader, Cursor, Read};

use encoding_rs::{UTF_16BE, UTF_16LE, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::{Error, ROW_BYTES_MAX};

pub(crate) struct Lines<'a> {
    reader: BufReader<Box<dyn Read + 'a>>,
    bytes: Vec<u8>,
    number: u64,
    is_after_cr: bool,
    is_terminated: bool,
}

impl<'a> Lines<'a> {
    pub(crate) fn open(mut reader: impl Read + 'a) -> Result<Self, Error> {
        let mut start = Vec::new();
        reader.by_ref().take(4).read_to_end(&mut start)?;
        let unmarked = match start[..] {
            [1..=255, 0, 1..=255, 0] => Some(UTF_16LE),
            [0, 1..=255, 0, 1..=255] => Some(UTF_16BE),
            [b'P', b'K', 3, 4] | [0x1f, 0x8b, ..] | [0xd0, 0xcf, 0x11, 0xe0] => {
                let found = "a spreadsheet or a compressed file; save it as CSV, or unpack it";
                return Err(Error::Line { line: 1, expected: "text", found });
            }
            _ => None,
        };
        let mut decoder = DecodeReaderBytesBuilder::new();
        decoder.encoding(unmarked).utf8_passthru(true).strip_bom(true);
        let reader = BufReader::with_capacity(1 << 16, Box::new(decoder.build(Cursor::new(start).chain(reader))) as _);
        Ok(Self { reader, bytes: Vec::new(), number: 0, is_after_cr: false, is_terminated: false })
    }

    /// Replaces `line` with the next line, and returns its number. A line that is not UTF-8 is read as Windows-1252.
    pub(crate) fn next(&mut self, line: &mut String) -> Result<Option<u64>, Error> {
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
            let end = buffer.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
            let length = end.unwrap_or(buffer.len());
            self.bytes.extend(&buffer[..length]);
            self.is_after_cr = buffer.get(length) == Some(&b'\r');
            self.reader.consume(length + usize::from(end.is_some()));
            if self.bytes.len() > ROW_BYTES_MAX {
                return Err(Error::Line { line: self.number, expected: "a line of at most 1 MiB", found: "more" });
            }
            self.is_terminated = end.is_some();
            if self.is_terminated || length == 0 {
                break;
            }
        }
        line.clear();
        match std::str::from_utf8(&self.bytes) {
            Ok(text) => line.push_str(text),
            Err(_) => line.push_str(&WINDOWS_1252.decode_without_bom_handling(&self.bytes).0),
        }
        Ok(Some(self.number))
    }
}

/// Reads a whole text file in any supported encoding, and normalizes its line endings to LF.
///
/// # Errors
/// When reading fails, or the file is not text.
pub fn read_text(reader: impl Read) -> std::io::Result<String> {
    let (mut lines, mut line, mut text) =
        (Lines::open(reader).map_err(std::io::Error::other)?, String::new(), String::new());
    while lines.next(&mut line).map_err(std::io::Error::other)?.is_some() {
        text.extend([line.as_str(), if lines.is_terminated { "\n" } else { "" }]);
    }
    Ok(text)
}
