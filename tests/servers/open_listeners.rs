//! Beyond loopback, the tracker needs a token, and the listeners that cannot have one need `--open`.

use std::time::Duration;

use crate::support::hosts::Hosts;
use crate::support::within;

/// Sends lines from host 2 to a port of host 1, and returns the first line of the reply.
fn ask(hosts: &Hosts, port: u16, lines: &str) -> String {
    hosts.run(2, &format!("bash -c \"exec 3<>/dev/tcp/h1/{port}; printf '{lines}\\r\\n' >&3; head -n1 <&3\"")).out
}

#[test]
fn a_tracker_beyond_loopback_makes_a_token_unless_it_is_open() {
    let hosts = Hosts::new(2);
    let (register, status) = ("REG@10.77.0.2:7000", "GET /v1/overlay HTTP/1.0\\r\\n");
    hosts.serve(1, "rumormill tracker --listen 0.0.0.0:81 --http 0.0.0.0:82 --dir kept", "log");
    assert!(ask(&hosts, 81, register).starts_with("NACK@AUTH") && ask(&hosts, 82, status).contains(" 401 "));
    let token = hosts.read("kept/token");
    assert!(ask(&hosts, 81, &format!("AUTH@{}\\r\\n{register}", token.trim())).starts_with(register));
    hosts.run(1, "rumormill tracker --listen 0.0.0.0:83 --dir kept --open").expect(2).expect_stderr(&["kept/token"]);

    hosts.serve(1, "rumormill tracker --http 0.0.0.0:84", "printed");
    assert!(ask(&hosts, 84, status).contains(" 401 "));
    let printed = hosts.read("printed");
    let token = printed.split([' ', ';']).find(|word| word.len() == 32).unwrap();
    assert!(ask(&hosts, 84, &format!("{status}Authorization: Bearer {token}\\r\\n")).contains(" 200 "));

    hosts.serve(1, "rumormill tracker --listen 0.0.0.0:85 --http 0.0.0.0:86 --open", "log");
    assert!(ask(&hosts, 85, register).starts_with(register) && ask(&hosts, 86, status).contains(" 200 "));
}

#[test]
fn a_node_that_admits_anyone_needs_open_beyond_loopback() {
    let hosts = Hosts::new(1);
    let refuses = |command: &str| {
        let output = hosts.run(1, &format!("timeout 30 rumormill {command}"));
        output.expect(2).expect_stderr(&["anyone who reaches", "--open"]);
    };
    for command in [
        "ring node --wire bitdrizzle --listen 10.77.0.1:8001",
        "ring node --wire bitdrizzle --local 0.0.0.0:8002",
        "overlay node --listen 10.77.0.1:8003",
        "overlay node --listen 10.77.0.1:8005 --token t",
        "community create --listen 0.0.0.0:8007 --dir board",
    ] {
        refuses(command);
        hosts.serve(1, &format!("rumormill {command} --open"), "log");
    }
    assert!(!hosts.read("log").contains("warning"), "{}", hosts.read("log"));
    // A community's folder remembers its address, but not that it was open.
    refuses("community node --dir board");
}

#[test]
fn a_forwarded_port_needs_open_beyond_loopback() {
    let hosts = Hosts::new(1);
    hosts.serve(1, "rumormill overlay node --expose 8000 --epoch 1s", "log");
    hosts.serve(1, "rumormill overlay node --join 127.0.0.1:7400 --epoch 1s", "log");
    let overlay = |words: &str| hosts.run(1, &format!("rumormill overlay {words} --json --server 127.0.0.1:7402"));
    assert!(within(Duration::from_secs(60), || overlay("nodes").out.contains("127.0.0.1:7400")));
    let forward = "forward 0.0.0.0:8080 to 127.0.0.1:7400:8000";
    overlay(forward).expect(1).expect_stderr(&["anyone who reaches 0.0.0.0:8080", "--open"]);
    overlay(&format!("{forward} --open")).expect(0);
    assert_eq!(overlay("forwards").json()["forwards"][0]["open"], true);
}
