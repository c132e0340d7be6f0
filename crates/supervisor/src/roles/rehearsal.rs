//! The host of `http_client(..)` in a [trial](crate::deployment::trial): it tries whether its requests work at all.

use std::collections::BTreeMap;

use super::{Cx, Role, STANDARD_OUTPUT, Start};
use crate::Supervised;

/// For each request that is answered with plain text: how often an answer mentions the id of one record.
pub(crate) type Mentions = BTreeMap<String, u32>;

#[derive(Default)]
pub(crate) struct Rehearsal {
    input: String,
    /// The error says what is wrong with the requests.
    pub verdict: Option<Result<Mentions, String>>,
}

impl Role for Rehearsal {
    fn on_command_start(&mut self, _: &mut Supervised, _: &mut Cx<'_>, _: Start) {
        self.input = "{\"f\":\"rehearse\"}\n".into();
    }

    fn take_input(&mut self) -> String {
        std::mem::take(&mut self.input)
    }

    fn takes_line(&mut self, _: &mut Supervised, _: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        if let (STANDARD_OUTPUT, Ok(verdict)) = (stream, serde_json::from_str(line)) {
            self.verdict = Some(verdict);
        }
        false
    }
}
