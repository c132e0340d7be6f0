//! A running container behaves as under Docker: its first process, its stops and restarts, its mounts and its network.

use crate::support::project::Project;

/// The image `a:1` has BusyBox, and a volume with one file.
fn project() -> Project {
    project_with(r#""Volumes": {"/app/deps": {}}"#)
}

fn project_with(config: &str) -> Project {
    let project = Project::empty();
    project.write("lib", "lib\n");
    let links = ["sleep", "cat", "nc", "hostname"].map(|name| format!("--link /usr/bin/{name}:busybox")).join(" ");
    let programs = "--program sh --program getent --program busybox";
    project.pack("a", &format!("{programs} {links} --copy lib:/app/deps/lib --config '{{{config}}}'"));
    project
}

/// Returns the sorted output of services, each of which has a name, further keys and a script.
fn log(project: &Project, services: &[(&str, &str, &str)], faults: &str) -> Vec<String> {
    let service = |(name, keys, script): &(&str, &str, &str)| {
        format!("  {name}: {{image: 'a:1', command: [sh, -c, {:?}], {keys}}}\n", script.replace('$', "$$"))
    };
    project.write(
        "compose.yaml",
        &format!("volumes: {{v: }}\nservices:\n{}", String::from_iter(services.iter().map(service))),
    );
    project.experiment(
        "[service | {'may_die': True} for service in compose('compose.yaml')], health_checks = False, setup_complete = False",
        &format!("faults = [{faults}], stop = time_limit('60s')"),
    );
    let mut lines = project.log("t.star");
    lines.retain(|line| !line.contains(" exited with the code ") && !line.contains(" was killed by signal "));
    lines.sort_by_key(|line| line.split(':').next().map(String::from));
    lines
}

#[test]
fn the_first_process_is_number_one_unless_it_has_an_init() {
    let script = "echo $$ $PPID >/proc/1/fd/1; kill -KILL 1; kill 1; echo survives
        (sleep 0.5 & echo $! >/orphan); (sleep 2; echo outlives) &
        (sleep 1; read _ _ state parent _ </proc/$(cat /orphan)/stat; echo $state $parent) & exec sleep 1.5";
    let lines = log(&project(), &[("a", "", script), ("b", "init: true", script)], "");
    assert_eq!(lines, ["a: 1 0", "a: survives", "a: Z 1", "b: 7 1"]);
}

#[test]
fn a_stop_waits_for_the_grace_period() {
    let script = "sleep 5; echo 5; sleep 10; echo 15; sleep 10; echo 25";
    let services = [("a", "", script), ("b", "stop_grace_period: 20s", script), ("c", "init: true", script)];
    assert_eq!(log(&project(), &services, "at('1s', shutdown(['a', 'b', 'c']))"), ["a: 5", "b: 5", "b: 15"]);
}

#[test]
fn restarts_have_a_limit_and_ever_longer_delays() {
    let script = "echo starts; exit 1";
    let lines = log(&project(), &[("a", "restart: 'on-failure:2'", script), ("b", "restart: always", script)], "");
    assert_eq!(lines, [&["a: starts"; 3][..], &["b: starts"; 10]].concat());
}

#[test]
fn volumes_come_from_images_and_other_services() {
    let project = project();
    project.write("src/main", "main\n");
    let subpath = "volumes: [{type: volume, source: v, target: /part, volume: {subpath: sub}}]";
    let services = [
        (
            "a",
            "volumes: ['./src:/app', 'v:/v']",
            "cat /app/main /app/deps/lib; echo new >/app/deps/lib; echo part >/v/sub/f",
        ),
        ("b", "volumes_from: ['a:ro']", "sleep 1; cat /app/deps/lib; test -w /v || echo read-only"),
        ("c", subpath, "sleep 1; cat /part/f"),
        ("d", "volumes: ['/dev/null:/app/deps/lib']", "echo x >/app/deps/lib; cat /app/deps/lib && echo empty"),
        ("e", "read_only: true, tmpfs: /t", "for it in /tmp /t /app /app/deps; do true 2>&- >$it/f && echo $it; done"),
    ];
    let expected = ["a: main", "a: lib", "b: new", "b: read-only", "c: part", "d: empty", "e: /t", "e: /app/deps"];
    assert_eq!(log(&project, &services, ""), expected);
}

#[test]
fn a_failure_of_an_earlier_release_keeps_its_container() {
    let project = project();
    project.write("src/main", "");
    let script = "echo $$ /app/* /.docker* $(cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/cpu.max 2>&-)";
    let services = [("a", "volumes: ['./src:/app']", script)];
    assert_eq!(log(&project, &services, ""), ["a: 1 /app/deps /app/main /.dockerenv max max 100000"]);
    assert_eq!(log(&project, &services, "at('0s', host_format(1))"), ["a: 7 /app/main /.docker*"]);
}

#[test]
fn only_running_containers_have_names() {
    let looks = "hostname -f; echo $(getent hosts localhost)
        for _ in 1 2 3; do echo $(for it in db task later; do getent hosts $it >/dev/null && echo $it; done); sleep 9; done";
    let services = [
        ("a", "domainname: example", looks),
        ("db", "", "sleep 99"),
        ("task", "", "sleep 2"),
        ("later", "depends_on: {task: {condition: service_completed_successfully}}", "sleep 99"),
    ];
    let lines = log(&project(), &services, "at('3s', kill('db')), at('12s', restart('db'))");
    assert_eq!(
        lines,
        ["a: a.example", "a: ::1 localhost ip6-localhost ip6-loopback", "a: db task", "a: later", "a: db later"]
    );
}

#[test]
fn services_share_a_network_or_have_none() {
    let script = |name: &str, port: u16, others: &str| {
        format!(
            "nc -ll -p {port} -e busybox echo {name} & sleep 1
            echo $(for it in {others}; do nc $it -e sh -c 'cat >&2' 2>&1; done); sleep 9"
        )
    };
    let services = [
        ("a", "", &*script("A", 1, "'127.0.0.1 2' '127.0.0.1 3'")),
        ("b", "network_mode: 'service:a'", &script("B", 2, "'localhost 1'")),
        ("c", "network_mode: host", &script("C", 3, "'a 1' 'a 2' '127.0.0.1 4'")),
        ("d", "network_mode: host", &script("D", 4, "'127.0.0.1 3'")),
        ("e", "network_mode: none", &script("E", 5, "'127.0.0.1 5' '10.0.0.1 1'")),
    ];
    let expected = [
        "a: B nc: can't connect to remote host (127.0.0.1): Connection refused",
        "b: A",
        "c: A B D",
        "d: C",
        "e: E nc: can't connect to remote host (10.0.0.1): Network is unreachable",
    ];
    assert_eq!(log(&project(), &services, ""), expected);
}

#[test]
fn the_image_gives_its_start_period() {
    let check = r#""Test": ["CMD-SHELL", "test -e /up"], "StartPeriod": 400000000000, "StartInterval": 50000000000"#;
    let project = project_with(&format!(r#""Healthcheck": {{{check}}}"#));
    project.write("compose.yaml", "services: {a: {image: 'a:1', command: sh -c 'sleep 380; true >/up; sleep 9999'}}");
    project.run("run compose.yaml --no-record --fault none").expect(0);
}

#[test]
fn all_missing_images_are_listed_and_podmans_are_found() {
    let project = Project::empty();
    project.pack("web", "--program sh --tag localhost/shop_web:latest");
    let web = "name: shop\nservices:\n  web: {build: ., command: sh -c 'echo up'}\n";
    project.write("compose.yaml", web);
    project.experiment("compose('compose.yaml')", "stop = time_limit('1s')");
    assert_eq!(project.log("t.star"), ["web: up"]);
    project.write("compose.yaml", &format!("{web}  a: {{image: 'x:1'}}\n  b: {{image: 'x:1'}}\n  c: {{build: .}}"));
    let lines = ["x:1, for a, b", "shop-c, for c", "docker pull x:1 && docker compose build"];
    project.run("run compose.yaml").expect(2).expect_stderr(&lines);
}

#[test]
fn the_kernel_of_a_frozen_service_still_answers() {
    let project = project();
    let file = "x-all: &all {image: 'a:1', healthcheck: {test: 'true', interval: 5s}}
services:
  db: {<<: *all, command: nc -ll -p 1 -e cat}
  api: {<<: *all, command: [sh, -c, 'while sleep 1; do nc -w 1 db 1 -e busybox true && echo connects; done']}";
    project.write("compose.yaml", file);
    let during = |fault: &str| {
        project.run(&format!("run compose.yaml --stay 1s --fault '{fault} for 3s'")).expect(0);
        let log = project.run("logs latest").expect(0).out;
        log.split(" fault ").nth(1).unwrap().to_owned()
    };
    assert!(during("freeze db").contains("| connects"));
    assert!(!during("freeze api").contains("| connects"));
    assert!(!during("cut off db").contains("| connects"));
}
