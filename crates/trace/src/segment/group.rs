//! Reads the columns of a row group into a batch, a few thousand rows at a time.

use bytes::Bytes;
use parquet::file::metadata::RowGroupMetaData;
use rumormill_core::Instant;
use rumormill_core::trace::{EventId, Kind};

use super::column::{Column, Numbers, Texts, Values};
use super::read::ColumnIndices;
use super::{COLUMNS, Projection};
use crate::batch::{Batch, Names};

/// Maximum number of events that are decoded at once.
const STEP: usize = 4096;

/// Decoding of a batch stops once its event names and texts total this many bytes.
const TEXT_BYTES_STEP: usize = 1 << 20;

/// A row group reader. Columns outside the projection are `None`.
pub(super) struct Group {
    rows_left: usize,
    id: Option<Column<Numbers>>,
    time: Option<Column<Numbers>>,
    peer: Option<Column<Numbers>>,
    community: Option<Column<Texts>>,
    kind: Option<Column<Texts>>,
    other: Option<Column<Numbers>>,
    cause: Option<Column<Numbers>>,
    name: Option<Column<Texts>>,
    value: Option<Column<Numbers>>,
    goal: Option<Column<Numbers>>,
    bytes: Option<Column<Numbers>>,
    text: Option<Column<Texts>>,
    body: Option<Column<Texts>>,
}

impl Group {
    pub(super) fn open(
        file: &Bytes,
        group: &RowGroupMetaData,
        column_indices: &ColumnIndices,
        projection: Projection,
    ) -> Result<Self, String> {
        fn open<V: Values>(
            file: &Bytes,
            group: &RowGroupMetaData,
            position: Option<usize>,
        ) -> Result<Option<Column<V>>, String> {
            position.map(|position| Column::open(file, group.column(position))).transpose()
        }
        let position = |index: usize| projection.has(index).then_some(column_indices.all[index]);
        let numbers = |index| open::<Numbers>(file, group, position(index));
        let texts = |index| open::<Texts>(file, group, position(index));
        Ok(Self {
            rows_left: group.num_rows() as usize,
            id: numbers(0)?,
            time: numbers(1)?,
            peer: numbers(2)?,
            community: texts(3)?,
            kind: texts(4)?,
            other: numbers(5)?,
            cause: numbers(6)?,
            name: texts(7)?,
            value: numbers(8)?,
            goal: numbers(9)?,
            bytes: numbers(10)?,
            text: texts(11)?,
            body: open::<Texts>(file, group, column_indices.body.filter(|_| projection.has(COLUMNS.len())))?,
        })
    }

    /// Skips up to `rows` rows, and returns how many were skipped.
    pub(super) fn skip(&mut self, rows: usize) -> Result<usize, String> {
        fn skip<V: Values>(column: &mut Option<Column<V>>, rows: usize) -> Result<(), String> {
            column.as_mut().map_or(Ok(()), |column| column.skip(rows))
        }
        let rows = rows.min(self.rows_left);
        for numbers in [&mut self.id, &mut self.time, &mut self.peer, &mut self.other, &mut self.cause] {
            skip(numbers, rows)?;
        }
        for numbers in [&mut self.value, &mut self.goal, &mut self.bytes] {
            skip(numbers, rows)?;
        }
        for texts in [&mut self.community, &mut self.kind, &mut self.name, &mut self.text, &mut self.body] {
            skip(texts, rows)?;
        }
        self.rows_left -= rows;
        Ok(rows)
    }

    /// Counts the remaining rows whose time is before `moment`.
    pub(super) fn rows_before(mut self, moment: Instant) -> Result<usize, String> {
        let mut rows = 0;
        let mut times = Vec::new();
        while rows < self.rows_left {
            times.clear();
            read_numbers(&mut self.time, STEP.min(self.rows_left - rows), &mut times)?;
            match times.iter().position(|&time| time >= moment.as_nanos()) {
                Some(earlier) => return Ok(rows + earlier),
                None => rows += times.len(),
            }
        }
        Ok(rows)
    }

    /// Reads up to `rows_max` rows into an empty batch, and returns how many it has read.
    pub(super) fn read(&mut self, batch: &mut Batch, rows_max: usize) -> Result<usize, String> {
        let count = self.read_strings(batch, rows_max.min(self.rows_left).min(STEP))?;
        read_numbers(&mut self.id, count, &mut batch.ids)?;
        read_numbers(&mut self.time, count, &mut batch.times)?;
        read_numbers(&mut self.value, count, &mut batch.values)?;
        read_numbers(&mut self.goal, count, &mut batch.goals)?;
        read_numbers(&mut self.bytes, count, &mut batch.sizes)?;
        for (column, values) in [(&mut self.other, &mut batch.others), (&mut self.cause, &mut batch.causes)] {
            if let Some(column) = column {
                column.read(count, values, |number| number)?;
            }
            values.resize(count, None);
        }
        if self.peer.is_some() {
            read_numbers(&mut self.peer, count, &mut batch.peers)?;
        } else {
            batch.peers.extend(batch.ids.iter().map(|&id| u64::from(EventId(id).peerid())));
        }
        if let Some(column) = &mut self.kind {
            for _ in 0..count {
                batch.kinds.push(kind(column)?);
            }
        }
        batch.kinds.resize(count, Kind::Note);
        self.rows_left -= count;
        Ok(count)
    }

    /// Reads the names, texts and bodies of up to `rows_max` rows, and returns of how many. A few rows can hold a lot of
    /// text, so it stops early when they do.
    fn read_strings(&mut self, batch: &mut Batch, rows_max: usize) -> Result<usize, String> {
        let has_strings = [&self.community, &self.name, &self.text, &self.body].into_iter().any(Option::is_some);
        let mut count = if has_strings { 0 } else { rows_max };
        while count < rows_max && batch.text_bytes() < TEXT_BYTES_STEP {
            if let Some(column) = &mut self.community {
                batch.community_numbers.push(name(column, &mut batch.names)?);
            }
            if let Some(column) = &mut self.name {
                batch.name_numbers.push(name(column, &mut batch.names)?);
            }
            if let Some(column) = &mut self.text {
                batch.push_text(column.text()?);
            }
            if let Some(column) = &mut self.body {
                batch.push_body(column.bytes()?);
            }
            count += 1;
        }
        batch.community_numbers.resize(count, Names::NONE);
        batch.name_numbers.resize(count, Names::NONE);
        batch.text_spans.resize(count, (0, 0));
        batch.body_spans.resize(count, (0, 0));
        Ok(count)
    }
}

/// Fills empty `values` with the next `count` numbers. One is 0 if it is null, or if the column is not needed.
fn read_numbers(column: &mut Option<Column<Numbers>>, count: usize, values: &mut Vec<u64>) -> Result<(), String> {
    if let Some(column) = column {
        column.read(count, values, Option::unwrap_or_default)?;
    }
    values.resize(count, 0);
    Ok(())
}

/// Interns the next row's name, and returns its number.
#[inline]
fn name(column: &mut Column<Texts>, names: &mut Names) -> Result<u32, String> {
    column.code(names.epoch(), |name| Ok(names.number_of(name)))
}

#[inline]
fn kind(column: &mut Column<Texts>) -> Result<Kind, String> {
    let position = column.code(0, |name| {
        let position = Kind::ALL.iter().position(|kind| kind.name() == name);
        position.map(|position| position as u32).ok_or_else(|| format!("unknown event kind {:?}", cut(name)))
    })?;
    Ok(Kind::ALL[position as usize])
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(40)]
}
