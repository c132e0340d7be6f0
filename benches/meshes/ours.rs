//! Measures statechart events sent from a `Publisher` to a `Listener`, over direct links and through RabbitMQ.

use std::path::Path;

use anyhow::{Context as _, Result};
use rumormill_mesh::{Broker, Keys, Links, Listener, ListenerEvent, Message, Network, Publisher, Transport};
use serde_json::Value;

use super::{Pair, Publish, Receive, Row, number};

/// Sets up two directly linked endpoints, whose keys are stored in `folder`.
pub async fn links(folder: &Path) -> Result<Row> {
    let here = ([127, 0, 0, 1], 0).into();
    let first = Links::open(folder.join("first"), here, &[]).await?;
    let second = Links::open(folder.join("second"), here, &[first.contact()]).await?;
    Ok(Row {
        name: "rumormill, links",
        encrypted: "by network, and on the link",
        acknowledged: "by the other program",
        pair: pair(first.into(), second.into(), 200_000).await?,
        figures: Vec::new(),
    })
}

pub async fn broker(broker: Broker) -> Result<Row> {
    Ok(Row {
        name: "rumormill, RabbitMQ",
        encrypted: "by network",
        acknowledged: "by the broker, and to it",
        pair: pair(broker.clone().into(), broker.into(), 30_000).await?,
        figures: Vec::new(),
    })
}

async fn pair(from: Transport, to: Transport, burst_size: usize) -> Result<Box<Pair<Publisher, Listener>>> {
    let keys: Keys = Keys::generate().parse()?;
    let listener = Listener::start(to, Network::Mesh, "clock", keys.clone());
    Pair::establish(Publisher::start(from, Network::Mesh, keys), listener, burst_size).await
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
