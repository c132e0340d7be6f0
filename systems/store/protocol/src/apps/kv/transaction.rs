//! Transactions and batches of queries: several operations that replicas execute as one.

use super::{Answer, Error, KeyValue, Query, Update};
use crate::{CallId, Changed, HlcTimestamp, Op};

/// Maximum total size of the values in a transaction's or batch's results. The margin leaves room for a short result
/// for each remaining operation within the replica's reply limit of 2 MiB.
const MAX_ANSWER_BYTES: usize = 1 << 20;

impl KeyValue {
    pub(super) fn transact(&mut self, hlc: HlcTimestamp, steps: &[Op<Update, Query>], changed: &mut Changed) -> Answer {
        let mut budget = Budget(Some(MAX_ANSWER_BYTES));
        let answers = steps.iter().zip(0_u64..).map(|(step, index)| match step {
            Op::Query(query) => budget.read(|| self.answer(hlc.time, query)),
            Op::Update(update) => {
                // Give each operation its own timestamp. No other session's timestamp can fall between two of them.
                let call = CallId { number: hlc.call.number.wrapping_add(index << 40), ..hlc.call };
                match self.execute(HlcTimestamp { call, ..hlc }, update, changed) {
                    previous @ Answer::Value(Some(_)) => budget.read(|| previous),
                    answer => answer,
                }
            }
        });
        Answer::Each(answers.collect())
    }

    pub(super) fn answer_batch(&self, now: u64, queries: &[Query]) -> Answer {
        let mut budget = Budget(Some(MAX_ANSWER_BYTES));
        Answer::Each(queries.iter().map(|query| budget.read(|| self.answer(now, query))).collect())
    }
}

/// The remaining size budget for results in bytes, or `None` once a result has exceeded it.
struct Budget(Option<usize>);

impl Budget {
    fn read(&mut self, answer: impl FnOnce() -> Answer) -> Answer {
        let Some(left) = self.0 else { return Answer::Error(Error::TooLarge) };
        let answer = answer();
        self.0 = left.checked_sub(postcard::serialized_size(&answer).unwrap_or(usize::MAX));
        if self.0.is_some() { answer } else { Answer::Error(Error::TooLarge) }
    }
}
