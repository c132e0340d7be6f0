//! The fuzz target: treats bytes as input to a node's two ports, and as other nodes' responses.

use std::fmt::Debug;

use super::command::Command;
use super::contact::Contact;
use super::message::{Message, Parsed};
use super::state::State;

/// Parses the bytes as a message, a command and a response.
///
/// # Panics
/// If a valid message does not round-trip, or one of its prefixes is rejected.
pub fn fuzz(bytes: &[u8]) {
    in_pieces(bytes, Message::parse);
    in_pieces(bytes, Command::parse);
    let me = Contact::new("127.0.0.1", 40_000);
    if let Some(message) = Message::parse(bytes).at_end() {
        let text = message.text(&me);
        // Re-encoding adds the sender's address and may exceed the size limit, so skip messages that grew.
        if text.len() <= bytes.len() {
            assert_eq!(Message::parse(text.as_bytes()).at_end().as_ref(), Some(&message));
        }
        act(me, message);
    }
    if let Some(node) = std::str::from_utf8(bytes).ok().and_then(Contact::answered) {
        assert_eq!(Contact::answered(&node.answer()), Some(node));
    }
}

/// Checks that appending bytes to a rejected prefix never yields a valid message.
fn in_pieces<T: Debug>(bytes: &[u8], parse: fn(&[u8]) -> Parsed<T>) {
    let message = parse(bytes).at_end();
    for end in [bytes.len() / 2, bytes.len().saturating_sub(1)] {
        if matches!(parse(&bytes[..end]), Parsed::Wrong) {
            assert!(message.is_none(), "{message:?} has an invalid prefix of {end} bytes");
        }
    }
}

/// Applies the message to a fresh node state, to check that this does not panic.
fn act(me: Contact, message: Message) {
    let mut state = State::new(me, 1 << 10);
    match message {
        Message::Insert(node) | Message::UpdatePred(node) => state.change(|ring| ring.set_pred(node)),
        Message::UpdateSucc(node) => state.change(|ring| ring.set_succ(node)),
        Message::Write { key, value, .. } => {
            let _ = state.put(key.clone(), &value);
            state.mark_for_replication(&key);
        }
        Message::Lookup(key) | Message::Read(key) => drop(state.ring().answer(&key).answer()),
        Message::FindPeer => {}
    }
    state.drop_surplus();
}
