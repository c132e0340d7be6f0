//! Message bodies, timers and names from a child process, which the host treats as opaque values.

use std::fmt;
use std::sync::Arc;

use rumormill_core::facts::Payload;
use rumormill_core::secrets::Masks;
use rumormill_core::{Measure, Wire};
use rumormill_search::lock_step::wire::{Command, Description, Effect, Hello, Reply};
use rumormill_supervisor::texts::intern;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

use super::packets::packet_of;

/// A message between [`Remote`](super::Remote) peers.
#[derive(Clone)]
pub struct Message(Arc<Parts>);

struct Parts {
    kind: &'static str,
    body: Box<RawValue>,
    description: Option<Description>,
    /// The masks for a packet in its body. A decoded message has none.
    masks: Option<Masks>,
}

impl Message {
    pub(super) fn new(
        kind: &str,
        body: Box<RawValue>,
        description: Option<Description>,
        masks: Option<&Masks>,
    ) -> Result<Self, String> {
        Ok(Self(Arc::new(Parts { kind: intern(kind)?, body, description, masks: masks.cloned() })))
    }

    pub(super) fn body(&self) -> &RawValue {
        &self.0.body
    }
}

impl Wire for Message {
    const MAX_BYTES: usize = 1 << 20;

    fn kind(&self) -> &'static str {
        self.0.kind
    }

    fn measure(&self) -> Measure {
        let body = self.body().get();
        match self.0.description {
            Some(Description { bytes, hash, .. }) => Measure { bytes, hash },
            None => Measure { bytes: body.len() as u32, hash: rumormill_core::coverage::hash(body) },
        }
    }

    fn packet_payload(&self) -> Option<Payload> {
        // Another message may happen to decode as a packet.
        let packet = packet_of(self).filter(|packet| packet.kind() == self.kind())?;
        match &self.0.masks {
            Some(masks) => packet.with_masks(masks).packet_payload(),
            None => packet.packet_payload(),
        }
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.description.as_ref().map_or(self.body().get(), |description| &description.text))
    }
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.0.kind, self.body().get(), &self.0.description).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (kind, body, description) = <(&str, &str, _)>::deserialize(deserializer)?;
        // Commands are newline-delimited, so the body must not contain line breaks.
        let body = RawValue::from_string(body.replace('\n', " ")).map_err(serde::de::Error::custom)?;
        Self::new(kind, body, description, None).map_err(serde::de::Error::custom)
    }
}

/// A timer of a [`Remote`](super::Remote).
#[derive(Clone)]
pub struct Timer {
    pub(super) body: Box<RawValue>,
    pub(super) text: Option<String>,
}

impl fmt::Debug for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let body = self.body.get();
        f.write_str(self.text.as_deref().unwrap_or(serde_json::from_str(body).unwrap_or(body)))
    }
}

/// A request or an indication of a [`Remote`](super::Remote).
pub struct Text(pub(super) String);

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Fuzz target: parses arbitrary bytes as host and child protocol lines, and as a message between real peers.
pub fn fuzz(bytes: &[u8]) {
    _ = Message::decode(bytes);
    for line in bytes.split(|&byte| byte == b'\n') {
        _ = (serde_json::from_slice::<Hello>(line), serde_json::from_slice::<Command<'_>>(line));
        let Ok(Reply::Effects(effects)) = serde_json::from_slice(line) else { continue };
        for effect in effects {
            if let Effect::Send { kind, body, description, .. } = effect
                && let Ok(message) = Message::new(&kind, body, description, None)
            {
                let mut encoded = Vec::new();
                message.encode(&mut encoded);
                let decoded = Message::decode(&encoded).ok().map(|decoded| decoded.measure());
                assert!(decoded == Some(message.measure()) || encoded.len() > Message::MAX_BYTES);
            }
        }
    }
}
