//! Three replicas and a front end in this process, on a simulator whose clock follows real time.

use std::time::{Duration, Instant as Wall};

use rumormill_core::{Context, Instant, Launch, ParameterError, Parameters, PeerId, Protocol, Seat, Stacks, Topology};
use rumormill_sim::{Settings, Simulation, StopRule};
use rumormill_store_protocol::apps::bundle;
use rumormill_store_protocol::apps::ratings::{Answer, Query, Update};
use rumormill_store_protocol::{
    Ack, Answered, ClientCall, Config, Failure, Indication, Message, Op, Order, Request, Service, SessionId, Store,
    Timer, apps::Bundle, consensus_config,
};
use serde::Serialize;

use super::servers::{Servers, ServersError};

/// Number of embedded replicas.
const SERVERS: u32 = 3;

const FRONT_END: u32 = SERVERS + 1;

/// The step by which simulated time advances while a call is in flight.
const STEP: Duration = Duration::from_millis(1);

/// The simulation's time limit: the maximum that the simulator allows.
const LIFETIME: Duration = Duration::from_secs(365 * 86_400);

/// The timeout of a call, in simulated time.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time by which the simulation advances to catch up with the wall clock before a call.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);

/// Three servers in this process.
pub struct Embedded {
    simulation: Simulation<RecordingPeer>,
    services: [Service; SERVERS as usize],
    session: SessionId,
    calls: u64,
    /// The last time that the simulation caught up with the wall clock.
    since: Wall,
}

impl Embedded {
    /// Starts the servers. Each refuses a fraction `overload` of the calls, chosen by `seed`.
    ///
    /// # Errors
    /// If `overload` is outside `0.0..1.0`. Servers that refuse every call could not import any movies.
    pub fn start(overload: f64, seed: u64) -> Result<Self, ServersError> {
        if !(0.0..1.0).contains(&overload) {
            return Err(ServersError::Other(format!("overload: {overload} must be at least 0 and below 1")));
        }
        let config = Config {
            replicas: SERVERS,
            front_ends: 1,
            spares: 0,
            bootstrap_until: Instant::MAX,
            gossip_every: Duration::from_millis(100),
            gossip_after: 1_000,
            checkpoint_after: 64 << 20,
            delta: Duration::from_secs(30),
            ack: Ack::Memory,
            consensus: consensus_config(Duration::from_secs(1)),
            lease: None,
            retry_after: Duration::from_millis(250),
            overload,
            load: None,
            flaw: None,
        };
        let mut settings = Settings::new(seed, FRONT_END);
        settings.topology = Topology::Full;
        settings.stop = StopRule::TimeLimit;
        settings.time_limit = LIFETIME;
        let mut simulation =
            Simulation::new(config, settings).map_err(|error| ServersError::Other(error.to_string()))?;
        simulation.run_for(STEP);
        let services = [Service::Online; SERVERS as usize];
        Ok(Self { simulation, services, session: SessionId(u128::from(seed)), calls: 0, since: Wall::now() })
    }

    fn call(&mut self, op: Op<bundle::Update, bundle::Query>) -> Result<Answer, ServersError> {
        self.catch_up();
        self.calls += 1;
        let (ticket, session, seen) = (self.calls, self.session, None);
        // A zero timeout tries each server only once, so that the user sees the error when all are busy.
        let timeout = Duration::ZERO;
        let ask = ClientCall { ticket, session, seen, order: Order::Causal, wait: true, op, timeout };
        self.simulation.request(FRONT_END, Request::Calls(vec![ask]));
        let began = self.simulation.now();
        while self.simulation.now().since(began) < CALL_TIMEOUT {
            self.simulation.run_for(STEP);
            if let Some(result) = self.answer(ticket) {
                return match result {
                    Ok(Some(bundle::Answer::Ratings(answer))) => Ok(answer),
                    Ok(_) => Err(ServersError::Other("a response of the wrong type".into())),
                    Err(Failure::Busy) => Err(ServersError::Busy),
                    Err(failure) => Err(ServersError::Other(failure.to_string())),
                };
            }
        }
        Err(ServersError::Other(format!("timed out after {} s", CALL_TIMEOUT.as_secs())))
    }

    fn answer(&self, ticket: u64) -> Option<Result<Option<bundle::Answer>, Failure>> {
        let front_end = self.simulation.state(FRONT_END)?;
        let answered = front_end.received.iter().find(|answered| answered.ticket == ticket)?;
        Some(answered.result.clone())
    }

    /// Advances the simulation by the elapsed real time, so that gossip continues between calls.
    fn catch_up(&mut self) {
        let passed = self.since.elapsed().min(CATCH_UP_MAX);
        self.since = Wall::now();
        self.simulation.run_for(passed);
    }
}

impl Servers for Embedded {
    fn update(&mut self, update: Update) -> Result<Answer, ServersError> {
        self.call(Op::Update(bundle::Update::Ratings(update)))
    }

    fn query(&mut self, query: Query) -> Result<Answer, ServersError> {
        self.call(Op::Query(bundle::Query::Ratings(query)))
    }

    fn services(&mut self) -> Result<Vec<Service>, ServersError> {
        Ok(self.services.to_vec())
    }

    fn switch(&mut self, server: u32, service: Service) -> Result<(), ServersError> {
        let place = (server as usize).wrapping_sub(1);
        let known =
            self.services.get_mut(place).ok_or(ServersError::NoSuchServer { number: server, servers: SERVERS })?;
        *known = service;
        self.simulation.request(server, Request::Switch(service));
        self.simulation.run_for(STEP);
        Ok(())
    }
}

/// A store peer that retains call results until the next request, so that the caller can read them.
#[derive(Clone, Debug, Serialize)]
struct RecordingPeer {
    store: Store<Bundle>,
    #[serde(skip)]
    received: Vec<Answered<Bundle>>,
}

impl RecordingPeer {
    fn record_indications(&mut self, indications: Vec<Indication<Bundle>>) {
        for indication in indications {
            if let Indication::Answers(answers) = indication {
                self.received.extend(answers);
            }
        }
    }
}

impl Protocol for RecordingPeer {
    type Config = Config;
    type Message = Message<Bundle>;
    type Timer = Timer;
    type Request = Request<Bundle>;
    type Indication = Indication<Bundle>;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let received = cx.embed(|cx| self.store.on_start(cx));
        self.record_indications(received);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message<Bundle>) {
        let received = cx.embed(|cx| self.store.on_message(cx, from, message));
        self.record_indications(received);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        let received = cx.embed(|cx| self.store.on_timer(cx, timer));
        self.record_indications(received);
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request<Bundle>) {
        self.received.clear();
        let received = cx.embed(|cx| self.store.on_request(cx, request));
        self.record_indications(received);
    }
}

impl Stacks<Store<Bundle>> for RecordingPeer {
    const DISK_PREFIX: &'static str = "";

    fn config(config: &Config) -> &Config {
        config
    }

    fn message(inner: Message<Bundle>) -> Message<Bundle> {
        inner
    }

    fn timer(inner: Timer) -> Timer {
        inner
    }
}

impl Launch for RecordingPeer {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        <Store<Bundle> as Launch>::config(parameters)
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        Self { store: Store::new(config, seat), received: Vec::new() }
    }
}
