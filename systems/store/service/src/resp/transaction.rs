//! MULTI, EXEC and DISCARD. The front end queues a transaction's commands and submits them as one operation.

use rumormill_store_protocol::apps::kv::{Answer, Query, Update};
use rumormill_store_protocol::{MAX_OPERATION_BYTES, Op};

use super::client::Client;
use super::commands::Effect;
use super::reply::Reply;
use super::results::{Format, Queued};

/// Upper bound on a command's encoding overhead, which counts toward the transaction's size limit.
const COMMAND_BYTES: usize = 16;

/// The commands since MULTI.
#[derive(Default)]
pub(super) struct Transaction {
    operations: Vec<Op<Update, Query>>,
    replies: Vec<Queued>,
    bytes: usize,
    /// Whether a command was rejected, in which case `EXEC` discards the transaction.
    pub is_aborted: bool,
}

impl Transaction {
    /// Queues a command. As in Redis, an invalid argument is reported only in the reply to `EXEC`.
    pub fn queue(&mut self, words: &[&[u8]], effect: Effect) -> Result<Effect, String> {
        self.bytes += COMMAND_BYTES + words[1..].iter().map(|word| word.len() + 3).sum::<usize>();
        if self.bytes > MAX_OPERATION_BYTES {
            return Err("ERR a transaction has at most 1 MiB; split it, or use a pipeline without MULTI".into());
        }
        self.replies.push(match effect {
            Effect::Ask { op, format } => {
                self.operations.push(op);
                Queued::Asked(format)
            }
            Effect::Reply(reply) => Queued::Known(reply),
            Effect::Deferred(_) | Effect::Quit => return Err(NOT_ALLOWED.into()),
        });
        Ok(Effect::Reply(Reply::Simple("QUEUED")))
    }

    /// Estimates the transaction's memory use in bytes.
    pub fn weight(&self) -> usize {
        self.bytes + self.replies.len() * (size_of::<Queued>() + size_of::<Op<Update, Query>>())
    }
}

pub(super) const NOT_ALLOWED: &str = "ERR Command not allowed inside a transaction";

pub(super) fn multi(_: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    if client.transaction.is_some() {
        return Err("ERR MULTI calls can not be nested".into());
    }
    client.transaction = Some(Box::default());
    Ok(Effect::Reply(Reply::OK))
}

pub(super) fn discard(_: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    client.transaction.take().ok_or("ERR DISCARD without MULTI")?;
    Ok(Effect::Reply(Reply::OK))
}

pub(super) fn exec(_: &[&[u8]], client: &mut Client) -> Result<Effect, String> {
    let Transaction { operations, replies, is_aborted, .. } =
        *client.transaction.take().ok_or("ERR EXEC without MULTI")?;
    if is_aborted {
        return Err("EXECABORT Transaction discarded because of previous errors.".into());
    }
    let format = Format::Each(replies.into());
    let query = |op: &Op<Update, Query>| if let Op::Query(query) = op { Some(query.clone()) } else { None };
    Ok(match operations.iter().map(query).collect::<Option<Vec<_>>>() {
        Some(queries) if queries.is_empty() => Effect::Reply(format.of(Answer::Each(Vec::new()))),
        Some(queries) => Effect::Ask { op: Op::Query(Query::Batch(queries)), format },
        None => Effect::Ask { op: Op::Update(Update::Transaction(operations)), format },
    })
}
