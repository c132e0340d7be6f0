//! What real networks do: they lose connections, give new addresses, keep services apart, and are slow.

use crate::support::CommandOutput;
use crate::support::project::Project;

const SHORT: &str = "--within 30s --stay 2s --outage 3s";

/// Makes a Compose file whose services run `peers.py` with these arguments, and have these further keys.
fn project(services: &[(&str, &str, &str)], rest: &str) -> Project {
    let project = Project::empty();
    project.write("peers.py", include_str!("peers.py"));
    project.pack("peers", "--python --copy peers.py:/peers.py");
    write(&project, services, rest);
    project
}

fn write(project: &Project, services: &[(&str, &str, &str)], rest: &str) {
    let mut file = String::from("services:\n");
    for (name, arguments, keys) in services {
        file += &format!(
            "  {name}: {{image: 'peers:1', init: true, command: python3 -uS /peers.py {arguments}, {keys}}}\n"
        );
    }
    project.write("compose.yaml", &(file + rest));
}

fn row(project: &Project, fault: &str) -> CommandOutput {
    project.run(&format!("run compose.yaml {SHORT} --fault '{fault}'"))
}

fn flood_with(fault: &str) -> String {
    include_str!("../../../systems/flood/service/experiments/flood.star")
        .replace("    stop =", &format!("    faults = [{fault}],\n    stop ="))
}

fn count(log: &[String], line: &str) -> usize {
    log.iter().filter(|logged| *logged == line).count()
}

#[test]
fn a_reset_reaches_both_ends_and_a_forgotten_connection_only_the_one_that_sends() {
    let project = project(&[("db", "serve", ""), ("talker", "talk db", ""), ("listener", "listen db", "")], "");
    row(&project, "reset db").expect(0);
    let log = project.log("latest");
    let resets = ["db", "talker", "listener"].map(|host| count(&log, &format!("{host}: ConnectionResetError")));
    assert_eq!(resets, [2, 1, 1], "{log:#?}");
    assert_eq!(count(&log, "db: starts"), 1, "{log:#?}");

    for forgotten in ["db", "talker"] {
        row(&project, &format!("forget {forgotten}")).expect(0);
        let log = project.log("latest");
        let resets = ["db", "talker", "listener"].map(|host| count(&log, &format!("{host}: ConnectionResetError")));
        assert_eq!(resets, [0, 1, 0], "{log:#?}");
        assert_eq!(count(&log, "talker: is connected to 10.0.0.1"), 2, "{log:#?}");
    }
}

#[test]
fn a_recreated_service_has_a_new_address_and_a_stale_one_is_named() {
    let check = "depends_on: [db], healthcheck: {test: [CMD, python3, -S, /peers.py, check], interval: 9s, retries: 1}";
    let project = project(&[("db", "serve", ""), ("proxy", "talk db", check)], "");
    row(&project, "recreate db").expect(0);
    let log = project.log("latest");
    for line in ["db: has the address 10.0.0.3", "proxy: is connected to 10.0.0.3"] {
        assert!(log.contains(&line.into()), "{log:#?}");
    }

    write(&project, &[("db", "serve", ""), ("proxy", "talk-to-address db", check)], "");
    let advice = ["proxy never recovers", "still connects to 10.0.0.1", "{keeps_address: true}"];
    row(&project, "recreate db").expect(1).expect_stdout(&advice);
    assert!(project.log("latest").contains(&"proxy: OSError 113".into()));

    write(
        &project,
        &[("db", "serve", "x-rumormill: {keeps_address: true}"), ("proxy", "talk-to-address db", check)],
        "",
    );
    row(&project, "recreate db").expect(0);
}

#[test]
fn a_nemesis_has_the_faults_of_connections_and_addresses_only_on_request() {
    let project = project(&[("db", "serve", ""), ("talker", "talk db", "")], "");
    let faults_of = |kinds: &str| {
        project.experiment("[compose('compose.yaml')]", &format!("faults = [at('0s', nemesis('5s'{kinds}))]"));
        let found = project.run("explore t.star --seeds 1..12 --no-guidance --threads 1 --json").json();
        let faults = &found["summary"]["activity"]["faults"];
        ["reset_connections", "forget_connections", "recreate"].map(|name| faults[name].is_u64())
    };
    assert_eq!(faults_of(""), [false; 3]);
    assert_eq!(faults_of(", kinds = ['reset', 'forget', 'recreate']"), [true; 3]);

    project.write("t.star", &flood_with("at('1s', recreate(1))"));
    project.run("run t.star").expect(2).expect_stderr(&["only the hosts of servers(..)"]);
}

