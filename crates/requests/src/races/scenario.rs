//! What a run does with the request at which it cuts off the tests, and the text that names that.

use rumormill_core::plan::{Round, TableFault, TableFaultKind};

use super::oracle::Oracle;

/// Calls are indices of the [recording](super::recording::Recording), and steps count from 1.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scenario {
    /// One request is held after a step, while the other runs.
    Race { held: usize, other: usize, start: Start, step: usize },
    /// A host is killed after a step of a request, and starts again.
    Crash { call: usize, victim: u32, step: usize },
    /// A request is sent twice, as after a lost reply.
    Retry { call: usize },
}

/// The state from which a race starts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    /// That before the earlier of its requests.
    Earlier,
    Later,
    /// That in which repeats of the request have left room for only one more.
    Limit,
}

impl Scenario {
    pub fn to_row(self, oracle: &Oracle) -> TableFault {
        let recording = oracle.recording();
        let (kind, calls, text) = match self {
            Self::Race { held, other, start, step } => {
                let start = match start {
                    Start::Earlier => "",
                    Start::Later => " from the later",
                    Start::Limit => " at its limit",
                };
                let [first, second] = [held, other].map(|call| recording.name_of(call));
                (TableFaultKind::Race, vec![held, other], format!("race {first} with {second} at step {step}{start}"))
            }
            Self::Crash { call, victim, step } => {
                let text = format!("crash {} in {} at step {step}", oracle.host_name(victim), recording.name_of(call));
                (TableFaultKind::Crash, vec![call], text)
            }
            Self::Retry { call } => (TableFaultKind::Retry, vec![call], format!("retry {}", recording.name_of(call))),
        };
        let routes = calls.into_iter().map(|call| recording.calls[call].route.clone());
        TableFault { round: Round::Requests, kind, services: routes.collect(), text }
    }

    /// Reads the text of [`Scenario::to_row`]. The error continues a sentence about the host of the tests.
    pub fn parse(text: &str, oracle: &Oracle) -> Result<Self, String> {
        let call = |words: &[&str]| {
            let (name, recording) = (words.join(" "), oracle.recording());
            let found = (0..recording.calls.len()).find(|index| recording.name_of(*index) == name);
            found.ok_or_else(|| format!("has tests that do not send `{name}`; search again"))
        };
        let malformed = || format!("cannot play `{text}`; copy the text from the output of a search");
        let number = |word: &str| word.parse::<usize>().map_err(|_| malformed());

        let words = Vec::from_iter(text.split_whitespace());
        match words[..] {
            ["race", _, _, _, "with", _, _, _, "at", "step", step, ref rest @ ..] => {
                let start = match rest {
                    [] => Start::Earlier,
                    ["from", "the", "later"] => Start::Later,
                    ["at", "its", "limit"] => Start::Limit,
                    _ => return Err(malformed()),
                };
                Ok(Self::Race { held: call(&words[1..4])?, other: call(&words[5..8])?, start, step: number(step)? })
            }
            ["crash", name, "in", _, _, _, "at", "step", step] => {
                let victim = oracle
                    .deployment
                    .number_of(name)
                    .ok_or_else(|| format!("cannot crash {name}, which is no service"))?;
                Ok(Self::Crash { call: call(&words[3..6])?, victim, step: number(step)? })
            }
            ["retry", _, _, _] => Ok(Self::Retry { call: call(&words[1..])? }),
            _ => Err(malformed()),
        }
    }
}
