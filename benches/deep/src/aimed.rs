//! Builds and checks the schedules of aimed faults that trigger the bugs.

use std::ops::Range;

pub use rumormill_core::plan::Intercept::{DelayNext, DuplicateNext};
use rumormill_core::plan::{Fault, Intercept, Latency, Messages, Peers, Plan};
use rumormill_core::{Duration, Outcome, Parameters, Value};
use rumormill_sim::{Checks, Settings, Simulate, Simulation};

/// A run of two seconds in which every message takes 10 ms. All times are in milliseconds.
pub struct Schedule {
    peers: u32,
    plan: Plan,
}

fn ms(time: u64) -> Duration {
    Duration::from_millis(time)
}

fn one(peer: u32) -> Peers {
    Peers::Numbers(vec![peer])
}

impl Schedule {
    pub fn new(peers: u32) -> Self {
        let mut plan = Plan::default().with_fault(ms(2000), Fault::Wait);
        plan.network.latency = Latency::Constant(ms(10));
        Self { peers, plan }
    }

    fn with(self, time: u64, fault: Fault) -> Self {
        Self { plan: self.plan.with_fault(ms(time), fault), ..self }
    }

    pub fn crash(self, peer: u32, during: Range<u64>) -> Self {
        Self { plan: self.plan.with_crash(ms(during.start)..ms(during.end), one(peer)), ..self }
    }

    pub fn isolate(self, peer: u32, during: Range<u64>) -> Self {
        Self { plan: self.plan.with_partition(ms(during.start)..ms(during.end), one(peer)), ..self }
    }

    pub fn pause(self, peer: u32, during: Range<u64>) -> Self {
        self.with(during.start, Fault::Pause { peers: one(peer) }).with(during.end, Fault::Resume { peers: one(peer) })
    }

    /// Delays or duplicates the first message of this kind that reaches `peer`.
    pub fn first(self, kind: &str, peer: u32, action: fn(Duration) -> Intercept, delay: u64) -> Self {
        let messages = Messages { to: one(peer), ..Messages::of_kind(kind) };
        self.with(0, Fault::Intercept { messages, action: action(ms(delay)) })
    }

    /// Calls a register's write. The call's id and the written value are both `time`.
    pub fn write(self, peer: u32, time: u64) -> Self {
        self.with(time, Fault::Request { peers: one(peer), text: format!("#{time} {{\"write\":{time}}}") })
    }

    /// Calls a register's read. The call's id is `time`.
    pub fn read(self, peer: u32, time: u64) -> Self {
        self.with(time, Fault::Request { peers: one(peer), text: format!("#{time} \"read\"") })
    }

    /// Asserts that the schedule violates `property` with `bug`, and that the correct version passes it.
    pub fn assert_triggers<P: Simulate>(self, bug: &str, property: &str) {
        let run = |bug: &str| {
            let config = P::config(&Parameters([("bug".into(), Value::Text(bug.into()))].into())).expect("a known bug");
            let settings = Settings { plan: self.plan.clone(), ..Settings::new(1, self.peers) };
            Simulation::<P>::checked_only(config, settings, &Checks::new(P::properties()))
                .expect("valid settings")
                .run()
        };
        let (correct, faulty) = (run("none"), run(bug));
        assert_eq!(correct.outcome, Outcome::Completed, "{correct:?}");
        assert_eq!(faulty.violations.first().map(|it| it.property.as_str()), Some(property), "{faulty:?}");
    }
}