#[test]
fn services_on_separate_networks_reach_each_other_neither_by_name_nor_by_address() {
    let services = [
        ("db", "serve", "networks: [back]"),
        ("api", "talk db", "networks: [back, front]"),
        ("named", "talk db", "networks: [front]"),
        ("numbered", "talk 10.0.0.1", ""),
    ];
    let project = project(&services, "networks: {back: , front: }\n");
    row(&project, "none").expect(0);
    let log = project.log("latest");
    let connected = Vec::from_iter(log.iter().filter(|line| line.contains("is connected")));
    assert_eq!(connected, ["api: is connected to 10.0.0.1"]);
    assert!(log.contains(&"named: gaierror".into()) && log.contains(&"numbered: TimeoutError".into()), "{log:#?}");

    let check = "healthcheck: {test: [CMD, python3, -S, /peers.py, check], interval: 20s}";
    write(&project, &[services[0], ("api", "talk db", check)], "networks: {back: }\n");
    row(&project, "none").expect(2).expect_stderr(&["api has had no success", "shares no network with db"]);
}

#[test]
fn a_wall_clock_goes_back_to_before_the_start() {
    let project = Project::empty();
    let dates = "run_command('a', ['sh', '-c', 'touch new; date +%F; date -r new +%F'])";
    let faults = format!("faults = [at('1s', clock('a', offset = '-48h')), at('2s', {dates})]");
    project.experiment("[host('a', ['sleep', '99'])]", &faults);
    assert_eq!(project.log("t.star")[..2], ["a: 2024-12-30"; 2]);

    // A protocol's clock cannot be negative, and its trace says so.
    project.write("p.star", &flood_with("at('1ms', clock(1, offset = '-48h'))"));
    project.run("run p.star").expect(0);
    project.run("logs latest").expect(0).expect_stdout(&["-1 ms, 0 ppm"]);
}

#[test]
fn the_table_rewinds_each_clock_on_request() {
    let project = Project::with_shell(&["date"]);
    project.script("ticks", "while sleep 0.5; do now=$(date +%s); test $now -ge ${last:-0} || exit 1; last=$now; done");
    let service = "a: {image: 'sh:1', init: true, command: /ticks, volumes: ['./ticks:/ticks']}";
    project.write("compose.yaml", &format!("services: {{{service}}}"));
    let explore = format!("explore compose.yaml {SHORT} --seeds 1..1 --duration 1s --threads 1 --clock-skew");
    project.run(&explore).expect(1).expect_stdout(&["(in the row `rewind a for 2s`)"]);
    row(&project, "clock a back").expect(2).expect_stderr(&["error: compose.yaml: ", "slow, rewind, reset"]);
}

#[test]
fn parallel_downloads_share_a_slow_link_and_send_each_byte_about_once() {
    let project = Project::empty();
    project.write("peers.py", include_str!("peers.py"));
    let hosts = "[host('server', ['python3', '-S', 'peers.py', 'offer'], ready = 80), host('a', ['sleep', '999'])]";
    // At 1 Mbit/s, the million bytes of four downloads take 8 s.
    for (conditions, seconds_max) in [("bandwidth('1Mbit')", 9), ("loss(0.02)", 3)] {
        let command = format!("['python3', '-S', 'peers.py', 'download', 'server', '{seconds_max}']");
        let download = format!("run_command('a', {command}, on_failure = 'violation')");
        project.experiment(
            hosts,
            &format!("faults = [at('0s', link('server', 'a', {conditions})), at('1s', {download})]"),
        );
        let report = project.run("run t.star --json").expect(0).json();
        let bytes = report["messages"]["bytes"].as_u64().unwrap_or_else(|| panic!("{report}"));
        assert!((1_000_000..1_200_000).contains(&bytes), "{bytes} with {conditions}");
    }
}
