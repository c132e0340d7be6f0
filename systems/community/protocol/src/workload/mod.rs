//! The `community` experiment: overlapping communities under a random workload that covers every policy.

mod author;
mod properties;

use std::sync::Arc;

use rumormill_core::coverage::Coverage;
use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire, parameters};
use serde::{Deserialize, Serialize};

use crate::{Application, CommunityPeer, Config, Message};
pub use author::Workload;
pub(crate) use properties::same_records;

/// Community names, starting with the default one. The k-th community contains every k-th peer, starting at peer 1.
const NAMES: [&str; 3] = ["", "half", "third"];

type Peer = CommunityPeer<Workload>;

/// A peer's memberships, indexed by community.
#[derive(Clone, Serialize)]
pub struct Communities(pub Vec<Option<Peer>>);

/// The configuration and the initial workload of each community.
pub type Setup = Vec<(Config, Workload)>;

/// A message tagged with its community's index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Addressed(u8, Message);

impl Wire for Addressed {
    fn kind(&self) -> &'static str {
        self.1.kind()
    }

    fn community(&self) -> &'static str {
        NAMES.get(usize::from(self.0)).unwrap_or(&"")
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        self.1.mentions(visit);
    }
}

impl Communities {
    fn activate(
        &mut self,
        cx: &mut Context<'_, Self>,
        index: u8,
        handler: impl FnOnce(&mut Peer, &mut Context<'_, Peer>),
    ) {
        let Some(Some(peer)) = self.0.get_mut(usize::from(index)) else { return };
        let (config, prefix) = (&cx.config[usize::from(index)].0, ["1/", "2/", "3/"][usize::from(index)]);
        let events = cx.embed_instance(config, prefix, |it| Addressed(index, it), |()| index, |cx| handler(peer, cx));
        events.into_iter().for_each(|event| cx.indicate(event));
    }
}

impl Protocol for Communities {
    type Config = Setup;
    type Message = Addressed;
    type Timer = u8;
    type Request = Never;
    type Indication = crate::Event;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        (0..self.0.len() as u8).for_each(|index| self.activate(cx, index, Peer::on_start));
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, Addressed(index, message): Addressed) {
        self.activate(cx, index, |peer, cx| peer.on_message(cx, from, message));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, index: u8) {
        self.activate(cx, index, |peer, cx| peer.on_timer(cx, ()));
        if self.0.iter().flatten().all(|peer| peer.application.is_agreed()) {
            cx.done();
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, request: Never) {
        match request {}
    }
}

impl Launch for Communities {
    fn config(given: &Parameters) -> Result<Setup, ParameterError> {
        let (peers, authors) = (given.peers()?, parameters::count(given, "authors", 6, 1..=100)?);
        let cheaters = parameters::count(given, "cheaters", 0, 0..=100)? as usize;
        let actions = parameters::count(given, "actions", 8, 0..=100_000)?;
        let names = NAMES.into_iter().zip(1..).take(parameters::count(given, "communities", 1, 1..=3)? as usize);
        let setup = |(name, stride)| {
            let authors: Arc<[u32]> = (1..=peers).step_by(stride).take(authors as usize).collect();
            // Keep at least two authors honest: the master, and one more to witness any equivocation.
            let honest = authors.len().saturating_sub(cheaters).max(2);
            Ok((
                Config { name, ..Config::from_parameters(Workload::TYPES, given)? },
                Workload::new(authors, honest, actions),
            ))
        };
        names.map(setup).collect()
    }

    fn peer(setup: &Setup, seat: Seat) -> Self {
        let member = |((_, workload), stride): (&(_, Workload), u32)| {
            (seat.peerid - 1).is_multiple_of(stride).then(|| Peer::new(workload.clone()))
        };
        Self(setup.iter().zip(1..).map(member).collect())
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }

    fn coverage() -> Vec<Coverage<Self>> {
        let points = [
            "a member is missing",
            "a sequence number is missing",
            "a proof is missing",
            "a member signed twice",
            "two members signed",
            "a post is undone",
        ];
        points.map(Coverage::reachable).into()
    }
}
