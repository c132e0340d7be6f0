//! Transactions and batches of queries: several operations that replicas execute as one.

use super::{Answer, Error, KeyValue, Query, Update};
use crate::{CallId, Changed, HlcTimestamp, Op};

/// The bytes that the answers with values may have together. With one short answer for each further operation, the
/// whole stays below the 2 MiB that a replica sends.
const MAX_ANSWER_BYTES: usize = 1 << 20;

impl KeyValue {
    pub(super) fn transact(
        &mut self,
        stamp: HlcTimestamp,
        steps: &[Op<Update, Query>],
        changed: &mut Changed,
    ) -> Answer {
        let mut budget = Budget(Some(MAX_ANSWER_BYTES));
        let answers = steps.iter().zip(0_u64..).map(|(step, index)| match step {
            Op::Query(query) => budget.read(|| self.answer(stamp.time, query)),
            Op::Update(update) => {
                // Each step has its own timestamp, and no other session's lies between two of them.
                let call = CallId { number: stamp.call.number.wrapping_add(index << 40), ..stamp.call };
                match self.execute(HlcTimestamp { call, ..stamp }, update, changed) {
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

/// The bytes left for answers; `None` after one did not fit.
struct Budget(Option<usize>);

impl Budget {
    fn read(&mut self, answer: impl FnOnce() -> Answer) -> Answer {
        let Some(left) = self.0 else { return Answer::Error(Error::TooLarge) };
        let answer = answer();
        self.0 = left.checked_sub(postcard::experimental::serialized_size(&answer).unwrap_or(usize::MAX));
        if self.0.is_some() { answer } else { Answer::Error(Error::TooLarge) }
    }
}
