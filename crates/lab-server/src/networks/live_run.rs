//! Presents the events of an external network as a live run.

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

use super::{Network, NetworkInfo};
use crate::external_run::ExternalRun;
use crate::run_manager::RunManager;
use rumormill_run::{REORDER_WINDOW, ReorderBuffer};

/// The interval at which the run's clock advances and the reorder buffer releases events.
const TICK: Duration = Duration::from_millis(50);

/// Why a network could not be joined.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The limit on concurrent runs is reached, or the run cannot be recorded.
    #[error("{0}")]
    Run(String),
    /// The network's thread or runtime could not be started.
    #[error("cannot start the network's thread: {0}")]
    Thread(#[from] std::io::Error),
}

/// Joins a network and returns the ID of its run. Blocks on file I/O.
pub(crate) fn join(manager: &RunManager, network: Box<dyn Network>) -> Result<String, JoinError> {
    let NetworkInfo { name, title, facts, recorded_max } = network.about();
    let facts = facts.into_iter().map(|(name, fact)| (name.to_string(), fact.into()));
    let file = RunFile {
        experiment: name.into(),
        title: title.into(),
        values: serde_json::Value::Object(facts.collect()),
        trace_bytes_max: Some(recorded_max),
        ..RunFile::default()
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let external = ExternalRun::begin(manager, file, true).map_err(|error| JoinError::Run(error.to_string()))?;
    let run = Arc::clone(external.run());
    let id = run.view.lock().run().id.clone();
    let stopped = Arc::new(Notify::new());
    run.on_stop({
        let stopped = Arc::clone(&stopped);
        move || stopped.notify_one()
    });
    let thread = std::thread::Builder::new().name("network listener".into());
    let thread = thread.spawn(move || runtime.block_on(follow(network, external, &stopped)));
    thread.inspect_err(|error| run.fail(error.to_string()))?;
    Ok(id)
}

/// Receives the events of a joined network. Clones share the same state.
#[derive(Clone)]
pub struct NetworkSink(Rc<RefCell<SinkState>>);

struct SinkState {
    external: ExternalRun,
    began: SystemTime,
    reorder_buffer: ReorderBuffer,
}

impl NetworkSink {
    fn new(external: ExternalRun) -> Self {
        let began = SystemTime::now() - external.now().since(Instant::ZERO);
        Self(Rc::new(RefCell::new(SinkState { external, began, reorder_buffer: ReorderBuffer::default() })))
    }

    /// Returns the wall-clock time at which the run started.
    #[must_use]
    pub fn began(&self) -> SystemTime {
        self.0.borrow().began
    }

    /// Publishes a statechart, which describes the events whose `community` field equals the chart's name.
    pub fn publish(&self, chart: &Chart) {
        self.state().external.publish(chart);
    }

    fn state(&self) -> RefMut<'_, SinkState> {
        self.0.borrow_mut()
    }

    /// Flushes buffered events that are older than the reorder window, and advances the run's clock.
    fn tick(&self) {
        let state = &mut *self.state();
        let until = state.external.now().since(Instant::ZERO).saturating_sub(REORDER_WINDOW);
        state.release(Instant::ZERO + until);
        state.external.tick();
    }

    fn end(&self, outcome: Outcome, error: Option<String>) {
        let state = &mut *self.state();
        state.release(Instant::MAX);
        state.external.end(outcome, error);
    }
}

impl SinkState {
    fn release(&mut self, until: Instant) {
        while let Some(event) = self.reorder_buffer.next(until) {
            self.external.event(&event);
        }
    }
}

impl Sink for NetworkSink {
    fn event(&mut self, event: &Event) {
        let state = &mut *self.state();
        // The sender's clock may be ahead of ours.
        let time = event.time.min(state.external.now());
        state.reorder_buffer.push(Event { time, ..event.clone() });
    }
}

async fn follow(network: Box<dyn Network>, external: ExternalRun, stopped: &Notify) {
    let sink = NetworkSink::new(external);
    let mut listening = network.listen(sink.clone());
    let mut tick = tokio::time::interval(TICK);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (outcome, error) = loop {
        tokio::select! {
            ended = &mut listening => break match ended {
                Ok(()) => (Outcome::Completed, None),
                Err(why) => (Outcome::Failed, Some(why)),
            },
            () = stopped.notified() => break (Outcome::Stopped, None),
            _ = tick.tick() => sink.tick(),
        }
    };
    drop(listening);
    sink.end(outcome, error);
}
