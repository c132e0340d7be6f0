//! The child's side of the lock-step protocol, for a Rust protocol.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::{Mutex, PoisonError};

use rumormill_core::dynamic::Hosted;
use rumormill_core::property::{Invariant, Monitor, Peer, Peers, Property, Rule, World};
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Activation, Context, Init, Instant, Launch, Link, ParameterError, Parameters, PeerId, Rng, Seat};
use rumormill_sim::subject::Subject;
use rumormill_sim::tree::{Tree, tree};
use rumormill_sim::{Simulate, catch_panic};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use super::effects::{Collector, QueryHost, Timers};
use super::wire::{Check, Command, Greeting, Handle, Hello, Octets, PropertyInfo, Reply, Scope, VERSION};
use crate::pipeline::remote::{self, SEARCH_VERSION};

/// Serves a protocol to the `rumormill` that started this program, until it disconnects. Call this from `main`,
/// and name the program in an experiment: `protocol = lock_step(["cargo", "run", "--release"])`.
///
/// A run has the same digest as an in-process run. A search runs inside this process, as fast as in a test. For a state
/// that is not `Clone` or not `Serialize`, use [`Subject::serve`].
///
/// # Errors
/// When `rumormill` did not start this program.
pub fn serve_and_search<P: Simulate + Clone + Serialize>() -> Result<(), String> {
    Subject::new(P::properties()).with_snapshots::<P>().with_serialized_states::<P>().serve()
}

/// Like [`serve_and_search`], for a protocol that is not `Send`. A search runs in lock step, which is many times slower
/// and cannot use the declared coverage.
///
/// # Errors
/// When `rumormill` did not start this program.
pub fn serve<P: Launch + Clone + Serialize>() -> Result<(), String> {
    let view = |state: &P| match state.debug_view() {
        Some(text) => Some(Tree::from_debug(&text)),
        None => Some(tree(state)),
    };
    let (type_name, properties) = (std::any::type_name::<P>(), P::properties());
    Served { type_name, properties, configure: &P::config, clone: Some(P::clone), view: &view, subject: None }.serve()
}

/// Like [`serve`], for a state that is not `Clone` or not `Serialize`. The lab shows the state's
/// [`Launch::debug_view`], and rewinds by rerunning the simulation.
///
/// # Errors
/// When `rumormill` did not start this program.
pub fn serve_opaque<P: Launch>() -> Result<(), String> {
    let view = |state: &P| state.debug_view().as_deref().map(Tree::from_debug);
    let (type_name, properties) = (std::any::type_name::<P>(), P::properties());
    Served { type_name, properties, configure: &P::config, clone: None, view: &view, subject: None }.serve()
}

/// A protocol to serve, which may be type-erased.
pub(crate) struct Served<'a, P: Hosted> {
    pub type_name: &'static str,
    pub properties: Vec<Property<P>>,
    pub configure: &'a dyn Fn(&Parameters) -> Result<P::Config, ParameterError>,
    pub clone: Option<fn(&P) -> P>,
    pub view: &'a dyn Fn(&P) -> Option<Tree>,
    /// The protocol as the subject of a search, if searches can run in this process.
    pub subject: Option<&'a Subject>,
}

impl<P: Hosted> Served<'_, P> {
    pub(crate) fn serve(self) -> Result<(), String> {
        let socket = io::stdin().as_fd().try_clone_to_owned().map(UnixStream::from);
        let socket = socket.ok().filter(|socket| socket.local_addr().is_ok());
        let socket = socket.ok_or("this program is started by an experiment; run `rumormill` in its folder instead")?;
        let channel = Channel(Mutex::new(BufReader::new(socket)));
        let subject = self.subject;
        let mut server = Server {
            protocol: self,
            configs: BTreeMap::new(),
            peers: BTreeMap::new(),
            invariants: BTreeMap::new(),
            monitors: BTreeMap::new(),
            error: None,
        };
        let searches = subject.map(|_| SEARCH_VERSION.into());
        channel.write(&Greeting { hello: server.hello(), warnings: Vec::new(), reports_evidence: true, searches })?;
        while let Some(line) = channel.read_line() {
            if let Some(subject) = subject.filter(|_| line.starts_with(remote::REQUEST_PREFIX)) {
                let exchange = Box::new(|line| channel.write_line(line).ok().and_then(|()| channel.read_line()));
                channel.write_line(remote::serve(subject, &line, exchange).map_err(|error| error.to_string())?)?;
                continue;
            }
            let command =
                serde_json::from_str(&line).map_err(|error| format!("rumormill sent an unknown command: {error}"))?;
            let expects_reply = !matches!(
                command,
                Command::New { .. } | Command::Environment { .. } | Command::Copy(..) | Command::Drop(_)
            );
            let result = catch_panic(|| server.execute(command, &channel)).flatten();
            if expects_reply {
                channel.write(&server.error.take().map_or(result, Err).unwrap_or_else(Reply::Error))?;
            } else {
                server.error = server.error.or(result.err());
            }
        }
        Ok(())
    }
}

