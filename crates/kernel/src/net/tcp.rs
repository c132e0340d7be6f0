//! One end of a TCP connection (RFC 9293), with the timeouts and error numbers of Linux.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use libc::{EAGAIN, ECONNREFUSED, ECONNRESET, EHOSTUNREACH, ENOTCONN, EPIPE, ETIMEDOUT};

use super::congestion::Congestion;
use super::packet::{Flag, Segment};
use super::{Options, Readiness, Tuning, Wake};
use crate::{Errno, MILLISECOND, SECOND};

/// The maximum segment size on Ethernet. Less than that is a small segment, which Nagle's algorithm or a cork holds back.
pub(crate) const SEGMENT_BYTES: u64 = 1448;
/// One packet carries several segments, as with segmentation offload.
const SEGMENT_MAX: u64 = 16 << 10;
/// tcp(7) gives this ceiling for `TCP_CORK`.
const CORK_TIME: u64 = 200 * MILLISECOND;
const DELAYED_ACK: u64 = 40 * MILLISECOND;
const TIMEOUT_MAX: u64 = 120 * SECOND;
/// The time before the first retransmission on a connection without congestion control.
const FIXED_TIMEOUT: u64 = 300 * MILLISECOND;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    SynSent,
    SynReceived,
    Established,
    Closed,
}

/// The states of RFC 9293, with the numbers that `TCP_INFO` gives them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Established = 1,
    SynSent = 2,
    SynReceived = 3,
    FinWait1 = 4,
    FinWait2 = 5,
    Closed = 7,
    CloseWait = 8,
    LastAck = 9,
    Listen = 10,
}

#[derive(Clone)]
pub(super) struct Connection {
    pub id: [u32; 2],
    pub state: State,
    pub error: Option<Errno>,
    /// The stream from the position `acknowledged` on. Positions before `sent` are in flight.
    outgoing: VecDeque<u8>,
    acknowledged: u64,
    sent: u64,
    /// The first position that was never sent.
    highest: u64,
    /// The position at which the peer's receive window ends.
    limit: u64,
    /// The position of this end's FIN, once it is shut down for writing.
    fin: Option<u64>,
    incoming: VecDeque<u8>,
    /// The next position that is expected, and the segments that came before their turn.
    expected: u64,
    early: BTreeMap<u64, Segment>,
    /// The end of the window that the peer last heard of.
    advertised: u64,
    has_peer_closed: bool,
    is_read_shut: bool,
    /// A segment without data that must be sent now.
    control: Option<Flag>,
    ack_at: Option<u64>,
    /// When to retransmit or probe, and how often that was done since the peer last answered.
    retry_at: Option<u64>,
    retries: u32,
    /// When the peer last answered, or this end began to wait for that.
    heard_at: u64,
    /// The end of the last small segment. Linux lets only one be unacknowledged (Minshall's variant of Nagle's rule).
    small_end: u64,
    /// When corked data goes out anyway.
    uncork_at: Option<u64>,
    /// When data last arrived, and whether this end has been answering it at once (Linux's ping-pong mode).
    received_at: Option<u64>,
    is_interactive: bool,
    has_closed_first: bool,
    congestion: Option<Congestion>,
    /// The end of the first unacknowledged segment, if that is lost and must be sent again now.
    lost_end: Option<u64>,
}

impl Connection {
    pub fn new(id: [u32; 2], state: State, now: u64, tuning: &Tuning) -> Self {
        Self {
            id,
            state,
            error: None,
            outgoing: VecDeque::new(),
            acknowledged: 0,
            sent: 0,
            highest: 0,
            // The handshake brings the peer's window, and a pair without one has equal buffers.
            limit: if state == State::Established { tuning.receive_buffer as u64 } else { 0 },
            fin: None,
            incoming: VecDeque::new(),
            expected: 0,
            early: BTreeMap::new(),
            advertised: tuning.receive_buffer as u64,
            has_peer_closed: false,
            is_read_shut: false,
            control: handshake(state),
            ack_at: None,
            retry_at: None,
            retries: 0,
            heard_at: now,
            small_end: 0,
            uncork_at: None,
            received_at: None,
            is_interactive: false,
            has_closed_first: false,
            congestion: if tuning.controls_congestion { Some(Congestion::new()) } else { None },
            lost_end: None,
        }
    }

