//! A lock-step program's properties, which are evaluated in the child process.

use std::borrow::Cow;
use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::property::{Evidence, Invariant, Monitor, Peer, Property, Rule, World};
use rumormill_core::trace::{Event, Kind};
use rumormill_sim::lock_step::wire::{Check, Command, Handle, Reply, Scope};

use super::values::intern;
use super::{Config, Host, Object, Remote};

impl Host {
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
}

fn ask(
    config: &Config,
    time: Instant,
    peer: Option<&Peer<'_, Remote>>,
    world: Option<&World<'_, Remote>>,
    property: usize,
    memory: Handle,
) -> Result<(), String> {
    let all = world.into_iter().flat_map(World::all);
    verdict(config.object.call(&Command::Check(Check {
        property,
        memory,
        config: config.object.handle,
        now: time.as_nanos(),
        seed: world.map_or(0, |world| world.seed),
        peer: peer.map(|peer| peer.state.object.handle),
        world: all.map(|peer| (peer.state.object.handle, peer.is_up)).collect(),
    })))
}

fn verdict(reply: Result<Reply, String>) -> Result<(), String> {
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
        ask(world.config, world.time, Some(peer), Some(world), self.property, memory.handle)
    }

    fn fork(&self) -> Box<dyn Invariant<Remote>> {
        Box::new(self.clone())
    }
}

/// The monitor of a trace property. It needs no peer states, so it runs in a separate child.
struct RemoteMonitor {
    host: Arc<Host>,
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
