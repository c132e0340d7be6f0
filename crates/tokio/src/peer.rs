//! A host as the simulator sees it: a peer that forwards its inputs to the process that runs it.

use std::convert::identity;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use rumormill_assert::Site;
use rumormill_core::behaviour::Behaviour;
use rumormill_core::coverage::Coverage;
use rumormill_core::facts::{Citations, Complaint, Symptom};
use rumormill_core::property::Property;
use rumormill_core::trace::{CLIENT, GAVE_UP};
use rumormill_core::{Context, Init, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng};
use rumormill_kernel::net::Packet;
use rumormill_supervisor::{Reaction, Stimulus, Supervised, Timer};
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::cluster::{Layout, Role};
use crate::effect::Effect;
use crate::guest::restart_advice;

/// A simulated host, as the protocol type of a [`Cluster`](crate::Cluster)'s properties.
pub struct Host {
    number: u32,
    supervised: Supervised,
    is_stopping: bool,
    pub(crate) published: Option<Value>,
    /// Whether the last activation has published.
    pub(crate) has_published: bool,
    error: Option<Complaint>,
    violation: Option<Complaint>,
}

/// The configuration of one run.
pub struct Config {
    pub(crate) layout: Arc<Layout>,
    pub(crate) hosts: rumormill_supervisor::Config,
    /// Whether a host of any run in this process has published its state.
    pub(crate) has_published: Arc<AtomicBool>,
}

/// Says where the threads of a [`Host`] wait.
pub(crate) fn waits(host: &dyn std::any::Any) -> Option<String> {
    host.downcast_ref::<Host>()?.supervised.waits()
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
        self.react(cx, stimulus);
    }

    fn react(&mut self, cx: &mut Context<'_, Self>, stimulus: Stimulus) {
        if matches!(stimulus, Stimulus::Start(_)) {
            self.announce_role(cx);
        }
        let config = cx.config;
        let Reaction { reports, has_ended, .. } =
            self.supervised.react(cx, &config.hosts, stimulus, identity, identity);
        let mut has_returned = false;
        for effect in reports.iter().filter_map(|report| serde_json::from_str(report).ok()) {
            has_returned |= matches!(effect, Effect::Done);
            self.apply(cx, effect);
        }
        let (name, role) = self.identity(config);
        let advised = |complaint: Complaint| match *role == Role::Server && complaint.is_error_exit() {
            true => complaint.reworded(|text| format!("{text}{}", restart_advice(name))),
            false => complaint,
        };
        self.error = self.supervised.complaint().filter(|_| self.violation.is_none()).map(advised);
        if has_ended && !self.is_stopping {
            cx.done();
        } else if has_returned && self.is_stopping {
            // A real process would exit with its `main`.
            self.react(cx, Stimulus::Timer(Timer::StopTimeout));
        }
    }

    fn announce_role(&self, cx: &mut Context<'_, Self>) {
        let (name, role) = self.identity(cx.config);
        if *role != Role::Script {
            cx.done();
        }
        if *role == Role::Caller && cx.situation().has(Behaviour::StatusNotes) {
            cx.publish(CLIENT, 0, format_args!("{name}"));
        }
    }

    fn apply(&mut self, cx: &mut Context<'_, Self>, effect: Effect) {
        let (name, _) = self.identity(cx.config);
        match effect {
            Effect::Note(text) => cx.note(text),
            Effect::Reach(name) => sites().find(|site| site.name == name).into_iter().for_each(|it| cx.reach(it.name)),
            Effect::Publish(json) => {
                (self.published, self.has_published) = (serde_json::from_str(&json).ok(), true);
                cx.config.has_published.store(true, Relaxed);
            }
            Effect::Complete(id, reply) => cx.complete(id, &reply),
            Effect::GiveUp(id, why) => cx.publish(GAVE_UP, id, format_args!("the outcome of #{id} is unknown: {why}")),
            Effect::Done => cx.done(),
            Effect::Violate { location, why } => {
                let place = rumormill_core::facts::Place::parse(&why).unwrap_or_default().into();
                let symptom = Symptom::Panic { location, place, cited: Citations::parse(&why) };
                self.violation = Some(Complaint::Failed(symptom, format!("{name}: {why}")));
            }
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

    /// Ends the process while the machine is still up.
    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        self.is_stopping = true;
        if cx.situation().has(Behaviour::OrderlyStops) {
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
        Self {
            number: seat.peerid,
            supervised: Supervised::new(seat.peerid, rng),
            is_stopping: false,
            published: None,
            has_published: false,
            error: None,
            violation: None,
        }
    }

    fn request_with(config: &Config, text: &str) -> Option<String> {
        config.layout.workload.filter(|workload| (workload.is_call)(text)).map(|_| text.into())
    }

    fn operation(config: &Config, rng: &mut Rng, id: u64) -> Option<String> {
        (config.layout.workload?.draw)(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        let about = "no host panics, returns an error, aborts or loops endlessly";
        let mut properties = vec![Property::<Self>::reported("no_error", about, |host| host.error.clone())];
        if sites().any(|site| site.can_fail) {
            let about = "the condition of each always! holds";
            properties.push(Property::<Self>::reported("assertions", about, |host| host.violation.clone()));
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
