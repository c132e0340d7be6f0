//! The trace format of every run mode. The recorder stores it, the lab draws it and the exports convert it.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::{Instant, PeerId};

/// One trace event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// The id, unique in the run: see [`EventId::new`].
    pub id: EventId,
    /// The time on the run's clock, not on the peer's possibly skewed clock.
    pub time: Instant,
    /// The number of the peer at which the event occurred, 1 to N, or 0 for the network as a whole.
    pub peer: PeerId,
    /// The name of the community (sub-protocol or overlay) that the event belongs to.
    pub community: Cow<'static, str>,
    /// The kind of event.
    pub kind: Kind,
    /// The peer at the other end of a message or link.
    pub other: Option<PeerId>,
    /// The event that caused this one.
    pub cause: Option<EventId>,
    /// The message kind, or the name of the target, state, timer, indication or fault.
    pub name: Cow<'static, str>,
    /// The event's numeric value, such as the current progress towards a target.
    pub value: u64,
    /// For a progress event, the value at which the target is met.
    pub goal: u64,
    /// The size of a message's body in bytes.
    pub bytes: u64,
    /// Human-readable text: a message's content, a note, or the reason for a drop.
    pub text: String,
    /// The first bytes of a sent message's encoded body, or empty if they were not kept. A simulation keeps none,
    /// because it can reproduce them.
    pub body: Vec<u8>,
}

impl Event {
    /// Creates an event whose other fields are empty.
    #[must_use]
    pub fn new(id: EventId, time: Instant, peer: PeerId, kind: Kind) -> Self {
        Self {
            id,
            time,
            peer,
            community: Cow::Borrowed(""),
            kind,
            other: None,
            cause: None,
            name: Cow::Borrowed(""),
            value: 0,
            goal: 0,
            bytes: 0,
            text: String::new(),
            body: Vec::new(),
        }
    }
}

/// Formats ring ranges as the text of a note named [`RANGES`].
#[must_use]
pub fn ranges_text(ranges: &[(f64, f64)]) -> String {
    let ranges = ranges.iter().take(RANGES_MAX).map(|(from, to)| format!("{from:.6} {to:.6}"));
    ranges.collect::<Vec<_>>().join(" ")
}

/// Formats peer numbers as the text of a [`Kind::Related`] event.
#[must_use]
pub fn related_text(peers: impl IntoIterator<Item = PeerId>) -> String {
    let numbers: Vec<String> = peers.into_iter().take(RELATED_MAX).map(|peer| peer.0.to_string()).collect();
    numbers.join(" ")
}

/// Parses the peers in the text of a [`Kind::Related`] event, in order. Skips words that are not numbers.
pub fn related_peers(text: &str) -> impl Iterator<Item = PeerId> {
    text.split(' ').take(RELATED_MAX).filter_map(|number| number.parse().ok().map(PeerId))
}

/// The id of an event: its peer's number and that peer's event counter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EventId(pub u64);

/// The name of the trace note for a peer's layout position. Its text is `x y`, each from 0 to 1, from the top left.
pub const POSITION: &str = "position";

/// The name of the trace note for a peer's ring ranges. Its text is (start, end) pairs, 0 to 1 clockwise from the top.
pub const RANGES: &str = "ranges";

/// The name of the trace note that sets a peer's display name, which is shown instead of its number.
pub const LABEL: &str = "label";

/// The name of the trace note for a [reached](crate::Context::reach) code location. Its text is the location's name.
pub const REACHED: &str = "reached";

/// The name of the trace note for a [completed](crate::Context::complete) client operation. Its value is the
/// operation's id, and its text is the full result.
pub const COMPLETED: &str = "completed";

/// The name of the note with which a client gives up a call whose outcome is unknown. Its value is the call's id.
pub const GAVE_UP: &str = "gave up";

/// The name of the note whose value says whether a host's program is running (1) or has ended (0). Its text is the
/// host's name.
pub const PROGRAM: &str = "program";

/// The name of the note that continues its peer's previous note with more of a program's output. Its text has the rest
/// of a truncated line, and further lines, each after a line feed.
pub const OUTPUT: &str = "output";

/// The name of the note whose value says whether a host that starts is ready (1) or not yet (0). Its text then says
/// what is missing, as in `db does not listen at port 5432`. It is empty while the host only waits for others.
pub const READY: &str = "ready";

/// The name of the note which says that a plan's command has succeeded on a host. Its value is the
/// [hash](crate::coverage::hash) of the request's text.
pub const COMMAND_SUCCEEDED: &str = "command succeeded";

/// The name of the note which says that a host has started a command of a test template. Its value is the id of the
/// call, and its text the command's name.
pub const COMMAND_STARTED: &str = "command started";

/// The name of the note whose value says whether a host has yet to recover from the faults (1), or has (0).
pub const RECOVERING: &str = "recovering";

/// The name of the note with which a program says that the whole system is ready to be tested.
pub const SETUP_COMPLETE: &str = "setup complete";

