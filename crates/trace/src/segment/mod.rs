//! A segment: one self-contained Parquet file of events.

mod column;
mod decode;
mod dictionary;
mod group;
mod pages;
mod read;
mod thrift;
mod write;

use std::sync::{Arc, LazyLock};

use parquet::basic::{LogicalType, Repetition, Type as Physical};
use parquet::schema::types::{Type, TypePtr};

pub use read::ReadError;
pub(crate) use read::{SegmentInfo, SegmentReader};
pub(crate) use write::write_segment;

/// Maximum number of events in a segment.
pub(crate) const EVENTS_MAX: usize = 200_000;

/// A segment is closed once its event names and texts total this many bytes.
pub(crate) const TEXT_BYTES_MAX: usize = 32 << 20;

pub(crate) fn file_name(number: u32) -> String {
    format!("events-{number:05}.parquet")
}

pub(crate) fn number(file_name: &str) -> Option<u32> {
    let digits = file_name.strip_prefix("events-")?.strip_suffix(".parquet")?;
    (digits.len() >= 5 && digits.bytes().all(|digit| digit.is_ascii_digit())).then(|| digits.parse().ok())?
}

struct Column {
    name: &'static str,
    shape: Shape,
    optional: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Shape {
    /// An unsigned 64-bit event ID, whose high bits hold the peer number.
    Id,
    /// A 64-bit integer. It is signed so that subtracting two values in a query cannot underflow.
    Number,
    Text,
    Bytes,
}

const fn column(name: &'static str, shape: Shape, optional: bool) -> Column {
    Column { name, shape, optional }
}

/// The columns of every segment, in file order.
const COLUMNS: [Column; 12] = [
    column("id", Shape::Id, false),
    column("time_ns", Shape::Number, false),
    column("peer", Shape::Number, false),
    column("community", Shape::Text, false),
    column("kind", Shape::Text, false),
    column("other", Shape::Number, true),
    column("cause", Shape::Id, true),
    column("name", Shape::Text, false),
    column("value", Shape::Number, false),
    column("goal", Shape::Number, false),
    column("bytes", Shape::Number, false),
    column("text", Shape::Text, false),
];

/// An extra last column, present only in runs of real peers, that holds the first bytes of each sent message.
const BODY: Column = column("body", Shape::Bytes, true);

/// A projection: the set of columns to read. The fields of unread columns keep their defaults.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Projection(u16);

impl Projection {
    pub(crate) const ALL: Self = Self(u16::MAX);
    pub(crate) const TIMES: Self = Self(1 << 1);
    pub(crate) const IDS: Self = Self(1);
    /// The id, time and cause columns.
    pub(crate) const CAUSES: Self = Self(1 << 0 | 1 << 1 | 1 << 6);
    /// The id, time and kind columns.
    pub(crate) const KINDS: Self = Self(1 << 0 | 1 << 1 | 1 << 4);
    /// The `CAUSES` columns, plus the event kind and the other peer.
    pub(crate) const MESSAGES: Self = Self(Self::CAUSES.0 | 1 << 4 | 1 << 5);
    /// The `MESSAGES` columns, plus the name and the size.
    pub(crate) const NAMED: Self = Self(Self::MESSAGES.0 | 1 << 7 | 1 << 10);
    /// The `NAMED` columns, plus the text.
    pub(crate) const TEXTS: Self = Self(Self::NAMED.0 | 1 << 11);
    /// The `CAUSES` columns, plus the event kind, the name and the value.
    pub(crate) const OPERATIONS: Self = Self(Self::CAUSES.0 | 1 << 4 | 1 << 7 | 1 << 8);
    /// The `CAUSES` columns, plus the community, the event kind and the name.
    pub(crate) const STATES: Self = Self(Self::CAUSES.0 | 1 << 3 | 1 << 4 | 1 << 7);

    /// Whether the projection includes the column at this index in [`COLUMNS`].
    const fn has(self, index: usize) -> bool {
        self.0 >> index & 1 == 1
    }
}

static SCHEMA: LazyLock<TypePtr> = LazyLock::new(|| schema(COLUMNS.iter()));

static SCHEMA_WITH_BODY: LazyLock<TypePtr> = LazyLock::new(|| schema(COLUMNS.iter().chain([&BODY])));

fn schema(columns: impl Iterator<Item = &'static Column>) -> TypePtr {
    let fields = columns.map(|column| Arc::new(field(column))).collect();
    let schema = Type::group_type_builder("event").with_fields(fields).build();
    Arc::new(schema.expect("the schema is fixed, and a test builds it"))
}

fn field(column: &Column) -> Type {
    let (physical, logical) = match column.shape {
        Shape::Id => (Physical::INT64, Some(LogicalType::integer(64, false))),
        Shape::Number => (Physical::INT64, None),
        Shape::Text => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
        Shape::Bytes => (Physical::BYTE_ARRAY, None),
    };
    let repetition = if column.optional { Repetition::OPTIONAL } else { Repetition::REQUIRED };
    Type::primitive_type_builder(column.name, physical)
        .with_logical_type(logical)
        .with_repetition(repetition)
        .build()
        .expect("the columns are fixed, and a test builds them")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_schemas_and_file_names_are_consistent() {
        assert_eq!(SCHEMA.get_fields().len(), COLUMNS.len());
        assert_eq!(SCHEMA_WITH_BODY.get_fields().len(), COLUMNS.len() + 1);
        assert_eq!(number(&file_name(0)), Some(0));
        assert_eq!(number(&file_name(123_456)), Some(123_456));
        for other in
            [".events-00000.parquet.tmp", "events-0.parquet", "events-0000a.parquet", "events-99999999999.parquet"]
        {
            assert_eq!(number(other), None, "{other}");
        }
    }
}
