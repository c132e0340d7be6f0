//! A client's call, and the calls that a violation cites.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::quotation::without_output;
use crate::explanation::named_operations;
use crate::plan::words::REQUEST;
use crate::trace::{Event, Kind};

/// A client's call. Plans and traces store it as `#7 {"f":"read"}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientCall<Operation> {
    /// What its reply and a violation know it by.
    pub id: u64,
    /// What the client is to do, in the notation of its workload.
    pub operation: Operation,
}

impl<Operation: fmt::Display> fmt::Display for ClientCall<Operation> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} {}", self.id, self.operation)
    }
}

impl<'a> ClientCall<&'a str> {
    /// Reads a plan's request, if that is a call.
    #[must_use]
    pub fn parse(request: &'a str) -> Option<Self> {
        let call = request.trim_start().strip_prefix('#')?;
        let (id, operation) = call.split_once(' ')?;
        Some(Self { id: id.parse().ok()?, operation })
    }

    /// Reads the call that an event of a trace records. It comes with the number of its peer, if only one was asked.
    #[must_use]
    pub fn in_event(event: &'a Event) -> Option<(Self, Option<u32>)> {
        if event.kind != Kind::Fault {
            return None;
        }
        let (asked, request) = event.text.split_once(REQUEST)?;
        let peer = asked.strip_prefix("peer ").and_then(|rest| rest.split(' ').next()?.parse().ok());
        Some((Self::parse(request)?, peer))
    }
}

/// The ids of the calls that together show a violation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Citations(pub BTreeSet<u64>);

impl Citations {
    /// Reads each `#ID` in a stored violation, or in the error of a user's check. In quoted output, `#1` is a
    /// frame of a stack.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        Self(named_operations(&without_output(text)))
    }
}

impl fmt::Display for Citations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids = Vec::from_iter(self.0.iter().map(|id| format!("#{id}")));
        f.write_str(&ids.join(", "))
    }
}

#[test]
fn calls_and_citations_are_read_as_they_are_written() {
    use crate::plan::{Fault, Peers};
    use crate::trace::EventId;
    use crate::{Instant, PeerId};

    let call = ClientCall { id: 7, operation: "write #8" };
    assert_eq!(ClientCall::parse(&call.to_string()), Some(call));
    assert_eq!(ClientCall::parse("#x read"), None);
    let request = Fault::Request { peers: Peers::Numbers(vec![3]), text: call.to_string() };
    let event = Event { text: request.to_string(), ..Event::new(EventId(1), Instant::ZERO, PeerId(0), Kind::Fault) };
    assert_eq!(ClientCall::in_event(&event), Some((call, Some(3))));
    let cited = Citations([7, 12].into());
    assert_eq!(Citations::parse(&format!("lost: {cited}. Its last lines:\n    #1 main at db.c:3")), cited);
}
