//! Reads the statements that a service sends to PostgreSQL, MySQL or Redis, and the beginning of their results.

use std::collections::BTreeMap;

use bytes::{Buf, BytesMut};
use pgwire::messages::data::DataRow;
use pgwire::messages::{DecodeContext, PgWireBackendMessage, PgWireFrontendMessage};
use redis_protocol::resp2::decode::decode;
use redis_protocol::resp2::types::OwnedFrame;
use rumormill_core::plan::template_of;

/// The first byte of MySQL's greeting, and those of its commands. Each follows a header of four bytes.
const MYSQL_HEADER_BYTES: usize = 4;
const MYSQL_VERSION: u8 = 10;
const MYSQL_QUERY: u8 = 0x03;
const MYSQL_PREPARE: u8 = 0x16;
const MYSQL_EXECUTE: u8 = 0x17;

/// The header of the message with which a client of MySQL turns to TLS, as most do by default. A login is longer.
const MYSQL_TLS_REQUEST: [u8; MYSQL_HEADER_BYTES] = [32, 0, 0, 1];

/// The result of a statement that has found nothing.
pub(super) const NO_ROW: &str = "no row";

/// What one service asks of another, or of its files.
#[derive(Clone)]
pub(super) enum Statement {
    Sql {
        text: String,
        is_mysql: bool,
    },
    Redis(Vec<String>),
    /// The method and the target of a request.
    Http(String),
    /// The name of a site at which a file has changed.
    FileChange(String),
    /// A file has been locked, unlocked or closed.
    FileAccess,
    /// A message that is encrypted, or of another protocol.
    Opaque,
}

impl Statement {
    /// Returns it as its sender has written it, if it is understood.
    pub fn text(&self) -> String {
        match self {
            Self::Sql { text, .. } | Self::Http(text) | Self::FileChange(text) => text.clone(),
            Self::Redis(words) => words.join(" "),
            Self::FileAccess | Self::Opaque => String::new(),
        }
    }

    /// Returns what it does, without its values.
    pub fn form(&self) -> String {
        match self {
            Self::Sql { text, .. } => text.split_whitespace().next().unwrap_or_default().to_uppercase(),
            Self::Redis(words) => words.first().cloned().unwrap_or_default().to_uppercase(),
            Self::Http(text) | Self::FileChange(text) => template_of(text),
            Self::FileAccess | Self::Opaque => String::new(),
        }
    }
}

/// The protocol of one connection, with the statements that it has prepared.
#[derive(Default)]
pub(super) enum Decoder {
    #[default]
    Undecided,
    Postgres(BTreeMap<String, String>),
    Mysql(BTreeMap<Vec<u8>, String>),
    Redis,
    Http,
    Other,
}

pub(super) fn is_http_request(bytes: &[u8]) -> bool {
    request_line(bytes).is_some()
}

fn request_line(bytes: &[u8]) -> Option<String> {
    let mut head = httparse::Request::new(&mut []);
    // The error of too many headers comes only after the first line.
    _ = head.parse(bytes);
    head.version?;
    Some(format!("{} {}", head.method?, head.path?))
}

impl Decoder {
    /// Takes in what a server says before its client has said anything.
    pub fn greet(&mut self, bytes: &[u8]) {
        if matches!(self, Self::Undecided) && bytes.get(MYSQL_HEADER_BYTES) == Some(&MYSQL_VERSION) {
            *self = Self::Mysql(BTreeMap::new());
        }
    }

    /// Returns the statements in what a client has sent, and their result in a few words.
    pub fn decode(&mut self, sent: &[u8], reply: &[u8]) -> (Vec<Statement>, String) {
        match self {
            Self::Undecided => *self = Self::of_first(sent, reply),
            Self::Mysql(_) if sent.starts_with(&MYSQL_TLS_REQUEST) => *self = Self::Other,
            _ => {}
        }
        match self {
            Self::Postgres(prepared) => (postgres_statements(prepared, sent), postgres_result(reply)),
            Self::Mysql(prepared) => (Vec::from_iter(mysql_statement(prepared, sent, reply)), String::new()),
            Self::Redis => (redis_commands(sent), redis_result(reply)),
            Self::Http => (Vec::from_iter(request_line(sent).map(Statement::Http)), http_result(reply)),
            Self::Undecided | Self::Other => (vec![Statement::Opaque], String::new()),
        }
    }

