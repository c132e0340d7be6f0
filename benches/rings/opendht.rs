//! OpenDHT, the DHT of Jami: `dhtnode` processes, measured through its Python binding.

use std::net::UdpSocket;
use std::process::{Command, Stdio};
use std::time::Duration;

use super::{Figures, NODES, Nodes};

const SCRIPT: &str = include_str!("opendht.py");

/// Debian's system interpreter, for which the binding is packaged.
const PYTHON: &str = "/usr/bin/python3";

pub fn measure(count: usize) -> Figures {
    let (mut nodes, mut first) = (Nodes(Vec::new()), None);
    for _ in 0..NODES {
        let port = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port().to_string();
        let mut command = Command::new("dhtnode");
        command.args(["-s", "-p", &port]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        if let Some(first) = &first {
            command.args(["-b", &format!("127.0.0.1:{first}")]);
        }
        nodes.0.push(command.spawn().unwrap());
        first.get_or_insert(port);
    }
    std::thread::sleep(Duration::from_secs(3));
    let arguments = ["-c", SCRIPT, &first.unwrap(), &count.to_string()];
    let result = Command::new(PYTHON).args(arguments).stdin(Stdio::null()).output().unwrap();
    assert!(result.status.success(), "{}", String::from_utf8_lossy(&result.stderr));
    serde_json::from_slice(&result.stdout).unwrap()
}
