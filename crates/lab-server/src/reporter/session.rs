//! The sans-I/O state of a reporter session: its clients, their records, and whether all peers have ended.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::trace::{Event, EventId, Kind, Sink};
use rumormill_core::{Instant, Outcome, PeerId};

use super::parser::{BadRecord, Record};
use crate::view::LABEL;

/// Maximum number of peers per run; records about additional peers are skipped.
pub const PEERS_MAX: usize = 10_000;

/// Maximum number of notes about skipped records per run; further ones are only counted.
const NOTES_MAX: u64 = 100;

/// Dispersy's abstract base class. Peers report it as a community, but it is not a real one.
const NO_COMMUNITY: &str = "ABCMeta";

/// Identifies a client connection.
pub type Client = u64;

/// The peers and clients of one reporter run.
#[derive(Debug, Default)]
pub struct Session {
    peers: Vec<Peer>,
    numbers: BTreeMap<i64, u32>,
    clients: BTreeMap<Client, Ids>,
    /// Number of peers that are claimed by a client and have neither sent END nor crashed.
    open: u32,
    /// Number of peers that sent END.
    ended: u32,
    network_events: u64,
    skipped: u64,
}

/// The numbers of the peers that a client reports for.
type Ids = BTreeSet<u32>;

#[derive(Debug, Default)]
struct Peer {
    events: u64,
    /// Whether a client reports this peer's events, as opposed to only naming it as a message's receiver.
    claimed: bool,
    /// Whether the peer has sent END.
    ended: bool,
    /// Whether the peer's client disconnected without sending END.
    crashed: bool,
}

impl Peer {
    const fn is_open(&self) -> bool {
        self.claimed && !self.ended && !self.crashed
    }
}

impl Session {
    /// Returns the number of peers.
    #[must_use]
    pub fn peers(&self) -> u32 {
        self.peers.len() as u32
    }

    /// Handles a record that a client sent at run time `now`.
    pub fn record(&mut self, client: Client, now: Instant, record: &Record, out: &mut impl Sink) {
        match record {
            Record::Joined { id, community } => {
                let Some(peer) = self.claim_peer(client, *id, now, out) else { return };
                if community != NO_COMMUNITY {
                    self.emit(now, peer, Kind::Joined, out, |event| event.community = community.clone().into());
                }
            }
            Record::Message { from, to, community } if community != NO_COMMUNITY => {
                let Some(peer) = self.claim_peer(client, *from, now, out) else { return };
                let Some(to) = self.number(*to, now, out) else { return };
                self.emit(now, peer, Kind::Sent, out, |event| {
                    event.other = Some(PeerId(to.into()));
                    event.community = community.clone().into();
                    event.name = "message".into();
                });
            }
            Record::Message { .. } => {}
            Record::Target { id, target, current, goal } => {
                let Some(peer) = self.claim_peer(client, *id, now, out) else { return };
                self.emit(now, peer, Kind::Progress, out, |event| {
                    event.name = target.clone().into();
                    (event.value, event.goal) = (*current, *goal);
                });
            }
            Record::End { id } => {
                let Some(peer) = self.claim_peer(client, *id, now, out) else { return };
                if !self.change(peer, |peer| std::mem::replace(&mut peer.ended, true)) {
                    self.ended += 1;
                    self.emit(now, peer, Kind::Done, out, |_| {});
                }
            }
        }
    }

    /// Handles a malformed record from a client.
    pub fn bad_record(&mut self, now: Instant, bad_record: &BadRecord, out: &mut impl Sink) {
        self.skip(now, bad_record.to_string(), out);
    }

    /// Handles a client's disconnection. Its peers that have not sent END count as crashed.
    pub fn disconnect(&mut self, client: Client, now: Instant, out: &mut impl Sink) {
        for number in self.clients.remove(&client).unwrap_or_default() {
            if !self.change(number, |peer| peer.ended || std::mem::replace(&mut peer.crashed, true)) {
                self.emit(now, number, Kind::Crashed, out, |event| event.text = "its connection closed".into());
            }
        }
    }

    /// Returns the run's outcome once every peer that is claimed by a client has sent END or crashed.
    #[must_use]
    pub fn outcome(&self) -> Option<Outcome> {
        let any_claimed = self.peers.iter().any(|peer| peer.claimed);
        let outcome = if self.ended > 0 { Outcome::Completed } else { Outcome::Failed };
        (self.open == 0 && any_claimed).then_some(outcome)
    }

    /// Assigns a peer to this client and returns the peer's number.
    fn claim_peer(&mut self, client: Client, id: i64, now: Instant, out: &mut impl Sink) -> Option<u32> {
        let number = self.number(id, now, out)?;
        self.clients.entry(client).or_default().insert(number);
        let claim = |peer: &mut Peer| (std::mem::replace(&mut peer.claimed, true), std::mem::take(&mut peer.crashed));
        match self.change(number, claim) {
            (false, _) => self.emit(now, number, Kind::Started, out, |_| {}),
            (true, true) => self.emit(now, number, Kind::Restarted, out, |_| {}),
            (true, false) => {}
        }
        Some(number)
    }

    fn change<T>(&mut self, number: u32, change: impl FnOnce(&mut Peer) -> T) -> T {
        let peer = &mut self.peers[number as usize - 1];
        let was_open = peer.is_open();
        let result = change(peer);
        self.open = self.open + u32::from(peer.is_open()) - u32::from(was_open);
        result
    }

