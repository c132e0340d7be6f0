//! A host as the simulator sees it: a peer that forwards its inputs to the process that runs it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use rumormill_assert::Site;
use rumormill_core::coverage::Coverage;
use rumormill_core::property::Property;
use rumormill_core::trace::{CLIENT, GAVE_UP};
use rumormill_core::{Context, Init, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng};
use rumormill_kernel::driver::{Driver, Input};
use rumormill_kernel::net::Packet;
use rumormill_programs::supervised::{self, Reaction, Stimulus, Supervised, Timer};
use rumormill_sim::lock_step::wire::REFUSED;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::cluster::{Layout, Role};
use crate::machines::{Activation, Cause, Effect};
use crate::runs::Run;

/// A simulated host, as the protocol type of a [`Cluster`](crate::Cluster)'s properties.
pub struct Host {
    number: u32,
    supervised: Supervised,
    /// These serve a host that shares its process.
    rng: Rng,
    driver: Driver,
    is_stopping: bool,
    pub(crate) published: Option<Value>,
    /// Whether the last activation has published.
    pub(crate) has_published: bool,
    error: Option<String>,
    violation: Option<String>,
}

/// The configuration of one run.
pub struct Config {
    pub(crate) layout: Arc<Layout>,
    pub(crate) processes: Processes,
    /// Whether a host of any run in this process has published its state.
    pub(crate) has_published: Arc<AtomicBool>,
}

/// Where the hosts of a run are.
pub(crate) enum Processes {
    Own(Box<supervised::Config>),
    Shared(Run),
}

fn sites() -> impl Iterator<Item = &'static Site> {
    rumormill_assert::inventory::iter::<Site>.into_iter()
}

impl Host {
    fn identity<'a>(&self, config: &'a Config) -> &'a (String, Role) {
        &config.layout.hosts[self.number as usize - 1]
    }

    fn activate(&mut self, cx: &mut Context<'_, Self>, stimulus: Stimulus) {
        self.has_published = false;
        match &cx.config.processes {
            Processes::Own(config) => self.activate_own(cx, config, stimulus),
            Processes::Shared(run) => self.activate_shared(cx, run, stimulus),
        }
    }

    fn activate_own(&mut self, cx: &mut Context<'_, Self>, config: &supervised::Config, stimulus: Stimulus) {
        let Reaction { reports, error, has_ended } = self.supervised.react(cx, config, stimulus, |it| it, |it| it);
        let mut has_returned = false;
        for effect in reports.iter().filter_map(|report| serde_json::from_str(report).ok()) {
            has_returned |= matches!(effect, Effect::Done);
            self.apply(cx, effect);
        }
        self.error = error.filter(|_| self.violation.is_none());
        if has_ended && !self.is_stopping {
            cx.done();
        } else if has_returned && self.is_stopping {
            // A real process would exit with its `main`.
            self.activate_own(cx, config, Stimulus::Timer(Timer::StopTimeout));
        }
    }

    fn activate_shared(&mut self, cx: &mut Context<'_, Self>, run: &Run, stimulus: Stimulus) {
        let timer = if let Stimulus::Timer(Timer::Kernel(time)) = stimulus { Some(time) } else { None };
        let cause = match stimulus {
            Stimulus::Start(name) => {
                cx.show_name(name);
                self.announce_role(cx);
                let mut rng = self.rng.clone();
                Cause::Boot(self.driver.boot(cx, rng.next_u64(), rng))
            }
            Stimulus::Order(call) => Cause::Call(call),
            Stimulus::Packet(from, packet) => Cause::Input(Input::Packet(from.0 as u32, packet)),
            Stimulus::Timer(_) => Cause::Input(Input::Time),
            Stimulus::Stop => Cause::Input(Input::Kill),
        };
        let activation = Activation { host: self.number, clocks: self.driver.clocks(cx, timer), cause };
        for effect in run.activate(activation, &mut |point| cx.fault_point(point)) {
            self.apply(cx, effect);
        }
    }

    fn announce_role(&self, cx: &mut Context<'_, Self>) {
        let (name, role) = self.identity(cx.config);
        if *role != Role::Script {
            cx.done();
        }
        if *role == Role::Caller && cx.situation().file_system.is_some() {
            cx.publish(CLIENT, 0, format_args!("{name}"));
        }
    }

    fn apply(&mut self, cx: &mut Context<'_, Self>, effect: Effect) {
        let (name, _) = self.identity(cx.config);
        match effect {
            Effect::Kernel(effects) => self.driver.apply(cx, effects, |packet| packet, Timer::Kernel),
            Effect::LongestStep(_) => {}
            Effect::Note(text) => cx.note(text),
            Effect::Reach(name) => sites().find(|site| site.name == name).into_iter().for_each(|it| cx.reach(it.name)),
            Effect::Publish(json) => {
                (self.published, self.has_published) = (serde_json::from_str(&json).ok(), true);
                cx.config.has_published.store(true, Relaxed);
            }
            Effect::Complete(id, reply) => cx.complete(id, &reply),
            Effect::GiveUp(id, why) => cx.publish(GAVE_UP, id, format_args!("the outcome of #{id} is unknown: {why}")),
            Effect::Done => cx.done(),
            Effect::Violate(why) => self.violation = Some(format!("{name}: {why}")),
            Effect::Fail(why) => {
                cx.note(&why);
                self.error = self.violation.is_none().then(|| format!("{name} {why}"));
            }
            Effect::Refuse(why) => std::panic::resume_unwind(Box::new(format!("{REFUSED}{name} {why}"))),
        }
    }
}

