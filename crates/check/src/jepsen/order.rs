//! Orders a file's events by position, `index` or `time`, which may disagree.
//!
//! In Jepsen's own files `time` often decreases by microseconds, because threads read the clock before they append to
//! the history. Such a file is accepted, and is checked in both orders if the verdict could differ.

use std::collections::BTreeMap;

use super::events::{Event, Tally, Type};
use super::{BadInput, Datum, Operation, Outcome};

/// The source of the events' real-time order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Order {
    /// The position in the file.
    File,
    /// The field `index`.
    Index,
    /// The field `time`.
    Time,
}

impl Order {
    /// Every order with its name.
    pub const NAMED: &[(&str, Self)] = &[("file", Self::File), ("index", Self::Index), ("time", Self::Time)];
}

/// The event order according to the `time` field, for a history whose own order differs.
#[derive(Clone, Debug)]
pub(super) struct ByTime {
    /// Each event's position when sorted by time.
    positions: Vec<usize>,
    /// Whether sorting by `time` adds a real-time constraint, which could make a valid history invalid.
    pub(super) may_invalidate: bool,
    /// Whether sorting by `time` removes a real-time constraint, which could make an invalid history valid. False if
    /// `index` confirms the file's order.
    pub(super) may_validate: bool,
}

impl ByTime {
    /// Copies an operation with its event indices mapped to time order. The key and values are omitted.
    pub(super) fn place(&self, operation: &Operation) -> Operation {
        Operation {
            invoked: self.positions[operation.invoked],
            completed: operation.completed.map(|event| self.positions[event]),
            f: operation.f.clone(),
            key: None,
            argument: Datum::Nil,
            result: Datum::Nil,
            ..*operation
        }
    }
}

/// Sorts the events by `order`. The default is `index`, falling back to file order. With the default, also returns the
/// order by `time` if it differs, so that the caller can check both.
pub(super) fn sort_events(
    events: &mut Vec<Event>,
    order: Option<Order>,
    notes: &mut Vec<String>,
) -> Result<Option<ByTime>, BadInput> {
    let (index, time) = (Field("index", |event| &event.index), Field("time", |event| &event.time));
    match order {
        Some(Order::File) => {}
        Some(Order::Index) => index.sort(events)?,
        Some(Order::Time) => {
            time.sort(events)?;
            let positions = positions(events, &time.timestamps(events));
            let mut placed: Vec<_> = positions.into_iter().zip(events.drain(..)).collect();
            placed.sort_by_key(|(position, _)| *position);
            events.extend(placed.into_iter().map(|(_, event)| event));
        }
        None => {
            if let Some(note) = index.inspect(events, notes) {
                index.sort(events)?;
                notes.push(note + "; the events were sorted by it");
            }
            if let Some(note) = time.inspect(events, notes) {
                notes.push(note + "; the verdict must be the same in its order");
                return Ok(Some(by_time(events, &time.timestamps(events))));
            }
        }
    }
    Ok(None)
}

/// The name and accessor of a field by which events can be sorted.
struct Field(&'static str, fn(&Event) -> &Datum);

impl Field {
    /// Validates this field in all events. Adds a note if some values cannot be parsed, and returns a message if the
    /// values ever decrease.
    fn inspect(&self, events: &[Event], notes: &mut Vec<String>) -> Option<String> {
        let (mut unreadable, mut backwards, mut latest) = (Tally::default(), Tally::default(), i128::MIN);
        for event in clients(events).filter(|event| *self.1(event) != Datum::Nil) {
            match timestamp(self.1(event)) {
                Some(timestamp) if std::mem::replace(&mut latest, timestamp) > timestamp => backwards.add(event.line),
                Some(_) => {}
                None => unreadable.add(event.line),
            }
        }
        notes.extend(unreadable.note(&format!("events whose `{}` is no number or date, and is ignored", self.0)));
        backwards.note(&format!("events whose `{}` goes backwards", self.0))
    }

    /// Returns each event's timestamp. An event without one inherits its predecessor's.
    fn timestamps(&self, events: &[Event]) -> Vec<i128> {
        let timestamps = events.iter().scan(i128::MIN, |latest, event| {
            *latest = timestamp(self.1(event)).unwrap_or(*latest);
            Some(*latest)
        });
        timestamps.collect()
    }

    fn sort(&self, events: &mut [Event]) -> Result<(), BadInput> {
        let refuse = |event: &Event, why| {
            event.refuse(format!("cannot order the events by `{}`: {why}; choose another --order", self.0))
        };
        if let Some(event) = clients(events).find(|event| timestamp(self.1(event)).is_none()) {
            return Err(refuse(event, "this one has none".into()));
        }
        events.sort_by_cached_key(|event| timestamp(self.1(event)));
        let mut pairs = clients(events).zip(clients(events).skip(1));
        match pairs.find(|(one, next)| self.0 == "index" && one.index == next.index) {
            Some((one, next)) => Err(refuse(next, format!("line {} has the same", one.line))),
            None => Ok(()),
        }
    }
}

fn clients(events: &[Event]) -> impl Iterator<Item = &Event> {
    events.iter().filter(|event| !event.is_nemesis)
}

/// Converts a number, or the digits of a date such as `2020-01-31T12:00:00.5Z`, to a sort key scaled by 10^9.
fn timestamp(value: &Datum) -> Option<i128> {
    const ONE: i128 = 1_000_000_000;
    let text = match value {
        Datum::Int(number) => return Some(i128::from(*number) * ONE),
        Datum::Number(text) | Datum::Text(text) => text,
        _ => return None,
    };
    let number = text.parse::<i64>().map(|number| i128::from(number) * ONE);
    number.or_else(|_| text.parse::<f64>().map(|number| (number * 1e9) as i128)).ok().or_else(|| {
        let (date, rest) = text.split_at_checked(19).filter(|(date, _)| date.as_bytes()[4] == b'-')?;
        let fraction = rest.trim_start_matches(['.', ',']).chars().take_while(char::is_ascii_digit);
        let digits = date.chars().filter(char::is_ascii_digit).chain(fraction.chain(['0'; 9]).take(9));
        digits.collect::<String>().parse().ok()
    })
}

/// Returns each event's position in time order. Invocations sort first on ties, and process order is preserved.
fn positions(events: &[Event], times: &[i128]) -> Vec<usize> {
    let mut latest = BTreeMap::new();
    let keys = events.iter().zip(times).zip(0..).map(|((event, &time), place)| {
        let key = (time, event.kind != Some(Type::Invocation));
        let latest = latest.entry((event.is_nemesis, event.process)).or_insert(key);
        *latest = key.max(*latest);
        (*latest, place)
    });
    let mut keys: Vec<(_, usize)> = keys.collect();
    keys.sort();
    let mut positions = vec![0; events.len()];
    keys.into_iter().zip(0..).for_each(|((_, place), position)| positions[place] = position);
    positions
}

fn by_time(events: &[Event], times: &[i128]) -> ByTime {
    let positions = positions(events, times);
    let (mut may_invalidate, mut may_validate) = (false, false);
    let (mut invoked, mut succeeded) = (0, 0);
    for (event, &position) in events.iter().zip(&positions).filter(|(event, _)| !event.is_nemesis) {
        if event.kind == Some(Type::Invocation) {
            may_validate |= position < succeeded;
            invoked = invoked.max(position);
        } else if event.kind == Some(Type::Completion(Outcome::Ok)) {
            may_invalidate |= position < invoked;
            succeeded = succeeded.max(position);
        }
    }
    may_validate &= clients(events).any(|event| event.index == Datum::Nil);
    ByTime { positions, may_invalidate, may_validate }
}
