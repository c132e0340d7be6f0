//! The role of the tests' host in a run of the recording, a serial run or a scenario. It starts the tests, kills them
//! once the tap has cut them off, and then runs our own client.

use std::sync::{Arc, Mutex};

use rumormill_core::facts::Site;
use rumormill_core::plan::{Judgement, RECORD, SiteSet, Strike};
use rumormill_core::{Duration, Instant};
use rumormill_kernel::net::Packet;
use rumormill_supervisor::{JobEnd, Next, Purpose, Role, Script, Supervised};

use super::judge::{Judge, Stop, scene_of};
use super::oracle::Oracle;
use super::player::{Outcome, Player, Scene, Serial};
use super::recording::Call;
use super::scenario::Scenario;
use super::tap::Tap;
use crate::world::{Event, Tasks, World};
use crate::{Cx, lock};

/// How often the role looks whether all services are ready.
const POLL: Duration = Duration::from_millis(250);

/// Tests that take longer are recorded only so far.
const TESTS_TIMEOUT: Duration = Duration::from_secs(600);

/// What a run is for.
pub(super) enum Task {
    Record,
    Serial(Serial),
    /// The scenario that this text names.
    Scenario(String),
}

/// The script of one run.
pub(super) struct Play {
    oracle: Arc<Oracle>,
    task: Task,
    tap: Arc<Mutex<Tap>>,
    replayed: Mutex<Option<Result<Vec<Call>, String>>>,
    /// The result of a serial run, or of a scenario.
    outcome: Mutex<Option<Outcome>>,
    verdict: Mutex<Option<Result<Judgement, Stop>>>,
}

impl Play {
    pub fn new(oracle: Arc<Oracle>, task: Task) -> Arc<Self> {
        Arc::new(Self {
            oracle,
            task,
            tap: Arc::default(),
            replayed: Mutex::default(),
            outcome: Mutex::default(),
            verdict: Mutex::default(),
        })
    }

    /// Returns the calls of the tests or of the HAR file. Tests that always fail have none, so that no scenario delays
    /// the table's report of that.
    pub fn take_calls(&self) -> Result<Vec<Call>, String> {
        if let Some(replayed) = lock(&self.replayed).take() {
            return replayed;
        }
        if self.oracle.deployment.have_tests_failed() {
            return Ok(Vec::new());
        }
        let addresses = self.oracle.deployment.shared_addresses();
        let exchanges = std::mem::take(&mut lock(&self.tap).exchanges).into_iter().enumerate();
        Ok(exchanges.filter_map(|(position, exchange)| Call::parse(position, exchange, &addresses)).collect())
    }

    /// Sends the requests of the HAR file in place of tests, and then plays the scene, if there is one.
    async fn replay(self: Arc<Self>, world: World, limit: usize, scene: Option<Scene>, scenario: Option<Scenario>) {
        if let Some(Ok(har)) = &self.oracle.har {
            let replayed = har.replay(limit, &world, &self.tap).await;
            if let (Ok(_), Some(scene)) = (&replayed, scene) {
                lock(&self.tap).cut_request = Some(Vec::new());
                return self.play(world, scene, scenario).await;
            }
            *lock(&self.replayed) = Some(replayed);
        }
        *lock(&self.verdict) = Some(Err(Stop::Skipped));
    }

    pub fn take_outcome(&self) -> Option<Outcome> {
        lock(&self.outcome).take()
    }

    async fn play(self: Arc<Self>, world: World, scene: Scene, scenario: Option<Scenario>) {
        let mut player = Player::new(Arc::clone(&self.oracle), scene, world, Arc::clone(&self.tap));
        let mut verdict = Ok(Judgement::Judged);
        if let Some(scenario) = scenario {
            verdict = Judge::new(player).play(scenario).await;
        } else if let Task::Serial(serial) = &self.task {
            player.prepare().await;
            player.perform(&serial.actions, serial.variant).await;
            *lock(&self.outcome) = Some(player.outcome);
        }
        *lock(&self.verdict) = Some(verdict);
    }
}

impl Script for Play {
    fn role(self: Arc<Self>) -> Box<dyn Role> {
        Box::new(PlayRole { play: self, stage: Stage::Starting, tasks: Tasks::default() })
    }

    fn seed(&self) -> u64 {
        match &self.task {
            Task::Serial(serial) if lock(&self.tap).cut_request.is_some() => serial.variant.into(),
            _ => 0,
        }
    }

    fn passes(&self, from: u32, to: u32, packet: &mut Packet) -> bool {
        lock(&self.tap).passes(from, to, packet)
    }

    fn watched_sites(&self, host: u32) -> SiteSet {
        lock(&self.tap).watched_sites(host)
    }

    fn visit_site(&self, host: u32, site: &Site) -> Option<Strike> {
        lock(&self.tap).visit_site(host, site)
    }
}

enum Stage {
    Starting,
    Testing {
        deadline: Instant,
        /// `None` if the tests run to their end.
        scene: Option<Scene>,
        scenario: Option<Scenario>,
    },
    Playing(World),
    Over,
}

