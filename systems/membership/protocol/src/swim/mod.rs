//! The standalone `swim` protocol for experiments, whose peers run only [`Membership`].
//!
//! Each peer joins through its first few neighbors. It is done once its member count has settled at `peers - gone`.

mod config;
mod properties;

use rumormill_core::chart::Chart;
use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, ParameterError, Parameters, PeerId, Protocol, Seat, Stacks};
use serde::{Deserialize, Serialize};

use super::{Indication, Membership, Message, Stage, Status};
pub use config::SwimConfig;

/// The name of the progress target that tracks a peer's member count. Its value is `expected - |actual - expected|`.
pub const TARGET: &str = "members";

/// A peer that runs only the membership layer.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Swim {
    membership: Membership,
    #[serde(rename = "told")]
    reported: Reported,
    /// Incremented whenever the member count changes, to invalidate earlier stability timers.
    #[serde(rename = "calm")]
    count_version: u32,
}

/// The values last recorded in the trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Reported {
    members: Option<u64>,
    suspects: u64,
    health: u64,
    stage: Option<Stage>,
}

/// The timers of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timer {
    /// A timer of the membership layer.
    Member(super::Timer),
    /// Marks the peer as done, unless the member count has changed. Carries the count's version when the timer was set.
    Calm(u32),
}

/// A request from a user or an experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// `join`: rejoins the group.
    Join,
    /// `leave`: leaves the group and announces the departure.
    Leave,
}

impl Stacks<Membership> for Swim {
    const DISK_PREFIX: &'static str = "membership/";

    fn config(config: &SwimConfig) -> &super::Config {
        &config.membership
    }

    fn message(inner: Message) -> Message {
        inner
    }

    fn timer(inner: super::Timer) -> Timer {
        Timer::Member(inner)
    }
}

impl Launch for Swim {
    fn config(parameters: &Parameters) -> Result<SwimConfig, ParameterError> {
        SwimConfig::from_parameters(parameters)
    }

    fn peer(_config: &SwimConfig, _seat: Seat) -> Self {
        Self::default()
    }

    fn request(text: &str) -> Option<Request> {
        match text.trim() {
            "join" => Some(Request::Join),
            "leave" => Some(Request::Leave),
            _ => None,
        }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }

    fn chart() -> Option<Chart> {
        let chart = Chart::new("swim", "joining").state("joining").state("member").state("left");
        let transitions = [
            ("joining", "member", "state"),
            ("joining", "left", "request"),
            ("member", "left", "request"),
            ("left", "joining", "request"),
        ];
        Some(transitions.into_iter().fold(chart, |chart, (from, to, trigger)| chart.transition(from, to, trigger)))
    }
}

impl Protocol for Swim {
    type Config = SwimConfig;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.drive(cx, |membership, cx| membership.on_start(cx));
        self.on_request(cx, Request::Join);
        cx.show_requests(&[("leave", "Leave the group"), ("join", "Join it again")]);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        self.drive(cx, |membership, cx| membership.on_message(cx, from, message));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Member(timer) => self.drive(cx, |membership, cx| membership.on_timer(cx, timer)),
            Timer::Calm(count_version) if count_version == self.count_version => cx.done(),
            Timer::Calm(_) => {}
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        let request = match request {
            Request::Join => {
                let contacts = cx.neighbors.iter().copied().take(cx.config.contacts).collect();
                super::Request::Join { contacts }
            }
            Request::Leave => super::Request::Leave,
        };
        self.drive(cx, |membership, cx| membership.on_request(cx, request));
    }
}

impl Swim {
    /// Returns this peer's membership layer.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// Runs a handler of the membership layer, forwards its indications, and records changes in the trace.
    fn drive(
        &mut self,
        cx: &mut Context<'_, Self>,
        activate: impl FnOnce(&mut Membership, &mut Context<'_, Membership>),
    ) {
        for indication in cx.embed(|cx| activate(&mut self.membership, cx)) {
            let belief = match indication {
                Indication::Joined { peer } | Indication::Alive { peer } => Some((peer, Status::Alive)),
                Indication::Suspected { peer } => Some((peer, Status::Suspect)),
                Indication::Failed { peer } => Some((peer, Status::Failed)),
                Indication::Left { peer } => Some((peer, Status::Left)),
                Indication::Misbehaved { .. } => None,
            };
            cx.indicate(indication);
            belief.into_iter().for_each(|(peer, status)| cx.show_matrix("Membership", peer, status.name()));
        }
        self.trace_changes(cx);
    }

    fn trace_changes(&mut self, cx: &mut Context<'_, Self>) {
        let now = Reported {
            members: Some(self.membership.count() as u64 + u64::from(self.membership.stage() == Stage::Inside)),
            suspects: self.membership.suspects().count() as u64,
            health: self.membership.health().into(),
            stage: Some(self.membership.stage()),
        };
        let before = std::mem::replace(&mut self.reported, now);
        if before.stage != now.stage {
            before.stage.and_then(name).into_iter().for_each(|name| cx.exit(name));
            now.stage.and_then(name).into_iter().for_each(|name| cx.enter(name));
        }
        if before.suspects != now.suspects {
            cx.measure("suspects", now.suspects);
        }
        if before.health != now.health {
            cx.measure("health", now.health);
        }
        if let Some(members) = now.members.filter(|_| before.members != now.members) {
            self.count(cx, members);
        }
    }

    /// Reports a new member count, and starts the `settle` timer if the count matches the expected value.
    fn count(&mut self, cx: &mut Context<'_, Self>, members: u64) {
        let left = self.membership.stage() == Stage::Left;
        let goal = if left { 0 } else { cx.config.remaining };
        cx.measure("members", members);
        cx.progress(TARGET, goal.saturating_sub(members.abs_diff(goal)), goal);
        self.count_version = self.count_version.wrapping_add(1);
        if members == goal {
            cx.set_timer(cx.config.settle, Timer::Calm(self.count_version));
        }
    }
}

/// Returns the name of the statechart state that corresponds to a lifecycle stage.
fn name(stage: Stage) -> Option<&'static str> {
    match stage {
        Stage::Outside => None,
        Stage::Joining => Some("joining"),
        Stage::Inside => Some("member"),
        Stage::Left => Some("left"),
    }
}
