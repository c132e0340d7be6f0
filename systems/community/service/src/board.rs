//! The message board behind `rumormill community`, and the JSON form of its messages.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::sync::Key;
use crate::{Application, Body, Distribution, MessageType, Permission, Record, Resolution};

pub(crate) struct Board;

const fn text(kind: Kind, name: &'static str) -> MessageType {
    MessageType::new(kind as u8, name).check(|payload| str::from_utf8(payload).is_ok())
}

impl Application for Board {
    const TYPES: &'static [MessageType] = &[
        text(Kind::Post, "post")
            .resolution(Resolution::Dynamic { starts_public: false })
            .distribution(Distribution::Sequenced),
        text(Kind::Status, "status").distribution(Distribution::Last(1)),
        text(Kind::Chat, "chat").distribution(Distribution::Direct),
    ];
}

/// The type of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// Kept for good, in its author's order; it needs a permission unless the board is open
    #[default]
    Post = 1,
    /// Each member's latest one is kept
    Status = 2,
    /// Sent once to ten peers, and not kept
    Chat = 3,
}

/// A message, or a change of permissions.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub(crate) struct Entry {
    /// Its global time, and the beginning of its hash.
    pub id: String,
    /// `post`, `status`, `chat`, `authorize`, `revoke`, `undo`, `settings` or `proof`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its global time.
    pub time: u64,
    /// Its author's key.
    pub author: String,
    /// A message's text, or else a description.
    pub text: String,
}

impl From<&Record> for Entry {
    fn from(record: &Record) -> Self {
        let name = |id| Board::TYPES.iter().find(|kind| kind.id == id).map_or("", |kind| kind.name);
        let text = match *record.body() {
            Body::Application => String::from_utf8_lossy(record.payload()).into(),
            Body::Grant { member, kind, permissions, .. } => {
                let named = Permission::ALL.into_iter().filter(|permission| permissions & permission.bit() != 0);
                format!("{} of {} for {member}", named.map(Permission::name).collect::<Vec<_>>().join(", "), name(kind))
            }
            Body::Undo { member, kind, time } => format!("the {} at {time} by {member}", name(kind)),
            Body::Settings { is_public, .. } => format!("the board is {}", if is_public { "open" } else { "closed" }),
            Body::Proof(_) => "blacklisted for signing two messages with one global time".into(),
        };
        let (kind, author) = (record.kind().name.into(), record.author().unwrap_or_default().to_string());
        Self { id: id(record.key()), kind, time: record.time(), author, text }
    }
}

pub(crate) fn id(key: Key) -> String {
    format!("{}-{:012x}", key.time, u64::from_be_bytes(key.hash.as_chunks().0[0]) >> 16)
}
