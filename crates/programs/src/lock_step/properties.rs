//! A lock-step program's properties and coverage items, which are evaluated in the child process.

use std::borrow::Cow;
use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::coverage::{Abstraction, Coverage, Probe};
use rumormill_core::facts::Complaint;
use rumormill_core::property::{Evidence, Invariant, Monitor, Peer, Property, Rule, World};
use rumormill_core::trace::{Event, Kind};
use rumormill_search::lock_step::wire::{Check, Command, Handle, Reply, Scope};
use rumormill_sim::EXACT_PEERS;
use rumormill_supervisor::texts::intern;

use super::extensions::{CoverageKind, ExtraCommand};
use super::watch::Question;
use super::{ChildPool, Config, Object, Remote, lock};

impl ChildPool {
    /// Returns the program's own properties and its workload's property.
    #[must_use]
    pub fn properties(self: &Arc<Self>) -> Vec<Property<Remote>> {
        let own = self.hello.properties.iter().enumerate().map(|(property, info)| {
            let over_world = Arc::new(move |world: &World<'_, Remote>| {
                ask(world.config, world.time, None, Some(world), property, 0)
            });
            let host = Arc::clone(self);
            let rule = match info.scope {
                Scope::Each => {
                    Rule::Each(Arc::new(move |peer| ask(peer.config, peer.time, Some(peer), None, property, 0)))
                }
                Scope::Always => Rule::Always(over_world),
                Scope::Eventually => Rule::Eventually(over_world),
                Scope::Incremental => Rule::Incremental(Arc::new(RemoteInvariant { property, memory: None })),
                Scope::Trace => Rule::Trace(Arc::new(move || {
                    Box::new(RemoteMonitor { host: Arc::clone(&host), property, memory: None })
                })),
            };
            Property { name: intern(&info.name).unwrap_or("unnamed"), about: intern(&info.about).unwrap_or(""), rule }
        });
        own.chain(self.workload.as_ref().map(|workload| workload.property())).collect()
    }

    /// Returns the program's coverage items.
    #[must_use]
    pub fn coverage(&self) -> Vec<Coverage<Remote>> {
        let items = self.extensions.coverage.iter().enumerate().map(|(item, info)| {
            let abstraction: Arc<Abstraction<Remote>> =
                Arc::new(move |peer, world, report| cover(item, peer, world, report));
            let mut coverage = Coverage::reachable(intern(&info.name).unwrap_or("unnamed"));
            coverage.is_after_changes = info.after_changes;
            coverage.probe = match info.kind {
                CoverageKind::Reachable => Probe::Reachable,
                CoverageKind::Sometimes => Probe::Sometimes(abstraction),
                CoverageKind::States => Probe::States(abstraction),
            };
            coverage
        });
        items.collect()
    }
}

/// Builds the request for a check or a coverage item.
fn request(
    config: &Config,
    time: Instant,
    peer: Option<&Peer<'_, Remote>>,
    world: Option<&World<'_, Remote>>,
    property: usize,
    memory: Handle,
) -> Check {
    let all = world.into_iter().flat_map(World::all);
    Check {
        property,
        memory,
        config: config.object.handle,
        now: time.as_nanos(),
        seed: world.map_or(0, |world| world.seed),
        peer: peer.map(|peer| peer.state.object.handle),
        world: all.map(|peer| (peer.state.object.handle, peer.is_up)).collect(),
    }
}

/// Checks a property. Queries the child only if it did not send the result with the last activation's reply.
fn ask(
    config: &Config,
    time: Instant,
    peer: Option<&Peer<'_, Remote>>,
    world: Option<&World<'_, Remote>>,
    property: usize,
    memory: Handle,
) -> Result<(), String> {
    let check = request(config, time, peer, world, property, memory);
    let mut child = lock(&config.object.child);
    // A watched property that is given the activated peer reads no other peer. Its check may have updated the
    // property's state, so it must not run a second time.
    let read = if peer.is_some() { &[][..] } else { &check.world };
    if let Some(verdict) = child.answers.verdict(&check, read) {
        return verdict;
    }
    // In large runs most activations are not followed by a global check, so watching it would waste work.
    if config.host.extensions.watches.contains(&property) && check.world.len() <= EXACT_PEERS as usize {
        child.watch(Question::Check { property, memory }, &check);
    }
    drop(child);
    verdict(config.object.call(&Command::Check(check)))
}

