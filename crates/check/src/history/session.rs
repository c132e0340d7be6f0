//! The four session guarantees (Terry, Demers, Petersen, Spreitzer, Theimer, Welch, "Session Guarantees for Weakly
//! Consistent Replicated Data", PDIS 1994).
//!
//! They restrict which writes a session or a server may miss:
//!
//! | Guarantee | Observer | Must reflect |
//! |---|---|---|
//! | read your writes | a session's reads | the session's earlier writes |
//! | monotonic reads | a session's reads | the writes that the session read earlier |
//! | monotonic writes | any observer of a session's write | that session's earlier writes |
//! | writes follow reads | any observer of a session's write | the writes that that session read earlier |
//!
//! A read misses a write if it returns the initial state or an older value. Writes to a key are ordered by the store's
//! versions, falling back to the labels of causal writes and then to the causal order. If responses carry labels, a
//! read's label must cover those of the session's earlier writes (or reads). If the replicas' executions are known,
//! they must respect the order that the last two guarantees require. A session may see either of two unordered writes.
//! The first two guarantees are also checked on set members.

use super::delivery::{self, Needs};
use super::index::{Index, Node, Source};
use super::{Kind, Label, SessionHistory, Verdict, causal};

mod observed_values;
mod sets;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
}

/// Checks that a session's reads reflect its earlier writes.
#[must_use]
pub fn read_your_writes(history: &SessionHistory) -> Verdict {
    check(history, Guarantee::ReadYourWrites)
}

/// Checks that a session's reads reflect everything that it read earlier.
#[must_use]
pub fn monotonic_reads(history: &SessionHistory) -> Verdict {
    check(history, Guarantee::MonotonicReads)
}

/// Checks that an observer of a write also observes the earlier writes of the same session.
#[must_use]
pub fn monotonic_writes(history: &SessionHistory) -> Verdict {
    check(history, Guarantee::MonotonicWrites)
}

/// Checks that an observer of a write also observes everything that the writer's session read before it.
#[must_use]
pub fn writes_follow_reads(history: &SessionHistory) -> Verdict {
    check(history, Guarantee::WritesFollowReads)
}

fn check(history: &SessionHistory, guarantee: Guarantee) -> Verdict {
    let index = match Index::new(history) {
        Ok(index) => index,
        Err(malformed) => return malformed.into(),
    };
    let found = guarantee.certain(history, &index).and_then(|()| guarantee.probable(&index));
    found.err().unwrap_or(Verdict::Holds { checked: index.len() })
}

impl Guarantee {
    /// Runs the checks that do not depend on which writes the ambiguous reads observed.
    fn certain(self, history: &SessionHistory, index: &Index<'_>) -> Result<(), Verdict> {
        match self {
            Self::ReadYourWrites | Self::MonotonicReads => self.labels(index)?,
            Self::MonotonicWrites => delivery::check(history, index, Needs::OwnUpdates)?,
            Self::WritesFollowReads => delivery::check(history, index, Needs::ReadWrites)?,
        }
        let order = causal::order(index).map_err(cyclic)?;
        if self.is_own() {
            sets::find(self, &order)?;
        }
        observed_values::find(self, &order)
    }

    /// Assigns each ambiguous read its most likely source write, then checks the returned values again.
    fn probable(self, index: &Index<'_>) -> Result<(), Verdict> {
        if index.ambiguous.is_empty() {
            return Ok(());
        }
        // A read without a possible source violates causal consistency, but not any single session guarantee.
        let resolved = causal::resolve(index).map_err(cyclic)?;
        let order = causal::order(&resolved.index).map_err(cyclic)?;
        observed_values::find(self, &order).map_err(|violated| match resolved.guessed {
            0 => violated,
            guessed => causal::undecided(guessed),
        })
    }

    /// Checks that each read's vector timestamp dominates the session's earlier timestamps.
    fn labels(self, index: &Index<'_>) -> Result<(), Verdict> {
        for chain in &index.chains {
            let mut last: Option<(Node, &Label)> = None;
            for &node in chain {
                let operation = index.operations[node as usize];
                let Some(label) = &operation.label else { continue };
                if let Some((known, before)) = last
                    && !operation.is_update()
                    && !before.is_within(label)
                {
                    let known = index.operations[known as usize];
                    let text = format!(
                        "{known} with label {before}, and then {} from a state with label {label}, which does not \
                         cover it",
                        operation.deed()
                    );
                    return Err(Verdict::violated(self.name(), text, &[known, operation]));
                }
                // While the guarantee holds, a session's timestamps only grow, so keeping the last one is enough.
                if operation.is_update() == (self == Self::ReadYourWrites) {
                    last = Some((node, label));
                }
            }
        }
        Ok(())
    }

    fn name(self) -> &'static str {
        match self {
            Self::ReadYourWrites => "ReadYourWrites",
            Self::MonotonicReads => "MonotonicReads",
            Self::MonotonicWrites => "MonotonicWrites",
            Self::WritesFollowReads => "WritesFollowReads",
        }
    }

    /// Returns whether the guarantee constrains the session's own reads, rather than other observers of its writes.
    fn is_own(self) -> bool {
        matches!(self, Self::ReadYourWrites | Self::MonotonicReads)
    }

    /// Returns the write that the operation `node` obliges later reads to reflect. Depending on the guarantee, that is
    /// the operation itself or the write that it read.
    fn required_write(self, index: &Index<'_>, node: Node) -> Option<Node> {
        match self {
            Self::ReadYourWrites | Self::MonotonicWrites => {
                matches!(index.operations[node as usize].kind, Kind::Write { .. }).then_some(node)
            }
            Self::MonotonicReads | Self::WritesFollowReads => match index.source[node as usize] {
                Source::Write(write) => Some(write),
                _ => None,
            },
        }
    }
}

fn cyclic(violated: Verdict) -> Verdict {
    let why = match violated {
        Verdict::Violated(witness) => {
            format!("causality is already violated, so the order of the writes is undefined: {witness}")
        }
        other => return other,
    };
    Verdict::Undecided { why }
}
