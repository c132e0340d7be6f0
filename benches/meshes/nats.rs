//! Measures NATS with its standard client, which uses no encryption. A slow consumer loses messages.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use async_nats::{Client, ConnectOptions, Subscriber};
use futures_util::StreamExt as _;

use super::{Pair, Publish, Receive, Row, number};

/// Candidate paths of the server binary. Debian installs it in `/usr/sbin`, which is only on root's `PATH`.
const PROGRAMS: [&str; 2] = ["nats-server", "/usr/sbin/nats-server"];

/// Messages per burst. The server disconnects a subscriber whose backlog exceeds 64 MiB.
const BURST_SIZE: usize = 200_000;

/// A server on loopback, killed on drop.
pub struct Server {
    child: Child,
    port: u16,
}

impl Server {
    /// Starts a server. If NATS is not installed, prints a note and returns `None`.
    pub async fn start() -> Result<Option<Self>> {
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let start = |program| {
            let mut command = Command::new(program);
            command.args(["-a", "127.0.0.1", "-p", &port.to_string()]).stdin(Stdio::null());
            command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok()
        };
        let Some(child) = PROGRAMS.into_iter().find_map(start) else {
            eprintln!("skipped: there is no NATS; `apt-get install nats-server` installs it");
            return Ok(None);
        };
        let (server, begun) = (Self { child, port }, Instant::now());
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            ensure!(begun.elapsed() < Duration::from_secs(20), "NATS does not start");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(Some(server))
    }

    pub async fn plain(&self) -> Result<Row> {
        let connect =
            || ConnectOptions::new().subscription_capacity(BURST_SIZE).connect(format!("127.0.0.1:{}", self.port));
        let (publisher, listener) = (connect().await?, connect().await?);
        Ok(Row {
            name: "NATS, async-nats",
            encrypted: "no",
            acknowledged: "no",
            pair: Pair::establish(publisher, listener.subscribe("clock").await?, BURST_SIZE).await?,
            figures: Vec::new(),
        })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Publish for Client {
    async fn send_text(&self, text: String) -> Result<()> {
        Ok(self.publish("clock", text.into()).await?)
    }
}

impl Receive for Subscriber {
    async fn receive_number(&mut self) -> Result<usize> {
        number(std::str::from_utf8(&self.next().await.context("NATS has gone")?.payload)?)
    }
}
