//! Simulations of streams over an overlay: every byte arrives in order, even when intermediate nodes fail.

use std::time::Duration;

use rumormill_core::plan::{DiskFate, Fault};
use rumormill_core::{Context, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Rng, Seat, Stacks, Value};
use rumormill_overlay_protocol::Router;
use rumormill_overlay_protocol::overlay;
use rumormill_overlay_protocol::router::{Indication, Request, StreamId, WINDOW, WRITE_MAX};
use rumormill_sim::StopRule;
use rumormill_test_kit::seeds;
use serde::Serialize;

use rumormill_test_kit::world::{World, one};

/// Number of bytes transferred.
const LENGTH: usize = 3 << 20;

/// The time at which the transfer starts. The nodes have chosen their links by then.
const BEGIN: Duration = Duration::from_secs(200);

/// The test application. Peer 1 sends data to the last peer, which replies with the data's hash.
#[derive(Clone, Debug, Serialize)]
struct Program {
    router: Router,
    seat: Seat,
    /// The data that peer 1 sends.
    data: Vec<u8>,
    sent: usize,
    got: Vec<u8>,
    /// How each stream ended at this node.
    ends: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
enum Timer {
    Router(overlay::Timer),
    Begin,
}

impl Program {
    fn drive(&mut self, cx: &mut Context<'_, Self>, activate: impl FnOnce(&mut Router, &mut Context<'_, Router>)) {
        for indication in cx.embed(|cx| activate(&mut self.router, cx)) {
            match indication {
                Indication::Wanted { stream, service } => {
                    let is_known = service == "file";
                    self.ask(cx, if is_known { Request::Accept(stream) } else { Request::Refuse(stream, service) });
                }
                Indication::Opened { stream } => self.write(cx, stream, WINDOW),
                Indication::Room { stream, upto } => self.write(cx, stream, upto),
                Indication::Data { stream, bytes } => {
                    self.got.extend(&bytes);
                    self.ask(cx, Request::Read(stream, bytes.len() as u64));
                }
                Indication::Ended { stream } => {
                    self.ends.push("ended".into());
                    if stream.by != cx.me {
                        self.ask(cx, Request::Write(stream, blake3::hash(&self.got).as_bytes().to_vec()));
                        self.ask(cx, Request::Finish(stream));
                    }
                }
                Indication::Broken { .. } => self.ends.push("broken".into()),
                Indication::Refused { why, .. } => self.ends.push(why),
                Indication::Misbehaved { why, .. } => panic!("{why}"),
                _ => {}
            }
        }
    }

    fn ask(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        self.drive(cx, |router, cx| router.on_request(cx, request));
    }

    fn write(&mut self, cx: &mut Context<'_, Self>, stream: StreamId, upto: u64) {
        while self.sent < self.data.len().min(upto as usize) {
            let end = (self.sent + WRITE_MAX).min(upto as usize).min(self.data.len());
            let part = self.data[self.sent..end].to_vec();
            self.sent = end;
            self.ask(cx, Request::Write(stream, part));
        }
        if self.sent == self.data.len() {
            self.ask(cx, Request::Finish(stream));
        }
    }
}

impl Stacks<Router> for Program {
    const DISK_PREFIX: &'static str = "";

    fn config(config: &overlay::Config) -> &overlay::Config {
        config
    }

    fn message(inner: overlay::Message) -> overlay::Message {
        inner
    }

    fn timer(inner: overlay::Timer) -> Timer {
        Timer::Router(inner)
    }
}

impl Launch for Program {
    fn config(parameters: &Parameters) -> Result<overlay::Config, ParameterError> {
        <Router as Launch>::config(parameters)
    }

    fn peer(config: &overlay::Config, seat: Seat) -> Self {
        let mut rng = Rng::new(seat.peers.into());
        let data = if seat.peerid == 1 { (0..LENGTH).map(|_| rng.next_u64() as u8).collect() } else { Vec::new() };
        Self { router: Router::peer(config, seat), seat, data, sent: 0, got: Vec::new(), ends: Vec::new() }
    }
}

impl Protocol for Program {
    type Config = overlay::Config;
    type Message = overlay::Message;
    type Timer = Timer;
    type Request = ();
    type Indication = ();

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.drive(cx, Router::on_start);
        if self.seat.peerid == 1 {
            cx.set_timer(BEGIN, Timer::Begin);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: overlay::Message) {
        self.drive(cx, |router, cx| router.on_message(cx, from, message));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Router(timer) => self.drive(cx, |router, cx| router.on_timer(cx, timer)),
            Timer::Begin => {
                let to = *cx.neighbors.last().unwrap();
                for (number, service) in [(1, "file"), (2, "nothing")] {
                    self.ask(cx, Request::Open { to, number, service: service.into() });
                }
            }
        }
    }

    fn on_request(&mut self, _cx: &mut Context<'_, Self>, (): ()) {}

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        self.drive(cx, |router, cx| router.on_link(cx, peer, link));
    }
}

#[test]
fn a_stream_survives_crashes_of_intermediate_nodes() {
    for seed in seeds(1..=12) {
        let mut rng = Rng::new(seed ^ 0x57e4);
        let mut world = World::new(seed, 12).with("degree", 2);
        world.plan.network.conditions.loss = if seed.is_multiple_of(3) { 0.05 } else { 0.0 };
        if seed.is_multiple_of(2) {
            world.plan = world.plan.with_sessions();
        }
        // One node is down at a time, so that a path always remains.
        for turn in 0..10 {
            let (at, peers) = (200_030 + turn * 400, one(2 + rng.below(10) as u32));
            let restart = Fault::Restart { peers: peers.clone(), disk: DiskFate::Kept };
            world = world.at(at, Fault::Crash { peers }).at(at + 390, restart);
        }
        let mut simulation = world.simulation::<Program>(600, StopRule::TimeLimit);
        simulation.run();
        let [first, last] = [1, 12].map(|peer| simulation.state(peer).unwrap());
        assert!(last.got == first.data, "seed {seed}: {} bytes, {:?}", last.got.len(), last.ends);
        assert_eq!(first.got, blake3::hash(&first.data).as_bytes(), "seed {seed}");
        assert_eq!((&first.ends[..], &last.ends[..]), (&["nothing".into(), "ended".into()][..], &["ended".into()][..]));
        assert_eq!([first, last].map(|program| program.router.streams()), [0, 0], "seed {seed}");
    }
}

#[test]
fn a_stream_to_a_crashed_node_eventually_fails() {
    let world = World::new(5, 6).at(200_050, Fault::Crash { peers: one(6) }).set("open", Value::Flag(true));
    let mut simulation = world.simulation::<Program>(900, StopRule::TimeLimit);
    simulation.run();
    let first = simulation.state(1).unwrap();
    assert_eq!((first.ends.last().map(String::as_str), first.router.streams()), (Some("broken"), 0));
}
