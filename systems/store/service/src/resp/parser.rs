//! RESP framing: splits the input into commands, decodes them, and rejects malformed input.
//!
//! A command is an array of bulk strings (<https://redis.io/docs/latest/develop/reference/protocol-spec/>) or an inline
//! command. A library decodes it, but only once it is known to be complete and of bounded size, so a command that
//! arrives in fragments is not decoded again for each fragment.

use smallvec::SmallVec;

/// Maximum number of words in a command.
pub(crate) const MAX_WORDS: usize = 1 << 16;

/// Maximum size of a command.
pub(crate) const MAX_COMMAND_BYTES: usize = 1 << 20;

/// Maximum size of an inline command.
const MAX_LINE_BYTES: usize = 1 << 16;

/// Malformed input. The connection sends this error and closes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("ERR Protocol error: {0}")]
pub(crate) struct ProtocolError(String);

/// A complete command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Found<'a> {
    /// The command name and arguments. Empty for a blank line.
    pub words: SmallVec<&'a [u8], 4>,
    /// The command's encoded length in bytes.
    pub length: usize,
}

/// An incremental parser that finds commands in the read buffer.
#[derive(Debug, Default)]
pub(crate) struct CommandParser {
    /// Lower bound on the length of the next command. Scanning resumes only once this many bytes are buffered.
    needed: usize,
    /// How much of the next command has been scanned. This avoids quadratic rescanning of fragmented input.
    scanned: Scanned,
}

/// The validated prefix of a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Scanned {
    /// The length of the prefix in bytes.
    at: usize,
    /// Number of array elements still to be scanned. Valid only after the array's header has been read.
    left: usize,
}

impl CommandParser {
    /// Returns the command at the start of `read`, or `None` if it is incomplete.
    pub(crate) fn next<'a>(&mut self, read: &'a [u8]) -> Result<Option<Found<'a>>, ProtocolError> {
        if read.is_empty() || read.len() < self.needed {
            return Ok(None);
        }
        let extent = if read[0] == b'*' { array(read, &mut self.scanned)? } else { line(read, &mut self.scanned)? };
        match extent {
            Extent::Whole(length) => {
                *self = Self::default();
                Ok(Some(Found { words: words(&read[..length])?, length }))
            }
            Extent::Needs(length) => {
                self.needed = length;
                Ok(None)
            }
        }
    }
}

/// The length of a command.
enum Extent {
    /// The command is complete and has this many bytes.
    Whole(usize),
    /// The command is incomplete and has at least this many bytes.
    Needs(usize),
}

/// Finds the end of the array at the start of `bytes`.
fn array(bytes: &[u8], scanned: &mut Scanned) -> Result<Extent, ProtocolError> {
    if scanned.at == 0 {
        let Some((count, at)) = header(bytes, 0)? else { return Ok(Extent::Needs(bytes.len() + 1)) };
        let left = usize::try_from(count).unwrap_or(0);
        if left > MAX_WORDS {
            return Err(ProtocolError("invalid multibulk length".into()));
        }
        *scanned = Scanned { at, left };
    }
    while scanned.left > 0 {
        let at = scanned.at;
        match bytes.get(at) {
            None => return Ok(Extent::Needs(at + 1)),
            Some(b'$') => {}
            Some(&other) => return Err(ProtocolError(format!("expected '$', got '{}'", other.escape_ascii()))),
        }
        let Some((length, body)) = header(bytes, at)? else { return Ok(Extent::Needs(bytes.len() + 1)) };
        let Ok(length) = usize::try_from(length) else { return Err(ProtocolError("invalid bulk length".into())) };
        if length > MAX_COMMAND_BYTES - body.min(MAX_COMMAND_BYTES) {
            let most = MAX_COMMAND_BYTES >> 20;
            return Err(ProtocolError(format!("invalid bulk length: a command has at most {most} MiB")));
        }
        let end = body + length + 2;
        if end > bytes.len() {
            return Ok(Extent::Needs(end));
        }
        if &bytes[end - 2..end] != b"\r\n" {
            return Err(ProtocolError("bulk string longer than its declared length".into()));
        }
        *scanned = Scanned { at: end, left: scanned.left - 1 };
    }
    Ok(Extent::Whole(scanned.at))
}

/// Parses the header line at offset `at`. Returns the length that it declares and the offset of its end, or `None` if
/// the line is incomplete.
fn header(bytes: &[u8], at: usize) -> Result<Option<(i64, usize)>, ProtocolError> {
    const LONGEST: usize = 24;
    let line = &bytes[at + 1..bytes.len().min(at + 1 + LONGEST)];
    // Fast paths for one or two digits.
    if let [digit @ b'0'..=b'9', b'\r', b'\n', ..] = line {
        return Ok(Some((i64::from(digit - b'0'), at + 4)));
    }
    if let [ten @ b'1'..=b'9', one @ b'0'..=b'9', b'\r', b'\n', ..] = line {
        return Ok(Some((i64::from(ten - b'0') * 10 + i64::from(one - b'0'), at + 5)));
    }
    let Some(end) = line.windows(2).position(|pair| pair == b"\r\n") else {
        return if line.len() < LONGEST { Ok(None) } else { Err(ProtocolError("length field too long".into())) };
    };
    let number = std::str::from_utf8(&line[..end]).ok().and_then(|digits| digits.parse().ok());
    match number {
        Some(number) => Ok(Some((number, at + 1 + end + 2))),
        None => Err(ProtocolError("invalid length".into())),
    }
}

