//! The message body and its encoding.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::pickle::{self, Pickled};
use crate::{ChartDescriptor, Keys};

/// A message published on a network.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// An event on the mesh.
    Event {
        /// The address of the sender's broker or machine. A Python node stops communicating if it knows no broker at
        /// this address.
        from: String,
        /// The signal.
        signal: String,
        /// The event's payload.
        payload: Value,
    },
    /// A trace or spy line. On the mesh network, this is a Python node's broker probe.
    Text(String),
}

/// The JSON form of an event.
#[derive(Serialize, Deserialize)]
struct Event {
    signal_name: String,
    #[serde(default)]
    payload: Value,
}

impl Message {
    /// Encodes and encrypts the message.
    pub(crate) fn seal(&self, keys: &Keys) -> Vec<u8> {
        let pickled = match self {
            Self::Text(text) => Pickled::Text(text.clone()),
            Self::Event { from, signal, payload } => {
                let event = Event { signal_name: signal.clone(), payload: payload.clone() };
                // Serializing a string and a JSON value cannot fail.
                Pickled::Pair(from.clone(), serde_json::to_string(&event).unwrap_or_default())
            }
        };
        keys.seal(&pickle::write(&pickled)).into_bytes()
    }

    /// Decrypts and decodes a message, or returns the reason for rejecting it.
    pub(crate) fn open(keys: &Keys, bytes: &[u8]) -> Result<Self, &'static str> {
        let opened = keys.open(bytes).ok_or(keys.refusal())?;
        match pickle::read(&opened).ok_or("the message has neither an event nor text")? {
            Pickled::Text(text) => Ok(Self::Text(text)),
            Pickled::Pair(from, json) => {
                let event = serde_json::from_str(&json).map_err(|_| "the message has no event")?;
                let Event { signal_name: signal, payload } = event;
                Ok(Self::Event { from, signal, payload })
            }
        }
    }
}

/// Fuzzes the decoder of a decrypted body, which any holder of the network key can send.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    if let Some(Pickled::Text(text)) = pickle::read(bytes) {
        let _ = ChartDescriptor::read(&text);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A key and tokens captured from Python nodes with miros-rabbitmq 0.2.0.
    const KEY: &str = "u3Uc-qAi9iiCv3fkBfRUAKrM1gH8w51-nVU8M8A73Jg=";
    const EVENT: &str = "gAAAAABq_7eDh9Rk9DqJ-FSaeHrn1KVejffRvRnanRhd2zDefy4gwDZylFsD0JDEg7z4HMFrU24ESW2YTuFcqORAba2YFUgHGxaofw0bNkecbON9cHGN62hdGuFcGsjQkgYuKSgRLi-Dat6V7LTUc6Pty0_Hy0B104RDtd7QH43tiv3idvmh6fI32HFEh65v86n6Kn5rdu6L";
    const SPY: &str = "gAAAAABq_7h9N3EUCG59pBgCJQCPJKhd305JQyio52YAj0eoDFjlMKNoVr1GUmBxSnRLRylGeFsEiyn58nHw5lylfQ_yfzPsZ7uz-ZCm8f51LePFAgVGG78=";

    #[test]
    fn messages_from_python_are_decoded() {
        let keys: Keys = KEY.parse().unwrap();
        let event =
            Message::Event { from: "192.168.7.2".into(), signal: "other_to_outer".into(), payload: json!("20ce9_ao") };
        assert_eq!(Message::open(&keys, EVENT.as_bytes()), Ok(event));
        assert_eq!(Message::open(&keys, SPY.as_bytes()), Ok(Message::Text("40024_ao START".into())));
        let other: Keys = Keys::generate().parse().unwrap();
        assert_eq!(Message::open(&other, SPY.as_bytes()), Err(other.refusal()));
    }

    #[test]
    fn messages_round_trip() {
        let keys: Keys = KEY.parse().unwrap();
        let payload = json!({"list": [1, null, ["x"]], "text": "é".repeat(10_000)});
        for message in [
            Message::Text("a line".into()),
            Message::Event { from: "::1".into(), signal: "GO".into(), payload },
            Message::Event { from: String::new(), signal: String::new(), payload: Value::Null },
        ] {
            assert_eq!(Message::open(&keys, &message.seal(&keys)), Ok(message));
        }
    }
}
