//! Event delivery between the charts of two programs, compared with plain clients of two brokers on the same machine
//! and in the same run: `cargo xtask bench meshes`.
//!
//! Messages are 256 bytes. Throughput is measured by sending as fast as backpressure allows, and all messages must
//! arrive in order. Latency is measured at one message per millisecond. The systems are measured in turn, several
//! times, and the medians are shown. Both endpoints are in this process; RabbitMQ and NATS are separate processes. A
//! system that is not installed is reported as skipped.
//!
//! Python's miros dispatches events within one process, so it is not part of the table.
#![allow(clippy::unwrap_used, reason = "a benchmark may panic")]

mod miros;
mod nats;
mod ours;
#[path = "../../systems/charts/mesh/tests/it/rabbit.rs"]
mod rabbit;
mod rabbitmq;

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::time::{interval, timeout};

/// The number of times that each system is measured.
const ROUNDS: usize = 5;

/// The number of messages in each latency measurement.
const PACED: usize = 1_000;

/// The timeout of one measurement.
const TIMEOUT: Duration = Duration::from_secs(30);

trait Publish: Clone + Send + Sync + 'static {
    fn send_text(&self, text: String) -> impl Future<Output = Result<()>> + Send;
}

/// A subscriber that returns the sequence number of each message it receives.
trait Receive: Send {
    fn receive_number(&mut self) -> impl Future<Output = Result<usize>> + Send;
}

/// A connected publisher and subscriber.
struct Pair<S, L> {
    publisher: S,
    listener: L,
    /// The number of messages in a throughput measurement.
    burst_size: usize,
}

struct Row {
    name: &'static str,
    encrypted: &'static str,
    acknowledged: &'static str,
    pair: Box<dyn Measure>,
    /// The results of each round: throughput in messages per second, then p50 and p99 latency in milliseconds.
    figures: Vec<[f64; 3]>,
}

trait Measure {
    fn measure(&mut self) -> BoxFuture<'_, Result<[f64; 3]>>;
}

#[tokio::main(flavor = "multi_thread", worker_threads = 2)]
async fn main() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut rows = vec![ours::links(folder.path()).await?];
    let rabbit = if rabbit::Rabbit::is_installed() {
        Some(rabbit::Rabbit::start().await)
    } else {
        eprintln!("skipped: there is no RabbitMQ; `cargo xtask test --ci --only install` installs it");
        None
    };
    if let Some(rabbit) = &rabbit {
        rows.push(ours::broker(rabbit.broker()).await?);
        rows.push(rabbitmq::plain(rabbit.port).await?);
    }
    let server = nats::Server::start().await?;
    if let Some(server) = &server {
        rows.push(server.plain().await?);
    }
    for round in 1..=ROUNDS {
        eprintln!("{round} of {ROUNDS}");
        for row in &mut rows {
            let figures = timeout(TIMEOUT, row.pair.measure()).await;
            row.figures.push(figures.with_context(|| format!("{}: timed out waiting for messages", row.name))??);
        }
    }
    print(&rows);
    miros::print();
    Ok(())
}

fn print(rows: &[Row]) {
    println!("{:<24} {:>10} {:>9} {:>9}  {:<28} acknowledged", "", "messages/s", "p50 (ms)", "p99 (ms)", "encrypted");
    for Row { name, encrypted, acknowledged, figures, .. } in rows {
        let [each, middle, most] = [0, 1, 2].map(|column| {
            let mut values: Vec<f64> = figures.iter().map(|figures| figures[column]).collect();
            values.sort_by(f64::total_cmp);
            values[values.len() / 2]
        });
        println!("{name:<24} {each:>10.0} {middle:>9.2} {most:>9.2}  {encrypted:<28} {acknowledged}");
    }
}

/// The padding that follows the sequence number in each message.
const PADDING: &str = match str::from_utf8(&[b'.'; 240]) {
    Ok(text) => text,
    Err(_) => panic!("points are text"),
};

/// Builds a 256-byte message that carries a sequence number.
fn text(number: usize) -> String {
    format!("{number:016}{PADDING}")
}

/// Parses a message's sequence number.
fn number(text: &str) -> Result<usize> {
    Ok(text.get(..16).context("the message is too short to hold a number")?.parse()?)
}

impl<S: Publish, L: Receive> Pair<S, L> {
    /// Sends probes until one arrives, and returns the connected pair.
    async fn establish(publisher: S, mut listener: L, burst_size: usize) -> Result<Box<Self>> {
        loop {
            match timeout(Duration::from_millis(100), listener.receive_number()).await {
                Err(_) => publisher.send_text(text(1)).await?,
                Ok(received) => {
                    received?;
                    break;
                }
            }
        }
        // Drain the probes that are still in flight.
        while let Ok(received) = timeout(Duration::from_millis(500), listener.receive_number()).await {
            received?;
        }
        Ok(Box::new(Self { publisher, listener, burst_size }))
    }

    /// Measures the throughput in messages per second.
    async fn burst(&mut self) -> Result<f64> {
        let (begun, publisher, burst_size) = (Instant::now(), self.publisher.clone(), self.burst_size);
        let publishing = tokio::spawn(async move {
            for number in 1..=burst_size {
                publisher.send_text(text(number)).await?;
            }
            anyhow::Ok(())
        });
        for number in 1..=burst_size {
            let received = self.listener.receive_number().await?;
            ensure!(received == number, "received message {received}, expected {number}");
        }
        let took = begun.elapsed();
        publishing.await??;
        Ok(burst_size as f64 / took.as_secs_f64())
    }

    /// Measures latencies at 1,000 messages per second. Returns them sorted, in microseconds.
    async fn pace(&mut self) -> Result<Vec<usize>> {
        let (begun, publisher) = (Instant::now(), self.publisher.clone());
        let publishing = tokio::spawn(async move {
            let mut ticks = interval(Duration::from_millis(1));
            for _ in 0..PACED {
                ticks.tick().await;
                publisher.send_text(text(1 + begun.elapsed().as_micros() as usize)).await?;
            }
            anyhow::Ok(())
        });
        let mut took = Vec::new();
        for _ in 0..PACED {
            let sent_at = self.listener.receive_number().await?;
            took.push(begun.elapsed().as_micros() as usize + 1 - sent_at);
        }
        publishing.await??;
        took.sort_unstable();
        Ok(took)
    }
}

impl<S: Publish, L: Receive> Measure for Pair<S, L> {
    fn measure(&mut self) -> BoxFuture<'_, Result<[f64; 3]>> {
        async {
            let each = self.burst().await?;
            let took = self.pace().await?;
            let [middle, most] = [50, 99].map(|share| took[took.len() * share / 100] as f64 / 1_000.0);
            Ok([each, middle, most])
        }
        .boxed()
    }
}
