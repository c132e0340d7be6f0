//! Tests interoperability with Python's miros-rabbitmq 0.2.0 through one RabbitMQ broker.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rumormill_charts::{Chart, Event, State};
use rumormill_mesh::{Colors, Keys, Line, Listener, ListenerEvent, Message, Network, NetworkedChart, Settings};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, timeout};

use crate::common::{Rabbit, is_connected, wait_for_event};

const TIMEOUT: Duration = Duration::from_secs(30);
const ROUNDS: usize = 20;

/// The keys for the mesh, trace and spy networks.
type NetworkKeys = [String; 3];

struct PythonChart {
    child: Child,
    printed: UnboundedReceiver<String>,
    _folder: TempDir,
}

impl PythonChart {
    /// Starts the Python chart, retrying if it hangs at startup, which happens about one time in seven.
    async fn start(python: &Path, port: u16, keys: &NetworkKeys) -> Self {
        for _ in 0..8 {
            let mut python_chart = Self::spawn(python, port, keys);
            if timeout(Duration::from_secs(10), python_chart.wait_for_output(&["STARTED"])).await.is_ok() {
                return python_chart;
            }
            eprintln!("Python hangs; restarting it");
        }
        panic!("Python does not start");
    }

    fn spawn(python: &Path, port: u16, [mesh, trace, spy]: &NetworkKeys) -> Self {
        let folder = tempfile::tempdir().unwrap();
        // Give Python a broker cache, so that it does not scan the network, and a hosts file with one host to probe.
        let known = json!({"addresses": ["127.0.0.1"], "amqp_urls": [], "time_out_in_minutes": 30});
        let files = [("lan_cache", known), ("hosts", json!({"hosts": ["127.0.0.1"]}))];
        for (name, json) in files {
            std::fs::write(folder.path().join(format!(".miros_rabbitmq_{name}.json")), json.to_string()).unwrap();
        }
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/node.py");
        let mut command = Command::new(python);
        command.arg("-u").arg(script).current_dir(folder.path()).envs([
            ("MESH_ENCRYPTION_KEY", mesh.as_str()),
            ("SNOOP_TRACE_ENCRYPTION_KEY", trace),
            ("SNOOP_SPY_ENCRYPTION_KEY", spy),
            ("RABBIT_PORT", &port.to_string()),
            ("RABBIT_USER", "guest"),
            ("RABBIT_PASSWORD", "guest"),
            ("RABBIT_HEARTBEAT_INTERVAL", "3600"),
            ("CONNECTION_ATTEMPTS", "3"),
        ]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (sender, printed) = unbounded_channel();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Self { child, printed, _folder: folder }
    }

    /// Waits until each of these strings has appeared in the output.
    async fn wait_for_output(&mut self, wanted: &[&str]) {
        let mut missing = wanted.to_vec();
        while !missing.is_empty() {
            let line = timeout(TIMEOUT, self.printed.recv()).await;
            let line = line.unwrap_or_else(|_| panic!("Python does not print {missing:?}")).expect("Python has ended");
            assert!(!line.contains("Alien"), "Python does not recognize the sender: {line}");
            missing.retain(|part| !line.contains(part));
        }
    }
}

impl Drop for PythonChart {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A chart that asks the Python chart to echo payloads, and forwards the responses to a channel.
fn asker() -> Chart<UnboundedSender<Value>, Value> {
    let asking = State::<UnboundedSender<Value>, Value>::new("asking")
        .on("ASK")
        .hook(|cx, event: &Event<Value>| cx.transmit("python.ask", Event::new("SAY", event.payload.clone())).unwrap())
        .on("SAID")
        .hook(|cx, event: &Event<Value>| _ = cx.data.send(event.payload.clone()))
        .on("SEND")
        .run(|cx, event: &Event<Value>| {
            let signal = event.payload.as_str().unwrap().to_string();
            cx.transmit("python.work", Event::new(signal, Value::Null)).unwrap();
        })
        .go("asking");
    Chart::build("asker").state(asking).begin("asking").unwrap()
}

/// Repeats a request until a response arrives, because responses are discarded until the Rust chart has subscribed.
async fn wait_until_subscribed(node: &NetworkedChart, answers: &mut UnboundedReceiver<Value>) {
    let begun = Instant::now();
    while timeout(Duration::from_millis(500), answers.recv()).await.is_err() {
        assert!(begun.elapsed() < TIMEOUT, "Python does not answer");
        node.post("ASK", json!("?")).await;
    }
    while timeout(Duration::from_millis(500), answers.recv()).await.is_ok() {}
}

/// Asserts that Python echoes a payload.
async fn ask(node: &NetworkedChart, answers: &mut UnboundedReceiver<Value>, payload: Value) {
    node.post("ASK", payload.clone()).await;
    let answer = timeout(TIMEOUT, answers.recv()).await.expect("Python does not answer").unwrap();
    assert!(answer == payload, "{answer} is not {payload}");
}

/// Returns the named chart's next line that contains `part`.
async fn line(listener: &mut Listener, network: Network, name: &str, part: &str) -> Line {
    let wanted = |incoming| match incoming {
        ListenerEvent::Message(Message::Text(text), _) => {
            Some(Line::read(network, &text)).filter(|line| line.name == name && line.text.contains(part))
        }
        _ => None,
    };
    wait_for_event(listener, wanted).await
}

/// Runs a `rabbitmqctl` listing, and returns its rows.
fn list(rabbit: &Rabbit, what: &str, columns: &[&str]) -> Vec<Value> {
    let listed = rabbit.program("rabbitmqctl").args(["--formatter", "json", what]).args(columns).output().unwrap();
    serde_json::from_slice(&listed.stdout).unwrap_or_else(|_| panic!("{listed:?}"))
}

/// Asserts that Rust and Python declare identical exchanges, queues and bindings.
fn compare_objects(rabbit: &Rabbit) {
    let exchanges = list(rabbit, "list_exchanges", &["name", "type", "durable", "auto_delete", "arguments"]);
    for name in ["miros.mesh.exchange", "miros.snoop.trace.exchange", "miros.snoop.spy.exchange"] {
        let right = json!({"name": name, "type": "topic", "durable": false, "auto_delete": false, "arguments": []});
        assert!(exchanges.contains(&right), "{exchanges:?}");
    }
    // All eight queues have the same settings. Python declares three, the Rust chart one, and this test four.
    let queues = list(rabbit, "list_queues", &["durable", "exclusive", "arguments", "messages"]);
    let arguments = &queues[0]["arguments"];
    assert!(arguments.to_string().contains("x-message-ttl") && arguments.to_string().contains("50000"), "{arguments}");
    let right = json!({"durable": false, "exclusive": true, "arguments": arguments, "messages": 0});
    assert_eq!(queues, vec![right.clone(); 8]);
    let bindings = list(rabbit, "list_bindings", &["source_name", "routing_key"]);
    for (exchange, key, count) in [
        ("miros.mesh.exchange", "python.#", 1),
        ("miros.mesh.exchange", "rust.#", 1),
        ("miros.snoop.trace.exchange", "snoop.trace", 2),
        ("miros.snoop.spy.exchange", "snoop.spy", 2),
    ] {
        let right = json!({"source_name": exchange, "routing_key": key});
        assert_eq!(bindings.iter().filter(|binding| **binding == right).count(), count, "{right} of {bindings:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rust_and_python_charts_interoperate() {
    let python = rumormill_test_kit::installed("miros/bin/python");
    let mut rabbit = Rabbit::start().await;
    let texts: NetworkKeys = [(); 3].map(|()| Keys::generate());
    let [mesh, trace, spy]: [Keys; 3] = texts.each_ref().map(|key| key.parse().unwrap());
    let broker = rabbit.broker();
    let listen = |network: Network, keys: &Keys| Listener::start(broker.clone(), network, network.key(), keys.clone());
    let (mut traced, mut spied) = (listen(Network::Trace, &trace), listen(Network::Spy, &spy));
    let mut all = listen(Network::Mesh, &mesh);
    for listener in [&mut traced, &mut spied, &mut all] {
        wait_for_event(listener, is_connected).await;
    }

    // At startup, the Python chart probes for a broker by publishing a text message.
    let mut python_chart = PythonChart::start(&python, rabbit.port, &texts).await;
    let is_probe =
        |incoming| matches!(incoming, ListenerEvent::Message(Message::Text(text), _) if text.len() == 12).then_some(());
    wait_for_event(&mut all, is_probe).await;

    // The Rust chart joins while Python is already running.
    let mut settings = Settings::new("crab_ao", broker.clone(), "rust.#", mesh.clone());
    (settings.trace, settings.spy) = (Some(trace.clone()), Some(spy.clone()));
    // Python is confined to loopback here, so it knows its broker only as 127.0.0.1.
    settings.address = Some([127, 0, 0, 1].into());
    let (sender, mut answers) = unbounded_channel();
    let node = NetworkedChart::start(&asker(), sender, settings);
    line(&mut spied, Network::Spy, "crab_ao", "START").await;
    wait_until_subscribed(&node, &mut answers).await;
    for _ in 0..ROUNDS {
        for payload in
            [Value::Null, json!("text"), json!([1, [2, ["three", null]], {"é": 4.5}]), json!("x".repeat(10_000))]
        {
            ask(&node, &mut answers, payload).await;
        }
    }

    // Each side prints its own name in blue and the other's in purple.
    node.post("SEND", json!("WORK")).await;
    let step = line(&mut traced, Network::Trace, "snake_ao", "WORK()").await;
    let shown = step.show(Some("crab_ao"), Colors::On).to_string();
    assert!(shown.ends_with("[\x1b[35msnake_ao\x1b[0m] e->WORK() idle->busy"), "{shown}");
    let asked = line(&mut spied, Network::Spy, "snake_ao", "WORK:").await;
    assert_eq!(asked.show(None, Colors::Off).to_string(), " [+s] snake_ao WORK:idle");
    let theirs = ["[\x1b[35mcrab_ao\x1b[0m] e->SEND() asking->asking", " [+s] \x1b[35mcrab_ao \x1b[0mSEND:asking"];
    let own = ["[\x1b[34msnake_ao\x1b[0m] e->WORK() idle->busy", " [+s] \x1b[34msnake_ao\x1b[0m WORK:idle"];
    python_chart.wait_for_output(&[theirs, own].concat()).await;

    node.snoop_scribble("a note from Rust").await;
    python_chart.wait_for_output(&["crab_ao\x1b[0m] # a note from Rust"]).await;

    // A listener with the wrong key rejects a message once, and the message is not redelivered.
    let mut wrong_key = Listener::start(broker, Network::Mesh, "rust.said", trace);
    wait_for_event(&mut wrong_key, is_connected).await;
    ask(&node, &mut answers, json!("secret")).await;
    wait_for_event(&mut wrong_key, |incoming| matches!(incoming, ListenerEvent::Refused(_)).then_some(())).await;
    assert!(timeout(Duration::from_secs(1), wrong_key.next()).await.is_err());
    compare_objects(&rabbit);

    // The rest runs only in the full test suite, since `broker.rs` already covers a broker restart without Python.
    if !rumormill_test_kit::is_full() {
        return;
    }
    // Unlike Python, the Rust chart reconnects after a broker outage and flushes its queue.
    drop(python_chart);
    rabbit.end();
    wait_for_event(&mut all, |incoming| matches!(incoming, ListenerEvent::Disconnected(_)).then_some(())).await;
    for number in 0..ROUNDS {
        node.post("ASK", json!(number)).await;
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    rabbit.begin().await;
    wait_for_event(&mut all, is_connected).await;
    for number in 0..ROUNDS {
        let sender_and_payload = |incoming| match incoming {
            ListenerEvent::Message(Message::Event { payload, .. }, Some(stamp)) => Some((stamp.by, payload)),
            _ => None,
        };
        assert_eq!(wait_for_event(&mut all, sender_and_payload).await, ("crab_ao".into(), json!(number)));
    }
    let _python_chart = PythonChart::start(&python, rabbit.port, &texts).await;
    wait_until_subscribed(&node, &mut answers).await;
    ask(&node, &mut answers, json!("again")).await;
}