    pub fn write(&mut self, data: &[u8], tuning: &Tuning) -> Result<usize, Errno> {
        if self.state == State::Closed || self.fin.is_some() {
            return Err(self.error.take().unwrap_or(EPIPE));
        }
        let length = data.len().min(self.send_buffer(tuning).saturating_sub(self.outgoing.len()));
        if self.state != State::Established || length == 0 && !data.is_empty() {
            return Err(EAGAIN);
        }
        self.outgoing.extend(&data[..length]);
        Ok(length)
    }

    pub fn read(&mut self, length: usize, peeks: bool, tuning: &Tuning) -> Result<Vec<u8>, Errno> {
        if self.incoming.is_empty() && !self.has_peer_closed {
            self.error.take().map_or(Ok(()), Err)?;
            return if self.is_read_shut || self.state == State::Closed { Ok(Vec::new()) } else { Err(EAGAIN) };
        }
        let length = length.min(self.incoming.len());
        let data = copy_of(&self.incoming, 0..length);
        if !peeks {
            self.incoming.drain(..length);
        }
        if self.state == State::Established
            && self.window_end(tuning) - self.advertised >= self.receive_buffer(tuning) as u64 / 2
        {
            self.control.get_or_insert(Flag::Ack);
        }
        Ok(data)
    }

    pub fn shut_down(&mut self, reading: bool, writing: bool) -> Result<(), Errno> {
        self.is_read_shut |= reading;
        match self.state {
            State::Closed => return Err(ENOTCONN),
            State::SynSent => self.end(Some(ECONNRESET)),
            _ if writing && self.fin.is_none() => {
                self.fin = Some(self.acknowledged + self.outgoing.len() as u64);
                self.has_closed_first = !self.has_peer_closed;
            }
            _ => {}
        }
        Ok(())
    }

    /// Closes the socket. Unread data resets the connection; otherwise it stays to deliver what was written.
    pub fn close(&mut self, aborts: bool) {
        if self.state == State::Established && (aborts || !self.incoming.is_empty()) {
            self.abort();
        } else if self.state == State::Established {
            _ = self.shut_down(true, true);
        } else if self.state != State::Closed {
            self.end(None);
        }
    }

    /// Ends the connection with an error, and resets the other end.
    pub fn abort(&mut self) {
        self.end(Some(ECONNRESET));
        self.control = Some(Flag::Reset);
    }

    fn end(&mut self, error: Option<Errno>) {
        (self.state, self.error, self.ack_at, self.retry_at) = (State::Closed, error, None, None);
        self.uncork_at = None;
        self.control.take_if(|flag| *flag != Flag::Ack || error.is_some());
    }

    /// Whether it has yet to send a reset or an acknowledgement.
    pub fn has_last_word(&self) -> bool {
        self.control.is_some()
    }

    pub fn set_quick_acks(&mut self, are_quick: bool) {
        self.is_interactive = !are_quick;
        if self.ack_at.take_if(|_| are_quick).is_some() {
            self.control.get_or_insert(Flag::Ack);
        }
    }

    pub fn needs_time_wait(&self) -> bool {
        self.has_closed_first && self.has_peer_closed
    }

    pub fn unread(&self) -> usize {
        self.incoming.len()
    }

    pub fn unacknowledged(&self) -> usize {
        self.outgoing.len()
    }

    pub fn phase(&self) -> Phase {
        match (self.state, self.fin, self.has_peer_closed) {
            (State::SynSent, ..) => Phase::SynSent,
            (State::SynReceived, ..) => Phase::SynReceived,
            (State::Closed, ..) => Phase::Closed,
            (State::Established, None, false) => Phase::Established,
            (State::Established, None, true) => Phase::CloseWait,
            (State::Established, Some(_), true) => Phase::LastAck,
            (State::Established, Some(fin), false) if self.acknowledged > fin => Phase::FinWait2,
            (State::Established, Some(_), false) => Phase::FinWait1,
        }
    }

