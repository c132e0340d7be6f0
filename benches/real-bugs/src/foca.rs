//! Wraps [foca](https://docs.rs/foca) with its configuration for a LAN. The parent module chooses its version, as
//! `library`, and has the parts that differ between versions, as `api`.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use rumormill_core::property::Property;
use rumormill_core::{Context, Duration, Init, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Wire};
use serde::{Deserialize, Serialize};

use super::api::{Generator, generator};
use super::library::{self, Foca, NoCustomBroadcast, Notification, PostcardCodec, Runtime};

const ANNOUNCE_EVERY: Duration = Duration::from_secs(2);

/// The most messages that a member may send between two announcements. Periodic gossip accounts for at most 30.
const MESSAGES_MAX: u32 = 300;

/// A peer id and a generation, which increases at each start and when the member must rejoin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Id(pub PeerId, pub u64);

/// A datagram in foca's own encoding.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Datagram(Vec<u8>);

impl Wire for Datagram {}

pub struct Member {
    foca: Foca<Id, PostcardCodec, Generator, NoCustomBroadcast>,
    /// The number of messages sent since the last announcement.
    sent: u32,
}

/// Passes foca's effects to the context, and counts its messages.
struct Effects<'a, 'b>(&'a mut Context<'b, Member>, &'a mut u32);

impl Runtime<Id> for Effects<'_, '_> {
    fn notify(&mut self, notification: Notification<Id>) {
        self.0.note(format_args!("{notification:?}"));
    }

    fn send_to(&mut self, to: Id, data: &[u8]) {
        *self.1 += 1;
        self.0.send(to.0, Datagram(data.into()));
    }

    fn submit_after(&mut self, timer: library::Timer<Id>, after: Duration) {
        self.0.set_timer(after, Some(timer));
    }
}

impl Protocol for Member {
    type Config = library::Config;
    type Message = Datagram;
    /// One of foca's timers, or `None` to announce this member to a neighbor.
    type Timer = Option<library::Timer<Id>>;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let starts = cx.load::<u64>(b"starts").unwrap_or(0) + 1;
        cx.save(b"starts", &starts);
        self.foca = Foca::new(Id(cx.me, starts << 32), cx.config.clone(), generator(cx.rng.next_u64()), PostcardCodec);
        cx.done();
        self.on_timer(cx, None);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, datagram: Datagram) {
        if let Err(error) = self.foca.handle_data(&datagram.0, Effects(cx, &mut self.sent)) {
            cx.note(error);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Self::Timer) {
        let result = match timer {
            Some(timer) => self.foca.handle_timer(timer, Effects(cx, &mut self.sent)),
            None => {
                self.sent = 0;
                cx.set_timer(ANNOUNCE_EVERY, None);
                let Some(&neighbor) = cx.rng.choose(cx.neighbors) else { return };
                self.foca.announce(Id(neighbor, 0), Effects(cx, &mut self.sent))
            }
        };
        if let Err(error) = result {
            cx.note(error);
        }
    }
}

impl Launch for Member {
    fn config(parameters: &Parameters) -> Result<library::Config, ParameterError> {
        Ok(library::Config::new_lan(NonZeroU32::new(parameters.peers()?).expect("a run has peers")))
    }

    fn init(config: &library::Config, init: Init) -> Self {
        Self { foca: Foca::new(Id(init.me, 0), config.clone(), generator(0), PostcardCodec), sent: 0 }
    }

    fn properties() -> Vec<Property<Self>> {
        let flood = Property::<Self>::never_each("message_flood", "a member floods the network", |peer| {
            let sent = peer.state.sent;
            (sent > MESSAGES_MAX).then(|| format!("it sent {sent} messages within {ANNOUNCE_EVERY:?}"))
        });
        let converges = Property::<Self>::eventually_each("membership_converges", "it lists all others", |peer| {
            let members: BTreeSet<PeerId> = peer.state.foca.iter_members().map(|member| member.id().0).collect();
            let mut others = (1..=peer.seat.peers).filter(|&other| other != peer.seat.peerid);
            match others.find(|&other| !members.contains(&PeerId(other.into()))) {
                Some(other) => Err(format!("it does not list peer {other}")),
                None => Ok(()),
            }
        });
        vec![flood, converges]
    }
}
