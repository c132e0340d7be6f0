//! Writes a segment.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use parquet::basic::{Compression, Encoding, ZstdLevel};
use parquet::data_type::{ByteArray, ByteArrayType, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::properties::{EnabledStatistics, WriterProperties, WriterPropertiesPtr};
use parquet::file::writer::{SerializedFileWriter, SerializedRowGroupWriter};
use parquet::schema::types::{ColumnPath, SchemaDescriptor};
use rumormill_core::trace::Kind;

use super::dictionary::Dictionary;
use super::{SCHEMA, SCHEMA_WITH_BODY};
use crate::batch::{Batch, Row};

/// Number of values written to a column at once: enough to amortize the call, and few enough to stay in the cache.
const STEP: usize = 4096;

/// Number of values written between page size checks. With 8 KiB strings, a page can exceed its limit by 2 MiB.
const SIZE_CHECK_INTERVAL: usize = 256;

/// Integers below this limit are their own dictionary index, so they need no hash lookup.
const SMALL: u64 = 128;

static PROPERTIES: LazyLock<WriterPropertiesPtr> = LazyLock::new(|| {
    let mut properties = WriterProperties::builder()
        .set_created_by(concat!("rumormill ", env!("CARGO_PKG_VERSION")).into())
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_write_batch_size(SIZE_CHECK_INTERVAL)
        // Column chunk statistics let a time-range scan skip segments. Pages are too small to benefit from statistics.
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_offset_index_disabled(true);
    // Delta-encode these columns: their values rarely repeat, but consecutive values are close.
    for name in ["id", "time_ns", "peer", "other", "cause"] {
        let column = ColumnPath::from(name);
        properties = properties
            .set_column_dictionary_enabled(column.clone(), false)
            .set_column_encoding(column, Encoding::DELTA_BINARY_PACKED);
    }
    for name in ["text", "body"] {
        properties = properties.set_column_statistics_enabled(name.into(), EnabledStatistics::None);
    }
    // Message bodies rarely repeat, so a dictionary would not help.
    properties = properties.set_column_dictionary_enabled("body".into(), false);
    Arc::new(properties.build())
});

/// Atomically writes the batch to `path`. `with_bodies` adds the body column even if it is empty, because other tools
/// expect the same columns in all files of a run.
pub(crate) fn write_segment(path: &Path, batch: &Batch, with_bodies: bool) -> io::Result<()> {
    let with_bodies = with_bodies || !batch.bodies.is_empty();
    rumormill_fs::replace_with(path, rumormill_fs::Access::Default, |file| {
        write(file, batch, with_bodies).map_err(into_io)
    })
}

fn write(file: &mut File, batch: &Batch, with_bodies: bool) -> Result<(), ParquetError> {
    let schema = if with_bodies { &SCHEMA_WITH_BODY } else { &SCHEMA };
    let mut writer = SerializedFileWriter::new(file, Arc::clone(schema), Arc::clone(&PROPERTIES))?;
    write_columns(writer.next_row_group()?, batch, with_bodies)?;
    writer.close()?;
    Ok(())
}

fn write_columns(
    group: SerializedRowGroupWriter<'_, &mut File>,
    batch: &Batch,
    with_bodies: bool,
) -> Result<(), ParquetError> {
    let names: Vec<&str> = batch.names.all().iter().map(|name| &**name).collect();
    let mut columns = Columns { group, rows: &batch.rows };
    columns.numbers(|row| row.id.0)?;
    // Times beyond 292 years would overflow the signed column, so they are clamped.
    columns.numbers(|row| row.time.as_nanos().min(i64::MAX as u64))?;
    columns.numbers(|row| row.peer.0)?;
    columns.names("community", &names, |row| row.community)?;
    columns.names("kind", &Kind::ALL.map(Kind::name), |row| row.kind as u32)?;
    columns.optional(|row| row.other.map(|other| other.0))?;
    columns.optional(|row| row.cause.map(|cause| cause.0))?;
    columns.names("name", &names, |row| row.name)?;
    columns.counts("value", |row| row.value)?;
    columns.counts("goal", |row| row.goal)?;
    columns.counts("bytes", |row| row.bytes)?;
    columns.texts("text", |row| &batch.text[row.text.0 as usize..row.text.1 as usize])?;
    if with_bodies {
        let bodies = Bytes::copy_from_slice(&batch.bodies);
        columns
            .bodies(|row| (row.body.0 < row.body.1).then(|| bodies.slice(row.body.0 as usize..row.body.1 as usize)))?;
    }
    columns.group.close()?;
    Ok(())
}

struct Columns<'a, 'g, 'f> {
    group: SerializedRowGroupWriter<'g, &'f mut File>,
    rows: &'a [Row],
}