    pub fn readiness(&self, tuning: &Tuning) -> Readiness {
        let is_closed = self.state == State::Closed;
        let read_ended = is_closed || self.has_peer_closed || self.is_read_shut;
        let write_ended = is_closed || self.fin.is_some();
        Readiness {
            readable: read_ended || self.incoming.len() >= tuning.low_water.min(tuning.receive_buffer / 2),
            writable: write_ended
                || self.state == State::Established && self.outgoing.len() <= self.send_buffer(tuning) / 3 * 2,
            read_ended,
            hung_up: read_ended && write_ended,
            has_error: self.error.is_some(),
        }
    }

    fn send_buffer(&self, tuning: &Tuning) -> usize {
        tuning.send_buffer_after(self.acknowledged)
    }

    fn receive_buffer(&self, tuning: &Tuning) -> usize {
        tuning.receive_buffer_after(self.expected - self.incoming.len() as u64)
    }

    /// A window that has been offered never shrinks (RFC 9293, section 3.8.6).
    fn window_end(&self, tuning: &Tuning) -> u64 {
        self.advertised.max(self.expected + self.receive_buffer(tuning).saturating_sub(self.incoming.len()) as u64)
    }

    /// Returns whether a segment between this connection's ports belongs to it.
    pub fn owns(&self, Segment { connection, flag, .. }: &Segment) -> bool {
        let is_handshake = *flag == Flag::Syn || (self.state, *flag) == (State::SynSent, Flag::SynAck);
        self.state != State::Closed && connection[0] == self.id[0] && (connection[1] == self.id[1] || is_handshake)
    }

    /// Handles a segment, and returns why a program that waits for the socket should look again.
    pub fn receive(&mut self, segment: Segment, now: u64, tuning: &Tuning) -> Option<Wake> {
        let before = self.readiness(tuning);
        let unread = self.unread();
        match (self.state, segment.flag) {
            (State::SynSent, Flag::Reset) => self.end(Some(ECONNREFUSED)),
            // Linux asks for the address by ARP for three seconds, by when it has repeated the SYN twice.
            (State::SynSent, Flag::Unreachable) if self.retries >= 2 => self.end(Some(EHOSTUNREACH)),
            // After both FINs, a reset only says that the peer has forgotten the connection.
            (_, Flag::Reset) if self.has_peer_closed => self.end(self.fin.is_none().then_some(EPIPE)),
            (_, Flag::Reset) => self.end(Some(ECONNRESET)),
            (State::SynReceived, Flag::Syn) => self.control = Some(Flag::SynAck),
            (_, Flag::Syn | Flag::Unreachable) => {}
            _ => self.accept(segment, now, tuning),
        }
        let after = self.readiness(tuning);
        match self.unread() > unread {
            false if after == before => None,
            false if after == (Readiness { writable: true, ..before }) => Some(Wake::Space),
            true if after == (Readiness { readable: after.readable, ..before }) => Some(Wake::Data),
            _ => Some(Wake::State),
        }
    }

    fn accept(&mut self, segment: Segment, now: u64, tuning: &Tuning) {
        self.id = segment.connection;
        self.control_congestion(&segment, now);
        let is_probing = self.sent == self.acknowledged;
        if self.state != State::Established || segment.acknowledged > self.acknowledged || is_probing {
            (self.state, self.retry_at, self.retries, self.heard_at) = (State::Established, None, 0, now);
        }
        let newly_acknowledged = segment.acknowledged.saturating_sub(self.acknowledged);
        self.outgoing.drain(..self.outgoing.len().min(newly_acknowledged as usize));
        self.acknowledged += newly_acknowledged;
        (self.sent, self.limit) = (self.sent.max(self.acknowledged), self.limit.max(segment.window_end));
        if matches!(segment.flag, Flag::SynAck | Flag::Probe) {
            self.control = Some(Flag::Ack);
        } else if !segment.data.is_empty() || segment.flag == Flag::Fin {
            let is_new = !segment.data.is_empty() && segment.sequence + segment.data.len() as u64 > self.expected;
            if is_new && self.is_read_shut && self.fin.is_some() {
                return self.abort();
            }
            // A packet with more data stands for several segments.
            let is_single = self.congestion.is_none() || segment.data.len() as u64 <= SEGMENT_BYTES;
            let is_in_order = segment.sequence == self.expected && self.early.is_empty();
            let is_routine = is_single && is_in_order && segment.flag == Flag::Ack;
            self.reassemble(segment);
            self.received_at = Some(now);
            let may_delay = self.is_interactive || !tuning.has_quick_acks;
            // As in RFC 1122, every second segment is acknowledged at once.
            match self.ack_at {
                None if is_routine && may_delay => self.ack_at = Some(now + DELAYED_ACK),
                _ => self.control = Some(Flag::Ack),
            }
        }
        if self.has_peer_closed && self.fin.is_some_and(|fin| self.acknowledged > fin) {
            self.end(None);
        }
    }

