//! A test protocol: every peer broadcasts a counter every 100 ms and logs what it receives.

use std::time::Duration;

use rumormill_core::plan::{Fault, Latency, Peers, Timed};
use rumormill_core::{
    Context, Instant, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Topology, Wire,
};
use rumormill_sim::{Settings, Simulation, StopRule};
use serde::{Deserialize, Serialize};

/// A peer that logs its timer ticks and received heartbeats. All times are on its local clock.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Beacon {
    /// The time, sender and contents of each received message.
    pub heard: Vec<(Instant, u64, Beat)>,
    /// The times at which the timer fired.
    pub ticks: Vec<Instant>,
    pub booted: Option<Instant>,
    beats: u32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Beat(pub u32);

impl Wire for Beat {}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tick;

impl Protocol for Beacon {
    type Config = ();
    type Message = Beat;
    type Timer = Tick;
    type Request = u32;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.booted = Some(cx.now);
        cx.set_timer(Duration::from_millis(100), Tick);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, beat: Beat) {
        self.heard.push((cx.now, from.0, beat));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, Tick: Tick) {
        self.ticks.push(cx.now);
        self.beats += 1;
        cx.send_all(cx.neighbors.iter().copied(), &Beat(self.beats));
        cx.set_timer(Duration::from_millis(100), Tick);
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, to: u32) {
        cx.send(PeerId(u64::from(to)), Beat(1_000));
    }
}

impl Launch for Beacon {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), _: Seat) -> Self {
        Self::default()
    }
}

impl Beacon {
    pub fn beats_from(&self, from: u64) -> Vec<u32> {
        self.heard.iter().filter(|(_, sender, _)| *sender == from).map(|(_, _, beat)| beat.0).collect()
    }
}

/// Settings for a one-second run of four fully connected peers with 10 ms latency. Heartbeats 1 to 9 arrive in time.
pub fn settings() -> Settings {
    let mut settings = Settings { topology: Topology::Full, stop: StopRule::TimeLimit, ..Settings::new(1, 4) };
    settings.plan.network.latency = Latency::Constant(Duration::from_millis(10));
    settings.time_limit = Duration::from_secs(1);
    settings
}

/// Returns the default settings plus these faults, each with its time in milliseconds.
pub fn with<const N: usize>(faults: [(u64, Fault); N]) -> Settings {
    let mut settings = settings();
    let timed = |(millis, fault)| Timed { at: Duration::from_millis(millis), fault };
    settings.plan.faults = faults.into_iter().map(timed).collect();
    settings
}

pub fn peers<const N: usize>(numbers: [u32; N]) -> Peers {
    Peers::Numbers(numbers.into())
}

/// Runs to the end, and checks that the report is the same with one thread and with two.
pub fn run(settings: Settings) -> Simulation<Beacon> {
    let mut simulation = Simulation::new((), settings.clone()).unwrap();
    let report = simulation.run();
    let mut threaded = Simulation::<Beacon>::new((), Settings { threads: 2, ..settings }).unwrap();
    assert_eq!(threaded.run(), report);
    simulation
}