struct PlayRole {
    play: Arc<Play>,
    stage: Stage,
    tasks: Tasks,
}

impl PlayRole {
    fn start_tests(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Option<Next> {
        let oracle = &self.play.oracle;
        let (scene, scenario) = match &self.play.task {
            Task::Record => (None, None),
            Task::Scenario(text) if text == RECORD => (None, None),
            Task::Serial(serial) => (Some(serial.scene), None),
            Task::Scenario(text) => {
                if let Err(why) = oracle.record() {
                    host.refuse(cx.config, format!("cannot play `{text}`: {why}"));
                }
                let scenario = Scenario::parse(text, oracle).unwrap_or_else(|why| host.refuse(cx.config, why));
                let Some(scene) = scene_of(scenario, oracle) else { return self.end(host, cx, Err(Stop::Skipped)) };
                (Some(scene), Some(scenario))
            }
        };
        let limit = scene.map_or(usize::MAX, |scene| oracle.recording().calls[scene.start].position);
        if oracle.har.is_some() {
            let world = World::new(host.new_network(cx), Arc::default(), 0);
            self.tasks.spawn(Arc::clone(&self.play).replay(world.clone(), limit, scene, scenario));
            self.stage = Stage::Playing(world.clone());
            return self.run_client(host, cx, &world);
        }
        lock(&self.play.tap).start_tests(host.number(), limit);
        self.stage = Stage::Testing { deadline: cx.monotonic() + TESTS_TIMEOUT, scene, scenario };
        Some(Next::Start(host.tests(cx)))
    }

    /// Begins to play in place of the tests, which were about to send a request that begins with `cut`.
    fn take_over(
        &mut self,
        host: &mut Supervised,
        cx: &mut Cx<'_>,
        cut: &[u8],
        scene: Scene,
        scenario: Option<Scenario>,
    ) {
        // A fault that is injected by hand can make this run's ids differ from the recorded ones.
        if !self.play.oracle.recording().calls[scene.start].bytes.starts_with(cut) {
            self.end(host, cx, Err(Stop::Skipped));
            return;
        }
        let world = World::new(host.new_network(cx), Arc::default(), 0);
        self.tasks.spawn(Arc::clone(&self.play).play(world.clone(), scene, scenario));
        self.stage = Stage::Playing(world);
    }

    fn run_client(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, world: &World) -> Option<Next> {
        let effects = self.tasks.run(world, cx.monotonic());
        for (_, packet) in &effects.packets {
            lock(&self.play.tap).claim(packet);
        }
        host.send_packets(cx, effects.packets);
        if let Some(time) = effects.deadline {
            host.wake_at(cx, Instant::from_nanos(time));
        }
        for event in effects.events {
            match event {
                Event::Line(line) => host.log(cx, line),
                Event::Restart(victim) => host.order_restart(cx, victim),
                _ => {}
            }
        }
        let verdict = lock(&self.play.verdict).take()?;
        self.end(host, cx, verdict)
    }

    fn end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, verdict: Result<Judgement, Stop>) -> Option<Next> {
        self.stage = Stage::Over;
        match verdict {
            Ok(judgement) => host.end_script(cx, Ok(judgement)),
            Err(Stop::Skipped) => host.end_script(cx, Ok(Judgement::Skipped)),
            Err(Stop::Failed(complaint)) => host.end_script(cx, Err(complaint)),
        }
        None
    }
}

impl Role for PlayRole {
    fn has_own_target(&self) -> bool {
        true
    }

    fn takes_packet(&mut self, cx: &Cx<'_>, from: u32, packet: &Packet) -> bool {
        let Stage::Playing(world) = &self.stage else { return false };
        let is_own = lock(&self.play.tap).is_for_own_client(from, cx.me.0 as u32, packet);
        if is_own {
            world.receive(cx.monotonic(), from, packet);
        }
        is_own
    }

    fn step(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Option<Next> {
        match self.stage {
            Stage::Starting if cx.config.are_all_ready() => self.start_tests(host, cx),
            Stage::Starting if cx.monotonic() > Instant::ZERO + self.play.oracle.start_time_max() => {
                self.end(host, cx, Err(Stop::Skipped))
            }
            Stage::Starting => {
                host.wake_at(cx, cx.monotonic() + POLL);
                None
            }
            Stage::Testing { deadline, scene, scenario } => {
                let cut = lock(&self.play.tap).cut_request.clone();
                if let (Some(cut), Some(scene)) = (cut, scene) {
                    self.take_over(host, cx, &cut, scene, scenario);
                    return Some(Next::Kill(Purpose::TeamTests));
                }
                if cx.monotonic() >= deadline {
                    return self.end(host, cx, Err(Stop::Skipped));
                }
                host.wake_at(cx, deadline);
                None
            }
            Stage::Playing(ref world) => self.run_client(host, cx, &world.clone()),
            Stage::Over => None,
        }
    }

    fn on_job_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, purpose: Purpose, _: &JobEnd) {
        if purpose == Purpose::TeamTests && matches!(self.stage, Stage::Testing { .. }) {
            self.end(host, cx, Err(Stop::Skipped));
        }
    }
}
