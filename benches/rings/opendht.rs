//! OpenDHT, the DHT of Jami: `dhtnode` processes, measured through its Python binding.

use std::net::UdpSocket;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::{Figures, NODES, Nodes, processes};

const SCRIPT: &str = include_str!("opendht.py");

/// Debian's system interpreter, for which the binding is packaged.
const PYTHON: &str = "/usr/bin/python3";

pub fn measure(values: &[Vec<u8>]) -> Option<Figures> {
    let quiet =
        |command: &mut Command| command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
    let is_installed = quiet(Command::new("dhtnode").arg("--version")).is_ok()
        && quiet(Command::new(PYTHON).args(["-c", "import opendht"])).is_ok_and(|status| status.success());
    if !is_installed {
        println!("skipped: there is no OpenDHT; Debian's packages dhtnode and python3-opendht have it");
        return None;
    }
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
    let pids: Vec<u32> = nodes.0.iter().map(Child::id).collect();
    let before = processes::cpu_nanos(&pids);
    let (port, count) = (first?, values.len().to_string());
    let result = Command::new(PYTHON).args(["-c", SCRIPT, &port, &count]).stdin(Stdio::null()).output().unwrap();
    let cpu_nanos = before.zip(processes::cpu_nanos(&pids)).map(|(before, after)| after.saturating_sub(before));
    assert!(result.status.success(), "{}", String::from_utf8_lossy(&result.stderr));
    let result: serde_json::Value = serde_json::from_slice(&result.stdout).unwrap();
    let times = |name: &str| {
        let seconds = result[name].as_array().unwrap().iter().filter_map(serde_json::Value::as_f64);
        seconds.map(Duration::from_secs_f64).collect()
    };
    Some(Figures {
        name: "OpenDHT",
        guarantee: "in the memory of up to 8 nodes",
        put: times("put"),
        get: times("get"),
        hits: result["hits"].as_u64().unwrap() as usize,
        cpu: cpu_nanos.map(|cpu_nanos| Duration::from_nanos(cpu_nanos) / (2 * values.len() as u32)),
    })
}
