//! Encodes replies in RESP2 and RESP3 with the `redis_protocol` crate.

use bytes::{Bytes, BytesMut};
use redis_protocol::resp2::encode::extend_encode as extend_encode_2;
use redis_protocol::resp2::types::BytesFrame as Frame2;
use redis_protocol::resp3::encode::complete::extend_encode as extend_encode_3;
use redis_protocol::resp3::types::{BytesFrame as Frame3, FrameMap};

/// The protocol version. A client starts with RESP2 and can switch to RESP3 with `HELLO 3`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Version {
    #[default]
    Resp2,
    Resp3,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// A simple string, such as OK.
    Simple(&'static str),
    /// An error message. It starts with an upper-case code, usually ERR.
    Error(String),
    Integer(i64),
    Bulk(Bytes),
    Null,
    Array(Vec<Reply>),
    /// A map, which RESP2 encodes as a flat array of keys and values.
    Map(Vec<(Reply, Reply)>),
    /// A set, which RESP2 encodes as an array.
    Set(Vec<Reply>),
}

impl Reply {
    pub(crate) const OK: Self = Self::Simple("OK");

    /// Creates a bulk string from text.
    pub(crate) fn text(text: impl Into<String>) -> Self {
        Self::Bulk(Bytes::from(text.into().into_bytes()))
    }

    /// Appends the encoded reply.
    pub(crate) fn write(self, version: Version, buffer: &mut BytesMut) {
        let written = match version {
            Version::Resp2 => extend_encode_2(buffer, &self.resp2(), false),
            Version::Resp3 => extend_encode_3(buffer, &self.resp3(), false),
        };
        // Encoding fails only for frame types that are never built here.
        debug_assert!(written.is_ok(), "{written:?}");
        // The library computes an integer's length with a logarithm, and reserves too many bytes for numbers such as
        // 999,999,999,999,999. No reply ends with a zero byte, so trailing zero bytes are padding.
        while buffer.last() == Some(&0) {
            buffer.truncate(buffer.len() - 1);
        }
    }

    fn resp2(self) -> Frame2 {
        match self {
            Self::Simple(word) => Frame2::SimpleString(Bytes::from_static(word.as_bytes())),
            Self::Error(why) => Frame2::Error(one_line(why).into()),
            Self::Integer(number) => Frame2::Integer(number),
            Self::Bulk(bytes) => Frame2::BulkString(bytes),
            Self::Null => Frame2::Null,
            Self::Array(items) | Self::Set(items) => Frame2::Array(items.into_iter().map(Self::resp2).collect()),
            Self::Map(pairs) => {
                Frame2::Array(pairs.into_iter().flat_map(|(key, value)| [key.resp2(), value.resp2()]).collect())
            }
        }
    }

    fn resp3(self) -> Frame3 {
        match self {
            Self::Simple(word) => Frame3::SimpleString { data: Bytes::from_static(word.as_bytes()), attributes: None },
            Self::Error(why) => Frame3::SimpleError { data: one_line(why).into(), attributes: None },
            Self::Integer(data) => Frame3::Number { data, attributes: None },
            Self::Bulk(data) => Frame3::BlobString { data, attributes: None },
            Self::Null => Frame3::Null,
            Self::Array(items) => {
                Frame3::Array { data: items.into_iter().map(Self::resp3).collect(), attributes: None }
            }
            Self::Set(items) => Frame3::Set { data: items.into_iter().map(Self::resp3).collect(), attributes: None },
            Self::Map(pairs) => Frame3::Map {
                data: pairs.into_iter().map(|(key, value)| (key.resp3(), value.resp3())).collect::<FrameMap<_, _>>(),
                attributes: None,
            },
        }
    }
}

/// Replaces line breaks with spaces, because a line break would terminate the error reply.
fn one_line(why: String) -> String {
    if why.contains(['\r', '\n']) { why.replace(['\r', '\n'], " ") } else { why }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(reply: Reply, version: Version) -> String {
        let mut buffer = BytesMut::new();
        reply.write(version, &mut buffer);
        String::from_utf8(buffer.to_vec()).unwrap()
    }

    #[test]
    fn integer_replies_are_encoded_without_padding() {
        let around = (0..19).map(|digits| 10_i64.pow(digits)).flat_map(|power| [power - 1, power, 1 - power, -power]);
        for number in around.chain([i64::MIN, i64::MAX]) {
            for version in [Version::Resp2, Version::Resp3] {
                assert_eq!(written(Reply::Integer(number), version), format!(":{number}\r\n"));
            }
        }
    }

    #[test]
    fn replies_are_encoded_in_resp2_and_resp3() {
        let map = || Reply::Map(vec![(Reply::text("a"), Reply::Integer(-1))]);
        for (reply, resp2, resp3) in [
            (Reply::OK, "+OK\r\n", "+OK\r\n"),
            (Reply::Null, "$-1\r\n", "_\r\n"),
            (Reply::Integer(7), ":7\r\n", ":7\r\n"),
            (Reply::Error("ERR a\r\nb".into()), "-ERR a  b\r\n", "-ERR a  b\r\n"),
            (Reply::text(""), "$0\r\n\r\n", "$0\r\n\r\n"),
            (map(), "*2\r\n$1\r\na\r\n:-1\r\n", "%1\r\n$1\r\na\r\n:-1\r\n"),
            (Reply::Array(vec![]), "*0\r\n", "*0\r\n"),
        ] {
            assert_eq!(written(reply.clone(), Version::Resp2), resp2);
            assert_eq!(written(reply, Version::Resp3), resp3);
        }
        assert_eq!(written(Reply::Set(vec![Reply::text("x")]), Version::Resp3), "~1\r\n$1\r\nx\r\n");
    }
}
