//! The application that every consensus library replicates here, with its properties and its search settings.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use rumormill_check::history::Kind;
use rumormill_check::workload::{Call, Workload, linearizable, recovers};
use rumormill_core::plan::{Clients, Nemesis, Plan};
use rumormill_core::property::Property;
use rumormill_core::{Context, Duration, Protocol};
use rumormill_sim::Settings;

/// One copy of a workload's state. It is volatile: a restarted peer applies its log again.
#[derive(Clone, Default)]
pub struct Replica<W> {
    /// The number of log entries that were applied.
    pub applied: u64,
    pub state: W,
    /// The ids of the calls that this peer must answer.
    pub waiting: BTreeSet<u64>,
    executed: BTreeSet<u64>,
}

impl<W: Workload> Replica<W> {
    /// Applies the next log entry. A call can be in the log twice, because the network may duplicate a forwarded call.
    pub fn apply<P: Protocol>(&mut self, cx: &mut Context<'_, P>, call: Option<&Call<W>>) {
        self.applied += 1;
        if let Some(call) = call.filter(|call| self.executed.insert(call.id)) {
            // A read is applied to a copy. `KeyValue` would create the key, which a snapshot of the writes lacks.
            let is_read = matches!(W::kind(&call.operation, None), Some(Kind::Read { .. }));
            let reply =
                if is_read { self.state.clone().apply(&call.operation) } else { self.state.apply(&call.operation) };
            if self.waiting.remove(&call.id) {
                call.complete(cx, &reply);
            }
        }
    }
}

/// What a peer has last published for traces and the lab.
#[derive(Clone, Default)]
pub struct Shown {
    role: &'static str,
    log: [u64; 3],
}

impl Shown {
    /// Publishes the peer's role if it has changed. The role is also a state, so faults can select it.
    pub fn role<P: Protocol>(&mut self, cx: &mut Context<'_, P>, role: &'static str) {
        let old = std::mem::replace(&mut self.role, role);
        if old != role {
            if !old.is_empty() {
                cx.exit(old);
            }
            cx.enter(role);
            cx.show_role(role, "");
        }
    }

    /// Publishes the terms of a Raft log if it has changed.
    pub fn log<P: Protocol>(&mut self, cx: &mut Context<'_, P>, last: u64, committed: u64, term: impl Fn(u64) -> u64) {
        let log = [last, term(last), committed];
        if std::mem::replace(&mut self.log, log) != log {
            cx.show_log("log", 1..=last, committed, term);
        }
    }
}

/// Returns the properties of a replicated state machine.
pub fn properties<P: Protocol + 'static, W: Workload + Debug>(replica: fn(&P) -> &Replica<W>) -> Vec<Property<P>> {
    let agreement = Property::<P>::incremental(
        "replicas_agree",
        "replicas that have applied the same number of entries have the same state",
        move |seen: &mut BTreeMap<u64, (u32, W)>, peer, _| {
            let (me, Replica { applied, state, .. }) = (peer.seat.peerid, replica(peer.state));
            let (other, expected) = seen.entry(*applied).or_insert_with(|| (me, state.clone()));
            if state == expected {
                return Ok(());
            }
            Err(format!("after {applied} entries, peer {me} has {state:?}, but peer {other} had {expected:?}"))
        },
    );
    vec![agreement, linearizable::<P, W>(), recovers(Duration::from_secs(2))]
}

/// Returns the default nemesis, for two seconds.
pub fn nemesis() -> Nemesis {
    Nemesis::new(Duration::from_secs(2))
}

/// Returns the settings of a search with three peers and three clients, which keep calling after the faults end.
pub fn settings(seed: u64, nemesis: Nemesis) -> Settings {
    let plan = Plan::default().with_nemesis(nemesis).with_clients(Clients::new(3, Duration::from_secs(5)));
    Settings { plan, ..Settings::new(seed, 3) }
}