impl<'a> Columns<'a, '_, '_> {
    fn numbers(&mut self, value: impl Fn(&Row) -> u64) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        let mut values = Vec::with_capacity(STEP);
        for rows in self.rows.chunks(STEP) {
            values.clear();
            values.extend(rows.iter().map(|row| value(row) as i64));
            column.typed::<Int64Type>().write_batch(&values, None, None)?;
        }
        column.close()
    }

    fn optional(&mut self, value: impl Fn(&Row) -> Option<u64>) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        let (mut values, mut levels) = (Vec::with_capacity(STEP), Vec::with_capacity(STEP));
        for rows in self.rows.chunks(STEP) {
            values.clear();
            values.extend(rows.iter().filter_map(|row| Some(value(row)? as i64)));
            levels.clear();
            levels.extend(rows.iter().map(|row| i16::from(value(row).is_some())));
            column.typed::<Int64Type>().write_batch(&values, Some(&levels), None)?;
        }
        column.close()
    }

    fn bodies(&mut self, value: impl Fn(&Row) -> Option<Bytes>) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        for rows in self.rows.chunks(STEP) {
            let values: Vec<ByteArray> = rows.iter().filter_map(|row| value(row).map(Into::into)).collect();
            let levels: Vec<i16> = rows.iter().map(|row| i16::from(row.body.0 < row.body.1)).collect();
            column.typed::<ByteArrayType>().write_batch(&values, Some(&levels), None)?;
        }
        column.close()
    }

    /// Writes a text column, given each row's index into `names`.
    fn names(&mut self, column: &str, names: &[&str], number: impl Fn(&Row) -> u32) -> Result<(), ParquetError> {
        let mut dictionary = Dictionary::default();
        if !names.iter().all(|name| dictionary.add_text(name).is_some()) {
            return self.plain_texts(|row| names[number(row) as usize]);
        }
        self.append(column, &dictionary, &self.rows.iter().map(|row| number(row) as u16).collect::<Vec<_>>())
    }

    /// Writes a low-cardinality integer column.
    fn counts(&mut self, column: &str, value: impl Fn(&Row) -> u64) -> Result<(), ParquetError> {
        let mut dictionary = Dictionary::default();
        (0..SMALL).for_each(|small: u64| _ = dictionary.add(&small.to_le_bytes()));
        let mut known = ahash::AHashMap::new();
        let index = |row| match value(row) {
            small @ 0..SMALL => Some(small as u16),
            large => *known.entry(large).or_insert_with(|| dictionary.add(&large.to_le_bytes())),
        };
        match self.indices(index) {
            Some(indices) => self.append(column, &dictionary, &indices),
            None => self.numbers(value),
        }
    }

    fn texts<'t>(&mut self, column: &str, value: impl Fn(&Row) -> &'t str) -> Result<(), ParquetError> {
        let (mut dictionary, mut known) = (Dictionary::default(), ahash::AHashMap::new());
        let empty = dictionary.add_text("");
        let index = |row| {
            let text = value(row);
            // Comparing it with "" would call `memcmp`, which is slow for the dangling pointer of an empty text.
            if text.is_empty() { empty } else { *known.entry(text).or_insert_with(|| dictionary.add_text(text)) }
        };
        match self.indices(index) {
            Some(indices) => self.append(column, &dictionary, &indices),
            None => self.plain_texts(value),
        }
    }

    fn indices(&self, mut index: impl FnMut(&'a Row) -> Option<u16>) -> Option<Vec<u16>> {
        let mut indices = Vec::with_capacity(self.rows.len());
        for row in self.rows {
            indices.push(index(row)?);
        }
        Some(indices)
    }

    fn append(&mut self, column: &str, dictionary: &Dictionary, indices: &[u16]) -> Result<(), ParquetError> {
        let schema = SchemaDescriptor::new(Arc::clone(&SCHEMA));
        let column = schema.columns().iter().find(|known| known.name() == column).ok_or_else(none_left)?;
        let (bytes, chunk) = dictionary.encode(Arc::clone(column), indices)?;
        self.group.append_column(&bytes, chunk)
    }

    fn plain_texts<'t>(&mut self, value: impl Fn(&Row) -> &'t str) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        let mut values = Vec::with_capacity(STEP);
        for rows in self.rows.chunks(STEP) {
            values.clear();
            values.extend(rows.iter().map(|row| ByteArray::from(value(row))));
            column.typed::<ByteArrayType>().write_batch(&values, None, None)?;
        }
        column.close()
    }
}

fn none_left() -> ParquetError {
    ParquetError::General("the schema has fewer columns than are written".into())
}

/// Unwraps an underlying I/O error to preserve its kind, such as `StorageFull`.
fn into_io(error: ParquetError) -> io::Error {
    match error {
        ParquetError::External(inner) => match inner.downcast::<io::Error>() {
            Ok(error) => *error,
            Err(other) => io::Error::other(other),
        },
        other => io::Error::other(other),
    }
}
