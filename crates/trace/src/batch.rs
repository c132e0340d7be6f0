//! A batch of events in columns, as a segment stores them.

use std::borrow::Cow;

use rumormill_core::property::current_name;
use rumormill_core::trace::{BODY_BYTES_MAX, Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};

/// Event texts and names are truncated to this many bytes.
pub(crate) const TEXT_MAX: usize = 8 << 10;

/// Maximum total size of the names that a reader keeps from one batch to the next.
const NAMES_BYTES_MAX: usize = 256 << 10;

/// An event that borrows its names and text.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct EventRef<'a> {
    pub(crate) id: EventId,
    pub(crate) time: Instant,
    pub(crate) peer: PeerId,
    pub(crate) community: &'a str,
    pub(crate) kind: Kind,
    pub(crate) other: Option<PeerId>,
    pub(crate) cause: Option<EventId>,
    pub(crate) name: &'a str,
    pub(crate) value: u64,
    pub(crate) goal: u64,
    pub(crate) bytes: u64,
    pub(crate) text: &'a str,
    pub(crate) body: &'a [u8],
}

impl EventRef<'_> {
    /// Returns the sender and receiver of the event's message.
    ///
    /// A drop can be recorded at either end. It was recorded at the sender if its cause is an event of the same peer.
    pub(crate) fn link(&self) -> Option<(PeerId, PeerId)> {
        let (peer, other) = (self.peer, self.other?);
        match self.kind {
            Kind::Sent => Some((peer, other)),
            Kind::Delivered => Some((other, peer)),
            Kind::Dropped if self.cause.is_some_and(|cause| u64::from(cause.peerid()) != peer.0) => Some((other, peer)),
            Kind::Dropped => Some((peer, other)),
            _ => None,
        }
    }

    pub(crate) fn to_event(self) -> Event {
        Event {
            id: self.id,
            time: self.time,
            peer: self.peer,
            community: Cow::Owned(self.community.into()),
            kind: self.kind,
            other: self.other,
            cause: self.cause,
            name: Cow::Owned(self.name.into()),
            value: self.value,
            goal: self.goal,
            bytes: self.bytes,
            text: self.text.into(),
            body: self.body.into(),
        }
    }
}

impl EventRef<'_> {
    /// Overwrites `event`, reusing its allocations.
    pub(crate) fn copy_to(self, event: &mut Event) {
        (event.id, event.time, event.peer, event.kind) = (self.id, self.time, self.peer, self.kind);
        (event.other, event.cause) = (self.other, self.cause);
        (event.value, event.goal, event.bytes) = (self.value, self.goal, self.bytes);
        copy(self.community, &mut event.community);
        copy(self.name, &mut event.name);
        event.text.clear();
        event.text.push_str(self.text);
        event.body.clear();
        event.body.extend_from_slice(self.body);
    }
}

fn copy(text: &str, to: &mut Cow<'static, str>) {
    if let Cow::Owned(owned) = to {
        owned.clear();
        owned.push_str(text);
    } else {
        *to = Cow::Owned(text.into());
    }
}

/// Where a text or a body is in its buffer. A batch is closed long before a buffer reaches 4 GiB.
pub(crate) type Span = (u32, u32);

/// The columns, which all have the same length. A reader fills those that it does not decode with defaults.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) ids: Vec<u64>,
    pub(crate) times: Vec<u64>,
    pub(crate) peers: Vec<u64>,
    pub(crate) others: Vec<Option<u64>>,
    pub(crate) causes: Vec<Option<u64>>,
    pub(crate) values: Vec<u64>,
    pub(crate) goals: Vec<u64>,
    pub(crate) sizes: Vec<u64>,
    pub(crate) kinds: Vec<Kind>,
    /// The numbers in `names` of each event's community and name.
    pub(crate) community_numbers: Vec<u32>,
    pub(crate) name_numbers: Vec<u32>,
    pub(crate) text_spans: Vec<Span>,
    /// A span is empty if the body was not recorded.
    pub(crate) body_spans: Vec<Span>,
    pub(crate) names: Names,
    text: String,
    /// The latest text that is not empty.
    last_text: Span,
    /// The total length of the texts, in which a shared one counts for each event.
    text_length: usize,
    pub(crate) bodies: Vec<u8>,
}