/// The name of the note with which a program asks for a time without faults. Its value is that time in nanoseconds.
pub const STOP_FAULTS: &str = "stop faults";

/// The name of the note whose text is a system call or a facility that the simulated Linux has ignored or declined.
pub const OMITTED: &str = "omitted";

/// The name of the note with which a host declares that it is a client of the service, and no part of it.
pub const CLIENT: &str = "client";

/// The message kind of a simulated TCP segment that carries only an acknowledgement or a probe. Explanations omit it.
pub const TCP_CONTROL: &str = "TCP control";

/// The message kind of a simulated TCP segment that is sent again. Explanations show it only if it has an effect.
pub const TCP_RETRANSMISSION: &str = "TCP retransmission";

/// The maximum number of ranges in one note.
pub const RANGES_MAX: usize = 256;

/// The maximum number of peers listed in one relation event.
pub const RELATED_MAX: usize = 256;

/// The maximum number of bytes of a message's body that an event keeps.
pub const BODY_BYTES_MAX: usize = 256;

impl EventId {
    /// The number of ID bits for the per-peer event counter. The other bits hold the peer's number (up to 16 million).
    pub const COUNT_BITS: u32 = 40;

    /// Returns the id of the `count`th event of peer `peerid`.
    #[must_use]
    pub const fn new(peerid: u32, count: u64) -> Self {
        Self(((peerid as u64) << Self::COUNT_BITS) | (count & ((1 << Self::COUNT_BITS) - 1)))
    }

    /// Returns the number of the peer at which the event occurred.
    #[must_use]
    pub const fn peerid(self) -> u32 {
        (self.0 >> Self::COUNT_BITS) as u32
    }
}

/// The kind of a trace event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Kind {
    /// A peer started for the first time.
    Started,
    /// A peer shut down gracefully.
    Stopped,
    /// A peer crashed.
    Crashed,
    /// A peer restarted.
    Restarted,
    /// A peer joined a community.
    Joined,
    /// A message was sent.
    Sent,
    /// A message was delivered and handled.
    Delivered,
    /// A message was dropped; the text gives the reason.
    Dropped,
    /// A timer fired.
    Timer,
    /// The protocol issued an indication.
    Indicated,
    /// A peer reported progress towards a target.
    Progress,
    /// A statechart entered a state.
    Entered,
    /// A statechart exited a state.
    Exited,
    /// A note from the protocol.
    Note,
    /// A fault began or ended.
    Fault,
    /// A peer declared itself done.
    Done,
    /// A property was violated. `name` is the property, `text` the explanation, and `cause` the event that revealed it.
    Violated,
    /// A sample of a metric, with its name and value. Protocols report their own metrics. Real processes report `cpu`
    /// (thousandths of a processor), `memory` (bytes) and `queue` (queued messages), with the process's peer in
    /// [`Event::other`].
    Measured,
    /// A peer's current links in the relation `name`. `value` is the number of linked peers, and `text` lists the first
    /// [`RELATED_MAX`] peer numbers, separated by spaces.
    Related,
}

impl Kind {
    /// All kinds, in declaration order.
    pub const ALL: [Self; 19] = [
        Self::Started,
        Self::Stopped,
        Self::Crashed,
        Self::Restarted,
        Self::Joined,
        Self::Sent,
        Self::Delivered,
        Self::Dropped,
        Self::Timer,
        Self::Indicated,
        Self::Progress,
        Self::Entered,
        Self::Exited,
        Self::Note,
        Self::Fault,
        Self::Done,
        Self::Violated,
        Self::Measured,
        Self::Related,
    ];

    /// Returns the name used in files and in the lab.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::Stopped => "stopped",
            Self::Crashed => "crashed",
            Self::Restarted => "restarted",
            Self::Joined => "joined",
            Self::Sent => "sent",
            Self::Delivered => "delivered",
            Self::Dropped => "dropped",
            Self::Timer => "timer",
            Self::Indicated => "indicated",
            Self::Progress => "progress",
            Self::Entered => "entered",
            Self::Exited => "exited",
            Self::Note => "note",
            Self::Fault => "fault",
            Self::Done => "done",
            Self::Violated => "violated",
            Self::Measured => "measured",
            Self::Related => "related",
        }
    }

    /// Returns the kind with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }
}

/// Receives the events of a run as it progresses. The events of each peer arrive in order.
pub trait Sink {
    /// Receives one event.
    fn event(&mut self, event: &Event);
}

impl Sink for Vec<Event> {
    fn event(&mut self, event: &Event) {
        self.push(event.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn related_peers_round_trip_through_text() {
        let peers: Vec<PeerId> = [7, 1, 900].map(PeerId).to_vec();
        let text = related_text(peers.iter().copied());
        assert_eq!(text, "7 1 900");
        assert!(related_peers(&text).eq(peers));
        assert_eq!(related_peers("").count() + related_peers("x -1 1.5").count(), 0);
        assert_eq!(related_peers(&related_text((1..1_000).map(PeerId))).count(), RELATED_MAX);
    }
}
