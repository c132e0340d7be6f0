//! The storage node that users run: a hash table and a swarm that share the same links.
//!
//! The hash table replicates stored values on several nodes. The swarm transfers content from peers that have it to
//! peers that want it. A node that shares content periodically announces itself to the nodes that own the content's
//! hash, so these act as its tracker (Cohen, "Incentives Build Robustness in BitTorrent", 2003).
//!
//! **Bounds.** Shared files and directories per node: [`SHARED_MAX`].

mod protocol;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::{Context, Launch, ParameterError, Parameters, PeerId, Protocol as _, Seat, Stacks};
use serde::Serialize;

pub use protocol::{Indication, Message, Request, Timer};

use crate::content::{Swarm, swarm};
use crate::dht::{self, Dht, Failure};
use crate::ring::{Id, Node};

/// Maximum number of items that a node shares. A directory counts as one, regardless of its contents.
pub const SHARED_MAX: usize = 10_000;

/// The mean interval between tracker announcements for a shared item. It is much shorter than an announcement's TTL.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(30);

/// Shorter intervals for the first announcements, as lookups may find the wrong owners during startup or ring repair.
const FIRST_ANNOUNCE_INTERVALS: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];

/// The delay before a failed tracker lookup is retried.
const RETRY_AFTER: Duration = Duration::from_secs(3);

/// Request IDs from this value up are reserved for the node's own requests. The layer above must use lower ones.
pub const OWN_CALLS: u64 = 1 << 63;

/// The disk key prefix for the records of shared items.
const SHARED: &[u8] = b"shared/";

/// Configuration shared by all storage nodes.
#[derive(Clone, Debug)]
pub struct Config {
    /// The hash table's configuration.
    pub table: dht::Config,
    /// The swarm's configuration.
    pub swarm: swarm::Config,
}

/// A storage node: a hash table and a swarm on the same links.
#[derive(Clone, Debug, Serialize)]
pub struct StorageNode {
    table: Dht,
    swarm: Swarm,
    /// The generation number of each shared item, by root hash. Timers left over from an earlier share are ignored.
    shared: BTreeMap<Id, u64>,
    shares: u64,
    /// The number of tracker announcements made for each shared item.
    #[serde(rename = "greetings")]
    announcements: BTreeMap<Id, usize>,
    /// The root hash and generation of each pending tracker lookup, keyed by request ID.
    #[serde(rename = "looking")]
    tracker_lookups: BTreeMap<u64, (Id, u64)>,
    calls: u64,
}

impl StorageNode {
    /// Returns the hash table.
    #[must_use]
    pub const fn table(&self) -> &Dht {
        &self.table
    }

    /// Returns the swarm.
    #[must_use]
    pub const fn swarm(&self) -> &Swarm {
        &self.swarm
    }

    /// Returns the root hash of each shared item.
    #[must_use]
    pub fn shared(&self) -> BTreeSet<Id> {
        self.shared.keys().copied().collect()
    }

    /// Resumes sharing the items that are recorded on disk.
    fn boot(&mut self, cx: &mut Context<'_, Self>) {
        let mut shared = BTreeSet::new();
        cx.scan(SHARED, |key, _| {
            if let Some(root) = key.get(SHARED.len()..).and_then(|root| root.try_into().ok()) {
                shared.insert(Id::from_bytes(root));
            }
        });
        for root in shared {
            self.share(cx, root);
        }
    }

    /// Downloads any missing blocks under `root`, and seeds the content.
    fn share(&mut self, cx: &mut Context<'_, Self>, root: Id) {
        if self.shared.len() >= SHARED_MAX && !self.shared.contains_key(&root) {
            let why = "the node has reached its limit of shared content";
            return cx.indicate(Indication::Swarm(swarm::Indication::Impossible { root, why }));
        }
        if let Entry::Vacant(place) = self.shared.entry(root) {
            place.insert(self.shares);
            cx.write(name(root), Some(Vec::new()));
            cx.set_timer(Duration::ZERO, Timer::Greet(root, self.shares));
            self.shares += 1;
        }
        self.ask_swarm(cx, swarm::Request::Fetch { root, holders: Vec::new() });
    }