impl Batch {
    pub(crate) fn push(&mut self, event: &Event) {
        self.ids.push(event.id.0);
        // Times beyond 292 years would overflow the segment's signed column.
        self.times.push(event.time.as_nanos().min(i64::MAX as u64));
        self.peers.push(event.peer.0);
        self.others.push(event.other.map(|other| other.0));
        self.causes.push(event.cause.map(|cause| cause.0));
        self.values.push(event.value);
        self.goals.push(event.goal);
        self.sizes.push(event.bytes);
        self.kinds.push(event.kind);
        self.community_numbers.push(self.names.number(&event.community));
        self.name_numbers.push(self.names.number(&event.name));
        self.push_text(&event.text);
        self.push_body(&event.body);
    }

    /// Adds the next event's text. The copies of a message to several peers share theirs.
    pub(crate) fn push_text(&mut self, text: &str) {
        // `memcmp` is slow for the dangling pointer of an empty text.
        if text.is_empty() {
            return self.text_spans.push((0, 0));
        }
        let text = cut(text);
        self.text_length += text.len();
        if text != self.text(self.last_text) {
            let start = self.text.len();
            self.text.push_str(text);
            self.last_text = (start as u32, self.text.len() as u32);
        }
        self.text_spans.push(self.last_text);
    }

    /// Adds the next event's body, truncated to `BODY_BYTES_MAX`.
    pub(crate) fn push_body(&mut self, body: &[u8]) {
        let start = self.bodies.len();
        if !body.is_empty() {
            self.bodies.extend_from_slice(&body[..body.len().min(BODY_BYTES_MAX)]);
        }
        self.body_spans.push((start as u32, self.bodies.len() as u32));
    }

    #[inline]
    pub(crate) fn text(&self, (start, end): Span) -> &str {
        &self.text[start as usize..end as usize]
    }

    #[inline]
    pub(crate) fn get(&self, index: usize) -> Option<EventRef<'_>> {
        let kind = *self.kinds.get(index)?;
        let name = self.names.get(self.name_numbers[index]);
        let (body_start, body_end) = self.body_spans[index];
        Some(EventRef {
            id: EventId(self.ids[index]),
            time: Instant::from_nanos(self.times[index]),
            peer: PeerId(self.peers[index]),
            community: self.names.get(self.community_numbers[index]),
            kind,
            other: self.others[index].map(PeerId),
            cause: self.causes[index].map(EventId),
            name: if kind == Kind::Violated { current_name(name) } else { name },
            value: self.values[index],
            goal: self.goals[index],
            bytes: self.sizes[index],
            text: self.text(self.text_spans[index]),
            body: &self.bodies[body_start as usize..body_end as usize],
        })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = EventRef<'_>> {
        (0..self.len()).map_while(|index| self.get(index))
    }

    /// Sorts the events by time. The sort is stable.
    pub(crate) fn sort(&mut self) {
        if self.times.is_sorted() {
            return;
        }
        let mut order = Vec::from_iter(0..self.len());
        order.sort_by_key(|&index| self.times[index]);
        for column in self.columns() {
            column.reorder(&order);
        }
    }

    fn columns(&mut self) -> [&mut dyn AnyColumn; 13] {
        [
            &mut self.ids,
            &mut self.times,
            &mut self.peers,
            &mut self.others,
            &mut self.causes,
            &mut self.values,
            &mut self.goals,
            &mut self.sizes,
            &mut self.kinds,
            &mut self.community_numbers,
            &mut self.name_numbers,
            &mut self.text_spans,
            &mut self.body_spans,
        ]
    }

    pub(crate) fn len(&self) -> usize {
        self.kinds.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.kinds.is_empty()
    }

    /// Returns the total size of names, texts and bodies.
    pub(crate) fn text_bytes(&self) -> usize {
        self.text_length + self.bodies.len() + self.names.bytes
    }

    /// Removes the events. The interned names are kept unless their total size exceeds [`NAMES_BYTES_MAX`].
    pub(crate) fn clear_events(&mut self) {
        for column in self.columns() {
            column.clear();
        }
        self.text.clear();
        (self.last_text, self.text_length) = ((0, 0), 0);
        self.bodies.clear();
        if self.names.bytes > NAMES_BYTES_MAX {
            self.names.clear();
        }
    }

    /// Empties the batch and keeps its allocations.
    pub(crate) fn clear(&mut self) {
        self.clear_events();
        self.names.clear();
    }
}

