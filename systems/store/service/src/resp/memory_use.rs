//! Estimates the memory use of results and replies.

use rumormill_store_protocol::Failure;
use rumormill_store_protocol::apps::Bytes;
use rumormill_store_protocol::apps::bundle::Answer as BundleAnswer;
use rumormill_store_protocol::apps::kv::Answer as KvAnswer;

use super::reply::Reply;
use super::results::{Format, Queued};

/// Fixed memory overhead of each result or reply.
pub(super) const OVERHEAD: usize = 256;

/// Overhead of each item in a collection.
const ITEM: usize = 64;

/// Estimates the size of a result. Redis clients never receive results from the ratings application.
pub(super) fn of_answer(result: &Result<Option<BundleAnswer>, Failure>) -> usize {
    OVERHEAD
        + match result {
            Ok(Some(BundleAnswer::Kv(answer))) => of_kv(answer),
            _ => 0,
        }
}

fn of_kv(answer: &KvAnswer) -> usize {
    let item = |bytes: &Bytes| ITEM + bytes.len();
    match answer {
        KvAnswer::Value(value) => value.as_ref().map_or(0, item),
        KvAnswer::Values(values) => values.iter().map(|value| value.as_ref().map_or(ITEM, item)).sum(),
        KvAnswer::Fields(fields) => fields.iter().map(|(name, value)| item(name) + item(value)).sum(),
        KvAnswer::Members(all) | KvAnswer::Page { keys: all, .. } => all.iter().map(item).sum(),
        KvAnswer::Each(answers) => answers.iter().map(|answer| ITEM + of_kv(answer)).sum(),
        _ => 0,
    }
}

/// Estimates the size of a transaction's locally computed replies.
pub(super) fn of_format(format: &Format) -> usize {
    let Format::Each(commands) = format else { return 0 };
    commands.iter().map(|command| if let Queued::Known(reply) = command { of_reply(reply) } else { 0 }).sum()
}

pub(super) fn of_reply(reply: &Reply) -> usize {
    OVERHEAD
        + match reply {
            Reply::Simple(_) | Reply::Integer(_) | Reply::Null => 0,
            Reply::Error(why) => why.len(),
            Reply::Bulk(bytes) => bytes.len(),
            Reply::Array(items) | Reply::Set(items) => items.iter().map(of_reply).sum(),
            Reply::Map(pairs) => pairs.iter().map(|(key, value)| of_reply(key) + of_reply(value)).sum(),
        }
}
