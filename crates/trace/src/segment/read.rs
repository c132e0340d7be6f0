//! Reads a segment, a few thousand events at a time. The file is untrusted: any content yields events or an error, in
//! bounded memory.
//!
//! The Parquet library parses the footer. Its page decoder trusts the sizes in a page and panics on some corrupt ones,
//! so this crate decodes the pages itself, for the few encodings that it writes.

use std::fs::File;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use parquet::basic::Type as Physical;
use parquet::errors::ParquetError;
use parquet::file::metadata::RowGroupMetaData;
use parquet::file::reader::{ChunkReader, FileReader, SerializedFileReader};
use parquet::file::statistics::Statistics;
use rumormill_core::Instant;

use super::group::Group;
use super::{BODY, COLUMNS, Column, Projection, Shape};
use crate::batch::Batch;
use crate::disk::read_bounded;

/// Maximum size of a segment file: twice the maximum uncompressed size of its events.
const FILE_BYTES_MAX: u64 = 128 << 20;

/// Maximum size of a footer. The footers that Rumormill writes take 3 KiB.
const FOOTER_BYTES_MAX: u64 = 64 << 10;

/// The size of a file's trailer: the footer's length and Parquet's magic number.
const TAIL_BYTES: u64 = 8;

/// Maximum number of rows in a row group.
const ROWS_MAX: i64 = 16 << 20;

/// Why a segment could not be read.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", path.display())]
#[non_exhaustive]
pub struct ReadError {
    /// The file.
    pub path: PathBuf,
    /// A description of the error.
    pub why: String,
}

/// The metadata in a segment's footer.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct SegmentInfo {
    pub(crate) first: Instant,
    pub(crate) last: Instant,
    pub(crate) events: u64,
}

impl SegmentInfo {
    /// Reads only the footer of the segment at `path`.
    pub(crate) fn read(path: &Path) -> Result<Self, ReadError> {
        let file = File::open(path).map_err(|cause| cause.to_string());
        let info = file.and_then(|file| Ok(Self::of(&Footer::new(file)?)));
        info.map_err(|why| ReadError { path: path.into(), why })
    }

    fn of<R: ChunkReader + 'static>(footer: &Footer<R>) -> Self {
        let groups = footer.file.metadata().row_groups();
        // A row group without statistics is assumed to cover all timestamps.
        let span = groups.iter().map(|group| match group.column(footer.column_indices.all[1]).statistics() {
            Some(Statistics::Int64(times)) => (
                times.min_opt().map_or(0, |&time| time.max(0) as u64),
                times.max_opt().map_or(u64::MAX, |&time| time.max(0) as u64),
            ),
            _ => (0, u64::MAX),
        });
        let (first, last): (Vec<u64>, Vec<u64>) = span.unzip();
        Self {
            first: Instant::from_nanos(first.into_iter().min().unwrap_or(0)),
            last: Instant::from_nanos(last.into_iter().max().unwrap_or(0)),
            events: groups.iter().map(|group| group.num_rows() as u64).sum(),
        }
    }
}

/// Reads the events of one segment in order.
pub(crate) struct SegmentReader {
    footer: Footer<Bytes>,
    bytes: Bytes,
    projection: Projection,
    next_group: usize,
    group: Option<Group>,
}

impl SegmentReader {
    pub(crate) fn open(path: &Path, projection: Projection) -> Result<Self, ReadError> {
        let bytes = read_bounded(path, FILE_BYTES_MAX).map_err(|cause| cause.to_string());
        let reader = bytes.and_then(|bytes| Self::new(bytes.into(), projection));
        reader.map_err(|why| ReadError { path: path.into(), why })
    }

    pub(crate) fn new(bytes: Bytes, projection: Projection) -> Result<Self, String> {
        Ok(Self { footer: Footer::new(bytes.clone())?, bytes, projection, next_group: 0, group: None })
    }

    /// Returns the number of events before `moment`.
    pub(crate) fn rows_before(&self, moment: Instant) -> Result<u64, String> {
        let mut rows = 0;
        for metadata in self.footer.file.metadata().row_groups() {
            let before = self.open_group(metadata, Projection::TIMES)?.rows_before(moment)? as u64;
            rows += before;
            if before < metadata.num_rows() as u64 {
                break;
            }
        }
        Ok(rows)
    }

    fn open_group(&self, metadata: &RowGroupMetaData, projection: Projection) -> Result<Group, String> {
        Group::open(&self.bytes, metadata, &self.footer.column_indices, projection)
    }

