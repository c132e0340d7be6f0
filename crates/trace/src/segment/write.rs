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
use crate::batch::{Batch, Span};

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
    let mut columns = Columns { group };
    columns.numbers(&batch.ids)?;
    columns.numbers(&batch.times)?;
    columns.numbers(&batch.peers)?;
    columns.names("community", &names, batch.community_numbers.iter().copied())?;
    columns.names("kind", &Kind::ALL.map(Kind::name), batch.kinds.iter().map(|&kind| kind as u32))?;
    columns.optional(&batch.others)?;
    columns.optional(&batch.causes)?;
    columns.names("name", &names, batch.name_numbers.iter().copied())?;
    columns.counts("value", &batch.values)?;
    columns.counts("goal", &batch.goals)?;
    columns.counts("bytes", &batch.sizes)?;
    columns.texts("text", batch)?;
    if with_bodies {
        columns.bodies(&Bytes::copy_from_slice(&batch.bodies), &batch.body_spans)?;
    }
    columns.group.close()?;
    Ok(())
}

/// Writes the next column of a row group with each call.
struct Columns<'g, 'f> {
    group: SerializedRowGroupWriter<'g, &'f mut File>,
}

impl Columns<'_, '_> {
    fn numbers(&mut self, values: &[u64]) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        column.typed::<Int64Type>().write_batch(bytemuck::cast_slice(values), None, None)?;
        column.close()
    }

    fn optional(&mut self, values: &[Option<u64>]) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        let (mut present, mut levels) = (Vec::with_capacity(STEP), Vec::with_capacity(STEP));
        for values in values.chunks(STEP) {
            present.clear();
            present.extend(values.iter().flatten().map(|&value| value as i64));
            levels.clear();
            levels.extend(values.iter().map(|value| i16::from(value.is_some())));
            column.typed::<Int64Type>().write_batch(&present, Some(&levels), None)?;
        }
        column.close()
    }

    fn bodies(&mut self, bodies: &Bytes, spans: &[Span]) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        for spans in spans.chunks(STEP) {
            let (mut present, mut levels) = (Vec::<ByteArray>::new(), Vec::new());
            for &(start, end) in spans {
                levels.push(i16::from(start < end));
                if start < end {
                    present.push(bodies.slice(start as usize..end as usize).into());
                }
            }
            column.typed::<ByteArrayType>().write_batch(&present, Some(&levels), None)?;
        }
        column.close()
    }

    /// Writes a text column, given each row's index into `names`.
    fn names(&mut self, column: &str, names: &[&str], numbers: impl Iterator<Item = u32>) -> Result<(), ParquetError> {
        let mut dictionary = Dictionary::default();
        if !names.iter().all(|name| dictionary.add_text(name).is_some()) {
            return self.plain_texts(&Vec::from_iter(numbers.map(|number| names[number as usize])));
        }
        self.append(column, &dictionary, &Vec::from_iter(numbers.map(|number| number as u16)))
    }

    /// Writes a low-cardinality integer column.
    fn counts(&mut self, column: &str, values: &[u64]) -> Result<(), ParquetError> {
        let mut dictionary = Dictionary::default();
        for small in 0..SMALL {
            dictionary.add(&small.to_le_bytes());
        }
        let mut known = ahash::AHashMap::new();
        let mut indices = Vec::with_capacity(values.len());
        for &value in values {
            let index = match value {
                0..SMALL => Some(value as u16),
                _ => *known.entry(value).or_insert_with(|| dictionary.add(&value.to_le_bytes())),
            };
            let Some(index) = index else { return self.numbers(values) };
            indices.push(index);
        }
        self.append(column, &dictionary, &indices)
    }

    fn texts(&mut self, column: &str, batch: &Batch) -> Result<(), ParquetError> {
        let (mut dictionary, mut known) = (Dictionary::default(), ahash::AHashMap::new());
        let empty = dictionary.add_text("");
        let (mut last_span, mut last_index) = ((0, 0), empty);
        let mut indices = Vec::with_capacity(batch.len());
        for &span in &batch.text_spans {
            if span != (0, 0) && span != last_span {
                let text = batch.text(span);
                (last_span, last_index) = (span, *known.entry(text).or_insert_with(|| dictionary.add_text(text)));
            }
            let Some(index) = (if span == (0, 0) { empty } else { last_index }) else {
                return self.plain_texts(&Vec::from_iter(batch.text_spans.iter().map(|&span| batch.text(span))));
            };
            indices.push(index);
        }
        self.append(column, &dictionary, &indices)
    }

    fn append(&mut self, column: &str, dictionary: &Dictionary, indices: &[u16]) -> Result<(), ParquetError> {
        let schema = SchemaDescriptor::new(Arc::clone(&SCHEMA));
        let column = schema.columns().iter().find(|known| known.name() == column).ok_or_else(none_left)?;
        let (bytes, chunk) = dictionary.encode(Arc::clone(column), indices)?;
        self.group.append_column(&bytes, chunk)
    }

    fn plain_texts(&mut self, texts: &[&str]) -> Result<(), ParquetError> {
        let mut column = self.group.next_column()?.ok_or_else(none_left)?;
        let mut values = Vec::with_capacity(STEP);
        for texts in texts.chunks(STEP) {
            values.clear();
            values.extend(texts.iter().map(|&text| ByteArray::from(text)));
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
