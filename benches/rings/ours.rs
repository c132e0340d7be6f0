//! Our DHT: processes with persistent storage and encrypted links.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rumormill_dht_service::ring::{Contact, Content, Id, Node, Settings, Value};

use super::{Figures, NODES, Nodes, processes};

pub fn measure(values: &[Vec<u8>]) -> Option<Figures> {
    let folder = tempfile::tempdir().unwrap();
    let (mut nodes, mut first) = (Nodes(Vec::new()), None::<String>);
    for number in 0..NODES {
        let mut command = Command::new(processes::program());
        command.args(["ring", "node", "--json", "--listen", "127.0.0.1:0", "--dir"]);
        command.arg(folder.path().join(number.to_string())).stdout(Stdio::piped()).stdin(Stdio::null());
        if let Some(first) = &first {
            command.args(["--join", first]);
        }
        let mut child = command.spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        nodes.0.push(child);
        let up: serde_json::Value = serde_json::from_str(&line).expect("a ready node prints its address");
        first.get_or_insert(up["contact"].as_str().unwrap().to_string());
    }
    let contact: Contact = first?.parse().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut settings = Settings::new(folder.path().join("here"), ([127, 0, 0, 1], 0).into());
    settings.join.push(contact);
    let node = runtime.block_on(Node::start(settings)).unwrap();
    // Give the neighbors time to discover all virtual nodes.
    std::thread::sleep(Duration::from_secs(3));
    let pids: Vec<u32> = nodes.0.iter().map(Child::id).collect();
    let before = processes::cpu_nanos(&pids);
    let put = |value: &[u8]| {
        let key = Id::of(value);
        runtime.block_on(node.put(key, Value::Bytes(value.into()))).unwrap();
        key
    };
    let get = |key: &Id| match runtime.block_on(node.get(*key)).unwrap() {
        Content::Values { values, .. } => values.into_iter().find_map(|value| match value {
            Value::Bytes(bytes) => Some(bytes.to_vec()),
            Value::Content { .. } => None,
        }),
        _ => None,
    };
    let (put, get, hits) = super::measure(values, put, get);
    let cpu_nanos = before.zip(processes::cpu_nanos(&pids)).map(|(before, after)| after.saturating_sub(before));
    let cpu = cpu_nanos.map(|cpu_nanos| Duration::from_nanos(cpu_nanos) / (2 * values.len() as u32));
    Some(Figures { name: "rumormill", guarantee: "on the disks of 3 nodes", put, get, hits, cpu })
}
