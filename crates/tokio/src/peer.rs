//! A host as the simulator sees it: a peer that forwards its inputs to the process of its run.

use std::sync::Arc;

use rumormill_assert::Site;
use rumormill_core::coverage::Coverage;
use rumormill_core::property::Property;
use rumormill_core::trace::{CLIENT, GAVE_UP};
use rumormill_core::{Context, Init, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng};
use rumormill_kernel::driver::{Driver, Input};
use rumormill_kernel::net::Packet;
use rumormill_sim::lock_step::wire::REFUSED;
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::cluster::{Layout, Role};
use crate::machines::{Activation, Cause, Effect};
use crate::runs::Run;

/// A simulated host, as the protocol type of a [`Cluster`](crate::Cluster)'s properties.
pub struct Host {
    number: u32,
    rng: Rng,
    driver: Driver,
    pub(crate) published: Option<Value>,
    /// Whether the last activation has published.
    pub(crate) has_published: bool,
    error: Option<String>,
    violation: Option<String>,
}

/// The configuration of one run.
pub struct Config {
    pub(crate) layout: Arc<Layout>,
    pub(crate) run: Run,
}

fn sites() -> impl Iterator<Item = &'static Site> {
    rumormill_assert::inventory::iter::<Site>.into_iter()
}

impl Host {
    fn activate(&mut self, cx: &mut Context<'_, Self>, cause: Cause, timer: Option<u64>) {
        let config = cx.config;
        let activation = Activation { host: self.number, clocks: self.driver.clocks(cx, timer), cause };
        let name = &config.layout.hosts[self.number as usize - 1].0;
        self.has_published = false;
        for effect in config.run.activate(activation, &mut |point| cx.fault_point(point)) {
            match effect {
                Effect::Kernel(effects) => self.driver.apply(cx, effects, |packet| packet, Deadline),
                Effect::LongestStep(_) => {}
                Effect::Note(text) => cx.note(text),
                Effect::Reach(name) => {
                    sites().find(|site| site.name == name).into_iter().for_each(|it| cx.reach(it.name))
                }
                Effect::Publish(json) => {
                    (self.published, self.has_published) = (serde_json::from_str(&json).ok(), true)
                }
                Effect::Complete(id, reply) => cx.complete(id, &reply),
                Effect::GiveUp(id, why) => {
                    cx.publish(GAVE_UP, id, format_args!("the outcome of #{id} is unknown: {why}"))
                }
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
}

/// A timer, with its monotonic time.
#[derive(Clone)]
pub struct Deadline(u64);

impl std::fmt::Debug for Deadline {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Explanations do not show the payload of a timer that has none.
        ().fmt(f)
    }
}

impl Protocol for Host {
    type Config = Config;
    type Message = Packet;
    type Timer = Deadline;
    type Request = String;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let (name, role) = &cx.config.layout.hosts[self.number as usize - 1];
        cx.show_name(name);
        if *role != Role::Script {
            cx.done();
        }
        if *role == Role::Caller && cx.situation().file_system.is_some() {
            cx.publish(CLIENT, 0, format_args!("{name}"));
        }
        let mut rng = self.rng.clone();
        let boot = self.driver.boot(cx, rng.next_u64(), rng);
        self.activate(cx, Cause::Boot(boot), None);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, packet: Packet) {
        self.activate(cx, Cause::Input(Input::Packet(from.0 as u32, packet)), None);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, Deadline(time): Deadline) {
        self.activate(cx, Cause::Input(Input::Time), Some(time));
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, text: String) {
        self.activate(cx, Cause::Call(text), None);
    }

    /// Ends the process while the machine is still up. In release 0.1.2, a host went down without a word.
    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        if cx.situation().file_system.is_some() {
            self.activate(cx, Cause::Input(Input::Kill), None);
        }
    }
}

impl Launch for Host {
    fn config(_: &Parameters) -> Result<Config, ParameterError> {
        let why = "hosts need their cluster; use rumormill_tokio::check, run or replay".into();
        Err(ParameterError::Range { name: "peers".into(), why })
    }

    fn init(_: &Config, Init { seat, rng, .. }: Init) -> Self {
        let (driver, published, has_published, error, violation) = Default::default();
        Self { number: seat.peerid, rng, driver, published, has_published, error, violation }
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
