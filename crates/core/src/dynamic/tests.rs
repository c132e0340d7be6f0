//! Tests the parts of type erasure that only real peers use. The simulator's tests cover the rest.

use std::rc::Rc;
use std::time::Duration;

use super::*;
use crate::testing::TestHost;
use crate::{Activation, Effects, Instant, Observation, Seat};

/// A protocol that is not `Send`, so it can be type-erased only with [`Local`].
struct Probe(Rc<u64>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Hello(PeerId);

impl Wire for Hello {
    const MAX_BYTES: usize = 12;

    fn community(&self) -> &'static str {
        "greeters"
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        visit(self.0);
    }

    fn may_be_lost(&self) -> bool {
        true
    }
}

impl Protocol for Probe {
    type Config = ();
    type Message = Hello;
    type Timer = ();
    type Request = ();
    type Indication = (PeerId, Link, u64);

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Hello) {}

    fn on_request(&mut self, _: &mut Context<'_, Self>, (): ()) {}

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        cx.persist(b"a", b"");
        cx.write(b"b".into(), None);
        cx.write_behind(b"c".into(), None);
        cx.note("not recorded");
        let drawn = cx.rng.next_u64() ^ *self.0;
        cx.indicate((peer, link, drawn));
    }
}

impl Launch for Probe {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), seat: Seat) -> Self {
        Self(Rc::new(seat.peerid.into()))
    }
}

/// Logs the effects of `on_link`, distinguishing the three kinds of write.
struct Log(Vec<String>);

impl<P: Protocol> Effects<P> for Log {
    fn send(&mut self, _: PeerId, _: P::Message) {}

    fn set_timer(&mut self, _: Duration, _: P::Timer) {}

    fn indicate(&mut self, indication: P::Indication) {
        self.0.push(format!("{indication:#?}"));
    }

    fn persist(&mut self, key: &[u8], _: Option<&[u8]>) {
        self.0.push(format!("persist {key:?}"));
    }

    fn write(&mut self, key: Vec<u8>, _: Option<Vec<u8>>) {
        self.0.push(format!("write {key:?}"));
    }

    fn write_behind(&mut self, key: Vec<u8>, _: Option<Vec<u8>>) {
        self.0.push(format!("write_behind {key:?}"));
    }

    fn progress(&mut self, _: &'static str, _: u64, _: u64) {}

    fn done(&mut self) {}

    fn observe(&mut self, observation: Observation<'_>) {
        self.0.push(format!("{observation:?}"));
    }

    fn recording(&self) -> bool {
        false
    }
}

/// Delivers a link-down event, and returns its effects and the next random number.
fn link_down<P: Hosted>(config: &P::Config) -> (Vec<String>, u64) {
    let (mut log, host) = (Log(Vec::new()), TestHost::default());
    let parts = Activation { me: PeerId(1), now: Instant::ZERO, neighbors: &[], rng: Rng::new(5), config, host: &host };
    let mut cx = Context::new(parts, &mut log);
    P::new_peer(config, Init::new(Seat { peerid: 3, peers: 4 }, PeerId(3), 1, 0)).on_link(
        &mut cx,
        PeerId(2),
        Link::Down,
    );
    let next = cx.rng.next_u64();
    (log.0, next)
}

#[test]
fn type_erased_protocol_produces_identical_effects() {
    let direct = link_down::<Probe>(&());
    assert_eq!(direct.0.len(), 4);
    assert_eq!(link_down::<Dynamic<Local>>(&Config::new::<Probe>(())), direct);
}

#[test]
fn type_erasure_preserves_message_encoding_and_metadata() {
    let (config, hello) = (Config::<Local>::new::<Probe>(()), Hello(PeerId(9)));
    let mut bytes = Vec::new();
    Message::<Local>::new::<Probe>(hello.clone()).encode(&mut bytes);
    let erased = Dynamic::decode_message(&config, &bytes).unwrap();
    let mut mentioned = Vec::new();
    erased.mentions(&mut |peer| mentioned.push(peer));
    assert_eq!((erased.community(), erased.may_be_lost(), mentioned), ("greeters", true, vec![PeerId(9)]));
    assert_eq!((erased.measure(), format!("{erased:#?}")), (hello.measure(), format!("{hello:#?}")));
    assert_eq!(Dynamic::max_message_bytes(&config), 12);
    assert!(matches!(Dynamic::decode_message(&config, &[0; 13]), Err(WireError::TooLong { limit: 12, .. })));
}
