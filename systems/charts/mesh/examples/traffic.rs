//! Two traffic lights that are never green at the same time: each turns red before it signals the other.
//!
//! `cargo run --release -p rumormill-mesh --example traffic -- KEY` prints their transitions and how to observe them
//! from another terminal. With `amqp://guest:guest@127.0.0.1:5672` after the key they use RabbitMQ: they consume from
//! the first broker listed and publish to all.

use std::error::Error;
use std::time::Duration;

use rumormill_charts::{Chart, Event, State};
use rumormill_mesh::{Broker, Brokers, Links, NetworkedChart, Settings, Transport};
use serde_json::Value;

/// Returns the statechart of one traffic light. The chart's data is the name of the other light.
fn light(begins: &'static str) -> Result<Chart<&'static str, Value>, Box<dyn Error>> {
    let green = State::new("green").enter(|cx| _ = cx.after(Duration::from_secs(2), "TIME")).on("TIME").go("yellow");
    let yellow = State::new("yellow").enter(|cx| _ = cx.after(Duration::from_secs(1), "TIME"));
    let signal_other = |cx: &mut rumormill_charts::Cx<'_, &'static str, Value>, _: &Event<Value>| {
        let other = *cx.data;
        let _ = cx.transmit(format!("light.{other}"), "GO");
    };
    let yellow = yellow.on("TIME").run(signal_other).go("red");
    let red = State::new("red").on("GO").go("green");
    Ok(Chart::build("light").state(green).state(yellow).state(red).begin(begins)?)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let key = arguments.first().ok_or("pass a key; `rumormill keygen` generates one")?;
    let folder = std::env::temp_dir().join(format!("traffic-{}", std::process::id()));
    let brokers = arguments[1..].iter().map(|broker| broker.parse()).collect::<Result<Vec<Broker>, _>>()?;
    let carrier = match &brokers[..] {
        [own, others @ ..] => Transport::from(Brokers::new(own.clone(), others.iter().cloned())),
        [] => {
            let links = Links::open(&folder, ([127, 0, 0, 1], 0).into(), &[]).await?;
            println!("rumormill snoop trace --key {key} --join {}", links.contact());
            links.into()
        }
    };
    let mut lights = Vec::new();
    // Start the red light first, so that it subscribes before the other light signals it.
    for (name, other, begins) in [("north", "east", "red"), ("east", "north", "green")] {
        let mut settings = Settings::new(name, carrier.clone(), format!("light.{name}"), key.parse()?);
        (settings.trace, settings.spy) = (Some(key.parse()?), Some(key.parse()?));
        if name == "north" {
            settings = settings.enable_snoop_trace();
        }
        lights.push(NetworkedChart::start(&light(begins)?, other, settings));
    }
    tokio::signal::ctrl_c().await?;
    let _ = std::fs::remove_dir_all(folder);
    Ok(())
}