    pub(crate) fn skip(&mut self, rows: u64) -> Result<(), String> {
        let mut left = usize::try_from(rows).map_err(|_| "the segment has too many events")?;
        while left > 0 {
            if let Some(group) = &mut self.group {
                left -= group.skip(left)?;
            }
            let groups = self.footer.file.metadata().row_groups();
            let Some(metadata) = groups.get(self.next_group).filter(|_| left > 0) else { break };
            self.next_group += 1;
            if metadata.num_rows() as usize <= left {
                left -= metadata.num_rows() as usize;
            } else {
                self.group = Some(self.open_group(metadata, self.projection)?);
            }
        }
        Ok(())
    }

    /// Refills `batch` with the next events, leaving it empty at the end of the segment. Pass the same batch on every
    /// call, because the reader caches the batch's interned name IDs.
    pub(crate) fn read(&mut self, batch: &mut Batch) -> Result<(), String> {
        self.read_some(batch, usize::MAX)
    }

    /// Like `read`, for at most `events_max` events.
    pub(crate) fn read_some(&mut self, batch: &mut Batch, events_max: usize) -> Result<(), String> {
        batch.clear_events();
        while batch.is_empty() {
            if let Some(group) = &mut self.group
                && group.read(batch, events_max).inspect_err(|_| batch.clear_events())? > 0
            {
                break;
            }
            let Some(metadata) = self.footer.file.metadata().row_groups().get(self.next_group) else { break };
            self.group = Some(self.open_group(metadata, self.projection)?);
            self.next_group += 1;
        }
        Ok(())
    }
}

/// A file's parsed footer, with the indices of the trace's columns.
struct Footer<R: ChunkReader> {
    file: SerializedFileReader<R>,
    column_indices: ColumnIndices,
}

/// The index of each of the trace's columns in a file.
pub(super) struct ColumnIndices {
    pub(super) all: [usize; COLUMNS.len()],
    pub(super) body: Option<usize>,
}

impl<R: ChunkReader + 'static> Footer<R> {
    fn new(reader: R) -> Result<Self, String> {
        let body = reader.len().checked_sub(TAIL_BYTES).ok_or("truncated, or not a Parquet file")?;
        let tail = reader.get_bytes(body, TAIL_BYTES as usize).map_err(plain)?;
        let length = u64::from(u32::from_le_bytes([tail[0], tail[1], tail[2], tail[3]]));
        if tail[4..] != *b"PAR1" || length > body {
            return Err("truncated, or not a Parquet file".into());
        }
        if length > FOOTER_BYTES_MAX {
            return Err(format!("a footer of {length} bytes; the limit is {FOOTER_BYTES_MAX}"));
        }
        let file = SerializedFileReader::new(reader).map_err(plain)?;
        let column_indices = column_indices(&file)?;
        if !file.metadata().row_groups().iter().all(|group| is_valid(group, &column_indices)) {
            return Err("the footer is damaged".into());
        }
        Ok(Self { file, column_indices })
    }
}

/// Finds the trace's columns. The file may have them in any order, and may have additional columns.
fn column_indices<R: ChunkReader + 'static>(file: &SerializedFileReader<R>) -> Result<ColumnIndices, String> {
    let schema = file.metadata().file_metadata().schema_descr();
    let position = |Column { name, shape, .. }: &Column| {
        let Some(position) = schema.columns().iter().position(|column| column.path().parts() == [*name]) else {
            return Ok(None);
        };
        let column = schema.column(position);
        let physical = if matches!(shape, Shape::Text | Shape::Bytes) { Physical::BYTE_ARRAY } else { Physical::INT64 };
        if column.physical_type() != physical || column.max_rep_level() > 0 || column.max_def_level() > 1 {
            return Err(format!("not a trace segment: the column {name} has the wrong type"));
        }
        Ok(Some(position))
    };
    let mut all = [0; COLUMNS.len()];
    for (found, column) in all.iter_mut().zip(&COLUMNS) {
        *found =
            position(column)?.ok_or_else(|| format!("not a trace segment: the column {} is missing", column.name))?;
    }
    Ok(ColumnIndices { all, body: position(&BODY)? })
}

/// Whether the row group's counts are safe to pass to the Parquet library.
fn is_valid(group: &RowGroupMetaData, column_indices: &ColumnIndices) -> bool {
    let columns = group.columns();
    (0..=ROWS_MAX).contains(&group.num_rows())
        && column_indices.all.iter().chain(&column_indices.body).all(|&position| {
            columns.get(position).is_some_and(|chunk| {
                let start = chunk.dictionary_page_offset().unwrap_or(chunk.data_page_offset());
                start >= 0 && chunk.compressed_size() >= 0
            })
        })
}

/// Returns the Parquet library's error message without its prefix.
fn plain(error: ParquetError) -> String {
    match error {
        ParquetError::General(why) | ParquetError::EOF(why) => why,
        other => other.to_string(),
    }
}