    /// Stops downloading and seeding the content under `root`, and removes it.
    fn unshare(&mut self, cx: &mut Context<'_, Self>, root: Id) {
        if self.shared.remove(&root).is_some() {
            self.announcements.remove(&root);
            cx.forget(&name(root));
        }
        let keep = self.shared.keys().copied().collect();
        self.ask_swarm(cx, swarm::Request::Drop { root, keep });
    }

    /// Looks up the trackers of `root`, unless `share` is no longer the item's current generation number.
    fn locate_trackers(&mut self, cx: &mut Context<'_, Self>, root: Id, share: u64) {
        if self.shared.get(&root) == Some(&share) {
            let call = OWN_CALLS + self.calls;
            self.calls += 1;
            self.tracker_lookups.insert(call, (root, share));
            self.drive_table(cx, |table, cx| table.on_request(cx, dht::Request::Locate { call, key: root }));
        }
    }

    /// Announces a shared item to its trackers, and schedules the next announcement.
    fn announce(&mut self, cx: &mut Context<'_, Self>, call: u64, owners: Result<Vec<Node>, Failure>) {
        let Some((root, share)) = self.tracker_lookups.remove(&call) else { return };
        let found = owners.is_ok();
        let mut at: Vec<PeerId> = owners.into_iter().flatten().map(|node| node.peer()).collect();
        at.sort_unstable();
        at.dedup();
        self.ask_swarm(cx, swarm::Request::Meet { root, at });
        if self.shared.get(&root) != Some(&share) {
            return;
        }
        let announcements = self.announcements.entry(root).or_default();
        let interval = *FIRST_ANNOUNCE_INTERVALS.get(*announcements).unwrap_or(&ANNOUNCE_INTERVAL);
        *announcements += usize::from(found);
        let pause = if found { interval.mul_f64(0.75 + cx.rng.unit() / 2.0) } else { RETRY_AFTER };
        cx.set_timer(pause, Timer::Greet(root, share));
    }

    fn ask_swarm(&mut self, cx: &mut Context<'_, Self>, request: swarm::Request) {
        self.drive_swarm(cx, |swarm, cx| swarm.on_request(cx, request));
    }

    fn drive_swarm(&mut self, cx: &mut Context<'_, Self>, activate: impl FnOnce(&mut Swarm, &mut Context<'_, Swarm>)) {
        for heard in cx.embed(|cx| activate(&mut self.swarm, cx)) {
            cx.indicate(Indication::Swarm(heard));
        }
    }

    /// Runs `activate` on the embedded hash table, and handles or forwards its indications.
    pub fn drive_table(&mut self, cx: &mut Context<'_, Self>, activate: impl FnOnce(&mut Dht, &mut Context<'_, Dht>)) {
        for heard in cx.embed(|cx| activate(&mut self.table, cx)) {
            match heard {
                dht::Indication::Located { call, result, .. } if call >= OWN_CALLS => self.announce(cx, call, result),
                heard => cx.indicate(Indication::Table(heard)),
            }
        }
    }
}

fn name(root: Id) -> Vec<u8> {
    [SHARED, &root.to_bytes()].concat()
}

impl Stacks<Dht> for StorageNode {
    /// The hash table uses no disk key prefix, so that disks written by a standalone hash table node stay readable.
    const DISK_PREFIX: &'static str = "";

    fn config(config: &Config) -> &dht::Config {
        &config.table
    }

    fn message(inner: dht::Message) -> Message {
        Message::Table(inner)
    }

    fn timer(inner: dht::Timer) -> Timer {
        Timer::Table(inner)
    }
}

impl Stacks<Swarm> for StorageNode {
    const DISK_PREFIX: &'static str = "swarm/";

    fn config(config: &Config) -> &swarm::Config {
        &config.swarm
    }

    fn message(inner: swarm::Message) -> Message {
        Message::Swarm(inner)
    }

    fn timer(inner: swarm::Timer) -> Timer {
        Timer::Swarm(inner)
    }
}

impl Launch for StorageNode {
    /// Reads the hash table's parameters. The swarm uses its defaults.
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config { table: <Dht as Launch>::config(parameters)?, swarm: swarm::Config::default() })
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        Self {
            table: Dht::peer(&config.table, seat),
            swarm: Swarm::default(),
            shared: BTreeMap::new(),
            shares: 0,
            announcements: BTreeMap::new(),
            tracker_lookups: BTreeMap::new(),
            calls: 0,
        }
    }
}