    /// Tells congestion control what a segment acknowledges, before that takes effect here.
    fn control_congestion(&mut self, segment: &Segment, now: u64) {
        let Some(congestion) = &mut self.congestion else { return };
        if self.state != State::Established && self.retries == 0 {
            congestion.measure(now - self.heard_at);
        }
        let is_progress = segment.acknowledged > self.acknowledged;
        if is_progress {
            self.lost_end = None;
            if congestion.on_progress(self.acknowledged, segment.acknowledged, self.sent, now) {
                self.sent = self.highest;
            }
        }
        let is_duplicate = segment.acknowledged == self.acknowledged && segment.data.is_empty();
        let shows_gap = is_duplicate || is_progress && congestion.is_recovering(segment.acknowledged);
        // After a timeout, everything is sent again anyway.
        if shows_gap && self.sent == self.highest {
            self.lost_end = congestion.take_loss(segment.acknowledged, self.highest, now).or(self.lost_end);
        }
    }

    fn reassemble(&mut self, segment: Segment) {
        self.early.insert(segment.sequence, segment);
        while let Some(first) = self.early.first_entry().filter(|first| *first.key() <= self.expected) {
            let Segment { sequence, data, flag, .. } = first.remove();
            let Some(new) = data.get((self.expected - sequence) as usize..) else { continue };
            self.incoming.extend(new);
            self.has_peer_closed |= flag == Flag::Fin;
            self.expected += new.len() as u64 + u64::from(flag == Flag::Fin);
        }
    }

    /// Returns the time of the next retransmission, delayed acknowledgement or keepalive probe.
    pub fn deadline(&self, options: &Options) -> Option<u64> {
        [self.ack_at, self.uncork_at, self.retry_at.or(self.keepalive_at(options))].into_iter().flatten().min()
    }

    fn keepalive_at(&self, options: &Options) -> Option<u64> {
        let at = self.heard_at + options.keepalive_idle + u64::from(self.retries) * options.keepalive_interval;
        (options.keeps_alive && self.state == State::Established).then_some(at)
    }

    /// Handles the deadlines that have passed, and returns whether the connection has timed out.
    pub fn expire(&mut self, now: u64, options: &Options) -> bool {
        if self.ack_at.take_if(|at| *at <= now).is_some() {
            self.is_interactive = false;
            self.control.get_or_insert(Flag::Ack);
        }
        if self.retry_at.or(self.keepalive_at(options)).is_none_or(|at| at > now) {
            return false;
        }
        let retries_max = match self.retry_at.take() {
            None => options.keepalive_probes,
            Some(_) if self.state == State::Established => 15,
            Some(_) => 6,
        };
        let has_timed_out = match options.user_timeout {
            0 => self.retries >= retries_max,
            timeout => self.retries > 0 && now - self.heard_at >= timeout,
        };
        if has_timed_out {
            self.end(Some(ETIMEDOUT));
        } else {
            self.control = handshake(self.state).or((self.sent == self.acknowledged).then_some(Flag::Probe));
            if let Some(congestion) = &mut self.congestion
                && self.sent > self.acknowledged
            {
                congestion.on_timeout(self.acknowledged, self.highest);
            }
            (self.sent, self.retries) = (self.acknowledged, self.retries + 1);
        }
        has_timed_out
    }

    /// Returns the position up to which data may be sent now. A small segment of new data waits for more.
    fn sendable_end(&mut self, now: u64, tuning: &Tuning) -> u64 {
        let end = self.acknowledged + self.outgoing.len() as u64;
        let is_small = (1..SEGMENT_BYTES).contains(&end.saturating_sub(self.highest));
        let may_wait = is_small && self.fin.is_none() && self.state == State::Established;
        if may_wait && tuning.holds_back() && *self.uncork_at.get_or_insert(now + CORK_TIME) > now {
            return self.highest;
        }
        self.uncork_at = None;
        if may_wait && tuning.delays_small_segments && self.small_end > self.acknowledged {
            return self.highest;
        }
        if is_small && end <= self.limit {
            self.small_end = end;
        }
        end
    }