struct Channel(Mutex<BufReader<UnixStream>>);

impl Channel {
    fn read_line(&self) -> Option<String> {
        let mut line = String::new();
        let length = self.0.lock().unwrap_or_else(PoisonError::into_inner).read_line(&mut line);
        if length.is_ok_and(|length| length > 0) { Some(line) } else { None }
    }

    fn write_line(&self, line: String) -> Result<(), String> {
        let mut socket = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        socket.get_mut().write_all((line + "\n").as_bytes()).map_err(|error| error.to_string())
    }

    fn write(&self, value: &impl Serialize) -> Result<(), String> {
        self.write_line(serde_json::to_string(value).map_err(|error| error.to_string())?)
    }

    fn ask(&self, query: &impl Serialize) -> Vec<Octets> {
        match self.write(query).ok().and_then(|()| serde_json::from_str(&self.read_line()?).ok()) {
            Some(Command::Answer(answer)) => answer,
            _ => panic!("rumormill did not answer a query"),
        }
    }
}

struct HostedPeer<P: Hosted> {
    state: P,
    seat: Seat,
    config: Handle,
    neighbors: Vec<PeerId>,
    timers: Timers<P::Timer>,
}

struct Server<'a, P: Hosted> {
    protocol: Served<'a, P>,
    /// Each configuration with its number of peers.
    configs: BTreeMap<Handle, (P::Config, u32)>,
    peers: BTreeMap<Handle, HostedPeer<P>>,
    invariants: BTreeMap<Handle, Box<dyn Invariant<P>>>,
    monitors: BTreeMap<Handle, Box<dyn Monitor + Send>>,
    /// A deferred error from a command that has no reply. It is sent with the next reply.
    error: Option<String>,
}

const UNKNOWN: &str = "an earlier failure left this peer without a state";

fn parse<T: DeserializeOwned>(body: &RawValue) -> Result<T, String> {
    serde_json::from_str(body.get()).map_err(|error| error.to_string())
}

