//! An incremental sans-I/O parser for the reporter's line protocol.

use std::fmt;

/// The maximum length of a record in bytes, without its `;`.
pub const RECORD_BYTES_MAX: usize = 4096;

/// One record that a program reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// `CON<id>,<community>`: the peer joined a community.
    Joined {
        /// The peer.
        id: i64,
        /// The community's name.
        community: String,
    },
    /// `COM<from>,<to>,<community>`: one message went from one peer to another.
    Message {
        /// The sender.
        from: i64,
        /// The receiver.
        to: i64,
        /// The message's community.
        community: String,
    },
    /// `CTM<id>,<target>,<current>,<goal>`: the peer's progress towards a target.
    Target {
        /// The peer.
        id: i64,
        /// The target's name.
        target: String,
        /// The current value.
        current: u64,
        /// The value to reach.
        goal: u64,
    },
    /// `END<id>`: the peer has nothing left to do and waits for the others.
    End {
        /// The peer.
        id: i64,
    },
}

/// A malformed record, which is skipped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadRecord {
    /// The kind of error.
    pub what: BadRecordKind,
    /// The beginning of the record.
    pub record: String,
}

/// The ways in which a record can be malformed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BadRecordKind {
    /// The record does not begin with CON, COM, CTM or END.
    Unknown,
    /// The record has the wrong number of fields.
    Fields,
    /// A numeric field is not a valid integer.
    Number,
    /// The record is longer than [`RECORD_BYTES_MAX`].
    TooLong,
    /// The record is not valid UTF-8.
    NotText,
}

impl fmt::Display for BadRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.what {
            BadRecordKind::Unknown => "a record begins with CON, COM, CTM or END",
            BadRecordKind::Fields => "wrong number of fields",
            BadRecordKind::Number => "expected a whole number below 2^63",
            BadRecordKind::TooLong => "longer than 4096 bytes, or without its `;`",
            BadRecordKind::NotText => "not text",
        };
        write!(f, "skipped `{}`: {what}", self.record)
    }
}

/// Assembles records from chunks of bytes.
#[derive(Debug, Default)]
pub struct Parser {
    record: Vec<u8>,
    /// Whether the current record is too long, in which case the rest of it is discarded.
    too_long: bool,
}

impl Parser {
    /// Parses the next chunk and returns the records that it completes. A record may span any number of chunks.
    pub fn push(&mut self, mut bytes: &[u8]) -> Vec<Result<Record, BadRecord>> {
        let mut records = Vec::new();
        while let Some(end) = bytes.iter().position(|&byte| byte == b';') {
            self.extend(&bytes[..end]);
            bytes = &bytes[end + 1..];
            let record = std::mem::take(&mut self.record);
            if std::mem::take(&mut self.too_long) {
                records.push(Err(bad_record(BadRecordKind::TooLong, &String::from_utf8_lossy(&record))));
            } else if !record.trim_ascii().is_empty() {
                records.push(parse(&record));
            }
        }
        self.extend(bytes);
        records
    }

    fn extend(&mut self, bytes: &[u8]) {
        let room = RECORD_BYTES_MAX - self.record.len();
        self.too_long |= bytes.len() > room;
        self.record.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }
}

/// Fuzz target: checks that parsing `bytes` in chunks gives the same records as parsing them all at once.
///
/// # Panics
/// When the results differ.
pub fn fuzz_reporter(bytes: &[u8]) {
    let (&size, bytes) = bytes.split_first().unwrap_or((&0, &[]));
    let whole = Parser::default().push(bytes);
    let mut parser = Parser::default();
    let chunks: Vec<_> = bytes.chunks(usize::from(size) + 1).flat_map(|chunk| parser.push(chunk)).collect();
    assert_eq!(whole, chunks, "the records depend on chunk boundaries");
}

fn parse(record: &[u8]) -> Result<Record, BadRecord> {
    let Ok(text) = std::str::from_utf8(record) else {
        return Err(bad_record(BadRecordKind::NotText, &String::from_utf8_lossy(record)));
    };
    let text = text.trim_ascii();
    fields(text).map_err(|what| bad_record(what, text))
}

fn fields(text: &str) -> Result<Record, BadRecordKind> {
    let (kind, rest) = text.split_at_checked(3).ok_or(BadRecordKind::Unknown)?;
    let fields: Vec<&str> = rest.split(',').map(str::trim_ascii).collect();
    match (kind, fields.as_slice()) {
        ("CON", [id, community]) => Ok(Record::Joined { id: number(id)?, community: (*community).into() }),
        ("COM", [from, to, community]) => {
            Ok(Record::Message { from: number(from)?, to: number(to)?, community: (*community).into() })
        }
        ("CTM", [id, target, current, goal]) => {
            let id = number(id)?;
            let target = (*target).into();
            Ok(Record::Target { id, target, current: count(current)?, goal: count(goal)? })
        }
        ("END", [id]) => Ok(Record::End { id: number(id)? }),
        ("CON" | "COM" | "CTM" | "END", _) => Err(BadRecordKind::Fields),
        _ => Err(BadRecordKind::Unknown),
    }
}

