//! What follows a [hasty send](crate::director::Aim::HastySend), besides its sender's reboot.
//!
//! One server gets the messages, and so knows a vote or a number that their sender has forgotten. The others must not
//! learn it from that server before the sender has had the chance to contradict itself.

use std::time::Duration;

use rumormill_core::plan::{Fault, Intercept, Messages, Peers};

use super::ActiveNemesis;
use crate::director::campaign::MILLISECOND;
use crate::director::clients::Ration;
use crate::draws::{log_uniform, pick};
use crate::steering::{Decided, one};

impl ActiveNemesis {
    /// Lets the messages in flight from `sender` reach only one server, and drops that one's own for `length`.
    pub(super) fn split_broadcast(&mut self, time: u64, length: u64, sender: u32, out: &mut Decided) {
        // The sender needs a quorum of the others.
        self.resolve(time, 0);
        let servers_but =
            |absent: &[u32]| Vec::from_iter(self.victims.iter().copied().filter(|peer| !absent.contains(peer)));
        let Some(&receiver) = self.rng.choose(&servers_but(&[sender])) else { return };
        let mut drop_for = |from: u32, length: u64| {
            let messages = Messages { from: one(from), to: Peers::Numbers(servers_but(&[from, receiver])), kind: None };
            out.push((time, Fault::Intercept { messages, action: Intercept::DropFor(Duration::from_nanos(length)) }));
        };
        // This must outlast the latency, but end before the sender's first timeout. Neither is known.
        let in_flight = log_uniform(&mut self.rng, length / 24, length / 4).next_multiple_of(MILLISECOND).min(length);
        drop_for(sender, in_flight);
        drop_for(receiver, length);
        // After the nemesis the calls are as planned, since a service may need updates to recover.
        let period = time + in_flight..self.window.end.min(time + 2 * length);
        self.ration = Some(Ration { period, updates: pick(&mut self.rng, [1, 1, 2, 4]) });
    }
}