    /// Emits the segments that are due. `splits` decides whether new data is cut into two segments.
    pub fn transmit(
        &mut self,
        now: u64,
        tuning: &Tuning,
        splits: &mut dyn FnMut() -> bool,
        emit: &mut dyn FnMut(Segment),
    ) {
        let end = self.sendable_end(now, tuning);
        if let Some(lost_end) = self.lost_end.take()
            && self.state == State::Established
        {
            let data_end = lost_end.min(self.acknowledged + self.outgoing.len() as u64);
            emit(self.segment(self.acknowledged..data_end, false, now, tuning));
        }
        let limit = match &self.congestion {
            Some(congestion) => self.limit.min(self.acknowledged + congestion.window()),
            None => self.limit,
        };
        while self.state == State::Established {
            let (mut length, is_new) = (end.min(limit).saturating_sub(self.sent), self.sent >= self.highest);
            length = length.min(if is_new { SEGMENT_MAX } else { SEGMENT_MAX.min(self.highest - self.sent) });
            if is_new && length > 1 && splits() {
                length = 1 + rumormill_core::rng::mix(now ^ self.sent) % (length - 1);
            }
            let has_fin = self.fin == Some(self.sent + length);
            if length == 0 && !has_fin {
                break;
            }
            emit(self.segment(self.sent..self.sent + length, is_new, now, tuning));
            self.sent += length + u64::from(has_fin);
            self.highest = self.highest.max(self.sent);
            self.is_interactive |= self.received_at.is_some_and(|time| now < time + DELAYED_ACK);
            self.control.take_if(|flag| *flag == Flag::Ack);
        }
        if let Some(flag) = self.control.take() {
            emit(Segment { is_retransmission: self.retries > 0 && flag != Flag::Reset, ..self.header(flag, tuning) });
        }
        let first_timeout = match self.state {
            State::SynSent | State::SynReceived => SECOND,
            State::Established if self.sent > self.acknowledged || end > self.sent => {
                self.congestion.as_ref().map_or(FIXED_TIMEOUT, Congestion::timeout)
            }
            _ => return,
        };
        if self.retry_at.is_none() {
            self.retry_at = Some(now + (first_timeout << self.retries.min(16)).min(TIMEOUT_MAX));
            self.heard_at = if self.retries == 0 { now } else { self.heard_at };
        }
    }

    /// Returns the segment with the data at these positions, and with the FIN if that follows them.
    fn segment(&mut self, positions: Range<u64>, is_new: bool, now: u64, tuning: &Tuning) -> Segment {
        let has_fin = self.fin == Some(positions.end);
        if let Some(congestion) = &mut self.congestion {
            congestion.on_send(positions.end + u64::from(has_fin), is_new, now);
        }
        let offsets = (positions.start - self.acknowledged) as usize..(positions.end - self.acknowledged) as usize;
        let header = self.header(if has_fin { Flag::Fin } else { Flag::Ack }, tuning);
        let data = copy_of(&self.outgoing, offsets).into();
        Segment { sequence: positions.start, data, is_retransmission: !is_new, ..header }
    }

    fn header(&mut self, flag: Flag, tuning: &Tuning) -> Segment {
        (self.ack_at, self.advertised) = (None, self.window_end(tuning));
        let (sequence, acknowledged, window_end) = (self.sent, self.expected, self.advertised);
        Segment { sequence, acknowledged, window_end, ..Segment::bare(self.id, flag) }
    }
}

/// Copies a part of a buffer. Making it contiguous would move megabytes for each segment.
fn copy_of(buffer: &VecDeque<u8>, Range { start, end }: Range<usize>) -> Vec<u8> {
    let (front, back) = buffer.as_slices();
    let split = front.len();
    [&front[start.min(split)..end.min(split)], &back[start.saturating_sub(split)..end.saturating_sub(split)]].concat()
}

fn handshake(state: State) -> Option<Flag> {
    match state {
        State::SynSent => Some(Flag::Syn),
        State::SynReceived => Some(Flag::SynAck),
        _ => None,
    }
}
