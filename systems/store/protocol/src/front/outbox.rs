//! The output buffer of one activation: calls for replicas and answers for the layer above.

use rumormill_core::{Context, PeerId};

use super::chain::Chain;
use super::session::Sessions;
use crate::{Answered, Application, Call, Calls, Indication, MAX_MESSAGE_BYTES, Message, Store, Timestamp};

/// The most calls of a message.
const MAX_CALLS: usize = 4_096;

/// The most acknowledgements of a message.
const MAX_FINISHED: usize = 1_024;

/// Bytes of a call besides its operation, at most: the session's id, numbers, time.
const CALL_BYTES: usize = 64;

/// Bytes of a part of a label, at most.
const PART_BYTES: usize = 25;

/// Labels that a new one is compared with: sessions that see the same have equal ones, one after the other.
const RECENT: usize = 4;

/// What one activation has for others.
pub(super) struct Outbox<A: Application> {
    /// The message for each replica, and about how many bytes it has. Replicas are few.
    open: Vec<(PeerId, Calls<A>, usize)>,
    /// Calls that are over.
    pub answers: Vec<Answered<A>>,
    /// Calls that are expected in a message.
    expected: usize,
}

impl<A: Application> Outbox<A> {
    pub fn new() -> Self {
        Self::expecting(0, 0)
    }

    /// With room for so many calls, and so many answers.
    pub fn expecting(calls: usize, answers: usize) -> Self {
        Self { open: Vec::new(), answers: Vec::with_capacity(answers), expected: calls.min(MAX_CALLS) }
    }

    /// Makes room for the calls of a chain with a label of so many parts, and says in which message. A chain is never
    /// divided between messages.
    pub fn make_room(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        sessions: &mut Sessions<A>,
        chain: &Chain,
        parts: usize,
    ) -> usize {
        let bytes = chain.bytes + chain.len * CALL_BYTES + parts * PART_BYTES;
        let place = self.open.iter().position(|(peer, ..)| *peer == chain.to).unwrap_or_else(|| {
            self.open.push((chain.to, empty(self.expected), 0));
            self.open.len() - 1
        });
        let (_, message, filled) = &mut self.open[place];
        // A quarter is left for acknowledgements, and for what was estimated too low.
        if *filled > 0 && (*filled + bytes > MAX_MESSAGE_BYTES / 4 * 3 || message.calls.len() >= MAX_CALLS) {
            let full = std::mem::replace(message, empty(self.expected));
            *filled = 0;
            send(cx, sessions, chain.to, full);
        }
        *filled += bytes;
        place
    }

    /// The number of a label in a message.
    pub fn label(&mut self, message: usize, label: &Timestamp) -> u32 {
        let labels = &mut self.open[message].1.labels;
        let recent = labels.len().saturating_sub(RECENT);
        let known = labels[recent..].iter().position(|known| known == label).map(|known| recent + known);
        let number = known.unwrap_or_else(|| {
            labels.push(label.clone());
            labels.len() - 1
        });
        number as u32
    }

    /// Adds calls to a message.
    pub fn add(&mut self, message: usize, calls: impl Iterator<Item = Call<A>>) {
        self.open[message].1.calls.extend(calls);
    }

    /// Sends everything.
    pub fn send(self, cx: &mut Context<'_, Store<A>>, sessions: &mut Sessions<A>, knows: u64) {
        for (to, message, _) in self.open {
            send(cx, sessions, to, Calls { knows, ..message });
        }
        if !self.answers.is_empty() {
            cx.indicate(Indication::Answers(self.answers));
        }
    }
}

fn empty<A: Application>(expected: usize) -> Calls<A> {
    // A message that leaves before the others is of so many calls that the next one can say what is known.
    Calls { labels: Vec::new(), calls: Vec::with_capacity(expected), finished: Vec::new(), knows: u64::MAX }
}

fn send<A: Application>(cx: &mut Context<'_, Store<A>>, sessions: &mut Sessions<A>, to: PeerId, calls: Calls<A>) {
    let finished = sessions.acknowledge(MAX_FINISHED);
    cx.send(to, Message::Calls(Calls { finished, ..calls }));
}
