//! Batching for direct links: messages published in quick succession are sent together and encrypted [once](envelope).
//!
//! Each Fernet token and each hand-off between threads has a fixed cost, so the publisher packs consecutive queued
//! messages with the same routing key into one batch, in order. It never delays a message to fill a batch. A batch uses
//! the same network keys as a single message, and is decrypted or rejected as a unit, with one report per rejection.
//!
//! **Bounds.** A batch is closed at [`MESSAGES_MAX`] messages or [`FULL`] bytes.

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::Receiver;

use crate::publisher::Outgoing;
use crate::{Keys, Links, ListenerEvent, Message, Network, Stamp, envelope};

pub(crate) const MESSAGES_MAX: usize = 64;

/// Target batch size in bytes. Larger batches would not reduce the per-message cost any further.
const FULL: usize = 32 << 10;

const TYPICAL_BYTES: usize = 384;

/// The wire format of one message in a batch. It is followed by the message's optional `Stamp`.
#[derive(Serialize, Deserialize)]
enum Encoded<'a> {
    Text(&'a str),
    /// The payload is JSON.
    Event {
        from: &'a str,
        signal: &'a str,
        #[serde(with = "serde_bytes")]
        payload: &'a [u8],
    },
}

/// Encodes a message. A batch is a concatenation of encoded messages.
pub(crate) fn write(message: &Message, stamp: Option<&Stamp>) -> Vec<u8> {
    let mut json = Vec::with_capacity(TYPICAL_BYTES);
    let form = match message {
        Message::Text(text) => Encoded::Text(text),
        Message::Event { from, signal, payload } => {
            // Serializing a JSON value cannot fail.
            let _ = serde_json::to_writer(&mut json, payload);
            Encoded::Event { from, signal, payload: &json }
        }
    };
    // Encoding into a vector cannot fail.
    postcard::serialize_with_flavor(&(form, stamp), Vec::with_capacity(TYPICAL_BYTES)).unwrap_or_default()
}

/// Publishes queued messages in batches until every sender is dropped.
pub(crate) async fn run_publisher(links: Links, network: Network, keys: Keys, mut next: Receiver<Outgoing>) {
    let mut waiting = Vec::with_capacity(MESSAGES_MAX);
    while next.recv_many(&mut waiting, MESSAGES_MAX).await > 0 {
        let mut queued = waiting.drain(..).peekable();
        while let Some(Outgoing { key, body: mut batch, .. }) = queued.next() {
            batch.reserve_exact(queued.len() * TYPICAL_BYTES + envelope::OVERHEAD);
            let fits = |more: &Outgoing, bytes: usize| more.key == key && bytes + more.body.len() <= FULL;
            while let Some(more) = queued.next_if(|more| fits(more, batch.len())) {
                batch.extend(more.body);
            }
            let Some(sealed) = envelope::seal(&keys, batch) else {
                tracing::error!(key, "not sent: cannot get randomness for encryption");
                continue;
            };
            if !links.publish(network, key, sealed).await {
                return;
            }
        }
    }
}

/// Decrypts and decodes a batch. On failure, the result ends with a single `Refused` event.
pub(crate) fn open(keys: &Keys, sealed: Vec<u8>) -> Vec<ListenerEvent> {
    envelope::open(keys, sealed).map_or_else(|| vec![ListenerEvent::Refused(keys.refusal())], |opened| read(&opened))
}

fn read(mut rest: &[u8]) -> Vec<ListenerEvent> {
    let mut all = Vec::new();
    while !rest.is_empty() {
        let next = if all.len() < MESSAGES_MAX { take(&mut rest) } else { Err("the batch has too many messages") };
        let is_over = next.is_err();
        all.push(next.unwrap_or_else(ListenerEvent::Refused));
        if is_over {
            break;
        }
    }
    all
}

fn take(rest: &mut &[u8]) -> Result<ListenerEvent, &'static str> {
    let ((form, stamp), after) =
        postcard::take_from_bytes(rest).map_err(|_| "the message has neither an event nor text")?;
    *rest = after;
    let message = match form {
        Encoded::Text(text) => Message::Text(text.into()),
        Encoded::Event { from, signal, payload } => {
            let payload = serde_json::from_slice(payload).map_err(|_| "the message has no event")?;
            Message::Event { from: from.into(), signal: signal.into(), payload }
        }
    };
    Ok(ListenerEvent::Message(message, stamp))
}

/// Fuzzes the decoder of a decrypted batch, which any holder of the network key can send.
///
/// # Panics
/// When the decoded messages do not survive a round trip.
#[doc(hidden)]
pub fn fuzz_batch(bytes: &[u8]) {
    let incoming = read(bytes);
    assert!(incoming.len() <= MESSAGES_MAX + 1, "the batch exceeds its message limit");
    let message = incoming.iter().filter_map(|incoming| match incoming {
        ListenerEvent::Message(message, stamp) => Some(write(message, stamp.as_ref())),
        _ => None,
    });
    let (count, again) = message.fold((0, Vec::new()), |(count, all), message| (count + 1, [all, message].concat()));
    let again = read(&again);
    assert!(
        again.len() == count && again.iter().all(|incoming| matches!(incoming, ListenerEvent::Message(..))),
        "the batch does not round-trip"
    );
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::Cause;

    fn message(number: u64) -> (Message, Option<Stamp>) {
        let cause = Cause { by: "east".into(), time: number, signal: "GO".into() };
        let stamp = Stamp { by: "north".into(), time: number + 1, cause: (number > 1).then_some(cause), chart: None };
        match number % 3 {
            0 => (Message::Text("é".repeat(number as usize)), None),
            1 => (Message::Event { from: String::new(), signal: String::new(), payload: Value::Null }, Some(stamp)),
            _ => {
                (Message::Event { from: "::1".into(), signal: "GO".into(), payload: json!([number, {}]) }, Some(stamp))
            }
        }
    }

    #[test]
    fn encrypted_batch_round_trips_only_with_matching_key() {
        let [keys, other]: [Keys; 2] = [(); 2].map(|()| Keys::generate().parse().unwrap());
        let all: Vec<_> = (0..MESSAGES_MAX as u64).map(message).collect();
        let batch: Vec<u8> = all.iter().flat_map(|(message, stamp)| write(message, stamp.as_ref())).collect();
        let sealed = envelope::seal(&keys, batch).unwrap();
        let incoming: Vec<_> = all.into_iter().map(|(message, stamp)| ListenerEvent::Message(message, stamp)).collect();
        assert_eq!(open(&keys, sealed.clone()), incoming);
        assert_eq!(
            open(&other, sealed),
            [ListenerEvent::Refused(other.refusal())],
            "one rejection for the whole batch"
        );
    }

    #[test]
    fn malformed_batch_yields_valid_prefix_then_error() {
        let (message, stamp) = message(2);
        let right = write(&message, stamp.as_ref());
        let many = read(&right.repeat(MESSAGES_MAX + 9));
        assert_eq!(
            (many.len(), many.last()),
            (MESSAGES_MAX + 1, Some(&ListenerEvent::Refused("the batch has too many messages")))
        );
        let cut = read(&[&right[..], &right[1..], &right].concat());
        assert!(matches!(&cut[..], [ListenerEvent::Message(..), ListenerEvent::Refused(_)]), "{cut:?}");
    }
}
