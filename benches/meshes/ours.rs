//! Statechart events over direct links or through RabbitMQ, and trace lines that `rumormill snoop` prints.

use std::path::Path;
use std::process::Stdio;

use anyhow::{Context as _, Result};
use rumormill_mesh::{Broker, Keys, Links, Listener, ListenerEvent, Message, Network, Publisher, Transport};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use super::{Publish, Receive, number};

/// What precedes the numbered text in a trace line.
const TRACE_START: &str = "[2027-01-01 00:00:00.000000] [clock] e->TICK() idle->";

/// Publishes trace lines.
pub struct Tracer {
    publisher: Publisher,
    _links: Links,
}

/// A `rumormill snoop`, which ends when this is dropped.
pub struct Snooper {
    lines: Lines<BufReader<ChildStdout>>,
    _process: Child,
}

async fn open_links(folder: &Path, others: &[&Links]) -> Result<Links> {
    let contacts = Vec::from_iter(others.iter().map(|other| other.contact()));
    Ok(Links::open(folder, ([127, 0, 0, 1], 0).into(), &contacts).await?)
}

/// Sets up two directly linked endpoints, whose keys are stored in `folder`.
pub async fn links(folder: &Path) -> Result<(Publisher, Listener)> {
    let first = open_links(&folder.join("first"), &[]).await?;
    let second = open_links(&folder.join("second"), &[&first]).await?;
    pair(first.into(), second.into())
}

pub fn broker(broker: Broker) -> Result<(Publisher, Listener)> {
    pair(broker.clone().into(), broker.into())
}

fn pair(from: Transport, to: Transport) -> Result<(Publisher, Listener)> {
    let keys: Keys = Keys::generate().parse()?;
    let listener = Listener::start(to, Network::Mesh, "clock", keys.clone());
    Ok((Publisher::start(from, Network::Mesh, keys), listener))
}

pub async fn snoop(folder: &Path) -> Result<(Tracer, Snooper)> {
    let links = open_links(folder, &[]).await?;
    let key = Keys::generate();
    let mut command = Command::new(std::env::var("RUMORMILL_BENCH_PROGRAM")?);
    command.args(["snoop", "trace", "--key", &key, "--join", &links.contact().to_string()]);
    let mut process = command.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let lines = BufReader::new(process.stdout.take().context("the output is a pipe")?).lines();
    let publisher = Publisher::start(links.clone(), Network::Trace, key.parse()?);
    Ok((Tracer { publisher, _links: links }, Snooper { lines, _process: process }))
}

impl Publish for Publisher {
    async fn send_text(&self, text: String) -> Result<()> {
        let event = Message::Event { from: "127.0.0.1".into(), signal: "TICK".into(), payload: Value::String(text) };
        Self::publish(self, "clock", &event).await;
        Ok(())
    }
}

impl Receive for Listener {
    async fn receive_number(&mut self) -> Result<usize> {
        loop {
            match self.next().await.context("the listener has ended")? {
                ListenerEvent::Message(Message::Event { payload, .. }, _) => {
                    return number(payload.as_str().unwrap_or_default());
                }
                ListenerEvent::Connected => {}
                other => anyhow::bail!("{other:?}"),
            }
        }
    }
}

impl Publish for Tracer {
    async fn send_text(&self, text: String) -> Result<()> {
        self.publisher.publish("", &Message::Text(format!("{TRACE_START}{text}"))).await;
        Ok(())
    }
}

impl Receive for Snooper {
    async fn receive_number(&mut self) -> Result<usize> {
        let line = self.lines.next_line().await?.context("the snoop has ended")?;
        number(line.split_once("idle->").with_context(|| format!("the snoop has printed {line:?}"))?.1)
    }
}
