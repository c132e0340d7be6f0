//! The host of `http_client(..)` in a [trial](crate::deployment::trial): it tries whether its requests work at all.

use super::{Cx, Role, STANDARD_OUTPUT, Start};
use crate::Supervised;

#[derive(Default)]
pub(crate) struct Rehearsal {
    input: String,
    /// The error says what is wrong with the requests.
    pub verdict: Option<Result<(), String>>,
}

impl Role for Rehearsal {
    fn on_command_start(&mut self, _: &mut Supervised, _: &mut Cx<'_>, _: Start) {
        self.input = "{\"f\":\"rehearse\"}\n".into();
    }

    fn take_input(&mut self) -> String {
        std::mem::take(&mut self.input)
    }

    fn takes_line(&mut self, _: &mut Supervised, _: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        let mistake = serde_json::from_str::<Option<String>>(line).ok().filter(|_| stream == STANDARD_OUTPUT);
        if let Some(mistake) = mistake {
            self.verdict = Some(mistake.map_or(Ok(()), Err));
        }
        false
    }
}