/// Reports a coverage item's values. Queries the child only if it did not send them with the last activation's reply.
fn cover(item: usize, peer: &Peer<'_, Remote>, world: &World<'_, Remote>, report: &mut dyn FnMut(u64)) {
    let check = request(world.config, world.time, Some(peer), Some(world), item, 0);
    let mut child = lock(&world.config.object.child);
    if let Some(values) = child.answers.values(&check) {
        return values.iter().copied().for_each(report);
    }
    // The child has failed, and the activation that caused the failure has already reported it.
    if child.is_broken() {
        return;
    }
    child.watch(Question::Cover { item }, &check);
    drop(child);
    let reply = world.config.object.call(&ExtraCommand::Cover(check));
    let values: Option<Vec<u64>> = match reply.unwrap_or_else(|complaint| complaint.raise()) {
        Reply::State(values) => serde_json::from_value(values).ok(),
        _ => None,
    };
    let values =
        values.unwrap_or_else(|| Complaint::failure("the program's reply to `cover` is not a list of numbers").raise());
    values.into_iter().for_each(report);
}

fn verdict(reply: Result<Reply, Complaint>) -> Result<(), String> {
    match reply? {
        Reply::Ok(true) => Ok(()),
        Reply::Ok(false) => Err("the program's check returned false".into()),
        _ => Err("the program's reply to a check is not a verdict".into()),
    }
}

#[derive(Clone)]
struct RemoteInvariant {
    property: usize,
    memory: Option<Object>,
}

impl Invariant<Remote> for RemoteInvariant {
    fn check(&mut self, peer: &Peer<'_, Remote>, world: &World<'_, Remote>) -> Result<(), String> {
        let memory = self.memory.get_or_insert_with(|| Object::new(&world.config.object.child));
        // A property that could be watched reads no other peer, which spares an exhaustive check most of its calls.
        let reads_peers =
            lock(&memory.child).may_watch || !world.config.host.extensions.watches.contains(&self.property);
        ask(world.config, world.time, Some(peer), reads_peers.then_some(world), self.property, memory.handle)
    }

    fn fork(&self) -> Box<dyn Invariant<Remote>> {
        Box::new(self.clone())
    }

    fn key(&self) -> Option<Vec<u8>> {
        self.memory.as_ref().map_or(Some(Vec::new()), |memory| Some(memory.key().ok()?.key.into()))
    }
}

/// The monitor of a trace property. It needs no peer states, so it runs in a separate child.
struct RemoteMonitor {
    host: Arc<ChildPool>,
    property: usize,
    memory: Option<Object>,
}

impl RemoteMonitor {
    fn send(&mut self, event: Option<&Event>) -> Result<(), String> {
        let memory = match &self.memory {
            Some(memory) => memory,
            None => self.memory.insert(self.host.lease()?),
        };
        let event = event.map(Cow::Borrowed);
        verdict(memory.call(&Command::Event { property: self.property, memory: memory.handle, event }))
    }
}

impl Monitor for RemoteMonitor {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        if self.reads(event.kind) { self.send(Some(event)) } else { Ok(()) }
    }

    fn end(&mut self) -> Result<(), String> {
        self.send(None)
    }

    fn evidence(&self) -> Evidence {
        let memory = self.memory.as_ref().filter(|_| self.host.reports_evidence);
        match memory.map(|memory| memory.call(&Command::State(memory.handle))) {
            None => Evidence::Seen,
            Some(Ok(Reply::State(state))) => match state["needs_operations"].as_str().map(intern) {
                Some(which) => Evidence::NeedsOperations(which.unwrap_or("other operations")),
                None => Evidence::seen_if(state == "seen"),
            },
            Some(_) => Evidence::Absent,
        }
    }

    fn reads(&self, kind: Kind) -> bool {
        self.host.hello.properties[self.property].reads.contains(&kind)
    }
}
