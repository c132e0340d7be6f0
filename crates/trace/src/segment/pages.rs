//! Decompresses the pages of a column in sequence.

use bytes::{Buf, Bytes};
use parquet::basic::Compression;
use parquet::file::metadata::ColumnChunkMetaData;
use zstd::bulk::Decompressor;

use super::thrift::Thrift;

/// Maximum uncompressed size of a page. The writer closes a page at 1 MiB, but may overshoot by one batch of values.
const BYTES_MAX: usize = 4 << 20;

/// Maximum number of values in a page (Rumormill writes 20,000). The byte limit alone would not bound memory, because
/// repeated values compress to almost nothing.
const VALUES_MAX: usize = 1 << 18;

/// A decompressed page.
pub(super) struct Page {
    pub(super) is_dictionary: bool,
    /// The number of values, including nulls.
    pub(super) count: usize,
    pub(super) encoding: Encoding,
    pub(super) bytes: Vec<u8>,
}

/// The Parquet encodings that Rumormill writes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Encoding {
    Plain,
    Dictionary,
    Delta,
}

pub(super) struct Pages {
    rest: Bytes,
    decompressor: Option<Decompressor<'static>>,
}

struct Header {
    is_dictionary: bool,
    uncompressed: usize,
    compressed: usize,
    count: usize,
    encoding: Encoding,
}

impl Pages {
    pub(super) fn open(file: &Bytes, chunk: &ColumnChunkMetaData) -> Result<Self, String> {
        let start = chunk.dictionary_page_offset().unwrap_or(chunk.data_page_offset());
        let end = start.checked_add(chunk.compressed_size());
        let range = usize::try_from(start).ok().zip(end.and_then(|end| usize::try_from(end).ok()));
        let (start, end) =
            range.filter(|&(start, end)| start <= end && end <= file.len()).ok_or("a column lies outside the file")?;
        let decompressor = match chunk.compression() {
            Compression::UNCOMPRESSED => None,
            Compression::ZSTD(_) => Some(Decompressor::new().map_err(|error| error.to_string())?),
            other => return Err(format!("compressed with {other}; only zstd is supported")),
        };
        Ok(Self { rest: file.slice(start..end), decompressor })
    }

    /// Skips whole data pages totaling at most `rows` rows, stopping at a dictionary page. Returns the rows skipped.
    pub(super) fn skip(&mut self, rows: usize) -> Result<usize, String> {
        let mut skipped = 0;
        while !self.rest.is_empty() {
            let (header, length) = self.peek()?;
            if header.is_dictionary || skipped + header.count > rows {
                break;
            }
            self.rest.advance(length + header.compressed);
            skipped += header.count;
        }
        Ok(skipped)
    }

    /// Returns the next page's header and the header's length.
    fn peek(&self) -> Result<(Header, usize), String> {
        let mut reader = Thrift(&self.rest);
        let header = Header::read(&mut reader)?;
        let length = self.rest.len() - reader.0.len();
        if header.compressed > reader.0.len() {
            return Err("a page is longer than its column".into());
        }
        Ok((header, length))
    }

    pub(super) fn next(&mut self) -> Result<Option<Page>, String> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let (header, length) = self.peek()?;
        self.rest.advance(length);
        let compressed = self.rest.split_to(header.compressed);
        let bytes = match &mut self.decompressor {
            None => compressed.to_vec(),
            Some(decompressor) => decompressor
                .decompress(&compressed, header.uncompressed)
                .map_err(|error| format!("cannot decompress a page: {error}"))?,
        };
        if bytes.len() != header.uncompressed {
            return Err("a page's length does not match its header".into());
        }
        let Header { is_dictionary, count, encoding, .. } = header;
        Ok(Some(Page { is_dictionary, count, encoding, bytes }))
    }
}

impl Header {
    /// Reads Parquet's `PageHeader`. The numbers below are its field ids and enum values.
    fn read(reader: &mut Thrift<'_>) -> Result<Self, String> {
        let page = reader.read().ok_or("a page header is damaged")?;
        let size =
            |value: Option<i64>| value.and_then(|value| usize::try_from(value).ok()).ok_or("a page header is damaged");
        let (is_dictionary, details) = match (page.ints[1], page.inner) {
            (Some(0), Some((5, details))) => (false, details),
            (Some(2), Some((7, details))) => (true, details),
            (kind, _) => return Err(format!("a page of kind {kind:?}; only data and dictionary pages are supported")),
        };
        let encoding = match details[2] {
            Some(0) => Encoding::Plain,
            Some(2) if is_dictionary => Encoding::Plain,
            Some(2 | 8) => Encoding::Dictionary,
            Some(5) => Encoding::Delta,
            other => return Err(format!("unsupported encoding {other:?}")),
        };
        let header = Self {
            is_dictionary,
            uncompressed: size(page.ints[2])?,
            compressed: size(page.ints[3])?,
            count: size(details[1])?,
            encoding,
        };
        if header.uncompressed > BYTES_MAX || header.count > VALUES_MAX {
            let (values, bytes) = (header.count, header.uncompressed);
            return Err(format!(
                "a page of {values} values in {bytes} bytes; the limit is {VALUES_MAX} in {BYTES_MAX}"
            ));
        }
        Ok(header)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a page header. `field` is the id of the nested header that holds `count` and `encoding`.
    fn header(kind: u8, uncompressed: u64, compressed: u64, field: u8, count: u64, encoding: u8) -> Vec<u8> {
        let varint = |value: u64| {
            let (mut value, mut bytes) = (value << 1, Vec::new());
            while value >= 0x80 {
                bytes.push(value as u8 | 0x80);
                value >>= 7;
            }
            bytes.push(value as u8);
            bytes
        };
        let parts = [
            vec![0x15, kind << 1, 0x15],
            varint(uncompressed),
            vec![0x15],
            varint(compressed),
            vec![(field - 3) << 4 | 12],
        ];
        [parts.concat(), vec![0x15], varint(count), vec![0x15, encoding << 1, 0, 0]].concat()
    }

    fn error(bytes: Vec<u8>) -> String {
        let mut pages = Pages { rest: bytes.into(), decompressor: None };
        pages.next().err().unwrap()
    }

    #[test]
    fn page_reader_parses_and_validates_headers() {
        let bytes = [header(2, 8, 8, 7, 1, 0), vec![7; 8], header(0, 3, 3, 5, 9, 8), vec![1; 3]].concat();
        let mut pages = Pages { rest: bytes.into(), decompressor: None };
        let dictionary = pages.next().unwrap().unwrap();
        assert_eq!((dictionary.is_dictionary, dictionary.count, dictionary.encoding), (true, 1, Encoding::Plain));
        let page = pages.next().unwrap().unwrap();
        assert_eq!(
            (page.is_dictionary, page.count, page.encoding, page.bytes),
            (false, 9, Encoding::Dictionary, vec![1; 3])
        );
        assert!(pages.next().unwrap().is_none());

        assert!(error(header(0, 1 << 30, 3, 5, 9, 0)).contains("the limit is"));
        assert!(error(header(0, 3, 3, 5, 1 << 30, 0)).contains("the limit is"));
        assert!(error(header(0, 3, 3, 5, 9, 0)).contains("longer than its column"));
        assert!(error([header(0, 4, 3, 5, 9, 0), vec![0; 3]].concat()).contains("does not match its header"));
        assert!(error(header(0, 3, 3, 5, 9, 9)).contains("encoding"));
        assert!(error(header(3, 3, 3, 8, 9, 0)).contains("only data and dictionary pages"));
        assert!(error(vec![0x15]).contains("damaged"));
    }
}
