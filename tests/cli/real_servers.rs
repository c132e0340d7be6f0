//! Packaged servers on the simulated Linux.

use std::fs;
use std::path::Path;

use rumormill_test_kit::{HOW_TO_INSTALL, scaled, target_folder};

use crate::supervised::violation;
use crate::support::{CommandOutput, finish, folder, root, rumormill};

/// Returns a `PATH` with the servers and their clients' Python, which must have `program`.
pub fn path_with(program: &str) -> String {
    let mut folders = vec![target_folder().join("clients/bin"), "/usr/lib/rabbitmq/bin".into()];
    folders.extend(fs::read_dir("/usr/lib/postgresql").into_iter().flatten().map(|it| it.unwrap().path().join("bin")));
    folders.extend(std::env::split_paths(&std::env::var("PATH").unwrap()));
    folders.extend(["/usr/sbin".into(), target_folder().join("tools/servers/bin"), target_folder().join("tools/etcd")]);
    let is_installed = folders.iter().any(|folder| folder.join(program).exists());
    assert!(is_installed, "{program} is missing; {HOW_TO_INSTALL}");
    std::env::join_paths(folders).unwrap().into_string().unwrap()
}

fn command(path: &str, experiment: &Path, words: &str) -> CommandOutput {
    let folder = folder();
    finish(rumormill(folder.path()).args(words.split(' ')).arg(experiment).env("PATH", path).spawn().unwrap())
}

/// Asserts that an example passes its seeds with power cuts, and loses data with the option `unsynced`.
fn assert_needs_its_syncs(example: &str, program: &str, seeds: u64, unsynced: &str) {
    let path = path_with(program);
    let experiment = root().join(format!("examples/servers/{example}.star"));
    let search = command(&path, &experiment, &format!("explore --no-guidance --seeds=1..{}", scaled(seeds, 50)));
    search.expect(0).expect_stdout(&["No failure in ", " no_error, valid_history", "recovers"]);
    let mut runs =
        (1..=20).map(|seed| command(&path, &experiment, &format!("run --no-record --json --seed={seed} {unsynced}")));
    assert!(runs.any(|run| run.code == Some(1) && violation(&run.json()).starts_with("lost")));
}

#[test]
fn sqlite_in_two_processes_loses_rows_only_without_syncs() {
    assert_needs_its_syncs("sqlite", "python3", 3, "--synchronous=off");
}

#[test]
fn postgres_loses_rows_only_without_syncs() {
    assert_needs_its_syncs("postgres", "initdb", 1, "--fsync=off");
}

/// Asserts that one run of a general workload passes, with evidence for a check.
fn assert_workload_passes(experiment: &str, program: &str, options: &str, check: &str) {
    let path = path_with(program);
    let experiment = root().join("examples/workloads").join(experiment);
    let report = command(&path, &experiment, &format!("run --no-record --json {options}")).expect(0).json();
    assert_eq!(report["activity"]["runs"]["with_success"], 1, "{report:#}");
    let lists_it = |key: &str| report[key].as_array().unwrap().contains(&check.into());
    assert!(lists_it("checks") && !lists_it("vacuous"), "{report:#}");
}

#[test]
fn the_general_workload_of_sqlite_runs() {
    assert_workload_passes("sql/sqlite.star", "python3", "--seed=1", "check_durable");
}

#[test]
fn the_general_workload_of_redis_runs() {
    assert_workload_passes("redis/redis.star", "redis-server", "--faults=none", "check_exact_copies");
}

#[test]
fn etcd_is_linearizable_unless_its_reads_are_serializable() {
    let path = path_with("etcd");
    let experiment = root().join("examples/servers/etcd.star");
    command(&path, &experiment, "explore --no-guidance --seeds=1..50").expect(0).expect_stdout(&["linearizable"]);
    command(&path, &experiment, "explore --reads=serializable").expect(1).expect_stdout(&["linearizable was violated"]);
}

#[test]
fn etcd_survives_a_rolling_upgrade_and_its_check_notices_if_there_was_none() {
    let path = path_with("etcd-3.5");
    let experiment = root().join("examples/servers/etcd-upgrade.star");
    command(&path, &experiment, "explore --verbose --no-guidance --seeds=1..10")
        .expect(0)
        .expect_stdout(&["30 set_command"]);
    command(&path, &experiment, "run --no-record --json --new=etcd").expect(1).expect_stdout(&["etcdcluster"]);
}

#[test]
fn zookeeper_loses_nodes_only_without_syncs() {
    assert_needs_its_syncs("zookeeper", "/usr/share/java/zookeeper.jar", 50, "--force-sync=no");
}

/// Each message has a hash of its sender's calls and output so far, so the digest covers those.
fn assert_recovers_and_repeats(case: &str, program: &str) {
    let experiment = root().join("tests/cli/packaged").join(case.replace('_', "-")).join("experiment.star");
    let path = path_with(program);
    let report = || command(&path, &experiment, "run --no-record --json").expect(0).json();
    let reports: Vec<_> = std::iter::repeat_with(report).take(scaled(2, 10)).collect();
    assert_eq!(reports[0]["activity"]["runs"]["with_success_after_faults"], 1, "{:#}", reports[0]);
    assert!(reports.iter().all(|report| report["digest"] == reports[0]["digest"]), "{reports:#?}");
}

macro_rules! cases {
    ($($case:ident: $program:literal,)*) => {
        mod serves_after_a_crash_and_repeats {$(
            #[test]
            fn $case() {
                super::assert_recovers_and_repeats(stringify!($case), $program);
            }
        )*}
    };
}

cases! {
    beanstalkd: "beanstalkd",
    dqlite: "dqlite-demo",
    grpcio: "python3",
    gunicorn: "gunicorn",
    lmdb: "python3",
    mariadb: "mariadbd",
    memcached: "memcached",
    mongodb: "mongod",
    mosquitto: "mosquitto",
    nats: "nats-server",
    nginx: "nginx",
    node: "node",
    postgres: "initdb",
    rabbitmq: "rabbitmq-server",
    sqlite_wal: "python3",
    valkey_cluster: "valkey-server",
    zookeeper: "/usr/share/java/zookeeper.jar",
}
