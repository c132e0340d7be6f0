//! Gossip: a rumor starts at peer 1 and reaches every peer.

use rumormill::core::property::Peer;
use rumormill::prelude::*;

/// The state of one peer.
#[derive(Clone, Debug, Serialize)]
pub struct Gossip {
    is_source: bool,
    /// How many hops the rumor took to reach this peer; `None` until it has.
    hops: Option<u32>,
}

/// The only message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Rumor {
    hops: u32,
}

impl Wire for Rumor {
    fn kind(&self) -> &'static str {
        "rumor"
    }
}

impl Protocol for Gossip {
    type Config = bool; //       shared by all peers: whether they retransmit
    type Message = Rumor; //     sent between peers
    type Timer = (); //          one kind of timer: the next round
    type Request = Never; //     no client requests
    type Indication = Never; //  no client responses

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.progress("heard", 0, 1);
        if self.is_source {
            self.hear(cx, 0);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _from: PeerId, rumor: Rumor) {
        if self.hops.is_none() {
            self.hear(cx, rumor.hops);
        }
    }

    /// Messages get lost and peers restart, so sending the rumor only once is a bug.
    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let rumor = Rumor { hops: self.hops.unwrap_or(0) + 1 };
        cx.send_all(cx.neighbors.iter().copied(), &rumor);
        if *cx.config {
            cx.set_timer(Duration::from_millis(200), ());
        }
    }
}

impl Gossip {
    fn hear(&mut self, cx: &mut Context<'_, Self>, hops: u32) {
        self.hops = Some(hops);
        cx.progress("heard", 1, 1);
        cx.done();
        cx.set_timer(Duration::ZERO, ());
    }
}

impl Launch for Gossip {
    fn config(parameters: &Parameters) -> Result<bool, ParameterError> {
        Ok(parameters.flag("retransmit").unwrap_or(true))
    }

    fn peer(_config: &bool, seat: Seat) -> Self {
        Self { is_source: seat.peerid == 1, hops: None }
    }

    /// Shows the state in the explanation of a failure.
    fn debug_view(&self) -> Option<String> {
        Some(format!("{self:?}"))
    }

    fn properties() -> Vec<Property<Self>> {
        let heard = |peer: &Peer<'_, Self>| peer.state.hops.is_some();
        vec![Property::eventually_each("everyone_hears", "every peer hears the rumor", heard)]
    }
}

#[cfg(test)]
mod tests {
    use rumormill::core::Value;
    use rumormill::core::plan::{Nemesis, Plan};
    use rumormill::core::testing::{Effect, TestPeer};
    use rumormill::sim::Settings;
    use rumormill::sim::search::Search;
    use rumormill::sim::testing::Failure;

    use super::*;

    fn search(retransmit: bool) -> Result<(), Failure> {
        // Each seed gets its own mix of crashes, partitions, pauses, and lost or late messages.
        let plan = Plan::default().with_nemesis(Nemesis::new(Duration::from_millis(500)));
        let settings = |seed| {
            let mut settings = Settings { plan: plan.clone(), ..Settings::new(seed, 5) };
            settings.parameters.0.insert("retransmit".into(), Value::Flag(retransmit));
            settings
        };
        // `cargo test -- --nocapture` shows this summary.
        println!("{}", Search::new::<Gossip>(1..=100, settings).save_to("failures").check()?);
        Ok(())
    }

    #[test]
    fn properties_hold_under_a_nemesis() -> Result<(), Failure> {
        search(true)
    }

    #[test]
    #[ignore = "finds a bug: cargo test -- --ignored"]
    fn without_retransmission() -> Result<(), Failure> {
        search(false)
    }

    #[test]
    fn peer_forwards_only_first_rumor() {
        let state = Gossip { is_source: false, hops: None };
        let mut peer = TestPeer::new(state, true, PeerId(1), &[PeerId(2)]);
        peer.message(PeerId(3), Rumor { hops: 3 });
        assert!(peer.message(PeerId(4), Rumor { hops: 9 }).is_empty());
        assert!(matches!(peer.timer(())[0], Effect::Send { to: PeerId(2), message: Rumor { hops: 4 } }));
    }
}