    fn of_first(sent: &[u8], reply: &[u8]) -> Self {
        match sent {
            // A start-up message of version 3, or a request for encryption that the server declines.
            [0, 0, _, _, 0, 3, ..] => Self::Postgres(BTreeMap::new()),
            [0, 0, 0, 8, 4, 210, ..] if reply == b"N" => Self::Postgres(BTreeMap::new()),
            [b'*', ..] => Self::Redis,
            _ if is_http_request(sent) => Self::Http,
            _ => Self::Other,
        }
    }
}

/// Returns the state of a connection whose start-up is over. The messages of that fail to decode in it.
fn postgres_context() -> DecodeContext {
    let mut context = DecodeContext::default();
    context.awaiting_frontend_ssl = false;
    context.awaiting_frontend_startup = false;
    context.authentication_in_progress = false;
    context
}

fn postgres_statements(prepared: &mut BTreeMap<String, String>, sent: &[u8]) -> Vec<Statement> {
    let mut buffer = BytesMut::from(sent);
    let mut texts = Vec::new();
    while let Ok(Some(message)) = PgWireFrontendMessage::decode(&mut buffer, &postgres_context()) {
        match message {
            PgWireFrontendMessage::Query(query) => texts.push(query.query),
            PgWireFrontendMessage::Parse(parse) => _ = prepared.insert(parse.name.unwrap_or_default(), parse.query),
            PgWireFrontendMessage::Bind(bind) => {
                let mut text = prepared.get(&bind.statement_name.unwrap_or_default()).cloned().unwrap_or_default();
                // From the last, since `$1` is the beginning of `$10`.
                for (index, value) in bind.parameters.iter().enumerate().rev() {
                    text = text.replace(&format!("${}", index + 1), &literal(value.as_deref()));
                }
                texts.push(text);
            }
            _ => {}
        }
    }
    texts.into_iter().map(|text| Statement::Sql { text, is_mysql: false }).collect()
}

/// Writes a value as in SQL. One that is no text is taken for an integer, which is the most common binary type.
fn literal(value: Option<&[u8]>) -> String {
    let Some(mut bytes) = value else { return "NULL".into() };
    match str::from_utf8(bytes) {
        Ok(text) if text.parse::<f64>().is_ok_and(f64::is_finite) => text.into(),
        Ok(text) if !text.contains(char::is_control) => format!("'{}'", text.replace('\'', "''")),
        _ if matches!(bytes.len(), 1 | 2 | 4 | 8) => bytes.get_int(bytes.len()).to_string(),
        _ => "'…'".into(),
    }
}

fn postgres_result(reply: &[u8]) -> String {
    let mut buffer = BytesMut::from(reply);
    let mut result = String::new();
    while let Ok(Some(message)) = PgWireBackendMessage::decode(&mut buffer, &postgres_context()) {
        match message {
            PgWireBackendMessage::DataRow(row) if result.is_empty() => result = values_of(&row).join(", "),
            PgWireBackendMessage::DataRow(_) => return result + "; …",
            PgWireBackendMessage::CommandComplete(done) if done.tag.ends_with(" 0") => return NO_ROW.into(),
            PgWireBackendMessage::ErrorResponse(error) => {
                let message = error.fields.into_iter().find(|(kind, _)| *kind == b'M');
                return format!("error: {}", message.unwrap_or_default().1);
            }
            _ => {}
        }
    }
    result
}

fn values_of(row: &DataRow) -> Vec<String> {
    let mut rest = &row.data[..];
    let mut values = Vec::new();
    while let Ok(length) = rest.try_get_i32() {
        // The length of NULL is -1.
        let value = usize::try_from(length).ok().and_then(|length| rest.split_off(..length));
        values.push(literal(value));
    }
    values
}

fn mysql_statement(prepared: &mut BTreeMap<Vec<u8>, String>, sent: &[u8], reply: &[u8]) -> Option<Statement> {
    let (header, payload) = sent.split_at_checked(MYSQL_HEADER_BYTES)?;
    // A command has the sequence number 0. The login has others.
    if header[3] != 0 {
        return None;
    }
    let text = match payload {
        // Since MySQL 8.0.23, two bytes may say that no attributes follow.
        [MYSQL_QUERY, 0, 1, text @ ..] | [MYSQL_QUERY, text @ ..] => String::from_utf8_lossy(text).into(),
        [MYSQL_PREPARE, text @ ..] => {
            let id = reply.get(MYSQL_HEADER_BYTES + 1..)?.get(..4)?;
            prepared.insert(id.into(), String::from_utf8_lossy(text).into());
            return None;
        }
        [MYSQL_EXECUTE, rest @ ..] => prepared.get(rest.get(..4)?)?.clone(),
        _ => return None,
    };
    Some(Statement::Sql { text, is_mysql: true })
}