/// Parses a progress count. It must fit the signed 64-bit integer in which a trace stores it.
fn count(field: &str) -> Result<u64, BadRecordKind> {
    number::<i64>(field)?.try_into().map_err(|_| BadRecordKind::Number)
}

fn number<N: std::str::FromStr>(field: &str) -> Result<N, BadRecordKind> {
    field.parse().map_err(|_| BadRecordKind::Number)
}

fn bad_record(what: BadRecordKind, record: &str) -> BadRecord {
    let shown: String = record.chars().take(60).flat_map(char::escape_debug).collect();
    let dots = if record.chars().nth(60).is_some() { "…" } else { "" };
    BadRecord { what, record: shown + dots }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn text(record: &Record) -> String {
        match record {
            Record::Joined { id, community } => format!("CON{id},{community};"),
            Record::Message { from, to, community } => format!("COM{from},{to},{community};"),
            Record::Target { id, target, current, goal } => format!("CTM{id},{target},{current},{goal};"),
            Record::End { id } => format!("END{id};"),
        }
    }

    fn record() -> impl Strategy<Value = Record> {
        let name = "[A-Za-z][A-Za-z0-9 _-]{0,20}[a-z]";
        prop_oneof![
            (any::<i64>(), name).prop_map(|(id, community)| Record::Joined { id, community }),
            (any::<i64>(), any::<i64>(), name).prop_map(|(from, to, community)| Record::Message {
                from,
                to,
                community
            }),
            (any::<i64>(), name, 0..1_u64 << 63, 0..1_u64 << 63)
                .prop_map(|(id, target, current, goal)| Record::Target { id, target, current, goal }),
            any::<i64>().prop_map(|id| Record::End { id }),
        ]
    }

    #[test]
    fn out_of_range_progress_is_rejected() {
        let is_read = |value: u64| {
            Parser::default().push(format!("CTM1,a,{value},1;").as_bytes()).into_iter().all(|parsed| parsed.is_ok())
        };
        assert_eq!([(1 << 63) - 1, 1 << 63].map(is_read), [true, false]);
    }

    proptest! {
            #[test]
            fn records_are_independent_of_chunk_boundaries(
                records in proptest::collection::vec(record(), 0..20),
                cuts in proptest::collection::vec(1..40_usize, 1..100),
            ) {
                let bytes: String = records.iter().map(text).collect();
    let mut parser = Parser::default();
    let mut rest = bytes.as_bytes();
    let mut found = Vec::new();
                for cut in cuts.into_iter().cycle() {
                    if rest.is_empty() {
                        break;
                    }
                    let (chunk, later) = rest.split_at(cut.min(rest.len()));
                    found.extend(parser.push(chunk));
                    rest = later;
                }
                let found: Vec<Record> = found.into_iter().map(|record| record.unwrap()).collect();
                prop_assert_eq!(found, records);
            }

            #[test]
            fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..10_000)) {
                fuzz_reporter(&bytes);
            }

            #[test]
            fn nearly_valid_records_never_panic(text in "\\PC{0,3}(CON|COM|CTM|END|[0-9]{1,30}|,|;|-| |\n){0,60}") {
                fuzz_reporter(text.as_bytes());
            }
        }

    #[test]
    fn malformed_records_are_classified_and_skipped() {
        let long = format!("CON1,{}", "x".repeat(RECORD_BYTES_MAX));
        let input = format!("XYZ1;CON1;COM1,2;CTM1,m,ten,10;END;EN;{long};\nEND 7 ;;CTM1,m,-1,10;");
        let found = Parser::default().push(input.as_bytes());
        let kinds: Vec<_> = found.iter().map(|record| record.as_ref().map_err(|bad_record| bad_record.what)).collect();
        use BadRecordKind::{Fields, Number, TooLong, Unknown};
        let end = Record::End { id: 7 };
        let expected = [
            Err(Unknown),
            Err(Fields),
            Err(Fields),
            Err(Number),
            Err(Number),
            Err(Unknown),
            Err(TooLong),
            Ok(&end),
            Err(Number),
        ];
        assert_eq!(kinds, expected);
        let sentence = found[0].as_ref().unwrap_err().to_string();
        assert_eq!(sentence, "skipped `XYZ1`: a record begins with CON, COM, CTM or END");
    }

    #[test]
    fn an_unterminated_record_uses_bounded_memory() {
        let mut parser = Parser::default();
        for _ in 0..1000 {
            assert!(parser.push(&[b'x'; 1000]).is_empty());
        }
        assert!(parser.record.len() <= RECORD_BYTES_MAX);
        assert_eq!(parser.push(b";END1;")[1], Ok(Record::End { id: 1 }));
    }
}
