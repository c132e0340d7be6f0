//! Our DHT: processes with persistent storage and encrypted links.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use rumormill_dht_service::ring::{Contact, Content, Id, Node, Settings, Value};

use super::{Figures, NODES, Nodes};

pub fn measure(count: usize) -> Figures {
    let folder = tempfile::tempdir().unwrap();
    let (mut nodes, mut first) = (Nodes(Vec::new()), None::<String>);
    for number in 0..NODES {
        let mut command = Command::new(std::env::var("RUMORMILL_BENCH_PROGRAM").unwrap());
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
    let contact: Contact = first.unwrap().parse().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut settings = Settings::new(folder.path().join("here"), ([127, 0, 0, 1], 0).into());
    settings.join.push(contact);
    let node = runtime.block_on(Node::start(settings)).unwrap();
    // Give the neighbors time to discover all virtual nodes.
    std::thread::sleep(Duration::from_secs(3));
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
    super::measure(count, put, get)
}
