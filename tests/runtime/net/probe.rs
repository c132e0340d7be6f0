//! A test protocol: pings its neighbors and reports what it observes.

use std::time::Duration;

use rumormill_core::{Context, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use serde::{Deserialize, Serialize};

/// How often a peer pings each neighbor.
pub const EVERY: Duration = Duration::from_millis(20);

/// The number of pings per neighbor that carry padding. Padding every ping would overflow link queues under load.
const BALLAST_PINGS: u64 = 10;

/// The key under which a peer counts its boots.
const BOOTS: &[u8] = b"boots";

pub struct Config {
    /// The number of pongs that each peer must receive after booting.
    pub pongs: u64,
    /// The padding of each of the first [`BALLAST_PINGS`] pings, in bytes.
    pub ballast: usize,
    /// Whether pings and pongs may be lost.
    pub lossy: bool,
    /// Whether peer 1 also sends a message that exceeds the size limit.
    pub oversized: bool,
}

#[derive(Debug)]
pub struct Probe {
    peerid: u32,
    pongs: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Ping { number: u64, ballast: Vec<u8>, lossy: bool },
    Pong { lossy: bool },
}

impl Wire for Message {
    const MAX_BYTES: usize = 100_000;

    fn kind(&self) -> &'static str {
        match self {
            Self::Ping { .. } => "ping",
            Self::Pong { .. } => "pong",
        }
    }

    fn may_be_lost(&self) -> bool {
        matches!(self, Self::Ping { lossy: true, .. } | Self::Pong { lossy: true })
    }
}

impl Launch for Probe {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Ok(Config {
            pongs: parameters.count("pongs")?,
            ballast: parameters.count("ballast")? as usize,
            lossy: parameters.flag("lossy")?,
            oversized: parameters.flag("oversized")?,
        })
    }

    fn peer(_config: &Config, seat: Seat) -> Self {
        Self { peerid: seat.peerid, pongs: 0 }
    }

    fn request(text: &str) -> Option<String> {
        Some(text.to_string())
    }
}

impl Protocol for Probe {
    type Config = Config;
    type Message = Message;
    type Timer = u64;
    type Request = String;
    type Indication = String;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let boots = cx.stored(BOOTS).map_or(0, |value| value[0]) + 1;
        // Checks that the later of two writes to a key wins, even if it is write-behind.
        cx.forget(BOOTS);
        cx.write_behind(BOOTS.to_vec(), Some(vec![boots]));
        cx.note(format_args!("boot {boots}"));
        cx.progress("pongs", 0, cx.config.pongs);
        cx.set_timer(Duration::ZERO, 0);
        if cx.config.oversized && self.peerid == 1 {
            let ballast = vec![0; Message::MAX_BYTES];
            cx.send_all(cx.neighbors.iter().copied(), &Message::Ping { number: 0, ballast, lossy: false });
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Ping { lossy, .. } => cx.send(from, Message::Pong { lossy }),
            Message::Pong { .. } => {
                self.pongs += 1;
                cx.progress("pongs", self.pongs, cx.config.pongs);
                if self.pongs >= cx.config.pongs {
                    cx.done();
                }
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, number: u64) {
        cx.note(format_args!("clock {}", cx.now.as_nanos()));
        let bytes = if number < BALLAST_PINGS { cx.config.ballast } else { 0 };
        let (lossy, ballast) = (cx.config.lossy, vec![7; bytes]);
        cx.send_all(cx.neighbors.iter().copied(), &Message::Ping { number, ballast, lossy });
        cx.set_timer(EVERY, number + 1);
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: String) {
        assert_ne!(request, "a panic", "as asked for");
        if request == "a stall" {
            std::thread::sleep(Duration::from_secs(4));
        }
        cx.note(format_args!("asked for {request}"));
        if request == "numbers" {
            let numbers = [2, 4].map(|number| cx.peer_id(number).and_then(|id| cx.peer_number(id)));
            cx.complete(7, &format!("{numbers:?}"));
            cx.send(PeerId(2), Message::Pong { lossy: false });
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, _peer: PeerId, link: Link) {
        cx.note(format_args!("link {link:?}"));
    }
}
