//! What goes over links: messages that were said in quick succession travel together, encrypted [once](envelope).
//!
//! Each token has its price, and each thread that something passes on its way. So whoever speaks over links puts what waits into one
//! parcel, as long as the routing key stays the same, so that the order does, too. Nobody waits for company: who says one thing sends
//! it at once. The keys of the network hold for a parcel as they do for a message: it is opened whole, or refused whole, and once.
//!
//! **Bounds.** Messages of a parcel: [`MESSAGES_MAX`]. One of [`FULL`] bytes takes no more.

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::Receiver;

use crate::speaker::Letter;
use crate::{Heard, Keys, Links, Network, Said, Stamp, envelope};

/// Messages that travel together, at most.
pub(crate) const MESSAGES_MAX: usize = 64;

/// So many bytes are enough: more of them would not make it cheaper.
const FULL: usize = 32 << 10;

/// Room for a message of the usual length.
const EACH: usize = 384;

/// What somebody said, as it lies in a parcel; a stamp follows it.
#[derive(Serialize, Deserialize)]
enum Form<'a> {
    Text(&'a str),
    /// The payload is JSON.
    Event {
        from: &'a str,
        signal: &'a str,
        #[serde(with = "serde_bytes")]
        payload: &'a [u8],
    },
}

/// The bytes of a message. Those of several, one after the other, are a parcel.
pub(crate) fn write(said: &Said, stamp: Option<&Stamp>) -> Vec<u8> {
    let mut json = Vec::with_capacity(EACH);
    let form = match said {
        Said::Text(text) => Form::Text(text),
        Said::Event { from, signal, payload } => {
            // A value of JSON is always JSON.
            let _ = serde_json::to_writer(&mut json, payload);
            Form::Event { from, signal, payload: &json }
        }
    };
    // What is in memory can be written there.
    postcard::to_extend(&(form, stamp), Vec::with_capacity(EACH)).unwrap_or_default()
}

/// Says what waits, until there is nobody left who speaks.
pub(crate) async fn speak(links: Links, network: Network, keys: Keys, mut next: Receiver<Letter>) {
    let mut waiting = Vec::with_capacity(MESSAGES_MAX);
    while next.recv_many(&mut waiting, MESSAGES_MAX).await > 0 {
        let mut letters = waiting.drain(..).peekable();
        while let Some(Letter { key, body: mut parcel, .. }) = letters.next() {
            parcel.reserve_exact(letters.len() * EACH + envelope::MORE);
            let fits = |more: &Letter, bytes: usize| more.key == key && bytes + more.body.len() <= FULL;
            while let Some(more) = letters.next_if(|more| fits(more, parcel.len())) {
                parcel.extend(more.body);
            }
            let Some(sealed) = envelope::seal(&keys, parcel) else {
                tracing::error!(key, "not sent: the system has no randomness to encrypt it with");
                continue;
            };
            if !links.say(network, key, sealed).await {
                return;
            }
        }
    }
}

/// All that was said in a parcel, or why nobody can tell.
pub(crate) fn open(keys: &Keys, sealed: Vec<u8>) -> Vec<Heard> {
    envelope::open(keys, sealed).map_or_else(|| vec![Heard::Refused(keys.refusal())], |opened| read(&opened))
}

fn read(mut rest: &[u8]) -> Vec<Heard> {
    let mut all = Vec::new();
    while !rest.is_empty() {
        let next = if all.len() < MESSAGES_MAX { take(&mut rest) } else { Err("there are too many messages in it") };
        let is_over = next.is_err();
        all.push(next.unwrap_or_else(Heard::Refused));
        if is_over {
            break;
        }
    }
    all
}

fn take(rest: &mut &[u8]) -> Result<Heard, &'static str> {
    let ((form, stamp), after) =
        postcard::take_from_bytes(rest).map_err(|_| "there is neither an event nor a text in it")?;
    *rest = after;
    let said = match form {
        Form::Text(text) => Said::Text(text.into()),
        Form::Event { from, signal, payload } => {
            let payload = serde_json::from_slice(payload).map_err(|_| "there is no event in it")?;
            Said::Event { from: from.into(), signal: signal.into(), payload }
        }
    };
    Ok(Heard::Said(said, stamp))
}

/// For the fuzzer: a parcel whose key is known, as that of everybody who is on the network.
///
/// # Panics
/// When what was read is written as something else.
#[doc(hidden)]
pub fn fuzz_parcel(bytes: &[u8]) {
    let heard = read(bytes);
    assert!(heard.len() <= MESSAGES_MAX + 1, "more than may go together");
    let said = heard.iter().filter_map(|heard| match heard {
        Heard::Said(said, stamp) => Some(write(said, stamp.as_ref())),
        _ => None,
    });
    let (count, again) = said.fold((0, Vec::new()), |(count, all), said| (count + 1, [all, said].concat()));
    let again = read(&again);
    assert!(
        again.len() == count && again.iter().all(|heard| matches!(heard, Heard::Said(..))),
        "it does not come back"
    );
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::Cause;

    fn said(number: u64) -> (Said, Option<Stamp>) {
        let cause = Cause { by: "east".into(), time: number, signal: "GO".into() };
        let stamp = Stamp { by: "north".into(), time: number + 1, cause: (number > 1).then_some(cause), chart: None };
        match number % 3 {
            0 => (Said::Text("é".repeat(number as usize)), None),
            1 => (Said::Event { from: String::new(), signal: String::new(), payload: Value::Null }, Some(stamp)),
            _ => (Said::Event { from: "::1".into(), signal: "GO".into(), payload: json!([number, {}]) }, Some(stamp)),
        }
    }

    #[test]
    fn what_goes_together_comes_in_order_and_with_its_key_only() {
        let [keys, other]: [Keys; 2] = [(); 2].map(|()| Keys::generate().parse().unwrap());
        let all: Vec<_> = (0..MESSAGES_MAX as u64).map(said).collect();
        let parcel: Vec<u8> = all.iter().flat_map(|(said, stamp)| write(said, stamp.as_ref())).collect();
        let sealed = envelope::seal(&keys, parcel).unwrap();
        let heard: Vec<_> = all.into_iter().map(|(said, stamp)| Heard::Said(said, stamp)).collect();
        assert_eq!(open(&keys, sealed.clone()), heard);
        assert_eq!(open(&other, sealed), [Heard::Refused(other.refusal())], "once for all of them");
    }

    #[test]
    fn what_is_wrong_in_it_is_told_once_after_what_is_right() {
        let (said, stamp) = said(2);
        let right = write(&said, stamp.as_ref());
        let many = read(&right.repeat(MESSAGES_MAX + 9));
        assert_eq!(
            (many.len(), many.last()),
            (MESSAGES_MAX + 1, Some(&Heard::Refused("there are too many messages in it")))
        );
        let cut = read(&[&right[..], &right[1..], &right].concat());
        assert!(matches!(&cut[..], [Heard::Said(..), Heard::Refused(_)]), "{cut:?}");
    }
}
