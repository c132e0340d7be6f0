//! What a user of miros-rabbitmq tries first: its `.env`, a real RabbitMQ, and `lan` on virtual hosts.

#[allow(dead_code, reason = "the mesh's tests use the rest")]
#[path = "../../../systems/charts/mesh/tests/it/rabbit.rs"]
mod rabbit;

use std::fs;
use std::time::Duration;

use rumormill_charts::{Chart, State};
use rumormill_mesh::{Broker, Keys, NetworkedChart, Settings};
use serde_json::{Value, json};

use crate::support::hosts::Hosts;
use crate::support::{Running, folder, mock_program, only_entry, root, rumormill, run};
use rabbit::Rabbit;

/// Returns the page's code blocks in this language.
fn blocks(language: &str) -> Vec<String> {
    let page = fs::read_to_string(root().join("docs/start/from-miros-rabbitmq.md")).unwrap();
    page.split("```").filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).map(Into::into).collect()
}

/// Whether a line of output is one that the page shows, where `...` stands for any text.
fn is_shown_as(line: &str, shown: &str) -> bool {
    shown.split("...").all(|part| line.contains(part))
}

/// Runs the chart that the page observes.
async fn run_till(settings: Settings) {
    let counting = State::new("counting").on("STOP").go("stopped");
    let stopped = State::new("stopped").on("GO").go("counting");
    let chart = Chart::<(), Value>::build("till").state(counting).state(stopped).begin("counting").unwrap();
    let till = NetworkedChart::start(&chart, (), settings);
    for signal in ["STOP", "GO"].into_iter().cycle() {
        till.post(signal, Value::Null).await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[test]
fn the_walk_through_snoops_with_the_login_and_keys_of_dot_env() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    // This broker has no user `guest`.
    let rabbit = runtime.block_on(Rabbit::configured("default_user = peter\ndefault_pass = rabbit\n"));
    let folder = folder();
    let dot_env = blocks("ini")[0].replace("5672", &rabbit.port.to_string());
    fs::write(folder.path().join(".env"), &dot_env).unwrap();
    let keys: Keys = dot_env.split('\'').nth(1).unwrap().parse().unwrap();
    let broker: Broker = format!("amqp://peter:rabbit@127.0.0.1:{}", rabbit.port).parse().unwrap();
    let settings = Settings::new("till", broker, "shop.till", keys);
    runtime.spawn(run_till(settings.enable_snoop_trace_no_color().enable_snoop_spy_no_color()));

    let transcript = &blocks("console")[0];
    let steps: Vec<&str> = transcript.split("$ rumormill ").skip(1).collect();
    assert_eq!(steps.len(), 2);
    for step in steps {
        let (arguments, shown) = step.trim_end().split_once('\n').unwrap();
        let mut snoop = Running::spawn(rumormill(folder.path()).args(arguments.split(' '))).logged();
        assert!(snoop.lines().take(200).any(|line| is_shown_as(&line, shown)), "{step}");
    }
}

/// Opens a TCP port on a host, until the host stops.
fn listen(hosts: &Hosts, host: usize, port: u16) {
    let server = format!("s = socket.create_server(('', {port})); print(1, flush=True); signal.pause()");
    hosts.serve(host, &format!("python3 -c \"import signal, socket; {server}\""), "log");
}

#[test]
fn the_walk_through_lists_neighbors_with_and_without_a_broker() {
    let hosts = Hosts::new(3);
    fs::write(hosts.folder().join(".env"), &blocks("ini")[0]).unwrap();
    hosts.run(1, "ip route add default dev eth0").expect(0);
    listen(&hosts, 2, 5672);
    // Like an answered broadcast, this puts both neighbors into the ARP table.
    let ping = r#"case "$*" in *"-b 10.77.0.255") for h in h2 h3; do bash -c ": </dev/tcp/$h/1"; done; esac"#;
    mock_program(hosts.folder(), "ping", ping);
    let shell = |line: &str| hosts.run(1, &format!("export PATH=$PWD:$PATH; {line}")).expect(0);

    let transcript = &blocks("console")[1];
    let (command, shown) = transcript.trim_start_matches("$ ").split_once('\n').unwrap();
    let listed = shell(command).out;
    assert_eq!(listed.lines().count(), shown.lines().count(), "{listed}");
    assert!(listed.lines().zip(shown.lines()).all(|(line, shown)| is_shown_as(line, shown)), "{listed}");

    // The brokers now come from the cache. The environment wins over `.env`, and `--broker` over both.
    let variables = "RABBIT_USER=b@b RABBIT_PASSWORD='a/b?%' RABBIT_HEARTBEAT_INTERVAL=60 CONNECTION_ATTEMPTS=5";
    let listed = shell(&format!("{variables} rumormill lan --json")).json();
    let url = "amqp://b%40b:***@10.77.0.2:5672/%2F?connection_attempts=5&heartbeat_interval=60";
    assert_eq!(listed["others"], json!([{"address": "10.77.0.2", "url": url}]));
    assert_eq!(listed["seen"], json!(["10.77.0.2", "10.77.0.3"]));
    let listed = shell(&format!("{variables} rumormill lan --broker amqp://bob:hunter2@127.0.0.1:1")).out;
    assert!(listed.contains("amqp://bob:***@10.77.0.2:1/") && !listed.contains("hunter2"), "{listed}");
}

#[test]
fn the_lab_links_a_management_page_only_if_its_port_is_open() {
    let hosts = Hosts::new(1);
    fs::write(hosts.folder().join(".env"), &blocks("ini")[0]).unwrap();
    let has_link = |runs: &str| {
        let mut lab = Running::spawn(&mut hosts.shell(1, &format!("rumormill snoop both --watch --runs {runs}")));
        assert!(lab.lines().any(|line| line.contains("the network is at")));
        let run_file = only_entry(&hosts.folder().join(runs)).join("run.json");
        fs::read_to_string(run_file).unwrap().contains("http://127.0.0.1:15672")
    };
    assert!(!has_link("closed"));
    listen(&hosts, 1, 15672);
    assert!(has_link("open"));
}

#[test]
fn a_mistake_in_dot_env_is_reported_with_its_line() {
    let folder = folder();
    let inner = folder.path().join("inner");
    fs::create_dir_all(inner.join(".env")).unwrap();
    let snoop = |line: &str| {
        let text = format!("\u{feff}export MESH_ENCRYPTION_KEY=\"{}\" # ours\r\n{line}\r\n", Keys::generate());
        fs::write(folder.path().join(".env"), text).unwrap();
        run(&inner, ["snoop", "trace", "--for", "10ms"])
    };
    for line in ["RABBIT_PORT=hunter2", "RABBIT_PASSWORD='hunter2", "SNOOP_TRACE_ENCRYPTION_KEY=hunter2"] {
        let (name, _) = line.split_once('=').unwrap();
        let output = snoop(line).expect(2).expect_stderr(&[&format!(".env, line 2: {name}: ")]);
        assert!(!output.err.contains("hunter2"), "{output:#?}");
    }
    let port = rabbit::free_port();
    snoop(&format!("RABBIT_PORT={port}")).expect(1).expect_stderr(&[&format!(":{port}"), "--broker", "RABBIT_USER"]);
}
