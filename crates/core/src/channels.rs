//! Reliable FIFO channels over a network that loses, duplicates and reorders messages.
//!
//! Many textbook algorithms assume them. A protocol whose message type is [`Packet`] sends and receives through
//! [`Channels`], and calls [`Channels::retransmit`] from a periodic timer.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use crate::{Context, PeerId, Protocol, Wire};

/// The per-channel limit on messages retransmitted at once or buffered out of order.
const WINDOW: usize = 256;

/// A message with its sequence number, or an acknowledgement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packet<M> {
    epoch: u64,
    /// The sequence number. Acknowledgements are cumulative and carry the next expected number.
    sequence: u64,
    message: Option<M>,
}

impl<M> Packet<M> {
    /// Returns the epoch of the `Channels` that sent this packet.
    #[must_use]
    pub const fn epoch(&self) -> u64 {
        self.epoch
    }
}

impl<M: Wire> Wire for Packet<M> {
    const MAX_BYTES: usize = M::MAX_BYTES.saturating_add(21);

    fn kind(&self) -> &'static str {
        self.message.as_ref().map_or("channel-ack", M::kind)
    }

    fn community(&self) -> &'static str {
        self.message.as_ref().map_or("", M::community)
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        self.message.iter().for_each(|message| message.mentions(visit));
    }
}

/// One peer's channel endpoints. Messages are delivered exactly once, in FIFO order.
///
/// The state is volatile, so after any peer restarts, all peers must switch to new channels with a higher epoch.
#[derive(Clone, Debug, Serialize)]
pub struct Channels<M> {
    epoch: u64,
    peers: BTreeMap<PeerId, Channel<M>>,
}

#[derive(Clone, Debug, Serialize)]
struct Channel<M> {
    acknowledged: u64,
    unacknowledged: VecDeque<M>,
    /// The next sequence number as of the last `retransmit`. Unacknowledged messages below it are overdue.
    overdue: u64,
    delivered: u64,
    early: BTreeMap<u64, M>,
}

impl<M> Default for Channels<M> {
    fn default() -> Self {
        Self::new(0)
    }
}

impl<M> Channels<M> {
    /// Creates empty channels for `epoch`. Packets from any other epoch are ignored.
    #[must_use]
    pub const fn new(epoch: u64) -> Self {
        Self { epoch, peers: BTreeMap::new() }
    }

    /// Returns the epoch.
    #[must_use]
    pub const fn epoch(&self) -> u64 {
        self.epoch
    }

    fn channel(&mut self, peer: PeerId) -> &mut Channel<M> {
        let (unacknowledged, early) = (VecDeque::new(), BTreeMap::new());
        self.peers.entry(peer).or_insert(Channel { acknowledged: 0, unacknowledged, overdue: 0, delivered: 0, early })
    }
}

impl<M: Wire> Channels<M> {
    /// Sends a message, and keeps it until it is acknowledged.
    pub fn send<P: Protocol<Message = Packet<M>>>(&mut self, cx: &mut Context<'_, P>, to: PeerId, message: M) {
        let (epoch, channel) = (self.epoch, self.channel(to));
        let sequence = channel.acknowledged + channel.unacknowledged.len() as u64;
        channel.unacknowledged.push_back(message.clone());
        cx.send(to, Packet { epoch, sequence, message: Some(message) });
    }

    /// Handles a received packet, and returns the messages that can now be delivered.
    #[must_use]
    pub fn receive<P>(&mut self, cx: &mut Context<'_, P>, from: PeerId, packet: Packet<M>) -> Vec<M>
    where
        P: Protocol<Message = Packet<M>>,
    {
        let Packet { epoch, sequence, message } = packet;
        if epoch != self.epoch {
            return Vec::new();
        }
        let channel = self.channel(from);
        let Some(message) = message else {
            while channel.acknowledged < sequence && channel.unacknowledged.pop_front().is_some() {
                channel.acknowledged += 1;
            }
            return Vec::new();
        };
        if (channel.delivered..channel.delivered + WINDOW as u64).contains(&sequence) {
            channel.early.insert(sequence, message);
        }
        let ready: Vec<M> = (channel.delivered..).map_while(|next| channel.early.remove(&next)).collect();
        channel.delivered += ready.len() as u64;
        cx.send(from, Packet { epoch, sequence: channel.delivered, message: None });
        ready
    }

    /// Resends messages that have been unacknowledged since before the previous call. Call at most once per round trip.
    pub fn retransmit<P: Protocol<Message = Packet<M>>>(&mut self, cx: &mut Context<'_, P>) {
        for (&to, channel) in &mut self.peers {
            let overdue = (channel.acknowledged..channel.overdue).zip(&channel.unacknowledged);
            for (sequence, message) in overdue.take(WINDOW) {
                cx.send(to, Packet { epoch: self.epoch, sequence, message: Some(message.clone()) });
            }
            channel.overdue = channel.acknowledged + channel.unacknowledged.len() as u64;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Effect, EffectOf, TestPeer};
    use crate::{Never, Rng};

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    enum Message {
        LongName(u32),
    }

    impl Wire for Message {
        fn kind(&self) -> &'static str {
            crate::variant_name(self)
        }
    }

    struct Peer(Channels<Message>, Vec<Message>);

    impl Protocol for Peer {
        type Config = ();
        type Message = Packet<Message>;
        type Timer = Never;
        type Request = Never;
        type Indication = Never;

        fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, packet: Packet<Message>) {
            self.1.extend(self.0.receive(cx, from, packet));
        }
    }

    fn peer(number: u64, epoch: u64) -> TestPeer<Peer> {
        TestPeer::new(Peer(Channels::new(epoch), Vec::new()), (), PeerId(number), &[])
    }

    fn packets(effects: Vec<EffectOf<Peer>>) -> Vec<Packet<Message>> {
        let sent = |effect| if let Effect::Send { message, .. } = effect { Some(message) } else { None };
        effects.into_iter().filter_map(sent).collect()
    }

    #[test]
    fn channel_delivers_exactly_once_in_order_under_faults() {
        let (mut sender, mut receiver, mut rng) = (peer(1, 0), peer(2, 0), Rng::new(1));
        let messages: Vec<_> = (0..600).map(Message::LongName).collect();
        let send = |it: &mut Peer, cx: &mut Context<'_, Peer>| {
            messages.iter().for_each(|message| it.0.send(cx, PeerId(2), message.clone()));
        };
        let mut in_flight = packets(sender.activate(send));
        assert_eq!(in_flight[0].kind(), "long-name");
        for _ in 0..40 {
            in_flight.extend(in_flight.clone());
            in_flight.retain(|_| rng.chance(0.5));
            rng.shuffle(&mut in_flight);
            let acks: Vec<_> = in_flight.into_iter().flat_map(|it| packets(receiver.message(PeerId(1), it))).collect();
            acks.into_iter().filter(|_| rng.chance(0.5)).for_each(|ack| drop(sender.message(PeerId(2), ack)));
            in_flight = packets(sender.activate(|it, cx| it.0.retransmit(cx)));
        }
        assert_eq!((&receiver.state.1, in_flight), (&messages, Vec::new()));
    }

    #[test]
    fn packet_from_stale_epoch_is_ignored() {
        let sent = packets(peer(1, 1).activate(|it, cx| it.0.send(cx, PeerId(2), Message::LongName(7))));
        let mut receiver = peer(2, 2);
        assert!(receiver.message(PeerId(1), sent[0].clone()).is_empty() && receiver.state.1.is_empty());
    }
}
