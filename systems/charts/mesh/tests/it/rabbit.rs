//! A real RabbitMQ on loopback that can be stopped and restarted. The benchmarks use it too.

use std::net::TcpStream;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rumormill_mesh::Broker;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

const PROGRAMS: &str = "/usr/lib/rabbitmq/bin";

/// A broker that belongs to one test, on reserved ports.
pub struct Rabbit {
    folder: TempDir,
    /// The AMQP port on 127.0.0.1.
    pub port: u16,
    /// The ports of Erlang distribution and of epmd.
    inner: [u16; 2],
    child: Child,
}

pub fn free_port() -> u16 {
    rumormill_test_kit::reserve_address().port()
}

impl Rabbit {
    pub fn is_installed() -> bool {
        Path::new(PROGRAMS).exists()
    }

    pub async fn start() -> Self {
        Self::configured("").await
    }

    /// Like `start`, with `config` as the broker's `rabbitmq.conf`.
    pub async fn configured(config: &str) -> Self {
        assert!(Self::is_installed(), "there is no RabbitMQ; {}", rumormill_test_kit::HOW_TO_INSTALL);
        let folder = tempfile::tempdir().unwrap();
        if !config.is_empty() {
            std::fs::write(folder.path().join("rabbitmq.conf"), config).unwrap();
        }
        let (port, inner) = (free_port(), [free_port(), free_port()]);
        let mut rabbit = Self { folder, port, inner, child: Command::new("true").spawn().unwrap() };
        rabbit.begin().await;
        rabbit
    }

    /// Returns the command for a RabbitMQ tool, such as `rabbitmqctl`.
    pub fn program(&self, name: &str) -> Command {
        let (at, [inner, names]) = (self.folder.path(), self.inner.map(|port| port.to_string()));
        let paths = [
            ("HOME", ""),
            ("RABBITMQ_MNESIA_BASE", "data"),
            ("RABBITMQ_LOG_BASE", "log"),
            ("RABBITMQ_ENABLED_PLUGINS_FILE", "plugins"),
            ("RABBITMQ_GENERATED_CONFIG_DIR", "config"),
            ("RABBITMQ_CONFIG_FILE", "rabbitmq"),
        ];
        let mut command = Command::new(Path::new(PROGRAMS).join(name));
        command.envs(paths.map(|(name, path)| (name, at.join(path))));
        command.envs([
            ("RABBITMQ_NODENAME", format!("test{}@localhost", self.port)),
            ("RABBITMQ_NODE_IP_ADDRESS", "127.0.0.1".into()),
            ("RABBITMQ_NODE_PORT", self.port.to_string()),
            ("RABBITMQ_DIST_PORT", inner),
            ("RABBITMQ_CONF_ENV_FILE", "/dev/null".into()),
            ("ERL_EPMD_ADDRESS", "127.0.0.1".into()),
            ("ERL_EPMD_PORT", names),
            // Disable busy-waiting in Erlang's schedulers.
            ("ERL_FLAGS", "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none".into()),
        ]);
        command
    }

    /// Starts or restarts the server.
    pub async fn begin(&mut self) {
        let mut command = self.program("rabbitmq-server");
        // The server is a script with child processes, which must be killed together.
        command.process_group(0);
        self.child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let begun = Instant::now();
        while TcpStream::connect(("127.0.0.1", self.port)).is_err() {
            assert!(begun.elapsed() < Duration::from_secs(120), "RabbitMQ does not start");
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Kills the server without a clean shutdown.
    pub fn end(&mut self) {
        let _ = Command::new("kill").args(["-9", "--", &format!("-{}", self.child.id())]).status();
        let _ = self.child.wait();
        // epmd is a separate process, and refuses to exit until it has noticed that the broker is gone.
        let ended = |_: &u32| {
            std::thread::sleep(Duration::from_millis(100));
            let end = Command::new("epmd").args(["-port", &self.inner[1].to_string(), "-kill"]).output();
            end.is_ok_and(|output| output.stdout.starts_with(b"Killed"))
        };
        let _ = (0..50).find(ended);
    }

    /// Returns the broker's address.
    pub fn broker(&self) -> Broker {
        format!("amqp://guest:guest@127.0.0.1:{}/%2F", self.port).parse().unwrap()
    }
}

impl Drop for Rabbit {
    fn drop(&mut self) {
        self.end();
    }
}
