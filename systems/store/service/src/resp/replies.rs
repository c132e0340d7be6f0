//! A connection's reply queue: keeps replies in command order, and applies backpressure.
//!
//! A client may pipeline any number of commands without reading a reply, so the queue limits both the number of pending
//! replies and their memory use. The size of an outstanding result is estimated. At either limit the connection stops
//! reading, and TCP flow control blocks the client while the accepted commands are answered.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use bytes::BytesMut;
use rumormill_store_protocol::Answered;
use rumormill_store_protocol::apps::Bundle;

use super::client::Client;
use super::memory_use;
use super::reply::{Reply, Version};
use super::results::Format;
use crate::pending::Answer;

/// Maximum number of pending commands: enough for one full batch of 256 calls in flight and another queued.
const MAX_WAITING: usize = 512;

/// Limit on the estimated memory use of the pending commands. The estimate is too low when results of the maximum size
/// (2 MiB) follow small ones, so actual use can reach [`MAX_WAITING`] times 2 MiB.
const MAX_BYTES: usize = 8 << 20;

/// Initial estimate of a result's size.
const INITIAL_ESTIMATE: usize = 64 << 10;

/// The pending replies, in command order.
pub(super) struct Replies {
    /// Sequence number of the first pending reply.
    first: Cell<u64>,
    waiting: RefCell<VecDeque<Slot>>,
    /// Number of replies at the front of the queue that are ready to be written.
    known: Cell<usize>,
    /// Estimated memory use of the pending replies.
    bytes: Cell<usize>,
    /// Estimated size of the next result: a decaying maximum of recent result sizes.
    estimate: Cell<usize>,
}

struct Slot {
    /// The protocol version in which to encode the reply.
    version: Version,
    state: State,
    weight: usize,
}

enum State {
    /// The store has not answered.
    Open(Format),
    /// The store has answered, but an earlier command is still pending.
    Answered(Format, Box<Answer<Bundle>>),
    /// The reply is computed once all earlier commands are answered.
    Deferred(fn(&mut Client) -> Reply),
    /// The reply is ready.
    Known(Reply),
}

impl Replies {
    pub fn new() -> Self {
        let (first, waiting, known, bytes) = (Cell::new(0), RefCell::default(), Cell::new(0), Cell::new(0));
        Self { first, waiting, known, bytes, estimate: Cell::new(INITIAL_ESTIMATE) }
    }

    /// Stores the result of command `number`. Returns true if that command is at the head of the queue.
    pub fn answered(&self, number: u64, answer: &mut Answered<Bundle>, client: &mut Client) -> bool {
        let index = number.wrapping_sub(self.first.get()) as usize;
        let mut waiting = self.waiting.borrow_mut();
        let Some(slot) = waiting.get_mut(index) else { return false };
        let State::Open(format) = &mut slot.state else { return false };
        let format = std::mem::replace(format, Format::Plain);
        let weight = memory_use::of_answer(&answer.result) + memory_use::of_format(&format);
        self.bytes.set(self.bytes.get() - slot.weight + weight);
        let estimate = self.estimate.get();
        self.estimate.set(weight.max(estimate - estimate / 8));
        slot.weight = weight;
        if index > self.known.get() {
            slot.state = State::Answered(format, Box::new(Answer::take(answer)));
            return false;
        }
        if answer.result.is_ok() {
            client.record_token(&answer.token);
        }
        slot.state = State::Known(format.reply(std::mem::replace(&mut answer.result, Ok(None))));
        self.known.set(index + 1);
        self.advance(&mut waiting, client);
        index == 0
    }