fn redis_commands(mut sent: &[u8]) -> Vec<Statement> {
    let mut commands = Vec::new();
    while let Ok(Some((OwnedFrame::Array(words), length))) = decode(sent) {
        commands.push(Statement::Redis(words.iter().map(redis_text).collect()));
        sent = &sent[length..];
    }
    commands
}

fn redis_result(reply: &[u8]) -> String {
    match decode(reply) {
        Ok(Some((frame, _))) => redis_text(&frame),
        // The null of RESP3.
        _ if reply.starts_with(b"_") => "nil".into(),
        _ => String::new(),
    }
}

fn redis_text(frame: &OwnedFrame) -> String {
    match frame {
        OwnedFrame::SimpleString(bytes) | OwnedFrame::BulkString(bytes) => String::from_utf8_lossy(bytes).into(),
        OwnedFrame::Error(why) => format!("error: {why}"),
        OwnedFrame::Integer(number) => number.to_string(),
        OwnedFrame::Array(items) => Vec::from_iter(items.iter().map(redis_text)).join(" "),
        OwnedFrame::Null => "nil".into(),
    }
}

fn http_result(reply: &[u8]) -> String {
    let mut head = httparse::Response::new(&mut []);
    _ = head.parse(reply);
    head.code.map(|code| code.to_string()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sql_of(decoder: &mut Decoder, sent: &[u8], reply: &[u8]) -> (Vec<String>, String) {
        let (statements, result) = decoder.decode(sent, reply);
        let text = |statement| if let Statement::Sql { text, .. } = statement { text } else { "other".into() };
        (statements.into_iter().map(text).collect(), result)
    }

    fn frame(kind: u8, content: &[u8]) -> Vec<u8> {
        [&[kind][..], &(content.len() as u32 + 4).to_be_bytes(), content].concat()
    }

    #[test]
    fn a_prepared_statement_of_postgresql_gets_its_values_in_a_later_message() {
        let mut decoder = Decoder::default();
        assert!(sql_of(&mut decoder, b"\0\0\0\x09\0\x03\0\0\0", b"R").0.is_empty());
        assert!(
            sql_of(&mut decoder, &frame(b'P', b"s\0SELECT n FROM t WHERE a = $1 AND b = $2\0\0\0"), b"").0.is_empty()
        );
        let bind = frame(b'B', b"\0s\0\0\0\0\x02\0\0\0\x03o'k\0\0\0\x02\0\x07\0\0");
        let row = frame(b'D', b"\0\x02\0\0\0\x0212\xff\xff\xff\xff");
        let expected = (vec!["SELECT n FROM t WHERE a = 'o''k' AND b = 7".into()], "12, NULL".into());
        assert_eq!(sql_of(&mut decoder, &bind, &row), expected);
    }

    #[test]
    fn mysql_is_known_by_its_greeting() {
        let mut decoder = Decoder::default();
        decoder.greet(b"\x4a\0\0\0\x0a8.0.36\0");
        assert!(sql_of(&mut decoder, b"\x54\0\0\x01\x03login", b"").0.is_empty());
        assert_eq!(sql_of(&mut decoder, b"\x09\0\0\0\x03\0\x01COMMIT", b"").0, ["COMMIT"]);
        assert!(sql_of(&mut decoder, b"\x09\0\0\0\x16SELECT ?", b"\x0c\0\0\x01\0\x05\0\0\0\x01\0").0.is_empty());
        assert_eq!(sql_of(&mut decoder, b"\x0a\0\0\0\x17\x05\0\0\0\0\x01\0\0\0", b"").0, ["SELECT ?"]);
    }

    #[test]
    fn each_encrypted_message_to_mysql_is_a_step() {
        let mut decoder = Decoder::default();
        decoder.greet(b"\x4a\0\0\0\x0a8.0.36\0");
        sql_of(&mut decoder, &[&[32, 0, 0, 1][..], &[0; 32], b"\x16\x03\x01\x02\0"].concat(), b"\x16\x03\x03");
        assert_eq!(sql_of(&mut decoder, b"\x17\x03\x03\0\x2asecret", b"\x17\x03\x03").0, ["other"]);
    }
}
