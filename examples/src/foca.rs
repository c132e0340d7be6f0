//! Wraps an unmodified [foca](https://docs.rs/foca), a sans-I/O implementation of SWIM.
//!
//! Foca's state is neither `Clone` nor `Serialize`. Register it with `Lab::opaque_protocol`, or search it with
//! `Search::of`: everything works except rewinding, and branches are replayed from the start.

use foca::{Foca, Identity, NoCustomBroadcast, Notification, PostcardCodec, Runtime};
use rumormill::core::Init;
use rumormill::core::property::World;
use rumormill::prelude::*;

/// A peer id and a generation number, which increases when the peer must rejoin under a new identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Id(PeerId, u64);

impl Identity for Id {
    type Addr = PeerId;

    fn renew(&self) -> Option<Self> {
        Some(Self(self.0, self.1 + 1))
    }

    fn addr(&self) -> PeerId {
        self.0
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.1 > other.1
    }
}

/// A datagram in foca's own encoding.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Datagram(Vec<u8>);

impl Wire for Datagram {}

/// A cluster member, backed by a foca instance.
pub struct Member(Foca<Id, PostcardCodec, Rng, NoCustomBroadcast>);

/// Passes foca's effects to the context.
struct Effects<'a, 'b>(&'a mut Context<'b, Member>);

impl Runtime<Id> for Effects<'_, '_> {
    fn notify(&mut self, notification: Notification<'_, Id>) {
        self.0.note(format_args!("{notification:?}"));
    }

    fn send_to(&mut self, to: Id, data: &[u8]) {
        self.0.send(to.0, Datagram(data.into()));
    }

    fn submit_after(&mut self, timer: foca::Timer<Id>, after: Duration) {
        self.0.set_timer(after, Some(timer));
    }
}

impl Member {
    fn drive(&mut self, cx: &mut Context<'_, Self>, call: impl FnOnce(&mut Self, Effects) -> Result<(), foca::Error>) {
        if let Err(error) = call(self, Effects(cx)) {
            cx.warn(error);
        }
    }
}

impl Protocol for Member {
    type Config = foca::Config;
    type Message = Datagram;
    /// One of foca's timers, or `None` to announce this member to a neighbor.
    type Timer = Option<foca::Timer<Id>>;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.on_timer(cx, None);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, datagram: Datagram) {
        self.drive(cx, |member, effects| member.0.handle_data(&datagram.0, effects));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Self::Timer) {
        if let Some(timer) = timer {
            return self.drive(cx, |member, effects| member.0.handle_timer(timer, effects));
        }
        if let Some(&neighbor) = cx.rng.choose(cx.neighbors) {
            self.drive(cx, |member, effects| member.0.announce(Id(neighbor, 0), effects));
        }
        cx.set_timer(Duration::from_secs(2), None);
    }
}

impl Launch for Member {
    fn config(_: &Parameters) -> Result<foca::Config, ParameterError> {
        Ok(foca::Config::simple())
    }

    fn init(config: &foca::Config, init: Init) -> Self {
        Self(Foca::new(Id(init.me, 0), config.clone(), init.rng, PostcardCodec))
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::eventually(
            "membership_converges",
            "every member lists the live members",
            |world: &World<'_, Self>| {
                let others = world.peers().count() - 1;
                match world.peers().find(|peer| peer.state.0.num_members() != others) {
                    Some(peer) => {
                        Err(format!("peer {} lists {} of {others}", peer.seat.peerid, peer.state.0.num_members()))
                    }
                    None => Ok(()),
                }
            },
        )]
    }
}

#[cfg(test)]
mod tests {
    use rumormill::core::plan::{FaultKind, Nemesis, Plan};
    use rumormill::sim::search::{Search, Subject};
    use rumormill::sim::testing::Failure;
    use rumormill::sim::{Settings, StopRule};

    use super::*;

    #[test]
    fn members_converge_after_permanent_failures() -> Result<(), Failure> {
        let nemesis =
            Nemesis { kinds: vec![FaultKind::Kill, FaultKind::Duplicate], ..Nemesis::new(Duration::from_secs(2)) };
        let plan = Plan::default().with_fault(Duration::from_secs(10), rumormill::core::plan::Fault::Nemesis(nemesis));
        let settings = |seed| Settings { plan: plan.clone(), stop: StopRule::TimeLimit, ..Settings::new(seed, 5) };
        let summary = Search::of(Subject::new(Member::properties()), 1..=8, settings).check()?;
        assert!(summary.crashes > 0, "{summary}");
        Ok(())
    }
}