impl Protocol for Host {
    type Config = Config;
    type Message = Packet;
    type Timer = Timer;
    type Request = String;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if matches!(cx.config.processes, Processes::Own(_)) {
            self.announce_role(cx);
        }
        self.activate(cx, Stimulus::Start(self.identity(cx.config).0.clone()));
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, packet: Packet) {
        self.activate(cx, Stimulus::Packet(from, packet));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        self.activate(cx, Stimulus::Timer(timer));
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, text: String) {
        self.activate(cx, Stimulus::Order(text));
    }

    /// Ends the process while the machine is still up. In release 0.1.2, a host went down without a word.
    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        self.is_stopping = true;
        if cx.situation().file_system.is_some() {
            self.activate(cx, Stimulus::Stop);
        }
    }
}

impl Launch for Host {
    fn config(_: &Parameters) -> Result<Config, ParameterError> {
        let why = "hosts need their cluster; use rumormill_tokio::explore".into();
        Err(ParameterError::Range { name: "peers".into(), why })
    }

    fn init(_: &Config, Init { seat, rng, .. }: Init) -> Self {
        let (number, supervised) = (seat.peerid, Supervised::new(seat.peerid, rng.clone()));
        let (driver, is_stopping, published, has_published, error, violation) = Default::default();
        Self { number, supervised, rng, driver, is_stopping, published, has_published, error, violation }
    }

    fn request_with(config: &Config, text: &str) -> Option<String> {
        config.layout.workload.filter(|workload| (workload.is_call)(text)).map(|_| text.into())
    }

    fn operation(config: &Config, rng: &mut Rng, id: u64) -> Option<String> {
        (config.layout.workload?.draw)(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        let about = "no host panics, returns an error, aborts or loops endlessly";
        let mut properties = vec![Property::<Self>::never_each("no_error", about, |host| host.state.error.clone())];
        if sites().any(|site| site.can_fail) {
            let about = "the condition of each always! holds";
            properties.push(Property::<Self>::never_each("assertions", about, |host| host.state.violation.clone()));
        }
        properties
    }

    fn coverage() -> Vec<Coverage<Self>> {
        let names: std::collections::BTreeSet<_> = sites().map(|site| site.name).collect();
        names.into_iter().map(Coverage::reachable).collect()
    }
}

impl Serialize for Host {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.published {
            Some(state) => state.serialize(serializer),
            None => serializer.collect_map([(); 0].map(|()| ((), ()))),
        }
    }
}
