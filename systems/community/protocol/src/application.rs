//! The `Application` trait, and the protocol that runs an application on top of its community.

use std::collections::VecDeque;

use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Stacks};
use serde::Serialize;

use crate::{Community, Config, Event, Member, Message, MessageType};

/// Defines a community's message types and how members handle them.
pub trait Application {
    /// The message types.
    const TYPES: &'static [MessageType];

    /// Called at each start, once the stored active records have been replayed as [`Event::Accepted`].
    fn on_start(&mut self, member: &mut Member<'_, '_>) {
        let _ = member;
    }

    /// Called after each step of the peer discovery walk.
    fn on_step(&mut self, member: &mut Member<'_, '_>) {
        let _ = member;
    }

    /// Called for each event, including those caused by the member's own stored records.
    fn on_event(&mut self, member: &mut Member<'_, '_>, event: &Event) {
        let _ = (member, event);
    }
}

/// A peer that runs an application in one community: in the simulator, as a process, or on a real node.
#[derive(Clone, Default, Serialize)]
pub struct CommunityPeer<A> {
    /// The application's state.
    pub application: A,
    /// The community's state.
    pub community: Community,
}

impl<A: Application> CommunityPeer<A> {
    /// Creates a peer that has not started yet.
    pub fn new(application: A) -> Self {
        Self { application, community: Community::default() }
    }

    /// Runs `action` on behalf of the local member, then passes its events to the application and the layer above.
    pub fn act<T>(&mut self, cx: &mut Context<'_, Self>, action: impl FnOnce(&mut A, &mut Member<'_, '_>) -> T) -> T {
        let (Self { application, community }, mut result) = (self, None);
        let mut events =
            VecDeque::from(cx.embed(|cx| result = Some(action(application, &mut Member { community, cx }))));
        while let Some(event) = events.pop_front() {
            events.extend(cx.embed(|cx| application.on_event(&mut Member { community, cx }, &event)));
            cx.indicate(event);
        }
        result.unwrap_or_else(|| unreachable!("embed calls its argument"))
    }
}

impl<A: Application> Stacks<Community> for CommunityPeer<A> {
    const DISK_PREFIX: &'static str = "";

    fn config(config: &Config) -> &Config {
        config
    }

    fn message(message: Message) -> Message {
        message
    }

    fn timer((): ()) {}
}

impl<A: Application> Protocol for CommunityPeer<A> {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Event;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.act(cx, |application, member| {
            member.community.on_start(member.cx);
            let stored: Vec<_> = member.community.database().records().cloned().collect();
            stored.into_iter().for_each(|record| application.on_event(member, &Event::Accepted(record)));
            application.on_start(member);
        });
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        self.act(cx, |_, member| member.community.on_message(member.cx, from, message));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        self.act(cx, |application, member| {
            member.community.on_timer(member.cx, ());
            application.on_step(member);
        });
    }

    fn on_request(&mut self, _: &mut Context<'_, Self>, request: Never) {
        match request {}
    }
}

impl<A: Application + Default + 'static> Launch for CommunityPeer<A> {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(A::TYPES, parameters)
    }

    fn peer(_: &Config, _: Seat) -> Self {
        Self::default()
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::<Self>::eventually("identical_stores", "all members have the same active records", |world| {
            crate::workload::same_records(world.peers().map(|peer| (peer.seat.peerid, &peer.state.community)))
        })]
    }
}
