//! Follows which service talks to which, to name the one that keeps a stack broken. That is seldom the one whose
//! check fails, and often one that has no check at all.

use std::collections::BTreeMap;

use rumormill_core::{Duration, Instant};
use rumormill_kernel::net::Packet;

use super::{Config, Supervised};
use crate::lock;
use crate::roles::Cx;

/// A shorter silence may be an ordinary pause.
const SILENCE_MIN: Duration = Duration::from_secs(20);

/// With fewer messages before the faults, a service may have needed another only in order to start.
const MESSAGES_MIN: u32 = 3;

/// The letters among this many first bytes are the kind of a message, such as its command or its path.
const KIND_BYTES: usize = 32;

/// What the services of one run have sent each other.
#[derive(Default)]
pub(super) struct Traffic {
    /// By the numbers of the sender and the receiver.
    flows: BTreeMap<(u32, u32), Flow>,
    /// Whether the plan has run a command or sent a signal, which can disturb a service as a fault does.
    pub has_had_action: bool,
}

#[derive(Default)]
struct Flow {
    /// Whether the sender has opened a connection, and does not only reply.
    is_of_client: bool,
    /// The kinds of messages between the start of all services and the first fault.
    usual: BTreeMap<Vec<u8>, Kind>,
    last_message: Instant,
    /// Whether the sender's latest packet went to an address that the receiver has left.
    is_stale: bool,
}

#[derive(Default)]
struct Kind {
    /// The number of its messages before the first fault.
    count: u32,
    last_message: Instant,
}

impl Flow {
    fn record(&mut self, data: &[u8], now: Instant, is_usual: bool) {
        let letters = Vec::from_iter(data.iter().take(KIND_BYTES).copied().filter(u8::is_ascii_alphabetic));
        if is_usual {
            self.usual.entry(letters).or_default().count += 1;
        } else if let Some(kind) = self.usual.get_mut(&letters) {
            kind.last_message = now;
        }
        self.last_message = now;
        self.is_stale = false;
    }

    fn usual_messages(&self) -> u32 {
        self.usual.values().map(|kind| kind.count).sum()
    }

    /// Whether most of its usual messages are missing, as when a stuck worker only sends heartbeats. A kind that has
    /// occurred once does not count, since encrypted messages all differ.
    fn has_dwindled(&self, calm_since: Instant) -> bool {
        let missing = self.usual.values().filter(|kind| kind.count > 1 && kind.last_message < calm_since);
        2 * missing.map(|kind| kind.count).sum::<u32>() > self.usual_messages()
    }
}

impl Supervised {
    /// Whether anything has happened in the run that can excuse an error.
    #[must_use]
    pub fn is_run_disturbed(&self, cx: &Cx<'_>) -> bool {
        cx.situation().is_disturbed || lock(&cx.config.traffic).has_had_action
    }

    pub(super) fn record_traffic(&self, cx: &Cx<'_>, to: u32, packet: &Packet) {
        let config = cx.config;
        if !config.deployment.declared(self.number).from_compose || to == self.number {
            return;
        }
        let is_usual = !self.is_run_disturbed(cx) && config.are_all_ready();
        let mut traffic = lock(&config.traffic);
        let flow = traffic.flows.entry((self.number, to)).or_default();
        if packet.is_connect() {
            flow.is_of_client = true;
            flow.is_stale = packet.is_to_spare() != Some(config.has_moved(to));
        } else if let Some(data) = packet.new_data() {
            flow.record(data, cx.monotonic(), is_usual);
        }
    }

    /// Says which service uses a stale address, or else whose traffic has not resumed since the faults have ended.
    #[must_use]
    pub fn diagnosis(&self, cx: &Cx<'_>) -> Option<String> {
        let config = cx.config;
        let calm_since = self.calm.as_ref()?.start;
        let traffic = lock(&config.traffic);
        if let Some((&(from, to), _)) = traffic.flows.iter().find(|(_, flow)| flow.is_stale) {
            return Some(describe_stale_address(config, from, to));
        }
        if cx.monotonic() - calm_since < SILENCE_MIN {
            return None;
        }
        let (mut silent, mut dwindled) = (Vec::new(), Vec::new());
        for (&(from, to), flow) in &traffic.flows {
            let is_expected = flow.is_of_client && flow.usual_messages() >= MESSAGES_MIN;
            if !is_expected || !config.deployment.declared(from).is_under_test() {
                continue;
            }
            let route = format!("from {} to {}", config.name_of(from), config.name_of(to));
            if flow.last_message < calm_since {
                silent.push(route);
            } else if flow.has_dwindled(calm_since) {
                dwindled.push(route);
            }
        }
        if !silent.is_empty() {
            Some(format!("Traffic never resumed {}", silent.join(", nor ")))
        } else if !dwindled.is_empty() {
            Some(format!("Most of the usual traffic never resumed {}", dwindled.join(", nor ")))
        } else {
            None
        }
    }
}

fn describe_stale_address(config: &Config, from: u32, to: u32) -> String {
    let address = config.hosts[to as usize - 1].addresses.either(to, false, !config.has_moved(to));
    let [client, server] = [from, to].map(|number| config.name_of(number));
    format!(
        "{client} still connects to {address}, the former address of {server}. Make it look the name up again, or accept \
         that with `x-rumormill: {{keeps_address: true}}` in {server}"
    )
}
