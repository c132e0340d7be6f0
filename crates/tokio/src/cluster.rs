//! The description of a test: its hosts, clients, properties and faults.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rumormill_check::workload::{Call, Workload};
use rumormill_core::plan::{
    Clients, Disk, Fault, FileSystemModel, FinalReads, FirstStart, Nemesis, Peers, Plan, Timed,
};
use rumormill_core::property::{CheckResult, Gap, Property, World};
use rumormill_core::{Launch, Rng, Topology};
use rumormill_sim::Settings;
use serde::de::DeserializeOwned;
use tracing_core::LevelFilter;

use crate::hosted::{self, Service, ask};
use crate::runtime::{self, Tasks};
use crate::{Host, Result, Setup, switch_points};

/// The maximum number of hosts and clients.
const HOSTS_MAX: usize = 250;

/// The states that the running hosts have [published](crate::publish), by the hosts' names.
pub type Published<S> = BTreeMap<String, S>;

/// The hosts of a test, with its properties and options.
///
/// Hosts are numbered from 1 in the order in which they are added. Number 1 has the addresses `10.0.0.1` and `fd00::1`,
/// and its name resolves to the first.
#[non_exhaustive]
pub struct Cluster {
    /// The seeds that [`explore`](crate::explore) tries. The default is `1..=100`.
    pub seeds: RangeInclusive<u64>,
    /// Ends the search after this much wall time, even if seeds are left.
    pub time_budget: Option<Duration>,
    /// Whether the search also branches from rare states and correlates faults. The default is true.
    pub guided: bool,
    /// The number of runs at a time. The default is one for each core.
    pub threads: Option<u32>,
    /// The random faults. The default has all kinds for 5 s. It crashes, pauses and skews hosts, but not clients.
    pub nemesis: Option<Nemesis>,
    /// The latency of the network, and faults at fixed times.
    pub plan: Plan,
    /// The least virtual time that a run lasts, and how long [`Cluster::clients`] call. The default is 10 s.
    pub duration: Duration,
    /// How much longer than `duration` a [`Cluster::client`] may take. The default is 2 minutes.
    pub client_timeout: Duration,
    /// How long the hosts have to answer [`Cluster::clients`] again after the last fault. The default is 1 minute.
    pub recovery_time: Duration,
    /// The kinds of missing evidence that are accepted. [`Gap::NoRecovery`] is for a service that promises no recovery.
    pub allow: Vec<Gap>,
    /// What a power cut leaves of the files. The default is what at least one of ext4, xfs and btrfs does.
    pub file_system: FileSystemModel,
    /// Whether the nemesis makes writes fail with `ENOSPC`, and reads and `fsync` with `EIO`. The default is false.
    pub disk_errors: bool,
    /// The `tracing` events that become notes, except in a [`Cluster::process`]. The default is `INFO`. With `OFF`,
    /// events go to the subscriber that a host installs.
    pub log_level: LevelFilter,
    /// The CPU time after which a thread that makes no system call is in an endless loop. The default is 5 s.
    pub loop_timeout: Duration,
    pub(crate) hosts: Vec<Program>,
    /// Whether a property reads the published states.
    pub(crate) reads_published: bool,
    first_start: Option<FirstStart>,
    workload: Option<Calls>,
    properties: Vec<Property<Host>>,
}

pub(crate) struct Program {
    pub name: String,
    pub role: Role,
    pub main: Box<dyn Fn() -> Result + Send + Sync>,
    pub arguments: Vec<String>,
    pub variables: Vec<(String, String)>,
    pub restart: Option<Restart>,
    pub may_panic: bool,
}

/// When a host's process is started again, as with Docker's `restart` and systemd's `Restart=`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Restart {
    /// After its `main` has returned an error, or it has exited with a code other than 0.
    OnFailure,
    /// After any exit.
    Always,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Server,
    /// A client that must finish.
    Script,
    /// A client that performs the operations of a workload.
    Caller,
}

/// What a simulator must know of a cluster.
pub(crate) struct Layout {
    pub hosts: Vec<(String, Role)>,
    pub workload: Option<Calls>,
}

