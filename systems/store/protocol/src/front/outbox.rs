//! Buffers the output produced while handling one event: calls for replicas, and results for the layer above.

use rumormill_core::{Context, PeerId};

use super::chain::Chain;
use super::session::Sessions;
use crate::{Answered, Application, Call, Calls, Indication, MAX_MESSAGE_BYTES, Message, Store, Timestamp};

/// Maximum number of calls in a message.
const MAX_CALLS: usize = 4_096;

/// Maximum number of acknowledgements of completed updates in one message.
const MAX_FINISHED: usize = 1_024;

/// Maximum encoded size of a call's header, that is, everything but its operation.
const CALL_BYTES: usize = 64;

/// Maximum encoded size of a vector-clock entry.
const PART_BYTES: usize = 25;

/// Number of recent labels that are searched for a duplicate before adding one. Equal labels tend to be consecutive.
const RECENT: usize = 4;

pub(super) struct Outbox<A: Application> {
    /// The message being built for each replica, with its approximate size. Replicas are few, so a list suffices.
    open: Vec<(PeerId, Calls<A>, usize)>,
    /// Completed calls.
    pub answers: Vec<Answered<A>>,
    /// Expected number of calls per message, for preallocation.
    expected: usize,
}

impl<A: Application> Outbox<A> {
    pub fn new() -> Self {
        Self::expecting(0, 0)
    }

    /// Creates an outbox with capacity for these numbers of calls and results.
    pub fn expecting(calls: usize, answers: usize) -> Self {
        Self { open: Vec::new(), answers: Vec::with_capacity(answers), expected: calls.min(MAX_CALLS) }
    }

    /// Reserves room for a chain whose label has `parts` vector-clock entries, and returns the index of the message to
    /// add it to. A chain is never split across messages.
    pub fn make_room(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        sessions: &mut Sessions<A>,
        chain: &Chain,
        parts: usize,
    ) -> usize {
        let bytes = chain.bytes + chain.len * CALL_BYTES + parts * PART_BYTES;
        let index = self.open.iter().position(|(peer, ..)| *peer == chain.to).unwrap_or_else(|| {
            self.open.push((chain.to, empty(self.expected), 0));
            self.open.len() - 1
        });
        let (_, message, filled) = &mut self.open[index];
        // Keep a quarter of the message free, as room for acknowledgements and as a margin for errors in `filled`.
        if *filled > 0 && (*filled + bytes > MAX_MESSAGE_BYTES / 4 * 3 || message.calls.len() >= MAX_CALLS) {
            let full = std::mem::replace(message, empty(self.expected));
            *filled = 0;
            send(cx, sessions, chain.to, full);
        }
        *filled += bytes;
        index
    }

    /// Returns the index of a label in a message, adding the label if necessary.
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

    pub fn add(&mut self, message: usize, calls: impl Iterator<Item = Call<A>>) {
        self.open[message].1.calls.extend(calls);
    }

    /// Sends all buffered messages, and delivers the completed calls' results to the layer above.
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
    // `knows: u64::MAX` stops the replica from replying with its membership. The real membership version is set only in
    // the last message to each replica.
    Calls { labels: Vec::new(), calls: Vec::with_capacity(expected), finished: Vec::new(), knows: u64::MAX }
}

fn send<A: Application>(cx: &mut Context<'_, Store<A>>, sessions: &mut Sessions<A>, to: PeerId, calls: Calls<A>) {
    let finished = sessions.acknowledge(MAX_FINISHED);
    cx.send(to, Message::Calls(Calls { finished, ..calls }));
}
