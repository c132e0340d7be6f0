//! Assembles the rows of a segment by reading its columns in lockstep.

use bytes::Bytes;
use parquet::file::metadata::RowGroupMetaData;
use rumormill_core::trace::{EventId, Kind};
use rumormill_core::{Instant, PeerId};

use super::column::{Column, Numbers, Texts, Values};
use super::read::ColumnIndices;
use super::{COLUMNS, Projection};
use crate::batch::{Batch, Names, Row};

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
        while rows < self.rows_left && number(&mut self.time)?.unwrap_or(0) < moment.as_nanos() {
            rows += 1;
        }
        Ok(rows)
    }

    /// Appends up to `rows_max` rows to the batch, and returns how many it appended.
    pub(super) fn read(&mut self, batch: &mut Batch, rows_max: usize) -> Result<usize, String> {
        let rows_max = rows_max.min(self.rows_left).min(STEP);
        let mut count = 0;
        // Limit the text size as well as the row count, because a few rows can hold a lot of text.
        while count < rows_max && batch.text_bytes() < TEXT_BYTES_STEP {
            let row = self.row(batch)?;
            batch.rows.push(row);
            count += 1;
        }
        self.rows_left -= count;
        Ok(count)
    }

    fn row(&mut self, batch: &mut Batch) -> Result<Row, String> {
        let id = EventId(number(&mut self.id)?.unwrap_or(0));
        Ok(Row {
            id,
            time: Instant::from_nanos(number(&mut self.time)?.unwrap_or(0)),
            peer: number(&mut self.peer)?.map_or(PeerId(id.peerid().into()), PeerId),
            other: number(&mut self.other)?.map(PeerId),
            cause: number(&mut self.cause)?.map(EventId),
            value: number(&mut self.value)?.unwrap_or(0),
            goal: number(&mut self.goal)?.unwrap_or(0),
            bytes: number(&mut self.bytes)?.unwrap_or(0),
            community: name(&mut self.community, batch)?,
            name: name(&mut self.name, batch)?,
            kind: self.kind.as_mut().map_or(Ok(Kind::Note), kind)?,
            text: batch.keep(self.text.as_mut().map_or(Ok(""), Column::text)?),
            body: batch.keep_body(self.body.as_mut().map_or(Ok(&[][..]), Column::bytes)?),
        })
    }
}

/// Returns the next row's number, or `None` if it is null or the column is not needed.
fn number(column: &mut Option<Column<Numbers>>) -> Result<Option<u64>, String> {
    column.as_mut().map_or(Ok(None), Column::number)
}

/// Interns the next row's event name in the batch's name table, and returns its index there.
fn name(column: &mut Option<Column<Texts>>, batch: &mut Batch) -> Result<u32, String> {
    let Some(column) = column else { return Ok(Names::NONE) };
    let epoch = batch.names.epoch();
    column.code(epoch, |name| Ok(batch.names.number_of(name)))
}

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