/// What a batch does to its columns of all types alike.
trait AnyColumn {
    fn clear(&mut self);

    /// Puts the value at `order[i]` in place `i`.
    fn reorder(&mut self, order: &[usize]);
}

impl<T: Copy> AnyColumn for Vec<T> {
    fn clear(&mut self) {
        Vec::clear(self);
    }

    fn reorder(&mut self, order: &[usize]) {
        *self = order.iter().map(|&index| self[index]).collect();
    }
}

/// Truncates a text to at most [`TEXT_MAX`] bytes, at a character boundary.
fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_MAX)]
}

/// An interner for names, which are few and repeat often.
#[derive(Default)]
pub(crate) struct Names {
    all: Vec<Box<str>>,
    numbers: ahash::AHashMap<Box<str>, u32>,
    /// A cache of (pointer, length, interned id) for `'static` names, which can be compared by pointer.
    addresses: Vec<(usize, usize, u32)>,
    bytes: usize,
    epoch: u64,
}

impl Names {
    /// The capacity of the pointer cache. It is searched linearly, and programs have only a few dozen static names.
    const ADDRESSES_MAX: usize = 24;

    /// The sentinel for a missing name.
    pub(crate) const NONE: u32 = u32::MAX;

    #[expect(clippy::ptr_arg, reason = "it distinguishes borrowed from owned names")]
    fn number(&mut self, name: &Cow<'static, str>) -> u32 {
        let Cow::Borrowed(name) = name else { return self.number_of(name) };
        let address = (name.as_ptr() as usize, name.len());
        if let Some(&(.., number)) = self.addresses.iter().find(|&&(start, len, _)| (start, len) == address) {
            return number;
        }
        let number = self.number_of(name);
        if self.addresses.len() < Self::ADDRESSES_MAX {
            self.addresses.push((address.0, address.1, number));
        }
        number
    }

    pub(crate) fn number_of(&mut self, name: &str) -> u32 {
        let name = cut(name);
        if let Some(&number) = self.numbers.get(name) {
            return number;
        }
        let number = self.all.len() as u32;
        self.all.push(name.into());
        self.numbers.insert(name.into(), number);
        self.bytes += name.len();
        number
    }

    #[inline]
    fn get(&self, number: u32) -> &str {
        self.all.get(number as usize).map_or("", |name| name)
    }

    pub(crate) fn all(&self) -> &[Box<str>] {
        &self.all
    }

    /// Returns a counter that changes whenever the interned ids are invalidated.
    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    fn clear(&mut self) {
        self.epoch += 1;
        self.all.clear();
        self.numbers.clear();
        self.addresses.clear();
        self.bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_truncates_oversized_text_and_body() {
        let mut event = Event::new(EventId::new(3, 7), Instant::from_nanos(5), PeerId(3), Kind::Note);
        event.name = Cow::Borrowed("greeting");
        (event.text, event.body) = ("é".repeat(TEXT_MAX), vec![7; BODY_BYTES_MAX + 1]);
        let mut batch = Batch::default();
        batch.push(&event);
        event.text.truncate(TEXT_MAX);
        event.body.truncate(BODY_BYTES_MAX);
        batch.push(&event);
        assert_eq!(batch.get(0).unwrap().to_event(), event);
        assert_eq!(batch.get(1).unwrap().to_event(), event);
        assert_eq!(batch.names.all().len(), 2, "the community, which is empty, and the name");
    }

    #[test]
    fn dropped_message_link_points_from_sender_to_receiver() {
        let mut event = Event::new(EventId::new(3, 7), Instant::ZERO, PeerId(3), Kind::Dropped);
        event.other = Some(PeerId(4));
        let mut direction = |cause| {
            let mut batch = Batch::default();
            event.cause = cause;
            batch.push(&event);
            batch.get(0).unwrap().link()
        };
        assert_eq!(direction(Some(EventId::new(3, 6))), Some((PeerId(3), PeerId(4))), "lost after sending");
        assert_eq!(direction(Some(EventId::new(4, 6))), Some((PeerId(4), PeerId(3))), "lost at the receiver");
    }
}
