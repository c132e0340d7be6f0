//! Writes that wait for a replica, which redis-benchmark cannot send: `waiting PORT WRITES (set | set-and-wait)`.
//! Fifty clients share the writes, over 100,000 keys.

use anyhow::{Result, bail, ensure};
use rumormill_core::Rng;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

const CLIENTS: u64 = 50;
const KEYS: u64 = 100_000;
const WAIT: &str = "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let [_, port, writes, how] = &Vec::from_iter(std::env::args())[..] else {
        bail!("usage: PORT WRITES (set | set-and-wait)")
    };
    let mut clients = JoinSet::new();
    for number in 0..CLIENTS {
        clients.spawn(client(port.parse()?, number, writes.parse::<u64>()? / CLIENTS, how == "set-and-wait"));
    }
    clients.join_all().await.into_iter().collect()
}

async fn client(port: u16, number: u64, writes: u64, waits: bool) -> Result<()> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.set_nodelay(true)?;
    let (wait, expected) = if waits { (WAIT, "+OK\r\n:1\r\n") } else { ("", "+OK\r\n") };
    let mut reply = vec![0; expected.len()];
    let mut rng = Rng::new(number);
    for _ in 0..writes {
        let request = format!("*3\r\n$3\r\nSET\r\n$16\r\nkey:{:012}\r\n$3\r\nxxx\r\n{wait}", rng.below(KEYS));
        stream.write_all(request.as_bytes()).await?;
        stream.read_exact(&mut reply).await?;
        // `WAIT` answers how many replicas have the write.
        ensure!(
            reply == expected.as_bytes() || reply == b"+OK\r\n:2\r\n",
            "the server has answered {}",
            reply.escape_ascii()
        );
    }
    Ok(())
}
