//! Volumes and bind mounts, of one host and of several.

use crate::support::project::Project;

fn host(name: &str, script: &str, mounts: &str) -> String {
    format!("host('{name}', ['sh', '-c', {script:?}], image = 'sh:1', mounts = [{mounts}])")
}

fn log(project: &Project, hosts: &[String], faults: &str) -> Vec<String> {
    project.experiment(&format!("[{}]", hosts.join(", ")), &format!("faults = [{faults}], stop = time_limit('5s')"));
    project.log("t.star")
}

const SHARED: &str = "dict(target = '/v', volume = 'v')";

#[test]
fn bind_mounts_are_copies_that_hosts_share() {
    let project = Project::with_shell(&["cat", "mv"]);
    project.write("data/sub/file", "real\n");
    let writer = host(
        "a",
        "cat /d/sub/file; echo changed >/d/sub/file; echo own >/d/own/x; mv /d/own/x /d/sub; echo /d/*",
        "dict(target = '/d', source = 'data'), dict(target = '/d/own')",
    );
    let reader = host(
        "b",
        "sleep 1; cd -P /e; cat file x; echo $PWD; true >file || true",
        "dict(target = '/e', source = 'data/sub', read_only = True)",
    );
    let lines = log(&project, &[writer, reader], "");
    assert_eq!(lines[..5], ["a: real", "a: /d/own /d/sub", "b: changed", "b: own", "b: /e"]);
    assert!(lines[5].contains("Read-only file system"), "{lines:?}");
    assert_eq!(project.read("data/sub/file"), "real\n");
}

#[test]
fn a_volume_outlives_a_kill_and_a_tmpfs_does_not() {
    let project = Project::with_shell(&["cat"]);
    let mounts = format!("{SHARED}, dict(target = '/own', volume = 'own'), dict(target = '/t', tmpfs = True)");
    let writer =
        host("a", "for it in v own t; do printf $it >>/$it/f; done; echo $(cat /v/f /own/f /t/f); sleep 9", &mounts);
    let lines = log(
        &project,
        &[writer, host("b", "sleep 1.5; printf B >>/v/f", SHARED)],
        "at('1s', kill('a')), at('2s', restart('a'))",
    );
    assert_eq!(lines, ["a: vownt", "a: vBvownownt"]);
}

#[test]
fn a_lock_excludes_other_hosts_until_its_holder_dies() {
    let project = Project::with_shell(&["flock"]);
    let holder = host("a", "exec 3>/v/lock; flock 3; sleep 1.5; echo holds; sleep 9", SHARED);
    let waiter = host("b", "sleep 1; exec 3>/v/lock; flock -n 3 || echo taken; flock 3; echo got", SHARED);
    assert_eq!(log(&project, &[holder, waiter], "at('2s', kill('a'))"), ["b: taken", "a: holds", "b: got"]);
}

#[test]
fn inotify_reports_another_hosts_write_and_its_fifo_is_refused() {
    let project = Project::with_shell(&["tail", "mkfifo"]);
    let writer = host("a", "mkfifo /v/fifo; : >/v/f; sleep 2; echo news >>/v/f", SHARED);
    assert_eq!(log(&project, &[writer.clone(), host("b", "sleep 1; tail -s 99 -f /v/f", SHARED)], ""), ["b: news"]);
    project
        .experiment(&format!("[{writer}, {}]", host("b", "sleep 1; echo >/v/fifo", SHARED)), "stop = time_limit('5s')");
    project.run("run t.star").expect(2).expect_stderr(&["another host's socket or FIFO"]);
}

/// Its write-ahead log needs record locks and a shared mapping.
#[test]
fn two_hosts_use_one_sqlite_database() {
    let project = Project::empty();
    project.pack("sh", "--program sh --python");
    let code = "import sqlite3, sys, time
time.sleep(float(sys.argv[1]))
db = sqlite3.connect('/v/db', isolation_level=None)
db.executescript('pragma journal_mode=wal; create table if not exists t as select 0 as n')
time.sleep(1 - float(sys.argv[1]))
for _ in range(10):
    db.execute('begin immediate')
    [[n]] = db.execute('select n from t')
    time.sleep(0.01)
    db.execute('update t set n = ?', [n + 1])
    db.execute('commit')
    time.sleep(0.02)
time.sleep(2 + 2 * float(sys.argv[1]))
print(*db.execute('select n from t'))";
    project.write("v/count.py", code);
    let hosts = [("a", 0.0), ("b", 0.5)]
        .map(|(name, delay)| host(name, &format!("python3 /v/count.py {delay}"), "dict(target = '/v', source = 'v')"));
    assert_eq!(log(&project, &hosts, ""), ["a: (20,)", "b: (20,)"]);
}

#[test]
fn each_start_of_the_command_finds_its_tmpfs_empty() {
    let project = Project::with_shell(&[]);
    project.script("a", "echo /run/*.pid /dev/shm/*; : >/run/a.pid >/dev/shm/a; always m true; sleep 2");
    let mounts = "dict(target = '/run', tmpfs = True), dict(target = '/a', source = 'a')";
    let host = format!("host('a', ['/a'], image = 'sh:1', restart = 'always', mounts = [{mounts}])");
    assert_eq!(log(&project, &[host], "at('1s', kill('a')), at('2s', restart('a'))"), ["a: /run/*.pid /dev/shm/*"; 3]);
    project.run("explore t.star --seeds 1").expect(0).expect_stdout(&["1 of 1 assertions reached"]);
}

#[test]
fn a_power_cut_loses_only_unsynced_writes_on_which_no_other_host_relies() {
    let project = Project::with_shell(&["sync", "flock"]);
    for (sync, other, code) in [
        ("sync", ":", 0),
        ("sync f", ":", 0),
        (":", "echo >g", 1),
        (":", "echo >>f", 0),
        (":", "exec 3>lock; flock 3", 0),
    ] {
        let writer =
            host("a", &format!("cd /v; test -e /begun || {{ : >/begun; sync; echo x >f; {sync}; }}; sleep 9"), SHARED);
        let reader = host("b", &format!("cd /v; sleep 0.5; {other}; sleep 2; read it <../v/f; test $it = x"), SHARED);
        project.experiment(
            &format!("[{writer}, {reader}]"),
            "faults = [at('1s', crash('a')), at('2s', restart('a')), at('3s', wait())]",
        );
        let output = project.run("explore t.star --seeds 1..6 --threads 1").expect(code).out;
        assert_eq!(output.contains("when the power cut undoes this"), code == 1, "{output}");
    }
}

#[test]
fn a_power_cut_of_all_writers_spares_none() {
    let project = Project::with_shell(&["sync", "flock"]);
    for (sync, code) in [(":", 1), ("sync f", 0)] {
        let hosts = [("a", 0.1), ("b", 0.2)].map(|(name, delay)| {
            let check = "test -e /begun && { read it <f; test $it = a; exit; }; : >/begun; sync";
            host(
                name,
                &format!("cd /v; {check}; sleep {delay}; exec 3>>f; flock -s 3; echo {name} >&3; {sync}; sleep 9"),
                SHARED,
            )
        });
        let faults = "faults = [at('1s', crash(['a', 'b'])), at('2s', restart(['a', 'b'])), at('3s', wait())]";
        project.experiment(&format!("[{}]", hosts.join(", ")), faults);
        project.run("explore t.star --seeds 1..6 --threads 1").expect(code);
    }
}