/// Finds the end of the inline command at the start of `bytes`.
fn line(bytes: &[u8], scanned: &mut Scanned) -> Result<Extent, ProtocolError> {
    let ends = bytes.len().min(MAX_LINE_BYTES);
    match bytes[scanned.at..ends].iter().position(|&byte| byte == b'\n') {
        Some(end) => Ok(Extent::Whole(scanned.at + end + 1)),
        None if bytes.len() >= MAX_LINE_BYTES => Err(ProtocolError("too big inline request".into())),
        None => {
            scanned.at = ends;
            Ok(Extent::Needs(bytes.len() + 1))
        }
    }
}

fn words(command: &[u8]) -> Result<SmallVec<&[u8], 4>, ProtocolError> {
    if command[0] != b'*' {
        return Ok(command.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect());
    }
    match redust_resp::from_bytes::<Option<SmallVec<_, _>>>(command) {
        Ok((words, _)) => Ok(words.unwrap_or_default()),
        Err(error) => Err(ProtocolError(error.data.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use proptest::prelude::*;
    use redis_protocol::resp2::encode::extend_encode;
    use redis_protocol::resp2::types::BytesFrame;

    use super::super::fuzz::next;
    use super::*;

    fn encoded(words: &[Vec<u8>]) -> BytesMut {
        let items = words.iter().map(|word| BytesFrame::BulkString(word.clone().into())).collect();
        let mut bytes = BytesMut::new();
        extend_encode(&mut bytes, &BytesFrame::Array(items), false).unwrap();
        bytes
    }

    proptest! {
        #[test]
        fn fragmented_commands_round_trip(
            commands in prop::collection::vec(prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 1..6), 1..6),
            cuts in prop::collection::vec(1..60_usize, 1..40),
        ) {
            let all: Vec<u8> = commands.iter().flat_map(|command| encoded(command).to_vec()).collect();
            let (mut read, mut line, mut out) = (BytesMut::new(), CommandParser::default(), Vec::new());
            let (mut rest, mut cuts) = (&all[..], cuts.into_iter().cycle());
            while !rest.is_empty() {
                let (piece, after) = rest.split_at(cuts.next().unwrap_or(1).min(rest.len()));
                read.extend_from_slice(piece);
                rest = after;
                out.extend(std::iter::from_fn(|| next(&mut line, &mut read)));
            }
            prop_assert_eq!(out, commands);
            prop_assert!(read.is_empty());
        }

        #[test]
        fn parser_never_panics_on_arbitrary_bytes(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            super::super::fuzz(&bytes);
        }
    }

    #[test]
    fn inline_commands_are_parsed() {
        let mut read = BytesMut::from(&b"SET  a 1\r\n\r\nget a\n"[..]);
        let mut line = CommandParser::default();
        let mut next = || next(&mut line, &mut read).unwrap();
        assert_eq!(next(), [&b"SET"[..], b"a", b"1"]);
        assert!(next().is_empty());
        assert_eq!(next(), [&b"get"[..], b"a"]);
    }

    #[test]
    fn empty_array_parses_as_empty_command() {
        for empty in [&b"*0\r\n"[..], b"*-1\r\n"] {
            let found = CommandParser::default().next(empty).unwrap().unwrap();
            assert_eq!((found.words.len(), found.length), (0, empty.len()));
        }
    }

    #[test]
    fn malformed_input_is_a_protocol_error() {
        let nested: Vec<u8> = b"*1\r\n".repeat(50_000);
        for (bytes, why) in [
            (&nested[..], "expected '$', got '*'"),
            (b"*1\r\n:5\r\n", "expected '$', got ':'"),
            (b"*99999999999\r\n", "invalid multibulk length"),
            (b"*1\r\n$-5\r\n", "invalid bulk length"),
            (b"*1\r\n$99999999999\r\n", "invalid bulk length: a command has at most 1 MiB"),
            (b"*x\r\n", "invalid length"),
            (b"*1\r\n$1\r\nabc\r\n", "bulk string longer than its declared length"),
        ] {
            let error = CommandParser::default().next(bytes).unwrap_err();
            assert_eq!(error.to_string(), format!("ERR Protocol error: {why}"));
        }
    }

    #[test]
    fn a_partial_command_is_not_rescanned() {
        let mut line = CommandParser::default();
        let mut read = BytesMut::from(&b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n"[..]);
        assert_eq!(next(&mut line, &mut read), None);
        assert_eq!(line.scanned, Scanned { at: read.len(), left: 1 });
        read.extend_from_slice(b"$1\r\nb\r\nGET a");
        assert_eq!(next(&mut line, &mut read).unwrap(), [&b"SET"[..], b"a", b"b"]);
        assert_eq!((next(&mut line, &mut read), line.scanned.at), (None, 5));
        read.extend_from_slice(b"b\n");
        assert_eq!(next(&mut line, &mut read).unwrap(), [&b"GET"[..], b"ab"]);
    }

    #[test]
    fn an_incomplete_bulk_string_is_not_scanned_until_it_has_fully_arrived() {
        let mut line = CommandParser::default();
        let read = b"*2\r\n$3\r\nGET\r\n$500000\r\n";
        assert_eq!(line.next(read).unwrap(), None);
        assert_eq!(line.needed, read.len() + 500_002);
    }
}