impl<P: Hosted> Server<'_, P> {
    fn hello(&self) -> Hello {
        let describe = |property: &Property<P>| {
            let (scope, monitor) = match &property.rule {
                Rule::Each(_) | Rule::Reported(_) => (Scope::Each, None),
                Rule::Always(_) => (Scope::Always, None),
                Rule::Incremental(_) => (Scope::Incremental, None),
                Rule::Trace(monitor) => (Scope::Trace, Some(monitor())),
                _ => (Scope::Eventually, None),
            };
            let reads =
                Kind::ALL.into_iter().filter(|&kind| monitor.as_ref().is_some_and(|it| it.reads(kind))).collect();
            PropertyInfo { name: property.name.into(), about: property.about.into(), scope, reads }
        };
        Hello {
            lock_step: VERSION,
            properties: self.protocol.properties.iter().map(describe).collect(),
            draws_operations: true,
            test: crate::case::test_line(self.protocol.type_name, "{file}.json".as_ref()),
            ..Hello::default()
        }
    }

    /// Returns an arbitrary configuration. Parsing uses it only to identify the concrete type of an erased protocol.
    fn any_config(&self) -> Result<&P::Config, String> {
        Ok(&self.configs.values().next().ok_or(UNKNOWN)?.0)
    }

    fn execute(&mut self, command: Command<'_>, channel: &Channel) -> Result<Reply, String> {
        match command {
            Command::Configure(handle, parameters) => {
                let config =
                    (self.protocol.configure)(&parameters).and_then(|config| Ok((config, parameters.peers()?)));
                self.configs.insert(handle, config.map_err(|error| error.to_string())?);
            }
            Command::New { peer, config, number, random } => {
                let (configured, peers) = self.configs.get(&config).ok_or(UNKNOWN)?;
                let seat = Seat { peerid: number, peers: *peers };
                let mut init = Init::new(seat, PeerId(number.into()), 0, 0);
                init.rng = random;
                let state = P::new_peer(configured, init);
                self.peers
                    .insert(peer, HostedPeer { state, seat, config, neighbors: Vec::new(), timers: Timers::new() });
            }
            Command::Environment { peer, config, neighbors } => {
                let peer = self.peers.get_mut(&peer).ok_or(UNKNOWN)?;
                (peer.config, peer.neighbors) = (config, neighbors.into_iter().map(|id| PeerId(id.into())).collect());
            }
            Command::Copy(from, to) => {
                if let Some((peer, clone)) = self.peers.get(&from).zip(self.protocol.clone) {
                    let (state, neighbors, timers) = (clone(&peer.state), peer.neighbors.clone(), peer.timers.clone());
                    self.peers.insert(to, HostedPeer { state, neighbors, timers, ..*peer });
                }
                self.invariants.extend(self.invariants.get(&from).map(|invariant| (to, invariant.fork())));
            }
            Command::Drop(handle) => {
                drop((self.peers.remove(&handle), self.configs.remove(&handle)));
                drop((self.invariants.remove(&handle), self.monitors.remove(&handle)));
            }
            Command::Accepts(text) => return Ok(Reply::Ok(P::parse_request(self.any_config()?, &text).is_some())),
            Command::Operation { config, mut random, id } => {
                let text = P::draw_operation(&self.configs.get(&config).ok_or(UNKNOWN)?.0, &mut random, id);
                return Ok(Reply::Operation(text, Some(random)));
            }
            Command::Check(check) => self.check(&check)?,
            Command::Event { property, memory, event } => self.monitor(property, memory, event.as_deref())?,
            Command::State(memory) if let Some(monitor) = self.monitors.get(&memory) => {
                return Ok(Reply::State(serde_json::json!(monitor.evidence())));
            }
            Command::State(peer) => {
                let state = &self.peers.get(&peer).ok_or(UNKNOWN)?.state;
                return (self.protocol.view)(state)
                    .map(Reply::Tree)
                    .ok_or("implement Launch::debug_view to see it".into());
            }
            activation => return self.dispatch(activation, channel),
        }
        Ok(Reply::Ok(true))
    }

    fn dispatch(&mut self, command: Command<'_>, channel: &Channel) -> Result<Reply, String> {
        let mut host = QueryHost {
            ask: &|query| channel.ask(&Reply::Query(query)),
            ask_extra: &|name, value| channel.ask(&serde_json::json!({ name: value })),
            peers: 0,
            is_rolled_back: false,
        };
        match command {
            Command::Start(peer, now, rng, disk) => {
                host.is_rolled_back = disk.rolled_back;
                self.activate((peer, now, rng), host, P::on_start)
            }
            Command::Message(peer, now, rng, from, body) => {
                let message = P::decode_message(self.any_config()?, &parse::<Octets>(&body)?.0);
                let message = message.map_err(|error| format!("a message does not survive its codec: {error}"))?;
                self.activate((peer, now, rng), host, |state, cx| state.on_message(cx, PeerId(from.into()), message))
            }
            Command::Timer(peer, now, rng, body) => {
                let timer = self.peers.get_mut(&peer).ok_or(UNKNOWN)?.timers.remove(&parse(&body)?).ok_or(UNKNOWN)?;
                self.activate((peer, now, rng), host, |state, cx| state.on_timer(cx, timer))
            }
            Command::Request(peer, now, rng, text) => {
                let request = P::parse_request(self.any_config()?, &text).ok_or("the protocol has no such request")?;
                self.activate((peer, now, rng), host, |state, cx| state.on_request(cx, request))
            }
            Command::Link(peer, now, rng, other, is_up) => {
                let link = if is_up { Link::Up } else { Link::Down };
                self.activate((peer, now, rng), host, |state, cx| state.on_link(cx, PeerId(other.into()), link))
            }
            Command::Stop(peer, now, rng) => self.activate((peer, now, rng), host, P::on_stop),
            _ => Err("rumormill sent an answer without a query".into()),
        }
    }

    fn activate(
        &mut self,
        (peer, now, rng): (Handle, u64, Rng),
        host: QueryHost<'_>,
        handler: impl FnOnce(&mut P, &mut Context<'_, P>),
    ) -> Result<Reply, String> {
        let HostedPeer { state, seat, config, neighbors, timers } = self.peers.get_mut(&peer).ok_or(UNKNOWN)?;
        let (config, host) = (&self.configs.get(config).ok_or(UNKNOWN)?.0, &QueryHost { peers: seat.peers, ..host });
        let parts =
            Activation { me: PeerId(seat.peerid.into()), now: Instant::from_nanos(now), neighbors, rng, config, host };
        let mut collector = Collector::<P> { effects: Vec::new(), timers };
        handler(state, &mut Context::new(parts, &mut collector));
        Ok(Reply::Effects(collector.effects))
    }

    fn check(&mut self, check: &Check) -> Result<(), String> {
        let (config, time) = (&self.configs.get(&check.config).ok_or(UNKNOWN)?.0, Instant::from_nanos(check.now));
        let states = check.world.iter().map(|(peer, is_up)| Some((&self.peers.get(peer)?.state, *is_up)));
        let states = States(states.collect::<Option<_>>().ok_or(UNKNOWN)?);
        let world = World::new(time, check.seed, config, &states);
        let peer = check.peer.and_then(|peer| self.peers.get(&peer)).ok_or(UNKNOWN);
        let peer = peer.map(|peer| Peer { seat: peer.seat, is_up: true, state: &peer.state, config, time });
        match &self.protocol.properties.get(check.property).ok_or(UNKNOWN)?.rule {
            Rule::Each(holds) => holds(&peer?),
            Rule::Reported(complaint) => complaint(&peer?).map_or(Ok(()), |complaint| Err(complaint.into())),
            Rule::Always(holds) | Rule::Eventually(holds) => holds(&world),
            Rule::Incremental(new) => {
                self.invariants.entry(check.memory).or_insert_with(|| new.fork()).check(&peer?, &world)
            }
            _ => Err("this property reads the trace".into()),
        }
    }

    fn monitor(&mut self, property: usize, memory: Handle, event: Option<&Event>) -> Result<(), String> {
        let Some(Rule::Trace(new)) = self.protocol.properties.get(property).map(|property| &property.rule) else {
            return Err("this property does not read the trace".into());
        };
        let monitor = self.monitors.entry(memory).or_insert_with(|| new());
        match event {
            Some(event) => monitor.event(event),
            None => monitor.end(),
        }
    }
}

struct States<'a, P>(Vec<(&'a P, bool)>);

impl<P: Hosted> Peers<P> for States<'_, P> {
    fn count(&self) -> u32 {
        self.0.len() as u32
    }

    fn peer(&self, peerid: u32) -> (&P, bool) {
        self.0[peerid as usize - 1]
    }
}

/// Makes a [`Subject`] a lock-step child. The facade's prelude has this trait.
pub trait Serve {
    /// Serves the protocol to the `rumormill` that started this program, like [`serve`]. A search runs inside this
    /// process.
    ///
    /// # Errors
    /// When `rumormill` did not start this program.
    fn serve(&self) -> Result<(), String>;
}

impl Serve for Subject {
    fn serve(&self) -> Result<(), String> {
        let served = Served {
            type_name: self.type_name,
            properties: self.audit.properties.clone(),
            configure: &*self.configure,
            clone: self.clone,
            view: &|state| (self.view)(state.as_any()),
            subject: Some(self),
        };
        served.serve()
    }
}
