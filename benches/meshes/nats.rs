//! Measures NATS with its standard client, which uses no encryption. A slow consumer loses messages.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use async_nats::{Client, ConnectOptions, Subscriber};
use futures_util::StreamExt as _;

use super::{Publish, Receive, number};

/// Candidate paths of the server binary. Debian installs it in `/usr/sbin`, which is only on root's `PATH`.
const PROGRAMS: [&str; 2] = ["nats-server", "/usr/sbin/nats-server"];

/// A server on loopback, killed on drop.
pub struct Server {
    child: Child,
    port: u16,
}

impl Server {
    pub async fn start() -> Result<Self> {
        let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
        let start = |program| {
            let mut command = Command::new(program);
            command.args(["-a", "127.0.0.1", "-p", &port.to_string()]).stdin(Stdio::null());
            command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok()
        };
        let child = PROGRAMS.into_iter().find_map(start).context("there is no nats-server")?;
        let (server, begun) = (Self { child, port }, Instant::now());
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            ensure!(begun.elapsed() < Duration::from_secs(20), "NATS does not start");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(server)
    }

    /// Returns a publisher, and a subscriber that can fall `count` messages behind.
    pub async fn plain(&self, count: usize) -> Result<(Client, Subscriber)> {
        let connect = || ConnectOptions::new().subscription_capacity(count).connect(format!("127.0.0.1:{}", self.port));
        Ok((connect().await?, connect().await?.subscribe("clock").await?))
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
