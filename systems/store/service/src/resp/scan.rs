//! SCAN, HSCAN and SSCAN.

use rumormill_store_protocol::apps::Bytes;
use rumormill_store_protocol::apps::kv::{Kind, Query};

use super::client::Client;
use super::commands::{Effect, SYNTAX_ERROR, integer, own, query};

/// Redis's default for COUNT.
const DEFAULT_COUNT: u32 = 10;

struct Options {
    cursor: u64,
    pattern: Option<Bytes>,
    count: u32,
    kind: Option<Kind>,
}

/// `SCAN cursor [MATCH pattern] [COUNT count] [TYPE kind]`.
pub(super) fn scan(words: &[&[u8]], _: &mut Client) -> Result<Effect, String> {
    let Options { cursor, pattern, count, kind } = options(&words[1..])?;
    query(Query::Scan { cursor, pattern, count, kind })
}

/// `HSCAN key cursor [MATCH pattern] [COUNT count]`, and the same for `SSCAN`.
pub(super) fn collection(words: &[&[u8]], kind: Kind) -> Result<Effect, String> {
    let Options { cursor, pattern, count, kind: None } = options(&words[2..])? else { return Err(SYNTAX_ERROR.into()) };
    query(Query::ScanCollection { key: own(words[1]), kind, cursor, pattern, count })
}

/// Parses the cursor and the MATCH, COUNT and TYPE options.
fn options(words: &[&[u8]]) -> Result<Options, String> {
    let cursor = std::str::from_utf8(words[0]).ok().and_then(|digits| digits.parse().ok());
    let cursor = cursor.ok_or("ERR invalid cursor")?;
    let (mut pattern, mut count, mut kind) = (None, DEFAULT_COUNT, None);
    for option in words[1..].chunks(2) {
        let [name, value] = option else { return Err(SYNTAX_ERROR.into()) };
        match name.to_ascii_lowercase().as_slice() {
            b"match" => pattern = Some(own(value)),
            b"count" => match integer(value)? {
                wanted @ 1.. => count = u32::try_from(wanted).unwrap_or(u32::MAX),
                _ => return Err(SYNTAX_ERROR.into()),
            },
            b"type" => {
                let kinds = [Kind::String, Kind::Hash, Kind::Set];
                let named = kinds.into_iter().find(|kind| kind.name().as_bytes().eq_ignore_ascii_case(value));
                // An unknown type matches no keys.
                kind = Some(named.unwrap_or(Kind::None));
            }
            _ => return Err(SYNTAX_ERROR.into()),
        }
    }
    Ok(Options { cursor, pattern, count, kind })
}