    fn number(&mut self, id: i64, now: Instant, out: &mut impl Sink) -> Option<u32> {
        if let Some(&number) = self.numbers.get(&id) {
            return Some(number);
        }
        if self.peers.len() == PEERS_MAX {
            self.skip(now, format!("skipped peer {id}: a run has at most {PEERS_MAX} peers"), out);
            return None;
        }
        self.peers.push(Peer::default());
        let number = self.peers();
        self.numbers.insert(id, number);
        self.emit(now, number, Kind::Note, out, |event| (event.name, event.text) = (LABEL.into(), id.to_string()));
        Some(number)
    }

    fn skip(&mut self, now: Instant, note: String, out: &mut impl Sink) {
        self.skipped += 1;
        if self.skipped <= NOTES_MAX {
            let last = if self.skipped == NOTES_MAX { "; further ones are only counted" } else { "" };
            self.network_events += 1;
            let mut event = Event::new(EventId::new(0, self.network_events), now, PeerId(0), Kind::Note);
            event.text = note + last;
            out.event(&event);
        }
    }

    fn emit(&mut self, now: Instant, number: u32, kind: Kind, out: &mut impl Sink, fill: impl FnOnce(&mut Event)) {
        let peer = &mut self.peers[number as usize - 1];
        peer.events += 1;
        let mut event = Event::new(EventId::new(number, peer.events), now, PeerId(number.into()), kind);
        fill(&mut event);
        out.event(&event);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reporter::parser::Parser;

    type Trace = Vec<Event>;

    fn send(session: &mut Session, trace: &mut Trace, client: Client, text: &str) {
        for record in Parser::default().push(text.as_bytes()) {
            match record {
                Ok(record) => session.record(client, Instant::ZERO, &record, trace),
                Err(bad_record) => session.bad_record(Instant::ZERO, &bad_record, trace),
            }
        }
    }

    fn kinds(trace: &Trace) -> Vec<(u64, Kind)> {
        trace.iter().map(|event| (event.peer.0, event.kind)).collect()
    }

    #[test]
    fn records_are_converted_to_events_with_peer_numbers() {
        let (mut session, mut trace) = (Session::default(), Trace::default());
        send(
            &mut session,
            &mut trace,
            1,
            "CON10003,Flood;CON10003,ABCMeta;CTM10003,messages,10,50;COM10003,10001,Flood;",
        );
        let labels: Vec<_> = trace.iter().filter(|event| event.name == LABEL).map(|event| &*event.text).collect();
        assert_eq!(labels, ["10003", "10001"]);
        let expected = [(1, Kind::Note), (1, Kind::Started), (1, Kind::Joined), (1, Kind::Progress), (2, Kind::Note)];
        assert_eq!(kinds(&trace)[..5], expected);
        let sent = &trace[5];
        assert_eq!((sent.other, &*sent.community), (Some(PeerId(2)), "Flood"));
        assert!(trace.iter().map(|event| event.id).collect::<BTreeSet<_>>().len() == 6);
    }

    #[test]
    fn run_completes_when_all_connected_peers_send_end() {
        let (mut session, mut trace) = (Session::default(), Trace::default());
        send(&mut session, &mut trace, 1, "CON1,Flood;COM1,9,Flood;");
        send(&mut session, &mut trace, 2, "CON2,Flood;END2;");
        assert_eq!(session.outcome(), None, "peer 1 has not ended");
        send(&mut session, &mut trace, 1, "END1;");
        assert_eq!(session.outcome(), Some(Outcome::Completed), "peer 9 was only mentioned, and need not end");
    }

    #[test]
    fn disconnect_without_end_does_not_block_completion() {
        let (mut session, mut trace) = (Session::default(), Trace::default());
        send(&mut session, &mut trace, 1, "CON1,Flood;");
        send(&mut session, &mut trace, 2, "CON2,Flood;END2;");
        session.disconnect(1, Instant::ZERO, &mut trace);
        assert_eq!(session.outcome(), Some(Outcome::Completed));
        assert_eq!(trace.last().unwrap().kind, Kind::Crashed);
        send(&mut session, &mut trace, 3, "CTM1,messages,1,2;");
        assert_eq!(session.outcome(), None, "peer 1 has reconnected");
        session.disconnect(3, Instant::ZERO, &mut trace);
        session.disconnect(2, Instant::ZERO, &mut trace);
        assert_eq!(session.outcome(), Some(Outcome::Completed), "END is permanent");
    }

    #[test]
    fn a_run_fails_if_no_peer_sends_end() {
        let (mut session, mut trace) = (Session::default(), Trace::default());
        assert_eq!(session.outcome(), None, "no client has connected yet");
        send(&mut session, &mut trace, 1, "CON1,Flood;");
        session.disconnect(1, Instant::ZERO, &mut trace);
        assert_eq!(session.outcome(), Some(Outcome::Failed));
    }

    #[test]
    fn session_caps_the_number_of_peers_and_of_skipped_record_notes() {
        let (mut session, mut trace) = (Session::default(), Trace::default());
        (0..PEERS_MAX + 500).for_each(|id| send(&mut session, &mut trace, 1, &format!("CON{id},Flood;")));
        assert_eq!((session.peers() as usize, session.skipped), (PEERS_MAX, 500));
        let notes = trace.iter().filter(|event| event.kind == Kind::Note && event.peer.0 == 0).count();
        assert_eq!(notes as u64, NOTES_MAX);
    }
}
