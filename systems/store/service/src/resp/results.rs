//! Converts the store's results to Redis replies.

use bytes::Bytes as Word;
use rumormill_store_protocol::Failure;
use rumormill_store_protocol::apps::Bytes;
use rumormill_store_protocol::apps::bundle::Answer as BundleAnswer;
use rumormill_store_protocol::apps::kv::Answer;

use super::reply::Reply;

/// How to convert a successful result to a Redis reply. Failures always become error replies.
pub(super) enum Format {
    /// Replies `OK` as soon as the update is logged.
    Logged,
    /// Replies with the result unchanged.
    Plain,
    /// Replaces a count with `OK`.
    Ok,
    /// Maps `OK` to 1 and null to 0.
    Flag,
    /// Rounds milliseconds to seconds.
    Seconds,
    /// Builds an array with one reply per command in a transaction.
    Each(Box<[Queued]>),
}

/// A command queued in a transaction.
pub(super) enum Queued {
    /// The reply was computed locally, without calling the store.
    Known(Reply),
    /// The reply is built from the command's part of the transaction's result.
    Asked(Format),
}

impl Format {
    /// Whether the reply needs the result of an update.
    pub fn needs_result(&self) -> bool {
        !matches!(self, Self::Logged)
    }

    /// Converts a call's result to a reply.
    pub fn reply(self, result: Result<Option<BundleAnswer>, Failure>) -> Reply {
        match result {
            Ok(Some(BundleAnswer::Kv(answer))) => self.of(answer),
            Ok(None) if !self.needs_result() => Reply::OK,
            // The command was already executed, so the error must not suggest a retry.
            Ok(None) => {
                Reply::Error("ERR an earlier attempt executed the command, and its result is no longer known".into())
            }
            Ok(Some(_)) => wrong_type(),
            Err(failure) => Reply::Error(failed(failure)),
        }
    }

    pub fn of(self, answer: Answer) -> Reply {
        let bulk = |bytes: Bytes| Reply::Bulk(Word::copy_from_slice(&bytes));
        let value = |value: Option<Bytes>| value.map_or(Reply::Null, bulk);
        match (self, answer) {
            (Self::Flag, Answer::Ok) => Reply::Integer(1),
            (Self::Flag, Answer::Value(None)) => Reply::Integer(0),
            (Self::Seconds, Answer::Number(ms @ 0..)) => Reply::Integer(ms.saturating_add(500) / 1_000),
            (Self::Ok, Answer::Number(_)) | (_, Answer::Ok) => Reply::OK,
            (Self::Each(commands), Answer::Each(answers)) => {
                let mut answers = answers.into_iter();
                let reply = |command| match command {
                    Queued::Known(reply) => reply,
                    Queued::Asked(format) => answers.next().map_or_else(wrong_type, |answer| format.of(answer)),
                };
                Reply::Array(commands.into_iter().map(reply).collect())
            }
            (_, Answer::Number(number)) => Reply::Integer(number),
            (_, Answer::Value(found)) => value(found),
            (_, Answer::Values(values)) => Reply::Array(values.into_iter().map(value).collect()),
            (_, Answer::Fields(fields)) => {
                Reply::Map(fields.into_iter().map(|(key, value)| (bulk(key), bulk(value))).collect())
            }
            (_, Answer::Members(members)) => Reply::Set(members.into_iter().map(bulk).collect()),
            (_, Answer::Kind(kind)) => Reply::Simple(kind.name()),
            (_, Answer::Page { cursor, keys }) => {
                Reply::Array(vec![Reply::text(cursor.to_string()), Reply::Array(keys.into_iter().map(bulk).collect())])
            }
            (_, Answer::Error(error)) => Reply::Error(error.to_string()),
            _ => wrong_type(),
        }
    }
}

fn wrong_type() -> Reply {
    Reply::Error("ERR response of the wrong type".into())
}

/// Formats a failure. Some clients retry after TRYAGAIN, so that code is used only if the call was not executed.
fn failed(failure: Failure) -> String {
    match failure {
        Failure::Busy | Failure::Full => format!("TRYAGAIN {failure}"),
        _ => format!("ERR {failure}"),
    }
}

#[cfg(test)]
mod tests {
    use rumormill_store_protocol::Refusal;

    use super::*;

    #[test]
    fn tryagain_is_returned_only_for_calls_that_were_not_executed() {
        let large = failed(Failure::Refused(Refusal::Large));
        assert_eq!(large, "ERR refused: the response exceeds 2 MiB; request less at once");
        assert!(failed(Failure::Busy).starts_with("TRYAGAIN ") && failed(Failure::Unknown).starts_with("ERR "));
    }
}