    /// Prepares the replies at the front of the queue for writing, up to the first command that has no result yet.
    fn advance(&self, waiting: &mut VecDeque<Slot>, client: &mut Client) {
        while let Some(slot) = waiting.get_mut(self.known.get()) {
            let reply = match std::mem::replace(&mut slot.state, State::Open(Format::Plain)) {
                State::Open(format) => {
                    slot.state = State::Open(format);
                    return;
                }
                State::Answered(format, answer) => {
                    if answer.result.is_ok() {
                        client.record_token(&answer.token);
                    }
                    format.reply(answer.result)
                }
                State::Deferred(reply) => reply(client),
                State::Known(reply) => reply,
            };
            slot.state = State::Known(reply);
            self.known.set(self.known.get() + 1);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.borrow().is_empty()
    }

    /// Returns whether another command may be accepted. This is always true when the queue is empty.
    pub fn has_room(&self) -> bool {
        self.waiting.borrow().len() < MAX_WAITING && self.bytes.get() < MAX_BYTES
    }

    /// Encodes the ready replies into `out`. Returns false if it stopped because `out` reached `most` bytes.
    pub fn write(&self, out: &mut BytesMut, most: usize) -> bool {
        let mut waiting = self.waiting.borrow_mut();
        while out.len() < most {
            let known = waiting.pop_front_if(|slot| matches!(slot.state, State::Known(_)));
            let Some(Slot { version, state: State::Known(reply), weight }) = known else {
                if waiting.is_empty() {
                    // Reset the ring buffer, so that the next reply reuses the first slot, still in the CPU cache.
                    waiting.clear();
                }
                return true;
            };
            self.first.set(self.first.get() + 1);
            self.known.set(self.known.get() - 1);
            self.bytes.set(self.bytes.get() - weight);
            reply.write(version, out);
        }
        false
    }

    /// Appends a reply that is already known.
    pub fn ready(&self, version: Version, reply: Reply) {
        let weight = memory_use::of_reply(&reply);
        self.push(version, State::Known(reply), weight);
    }

    /// Appends a reply that depends on the results of earlier commands.
    pub fn defer(&self, version: Version, reply: fn(&mut Client) -> Reply, client: &mut Client) {
        self.push(version, State::Deferred(reply), memory_use::OVERHEAD);
        self.advance(&mut self.waiting.borrow_mut(), client);
    }

    /// Reserves a slot for the reply to a command that is `command` bytes long, and returns its sequence number.
    pub fn open(&self, version: Version, format: Format, command: usize) -> u64 {
        self.push(version, State::Open(format), memory_use::OVERHEAD + command + self.estimate.get())
    }

    fn push(&self, version: Version, state: State, weight: usize) -> u64 {
        let mut waiting = self.waiting.borrow_mut();
        self.bytes.set(self.bytes.get() + weight);
        if matches!(state, State::Known(_)) && self.known.get() == waiting.len() {
            self.known.set(waiting.len() + 1);
        }
        waiting.push_back(Slot { version, state, weight });
        self.first.get() + waiting.len() as u64 - 1
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use bytes::Bytes;
    use rumormill_store_protocol::apps::{bundle, kv};
    use rumormill_store_protocol::{SessionId, Token};

    use super::super::server::Server;
    use super::*;

    const V2: Version = Version::Resp2;

    fn client() -> Client {
        Client::new(Rc::new(Server::new(([127, 0, 0, 1], 6_379).into(), || 0)), SessionId(1))
    }

    /// Answers a command with a value of this size.
    fn answer(replies: &Replies, number: u64, bytes: usize, client: &mut Client) -> bool {
        let result = Ok(Some(bundle::Answer::Kv(kv::Answer::Value(Some(vec![b'x'; bytes].into())))));
        let token = Token { time: number, ..Token::default() };
        replies.answered(number, &mut Answered { ticket: 0, session: SessionId(1), token, result }, client)
    }

    /// Adds pending commands until the queue is full, and returns their sequence numbers.
    fn fill(replies: &Replies) -> Vec<u64> {
        let ask = |_| replies.has_room().then(|| replies.open(V2, Format::Plain, 20));
        (0..100_000).map_while(ask).collect()
    }

    #[test]
    fn queue_capacity_adapts_to_reply_size() {
        let replies = Replies::new();
        let first = fill(&replies);
        assert!((64..=128).contains(&first.len()), "{}", first.len());
        let mut client = client();
        let can_be_written = first.iter().filter(|&&number| answer(&replies, number, 10, &mut client));
        assert_eq!(can_be_written.count(), 1, "only the first answer makes a reply writable");
        assert_eq!(first.len() + fill(&replies).len(), MAX_WAITING);

        let replies = Replies::new();
        answer(&replies, replies.open(V2, Format::Plain, 20), 1 << 20, &mut client);
        assert!((5..=8).contains(&fill(&replies).len()), "each pending reply is estimated from the last one");
    }

    #[test]
    fn unsent_replies_count_toward_the_memory_limit() {
        let replies = Replies::new();
        let open = fill(&replies);
        let mut client = client();
        open.iter().for_each(|&number| _ = answer(&replies, number, 200_000, &mut client));
        assert!(!replies.has_room() && replies.bytes.get() > open.len() * 200_000);
    }

    #[test]
    fn out_of_order_results_are_written_in_command_order() {
        let (replies, mut client, mut out) = (Replies::new(), client(), BytesMut::new());
        let newest = |client: &mut Client| Reply::Integer(client.token.time as i64);
        let numbers: Vec<u64> = (0..3).map(|_| replies.open(V2, Format::Plain, 20)).collect();
        replies.defer(V2, newest, &mut client);
        replies.ready(V2, Reply::OK);
        assert!(!answer(&replies, numbers[2], 3, &mut client) && !answer(&replies, numbers[1], 2, &mut client));
        assert!(replies.write(&mut out, 1_000) && out.is_empty(), "the first is still pending");
        assert!(answer(&replies, numbers[0], 1, &mut client), "all replies are now ready");
        assert!(replies.write(&mut out, 1_000) && replies.is_empty());
        assert_eq!(&out[..], b"$1\r\nx\r\n$2\r\nxx\r\n$3\r\nxxx\r\n:2\r\n+OK\r\n");
        replies.defer(V2, newest, &mut client);
        assert!(replies.write(&mut out, 1_000) && out.ends_with(b"+OK\r\n:2\r\n"), "no earlier reply is pending");
        assert!(!answer(&replies, numbers[1], 9, &mut client), "it was answered before");
        let last = replies.open(V2, Format::Plain, 20);
        assert_eq!((last, answer(&replies, last, 0, &mut client)), (6, true));
    }

    #[test]
    fn local_replies_count_toward_the_memory_limit() {
        let replies = Replies::new();
        let long = Bytes::from(vec![b'x'; 1 << 20]);
        let echoes = (0..100).take_while(|_| replies.has_room());
        assert_eq!(echoes.map(|_| replies.ready(V2, Reply::Bulk(long.clone()))).count(), 8);
    }
}
