//! The fuzz target for a Redis connection, without a store.

use std::rc::Rc;

use bytes::{Buf as _, BytesMut};
use rumormill_store_protocol::apps::bundle;
use rumormill_store_protocol::apps::kv::Answer;
use rumormill_store_protocol::{Failure, SessionId, Token};

use super::client::Client;
use super::commands::{self, Effect};
use super::parser::{CommandParser, Found};
use super::reply::Reply;
use super::server::Server;

/// Removes the next complete command from the buffer and returns its words.
pub(super) fn next(parser: &mut CommandParser, read: &mut BytesMut) -> Option<Vec<Vec<u8>>> {
    let Found { words, length } = parser.next(read).ok()??;
    let words = words.into_iter().map(<[u8]>::to_vec).collect();
    read.advance(length);
    Some(words)
}

/// Parses arbitrary bytes as client input, both at once and byte by byte, and executes the commands.
///
/// # Panics
/// If the two parses disagree, or if handling a command or its reply panics.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    let mut whole = BytesMut::from(bytes);
    let (mut parser, mut at_once) = (CommandParser::default(), Vec::new());
    while let Some(words) = next(&mut parser, &mut whole) {
        at_once.push(words);
    }
    let (mut parser, mut read, mut one_by_one) = (CommandParser::default(), BytesMut::new(), Vec::new());
    for &byte in bytes {
        read.extend_from_slice(&[byte]);
        one_by_one.extend(next(&mut parser, &mut read));
    }
    assert!(at_once.starts_with(&one_by_one) || one_by_one.starts_with(&at_once));

    let server = Rc::new(Server::new(([127, 0, 0, 1], 6_379).into(), || 0));
    let mut client = Client::new(server, SessionId(1));
    let mut out = BytesMut::new();
    for words in at_once.iter().filter(|words| !words.is_empty()) {
        let words: &Vec<&[u8]> = &words.iter().map(Vec::as_slice).collect();
        let version = client.version;
        let reply = match commands::effect(words, &mut client) {
            Effect::Reply(reply) => reply,
            Effect::Deferred(reply) => reply(&mut client),
            Effect::Quit => Reply::OK,
            Effect::Ask { format, .. } => {
                let token = client.options(true, format.needs_result()).seen.map_or_else(Token::default, |seen| *seen);
                let value = Answer::Values(words.iter().map(|word| Some(commands::own(word))).collect());
                let results = [Ok(Some(bundle::Answer::Kv(value))), Ok(None), Err(Failure::Unknown)];
                let result = results.into_iter().nth(words.len() % 3).unwrap_or(Ok(None));
                client.record_token(&Token { time: 1, ..token });
                format.reply(result)
            }
        };
        reply.write(version, &mut out);
    }
}
