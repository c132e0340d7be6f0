//! Unit-test support for protocols: drives one peer and returns its effects as a list.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::context::Activation;
use crate::effects::Observation;
use crate::rng::mix;
use crate::{Context, Effects, Host, Instant, PeerId, Protocol, Rng, Signature};

/// An effect of the protocol `P`.
pub type EffectOf<P> = Effect<<P as Protocol>::Message, <P as Protocol>::Timer, <P as Protocol>::Indication>;

/// An effect that a protocol requested; see [`EffectOf`].
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields are those of the methods of Effects")]
pub enum Effect<Message, Timer, Indication> {
    /// [`Effects::send`].
    Send { to: PeerId, message: Message },
    /// [`Effects::set_timer`].
    SetTimer { after: Duration, timer: Timer },
    /// [`Effects::indicate`].
    Indicate(Indication),
    /// [`Effects::persist`].
    Persist { key: Vec<u8>, value: Option<Vec<u8>> },
    /// [`Effects::progress`].
    Progress { target: &'static str, current: u64, goal: u64 },
    /// [`Effects::done`].
    Done,
    /// [`Effects::observe`], as text.
    Observed(String),
}

/// Collects effects in the order in which they were requested.
impl<P: Protocol> Effects<P> for Vec<EffectOf<P>> {
    fn send(&mut self, to: PeerId, message: P::Message) {
        self.push(Effect::Send { to, message });
    }

    fn set_timer(&mut self, after: Duration, timer: P::Timer) {
        self.push(Effect::SetTimer { after, timer });
    }

    fn indicate(&mut self, indication: P::Indication) {
        self.push(Effect::Indicate(indication));
    }

    fn persist(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.push(Effect::Persist { key: key.to_vec(), value: value.map(<[u8]>::to_vec) });
    }

    fn progress(&mut self, target: &'static str, current: u64, goal: u64) {
        self.push(Effect::Progress { target, current, goal });
    }

    fn done(&mut self) {
        self.push(Effect::Done);
    }

    fn observe(&mut self, observation: Observation<'_>) {
        self.push(Effect::Observed(match observation {
            Observation::Joined(community) => format!("joined {community}"),
            Observation::Entered(state) => format!("entered {state}"),
            Observation::Exited(state) => format!("exited {state}"),
            Observation::Placed { x, y } => format!("placed {x} {y}"),
            Observation::Covers { ranges } => format!("covers {ranges:?}"),
            Observation::Measured { name, value } => format!("measured {name} {value}"),
            Observation::Related { name, peers } => format!("related {name} {peers:?}"),
            Observation::Note(note) => note.to_string(),
            Observation::Reached(point) => format!("reached {point}"),
            Observation::Completed { id, result } => format!("completed {id} {result}"),
            Observation::Published { name, value, text } => format!("{name} {value} {text}"),
        }));
    }

    fn recording(&self) -> bool {
        true
    }
}

/// The contents of the peers' disks, by peer and key.
pub type Disks = BTreeMap<(PeerId, Vec<u8>), Vec<u8>>;

/// A host for tests, with an in-memory disk and fake signatures.
///
/// A signature is a keyed checksum. It detects accidental forgeries, but it is not secure.
#[derive(Debug, Default)]
pub struct TestHost {
    /// The contents of the peers' disks.
    pub disk: RefCell<Disks>,
}

impl Host for TestHost {
    fn sign(&self, me: PeerId, bytes: &[u8]) -> Signature {
        let mut hash = bytes.iter().fold(mix(me.0), |hash, &byte| mix(hash ^ u64::from(byte)));
        let mut signature = [0; 64];
        for chunk in signature.as_chunks_mut().0 {
            hash = mix(hash.wrapping_add(1));
            *chunk = hash.to_be_bytes();
        }
        Signature(signature)
    }

    fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool {
        self.sign(author, bytes) == *signature
    }

    fn public_key(&self, me: PeerId) -> [u8; 32] {
        let mut key = [0; 32];
        key[..8].copy_from_slice(&me.to_bytes());
        key
    }

    fn public_key_of(&self, peer: PeerId) -> Option<[u8; 32]> {
        Some(self.public_key(peer))
    }

    fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool {
        let author = PeerId::from_bytes(std::array::from_fn(|place| key[place]));
        self.verify(author, bytes, signature)
    }

    fn stored(&self, me: PeerId, key: &[u8]) -> Option<Vec<u8>> {
        self.disk.borrow().get(&(me, key.to_vec())).cloned()
    }

    fn scan(&self, me: PeerId, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) {
        let disk = self.disk.borrow();
        let from = (me, prefix.to_vec());
        for ((_, key), value) in
            disk.range(from..).take_while(|((peer, key), _)| *peer == me && key.starts_with(prefix))
        {
            visit(key, value);
        }
    }
}

/// One peer under test.
pub struct TestPeer<P: Protocol> {
    /// The peer's state.
    pub state: P,
    /// The peer's id.
    pub me: PeerId,
    /// The peer's clock, which the test advances.
    pub now: Instant,
    /// The peer's neighbors.
    pub neighbors: Vec<PeerId>,
    /// The configuration shared by all peers.
    pub config: P::Config,
    /// The peer's disk and signatures. [`TestPeer::activate`] applies its writes.
    pub host: TestHost,
    activations: u64,
}

impl<P: Protocol> TestPeer<P> {
    /// Creates a peer that has not started.
    #[must_use]
    pub fn new(state: P, config: P::Config, me: PeerId, neighbors: &[PeerId]) -> Self {
        let neighbors = neighbors.to_vec();
        Self { state, me, now: Instant::ZERO, neighbors, config, host: TestHost::default(), activations: 0 }
    }

    /// Activates the protocol and returns its effects.
    pub fn activate(&mut self, run: impl FnOnce(&mut P, &mut Context<'_, P>)) -> Vec<EffectOf<P>> {
        self.activations += 1;
        let mut effects = Vec::new();
        let parts = Activation {
            me: self.me,
            now: self.now,
            neighbors: &self.neighbors,
            rng: Rng::for_activation(1, self.me, self.activations),
            config: &self.config,
            host: &self.host,
        };
        run(&mut self.state, &mut Context::new(parts, &mut effects));
        for effect in &effects {
            if let Effect::Persist { key, value } = effect {
                let mut disk = self.host.disk.borrow_mut();
                match value {
                    Some(value) => disk.insert((self.me, key.clone()), value.clone()),
                    None => disk.remove(&(self.me, key.clone())),
                };
            }
        }
        effects
    }

    /// Starts the peer.
    pub fn start(&mut self) -> Vec<EffectOf<P>> {
        self.activate(P::on_start)
    }

    /// Delivers a message.
    pub fn message(&mut self, from: PeerId, message: P::Message) -> Vec<EffectOf<P>> {
        self.activate(|state, cx| state.on_message(cx, from, message))
    }

    /// Fires a timer.
    pub fn timer(&mut self, timer: P::Timer) -> Vec<EffectOf<P>> {
        self.activate(|state, cx| state.on_timer(cx, timer))
    }

    /// Submits a request.
    pub fn request(&mut self, request: P::Request) -> Vec<EffectOf<P>> {
        self.activate(|state, cx| state.on_request(cx, request))
    }
}
