//! A run that is a network elsewhere: from joining it to its end.

use std::cell::{RefCell, RefMut};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rumormill_core::chart::Chart;
use rumormill_core::trace::{Event, Sink};
use rumormill_core::{Instant, Outcome};
use rumormill_trace::RunFile;
use tokio::sync::Notify;
use tokio::time::MissedTickBehavior;

use super::{About, Network};
use crate::bench::Bench;
use crate::told::Told;
use rumormill_run::{InTime, WAIT};

/// How often a run's clock is shown, and events that have waited for earlier ones go on.
const TICK: Duration = Duration::from_millis(50);

/// Why a network is not joined.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// There are as many runs as may be at once, or this one cannot be recorded.
    #[error("{0}")]
    Run(String),
    /// The system gives no thread.
    #[error("no thread for the network: {0}")]
    Thread(#[from] std::io::Error),
}

/// Joins a network; returns the id of its run. Writes files: not for a thread that others wait for.
pub(crate) fn join(bench: &Bench, network: Box<dyn Network>) -> Result<String, JoinError> {
    let About { name, title, facts, recorded_max } = network.about();
    let facts = facts.into_iter().map(|(name, fact)| (name.to_string(), fact.into()));
    let file = RunFile {
        experiment: name.into(),
        title: title.into(),
        values: serde_json::Value::Object(facts.collect()),
        trace_bytes_max: Some(recorded_max),
        ..RunFile::default()
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let told = Told::begin(bench, file, true).map_err(|error| JoinError::Run(error.to_string()))?;
    let run = Arc::clone(told.run());
    let id = run.view.lock().run().id.clone();
    let stopped = Arc::new(Notify::new());
    run.on_stop({
        let stopped = Arc::clone(&stopped);
        move || stopped.notify_one()
    });
    let thread = std::thread::Builder::new().name("hears a network".into());
    let thread = thread.spawn(move || runtime.block_on(follow(network, told, &stopped)));
    thread.inspect_err(|error| run.fail(error.to_string()))?;
    Ok(id)
}

/// Takes what is heard of a network. Clones are the same one.
#[derive(Clone)]
pub struct Ear(Rc<RefCell<Heard>>);

struct Heard {
    told: Told,
    began: SystemTime,
    in_time: InTime,
}

impl Ear {
    fn new(told: Told) -> Self {
        let began = SystemTime::now() - told.now().since(Instant::ZERO);
        Self(Rc::new(RefCell::new(Heard { told, began, in_time: InTime::default() })))
    }

    /// When the run's clock showed 0.
    #[must_use]
    pub fn began(&self) -> SystemTime {
        self.0.borrow().began
    }

    /// A statechart that peers follow: those whose events have its name as their community.
    pub fn publish(&self, chart: &Chart) {
        self.heard().told.publish(chart);
    }

    fn heard(&self) -> RefMut<'_, Heard> {
        self.0.borrow_mut()
    }

    /// Time goes by.
    fn tick(&self) {
        let heard = &mut *self.heard();
        let until = heard.told.now().since(Instant::ZERO).saturating_sub(WAIT);
        heard.pass_on(Instant::ZERO + until);
        heard.told.tick();
    }

    fn end(&self, outcome: Outcome, error: Option<String>) {
        let heard = &mut *self.heard();
        heard.pass_on(Instant::MAX);
        heard.told.end(outcome, error);
    }
}

impl Heard {
    fn pass_on(&mut self, until: Instant) {
        while let Some(event) = self.in_time.next(until) {
            self.told.event(&event);
        }
    }
}

impl Sink for Ear {
    fn event(&mut self, event: &Event) {
        let heard = &mut *self.heard();
        // Others' clocks may be ahead of this one.
        let time = event.time.min(heard.told.now());
        heard.in_time.push(Event { time, ..event.clone() });
    }
}

async fn follow(network: Box<dyn Network>, told: Told, stopped: &Notify) {
    let ear = Ear::new(told);
    let mut hearing = network.hear(ear.clone());
    let mut tick = tokio::time::interval(TICK);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (outcome, error) = loop {
        tokio::select! {
            ended = &mut hearing => break match ended {
                Ok(()) => (Outcome::Completed, None),
                Err(why) => (Outcome::Failed, Some(why)),
            },
            () = stopped.notified() => break (Outcome::Stopped, None),
            _ = tick.tick() => ear.tick(),
        }
    };
    drop(hearing);
    ear.end(outcome, error);
}
