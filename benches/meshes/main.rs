//! Sends numbered messages of 256 bytes from one program's chart to another's, as fast as backpressure allows:
//! `meshes WAY MESSAGES`. All must arrive in order. Prints the seconds that this takes.
//!
//! Both endpoints are in this process, except `rumormill snoop`. RabbitMQ and NATS are separate processes.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

mod nats;
mod ours;
#[path = "../../systems/charts/mesh/tests/it/rabbit.rs"]
mod rabbit;
mod rabbitmq;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use tokio::time::timeout;

const USAGE: &str = "usage: (links | snoop | nats | broker | amqprs) MESSAGES";

/// The longest wait for all messages.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The padding that follows the sequence number in each message.
const PADDING: &str = match str::from_utf8(&[b'.'; 240]) {
    Ok(text) => text,
    Err(_) => panic!("points are text"),
};

trait Publish: Send + Sync + 'static {
    fn send_text(&self, text: String) -> impl Future<Output = Result<()>> + Send;
}

/// A subscriber that returns the sequence number of each message it receives.
trait Receive: Send {
    fn receive_number(&mut self) -> impl Future<Output = Result<usize>> + Send;
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn main() -> Result<()> {
    let [_, way, count] = &Vec::from_iter(std::env::args())[..] else { bail!(USAGE) };
    let count = count.parse()?;
    let folder = tempfile::tempdir()?;
    let took = match way.as_str() {
        "links" => burst(ours::links(folder.path()).await?, count).await?,
        "snoop" => burst(ours::snoop(folder.path()).await?, count).await?,
        "nats" => burst(nats::Server::start().await?.plain(count).await?, count).await?,
        "broker" => burst(ours::broker(rabbit::Rabbit::start().await.broker())?, count).await?,
        "amqprs" => burst(rabbitmq::plain(rabbit::Rabbit::start().await.port).await?, count).await?,
        _ => bail!(USAGE),
    };
    println!("{}", took.as_secs_f64());
    Ok(())
}

/// Builds a 256-byte message that carries a sequence number.
fn text(number: usize) -> String {
    format!("{number:016}{PADDING}")
}

/// Parses a message's sequence number.
fn number(text: &str) -> Result<usize> {
    Ok(text.get(..16).context("the message is too short to hold a number")?.parse()?)
}

/// Sends probes until one arrives, and then receives those that are still in flight.
async fn connect(publisher: &impl Publish, listener: &mut impl Receive) -> Result<()> {
    while timeout(Duration::from_millis(100), listener.receive_number()).await.is_err() {
        publisher.send_text(text(0)).await?;
    }
    while let Ok(received) = timeout(Duration::from_millis(300), listener.receive_number()).await {
        received?;
    }
    Ok(())
}

async fn burst((publisher, mut listener): (impl Publish, impl Receive), count: usize) -> Result<Duration> {
    timeout(TIMEOUT, connect(&publisher, &mut listener)).await.context("no message arrives")??;
    let begun = Instant::now();
    let publishing = tokio::spawn(async move {
        for number in 1..=count {
            publisher.send_text(text(number)).await?;
        }
        // Dropping it could close its connection before the last messages have left.
        anyhow::Ok(publisher)
    });
    let receiving = async {
        for number in 1..=count {
            let received = listener.receive_number().await?;
            ensure!(received == number, "received message {received}, expected {number}");
        }
        Ok(begun.elapsed())
    };
    let took = timeout(TIMEOUT, receiving).await.context("messages are missing")??;
    publishing.await??;
    Ok(took)
}
