//! The lock-step wire format: one JSON value per line. A variant's fields may be an object or a positional array.
#![allow(missing_docs, reason = "README.md specifies every field")]

use std::borrow::Cow;

use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Parameters, Rng, facts};
use rumormill_sim::tree::Tree;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The version of the protocol.
pub const VERSION: u32 = 1;

/// The maximum length of a line from the child.
pub const LINE_BYTES_MAX: u64 = 16 << 20;

/// The prefix that marks an error in the program's source. Such an error ends a search without a counterexample.
pub const REFUSED: &str = facts::REFUSED;

/// The part of such an error that marks a thread which computes or spins for longer than its timeout.
pub const STUCK: &str = facts::STUCK;

/// The start of the error of a program that hangs.
pub const HUNG: &str = facts::HUNG;

/// A host-assigned id of an object in the child: a configuration, a peer, or a property's state.
pub type Handle = u64;

/// The child's first line.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Greeting {
    #[serde(flatten)]
    pub hello: Hello,
    /// Warnings about the program's source.
    pub warnings: Vec<String>,
    /// Whether the child answers [`Command::State`] on a trace property's `memory` handle with the property's evidence.
    pub reports_evidence: bool,
    /// The version of Rumormill whose searches the child can run itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub searches: Option<String>,
}

/// The fields of a [`Greeting`] that every host reads.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hello {
    pub lock_step: u32,
    pub properties: Vec<PropertyInfo>,
    /// The name of a Jepsen model. The host generates its operations and checks the history.
    pub workload: Option<String>,
    /// Whether the child generates client operations itself.
    pub draws_operations: bool,
    /// Whether activations can be batched: the child receives its disk at startup and never queries the host.
    pub batches: bool,
    /// A template for the line of code that replays a counterexample. `{file}` is the saved path without its extension.
    pub test: String,
}

/// A property that the child can check.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PropertyInfo {
    pub name: String,
    pub about: String,
    pub scope: Scope,
    /// The kinds of events that a trace property reads.
    #[serde(default)]
    pub reads: Vec<Kind>,
}

/// When a property is checked: see [`Rule`](rumormill_core::property::Rule).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    Each,
    Always,
    Eventually,
    Incremental,
    Trace,
}

/// A command from the host. An activation's first fields are the peer, its clock in nanoseconds and its RNG state.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command<'a> {
    Configure(Handle, Cow<'a, Parameters>),
    New { peer: Handle, config: Handle, number: u32, random: Rng },
    Environment { peer: Handle, config: Handle, neighbors: Vec<u32> },
    Copy(Handle, Handle),
    Drop(Handle),
    Start(Handle, u64, Rng, Disk),
    Message(Handle, u64, Rng, u32, Cow<'a, RawValue>),
    Timer(Handle, u64, Rng, Cow<'a, RawValue>),
    Request(Handle, u64, Rng, Cow<'a, str>),
    Link(Handle, u64, Rng, u32, bool),
    Stop(Handle, u64, Rng),
    Accepts(Cow<'a, str>),
    Operation { config: Handle, random: Rng, id: u64 },
    Check(Check),
    Event { property: usize, memory: Handle, event: Option<Cow<'a, Event>> },
    State(Handle),
    Answer(Vec<Octets>),
}

/// A peer's disk when it starts.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Disk {
    /// The stored keys and values. Empty unless the child supports [batching](Hello::batches).
    pub entries: Vec<(Octets, Octets)>,
    pub rolled_back: bool,
}

/// A request to check a property of the peers' states.
#[derive(Debug, Serialize, Deserialize)]
pub struct Check {
    pub property: usize,
    pub memory: Handle,
    pub config: Handle,
    pub now: u64,
    pub seed: u64,
    /// The peer that was just activated.
    pub peer: Option<Handle>,
    /// All peers, and whether each is up. Empty for a property of one peer.
    pub world: Vec<(Handle, bool)>,
}

/// A line from the child.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    Effects(Vec<Effect>),
    Ok(bool),
    Operation(Option<String>, Option<Rng>),
    State(serde_json::Value),
    Tree(Tree),
    Error(String),
    Query(Query),
}

/// An effect of an activation: see [`Context`](rumormill_core::Context).
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    Send {
        to: Vec<u64>,
        kind: String,
        body: Box<RawValue>,
        #[serde(default)]
        description: Option<Description>,
    },
    Timer {
        after: u64,
        body: Box<RawValue>,
        #[serde(default)]
        text: Option<String>,
    },
    Write {
        key: Octets,
        value: Option<Octets>,
        wait: bool,
    },
    Progress(String, u64, u64),
    Done,
    Complete(u64, String),
    Indicate(String),
    Note(String),
    Warn(String),
    Halt(String),
    Reach(String),
    Enter(String),
    Exit(String),
    Join(String),
    Measure(String, u64),
    Relate(String, Vec<u64>),
    Place(f64, f64),
    Cover(Vec<(f64, f64)>),
    Publish(String, u64, String),
}

/// The text, size and hash of an opaque message body, for use in the trace and the digest.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Description {
    pub text: String,
    pub bytes: u32,
    pub hash: u64,
}

/// A query to the host during an activation. The answer is a list of byte strings; an empty list means none or false.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Query {
    Stored(Octets),
    Scan(Octets),
    PublicKey,
    Sign(Octets),
    Verify(u64, Octets, Octets),
    VerifyKey(Octets, Octets, Octets),
}

/// Bytes, serialized as a string with one character (U+0000 to U+00FF) per byte.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Octets(pub Vec<u8>);

impl From<&[u8]> for Octets {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }
}

impl From<Octets> for String {
    fn from(octets: Octets) -> Self {
        octets.0.into_iter().map(char::from).collect()
    }
}

impl TryFrom<String> for Octets {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.chars().map(u8::try_from).collect::<Result<_, _>>().map(Self).map_err(|_| "a byte is above U+00FF")
    }
}
