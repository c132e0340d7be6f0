//! Writes a dictionary-encoded column from precomputed indices.
//!
//! Parquet's own writer hashes and compares every value again, which would take most of a recording's time.

use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::{Compression, Encoding};
use parquet::column::page::{CompressedPage, Page, PageWriter};
use parquet::column::writer::ColumnCloseResult;
use parquet::errors::ParquetError;
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::writer::{SerializedPageWriter, TrackedWrite};
use parquet::schema::types::ColumnDescPtr;

/// Number of rows in a page, small enough that reading a single event is fast.
const PAGE_ROWS: usize = 20_000;

/// Maximum dictionary size. A column that exceeds it is written by the Parquet library, which uses plain encoding.
const BYTES_MAX: usize = 1 << 20;

/// Distinct values in Parquet's plain encoding.
#[derive(Default)]
pub(super) struct Dictionary {
    plain: Vec<u8>,
    len: u16,
}

impl Dictionary {
    /// Adds a text and returns its index, or `None` if the dictionary is full.
    pub(super) fn add_text(&mut self, text: &str) -> Option<u16> {
        self.plain.extend((text.len() as u32).to_le_bytes());
        self.add(text.as_bytes())
    }

    /// Adds a fixed-length value and returns its index, or `None` if the dictionary is full.
    pub(super) fn add(&mut self, bytes: &[u8]) -> Option<u16> {
        self.plain.extend(bytes);
        self.len = self.len.checked_add(1).filter(|_| self.plain.len() <= BYTES_MAX)?;
        Some(self.len - 1)
    }

    /// Encodes a non-nullable column, given the dictionary index of each row.
    pub(super) fn encode(
        &self,
        column: ColumnDescPtr,
        indices: &[u16],
    ) -> Result<(Bytes, ColumnCloseResult), ParquetError> {
        let (mut out, mut compressor) = (TrackedWrite::new(Vec::new()), zstd::bulk::Compressor::new(1)?);
        let (mut pages, mut uncompressed) = (SerializedPageWriter::new(&mut out), 0);
        let (buf, encoding) = (compressor.compress(&self.plain)?.into(), Encoding::PLAIN);
        let page = Page::DictionaryPage { buf, num_values: self.len.into(), encoding, is_sorted: false };
        let dictionary = pages.write_page(CompressedPage::new(page, self.plain.len()))?;
        for indices in indices.chunks(PAGE_ROWS) {
            let packed = pack(indices);
            let page = Page::DataPage {
                buf: compressor.compress(&packed)?.into(),
                num_values: indices.len() as u32,
                encoding: Encoding::RLE_DICTIONARY,
                def_level_encoding: Encoding::RLE,
                rep_level_encoding: Encoding::RLE,
                statistics: None,
            };
            uncompressed += pages.write_page(CompressedPage::new(page, packed.len()))?.uncompressed_size;
        }
        let bytes = Bytes::from(out.into_inner()?);
        let metadata = ColumnChunkMetaData::builder(Arc::clone(&column))
            .set_compression(Compression::ZSTD(Default::default()))
            .set_encodings(vec![Encoding::PLAIN, Encoding::RLE, Encoding::RLE_DICTIONARY])
            .set_num_values(indices.len() as i64)
            .set_dictionary_page_offset(Some(0))
            .set_data_page_offset(dictionary.bytes_written as i64)
            .set_total_compressed_size(bytes.len() as i64)
            .set_total_uncompressed_size((dictionary.uncompressed_size + uncompressed) as i64)
            .build()?;
        let (bytes_written, rows_written) = (bytes.len() as u64, indices.len() as u64);
        let (bloom_filter, column_index, offset_index) = (None, None, None);
        Ok((
            bytes,
            ColumnCloseResult { bytes_written, rows_written, metadata, bloom_filter, column_index, offset_index },
        ))
    }
}

/// Encodes indices as one bit-packed run of Parquet's hybrid encoding. The width is 8 or 16 bits, so packing is a copy.
fn pack(indices: &[u16]) -> Vec<u8> {
    let width = if indices.iter().fold(0, |bits, index| bits | index) < 256 { 1 } else { 2 };
    let groups = indices.len().div_ceil(8);
    let (mut packed, mut header) = (vec![8 * width as u8], groups << 1 | 1);
    while header >= 0x80 {
        packed.push(header as u8 | 0x80);
        header >>= 7;
    }
    packed.push(header as u8);
    let end = packed.len() + groups * 8 * width;
    match width {
        1 => packed.extend(indices.iter().map(|&index| index as u8)),
        _ => packed.extend(indices.iter().flat_map(|index| index.to_le_bytes())),
    }
    packed.resize(end, 0);
    packed
}