impl Layout {
    /// Whether a run can have just this many of the hosts. Shrinking removes the last clients of a workload but one.
    pub fn allows(&self, peers: u32) -> bool {
        let is_caller = |(_, role): &(String, Role)| *role == Role::Caller;
        let split = self.hosts.split_at_checked(peers as usize);
        split.is_some_and(|(kept, removed)| {
            removed.is_empty() || removed.iter().all(is_caller) && kept.iter().any(is_caller)
        })
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Calls {
    pub draw: fn(&mut Rng, u64) -> Option<String>,
    pub is_call: fn(&str) -> bool,
}

impl Cluster {
    pub(crate) fn of(setup: Setup) -> Self {
        let mut cluster = Self {
            seeds: 1..=100,
            time_budget: None,
            guided: true,
            threads: None,
            nemesis: Some(Nemesis::new(Duration::from_secs(5))),
            plan: Plan::default(),
            duration: Duration::from_secs(10),
            client_timeout: Duration::from_secs(120),
            recovery_time: FinalReads::WITHIN,
            allow: Vec::new(),
            file_system: FileSystemModel::Default,
            disk_errors: false,
            log_level: LevelFilter::INFO,
            loop_timeout: Duration::from_secs(5),
            hosts: Vec::new(),
            reads_published: false,
            first_start: None,
            workload: None,
            properties: Vec::new(),
        };
        setup(&mut cluster);
        assert!(!cluster.hosts.is_empty(), "the cluster has no hosts; add one with Cluster::host");
        cluster
    }

    #[track_caller]
    fn add(&mut self, name: &str, role: Role, main: impl Fn() -> Result + Send + Sync + 'static) -> u32 {
        let is_valid = name.starts_with(|letter: char| letter.is_ascii_alphabetic())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
            && name.len() <= 63
            && !name.eq_ignore_ascii_case("localhost");
        assert!(
            is_valid,
            "{name:?} is not a host name; use up to 63 ASCII letters, digits, '-' and '.', as in \"db-1\""
        );
        assert!(
            self.hosts.iter().all(|it| !it.name.eq_ignore_ascii_case(name)),
            "two hosts are named {name:?}; rename one"
        );
        assert!(self.hosts.len() < HOSTS_MAX, "a cluster has at most {HOSTS_MAX} hosts and clients; use fewer");
        let (arguments, variables, restart, may_panic) = Default::default();
        self.hosts.push(Program {
            name: name.into(),
            role,
            main: Box::new(switch_points::inlined_if_optimized(main)),
            arguments,
            variables,
            restart,
            may_panic,
        });
        self.hosts.len() as u32
    }

    /// Adds a host that runs `main` on a multi-threaded runtime, again after each crash. Returns its number.
    ///
    /// # Panics
    /// When the name is invalid or taken, as in the other methods that add hosts.
    #[track_caller]
    pub fn host(&mut self, name: &str, main: impl AsyncFn() -> Result + Send + Sync + 'static) -> u32 {
        self.add(name, Role::Server, move || runtime::run(Tasks::UnderTest, pin!(main())))
    }

    /// Like [`Cluster::host`], for a `main` that builds its own runtime, as `#[tokio::main]` does, or needs none.
    /// The process exits when it returns.
    #[track_caller]
    pub fn process(&mut self, name: &str, main: impl Fn() -> Result + Send + Sync + 'static) -> u32 {
        self.add(name, Role::Server, main)
    }

    /// Adds a host that never crashes, and whose `main` must return before the run can pass. Returns its number.
    #[track_caller]
    pub fn client(&mut self, name: &str, main: impl AsyncFn() -> Result + Send + Sync + 'static) -> u32 {
        self.add(name, Role::Script, move || runtime::run(Tasks::UnderTest, pin!(main())))
    }

    /// Adds the hosts `client1` and so on, which perform random operations of the workload `W`. Each calls `connect`
    /// once, and `call` in a new task for each operation. After an error, an operation may or may not take effect.
    /// Give each a timeout. After the last fault they make final reads, which the hosts must answer.
    ///
    /// Check the history with a [`Cluster::property`] such as [`linearizable`](crate::workload::linearizable).
    #[track_caller]
    pub fn clients<W: Workload, C: 'static>(
        &mut self,
        count: u32,
        connect: impl Fn() -> C + Send + Sync + 'static,
        call: impl AsyncFn(&C, W::Operation) -> Result<W::Reply> + Send + Sync + 'static,
    ) {
        self.workload = Some(Calls { draw: Call::<W>::draw, is_call: |text| Call::<W>::parse(text).is_some() });
        let functions = Arc::new((connect, call));
        for number in 1..=count {
            let functions = Arc::clone(&functions);
            let serve = async move || {
                let (sender, mut calls) = tokio::sync::mpsc::unbounded_channel();
                std::thread::spawn(move || while sender.send(hosted::next_order()).is_ok() {});
                let client = Rc::new(functions.0());
                while let Some(Call { id, operation }) = calls.recv().await.and_then(|text| Call::<W>::parse(&text)) {
                    let (functions, client) = (Arc::clone(&functions), Rc::clone(&client));
                    tokio::task::spawn_local(async move { report(id, functions.1(&client, operation).await) });
                }
                Ok(())
            };
            self.add(&format!("client{number}"), Role::Caller, move || runtime::run(Tasks::OfWorkload, pin!(serve())));
        }
    }

    /// Adds arguments that `std::env::args` returns in the host with this number, after its name.
    ///
    /// # Panics
    /// When there is no such host, or a word has a zero byte.
    #[track_caller]
    pub fn args(&mut self, host: u32, words: impl IntoIterator<Item = impl Into<String>>) {
        for word in words.into_iter().map(Into::into) {
            assert!(!word.contains('\0'), "the argument {word:?} has a zero byte; remove it");
            self.program(host).arguments.push(word);
        }
    }

    /// Sets an environment variable of the host with this number.
    ///
    /// # Panics
    /// When there is no such host, or no variable can have this name or value.
    #[track_caller]
    pub fn env(&mut self, host: u32, name: &str, value: impl Into<String>) {
        let value = value.into();
        let is_valid = !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0');
        assert!(is_valid, "{name:?} cannot be set to {value:?}; use a name without '=', and no zero bytes");
        self.program(host).variables.push((name.into(), value));
    }

    /// Starts a host's process again when it exits, after a delay that grows from 0.1 to 5 s. Its errors then fail no run.
    ///
    /// # Panics
    /// When no host has this name yet.
    #[track_caller]
    pub fn restart(&mut self, host: &str, policy: Restart) {
        self.named(host).restart = Some(policy);
    }

    /// Lets panics in a host unwind, for a service that survives the panic of one request. One that ends `main` is
    /// an exit with the code 101.
    ///
    /// # Panics
    /// When no host has this name yet.
    #[track_caller]
    pub fn allow_panics(&mut self, host: &str) {
        self.named(host).may_panic = true;
    }

    /// Chooses whether a power cut can lose what hosts have written while they first started.
    pub fn first_start(&mut self, start: FirstStart) {
        self.first_start = Some(start);
    }

    #[track_caller]
    fn named(&mut self, name: &str) -> &mut Program {
        let Some(program) = self.hosts.iter_mut().find(|host| host.name == name) else {
            panic!("no host is named {name:?}; add it first")
        };
        program
    }

    #[track_caller]
    fn program(&mut self, number: u32) -> &mut Program {
        let program = (number as usize).checked_sub(1).and_then(|index| self.hosts.get_mut(index));
        program.unwrap_or_else(|| panic!("no host has the number {number}; pass what Cluster::process has returned"))
    }

    /// Checks the published states whenever one changes. `check` may keep a history in the values that it captures:
    /// each run has its own clone.
    pub fn always<S: DeserializeOwned, R: CheckResult>(
        &mut self,
        name: &'static str,
        check: impl FnMut(&Published<S>) -> R + Clone + Send + Sync + 'static,
    ) {
        self.reads_published = true;
        self.property(Property::<Host>::incremental(name, name, move |own: &mut Option<_>, host, world| {
            if host.state.has_published {
                own.get_or_insert_with(|| check.clone())(&published(world)?).verdict()
            } else {
                Ok(())
            }
        }));
    }

    /// Checks the published states at the end of each run.
    pub fn eventually<S: DeserializeOwned, R: CheckResult>(
        &mut self,
        name: &'static str,
        check: impl Fn(&Published<S>) -> R + Send + Sync + 'static,
    ) {
        self.reads_published = true;
        self.property(Property::<Host>::eventually(name, name, move |world| check(&published(world)?).verdict()));
    }

    /// Adds a property, such as a checker of the clients' history.
    ///
    /// # Panics
    /// When its name is taken.
    #[track_caller]
    pub fn property(&mut self, property: Property<Host>) {
        let name = property.name;
        assert!(self.properties().iter().all(|it| it.name != name), "two properties are named {name:?}; rename one");
        self.properties.push(property);
    }

    pub(crate) fn has_own_properties(&self) -> bool {
        !self.properties.is_empty()
    }

    pub(crate) fn properties(&self) -> Vec<Property<Host>> {
        [Host::properties(), self.properties.clone()].concat()
    }

    /// A script must return, which is evidence even if that takes no time.
    pub(crate) fn allowed(&self) -> Vec<Gap> {
        let has_script = self.hosts.iter().any(|host| host.role == Role::Script);
        self.allow.iter().copied().chain(has_script.then_some(Gap::Idle)).collect()
    }

    pub(crate) fn layout(&self) -> Layout {
        Layout { hosts: self.hosts.iter().map(|it| (it.name.clone(), it.role)).collect(), workload: self.workload }
    }

    pub(crate) fn settings(&self, seed: u64) -> Settings {
        let numbers =
            |role| (1..).zip(&self.hosts).filter(|(_, it)| it.role == role).map(|it| it.0).collect::<Vec<u32>>();
        // A host's kernel models the disk's latency, so the simulator's disk has none.
        let mut plan = Plan { disk: Disk { latency: Duration::ZERO, ..self.plan.disk }, ..self.plan.clone() };
        if let Some(mut nemesis) = self.nemesis.clone() {
            nemesis.peers =
                if nemesis.peers == Peers::All { Peers::Numbers(numbers(Role::Server)) } else { nemesis.peers };
            plan = plan.with_nemesis(nemesis);
        }
        if let callers @ [_, ..] = &*numbers(Role::Caller) {
            let peers = Peers::Numbers(callers.into());
            plan = plan.with_clients(Clients { peers, ..Clients::new(callers.len() as u32, self.duration) });
        }
        let faults = self.nemesis.as_ref().map_or(Duration::ZERO, |nemesis| nemesis.duration + nemesis.settle);
        let mut plan = plan.with_fault(self.duration, Fault::Wait);
        plan.faults.extend(self.first_start.map(|start| Timed { at: Duration::ZERO, fault: Fault::FirstStart(start) }));
        plan.add_machine_defaults(self.file_system, Some(self.recovery_time));
        plan.add_stress_runs();
        plan.allow(&self.allow);
        Settings {
            topology: Topology::Full,
            plan,
            time_limit: self.duration.max(faults) + self.client_timeout,
            ..Settings::new(seed, self.hosts.len() as u32)
        }
    }
}

fn report(id: u64, result: std::result::Result<impl serde::Serialize, impl Display>) {
    match result.map(|reply| serde_json::to_string(&reply)) {
        Ok(Ok(reply)) => ask(Service::Complete(id, &reply)),
        Ok(Err(error)) => ask(Service::Fail(&format!("got a reply that has no JSON form: {error}"))),
        Err(error) => ask(Service::GiveUp(id, &error.to_string())),
    };
}

fn published<S: DeserializeOwned>(world: &World<'_, Host>) -> std::result::Result<Published<S>, String> {
    let states = world.peers().filter_map(|host| {
        let name = &world.config.layout.hosts[host.seat.peerid as usize - 1].0;
        let wrong =
            |error| format!("the state that {name} has published is not of the type that this property reads: {error}");
        Some(S::deserialize(host.state.published.as_ref()?).map(|state| (name.clone(), state)).map_err(wrong))
    });
    states.collect()
}
