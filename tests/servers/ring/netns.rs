//! Ring nodes on separate hosts, joined by a slow, lossy link.

use std::time::Duration;

use crate::support::hosts::Hosts;
use crate::support::within;

#[test]
fn discovery_and_file_transfer_work_across_hosts() {
    let hosts = Hosts::new(2);
    if hosts.run(1, "tc qdisc add dev eth0 root netem delay 20ms loss 2%").code != Some(0) {
        eprintln!("the link between the hosts is a good one: this system has no netem");
    }
    for (host, port) in [(1, 7300), (2, 7300), (2, 7301)] {
        hosts.serve(
            host,
            &format!("rumormill ring node --mdns --open --dir {host}-{port} --listen 10.77.0.{host}:{port}"),
            "log",
        );
    }
    for host in [1, 2] {
        let size = || hosts.run(host, "rumormill ring size").expect(0).out;
        assert!(within(Duration::from_secs(30), || size().trim() == "3"), "the nodes are not one ring");
    }
    let bytes: Vec<u8> = (0..300_000_u32).flat_map(|number| (number * 7).to_le_bytes()).collect();
    std::fs::write(hosts.folder().join("file"), &bytes).unwrap();
    hosts.run(1, "rumormill ring put file --key far").expect(0);
    hosts.run(2, "rumormill ring get far --output copy").expect(0);
    assert!(std::fs::read(hosts.folder().join("copy")).unwrap() == bytes);
}
