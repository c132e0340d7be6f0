//! Tests unmodified programs in virtual time: `maelstrom explore`, and `maelstrom(..)` and `servers(..)` in experiments.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_test_kit::scaled;
use serde_json::Value;

use crate::support::lab::Lab;
use crate::support::{CommandOutput, finish, folder, mock_program, root, rumormill, run};

fn source(name: &str) -> String {
    root().join(name).display().to_string()
}

pub fn write(folder: &Path, peers: usize, protocol: &str, faults: &str) {
    let fixed = r#"title = "t", topology = full(), network = latency(uniform = ("1ms", "5ms"))"#;
    let parameters = format!(r#"[count("peers", {peers}), text("mode", "")]"#);
    let text = format!("experiment({fixed}, parameters = {parameters}, protocol = {protocol}, faults = [{faults}])");
    fs::write(folder.join("t.star"), text).unwrap();
}

fn nodes(folder: &Path, workload: &str, command: &[&str]) {
    let protocol = format!("maelstrom({command:?}, workload = {workload:?}, final_reads_at = 2.5, think_time = 0.05)");
    write(
        folder,
        2,
        &protocol,
        r#"at("0s", nemesis("2s", kinds = ["delay"], settle = "0s")), at("0s", clients(2, "2s"))"#,
    );
}

/// Writes an experiment with one host.
fn shell(folder: &Path, script: &str, more: &str, faults: &str) {
    write(folder, 1, &format!(r#"servers([host("a", ["sh", "-c", {script:?}])]{more})"#), faults);
}

pub fn simulate(folder: &Path, seed: u64) -> CommandOutput {
    run(folder, ["run", "t.star", "--no-record", "--json", &format!("--seed={seed}")])
}

pub fn violation(report: &Value) -> &str {
    report["violations"][0]["text"].as_str().unwrap_or_else(|| panic!("{report:#}"))
}

/// Returns the processes whose command lines have this text.
fn processes_with(text: &str) -> usize {
    let lines = fs::read_dir("/proc").unwrap().filter_map(|entry| fs::read(entry.ok()?.path().join("cmdline")).ok());
    lines.filter(|line| String::from_utf8_lossy(line).contains(text)).count()
}

#[test]
fn each_workload_passes_a_correct_node_and_fails_a_broken_one() {
    let (folder, node) = (folder(), source("examples/maelstrom/node.py"));
    let workloads = [
        ("broadcast", "lost"),
        ("lin-kv", "nonlinearizable"),
        ("kafka", "inconsistent-offsets"),
        ("echo", "wrong-echo"),
        ("unique-ids", "duplicate-id"),
        ("g-set", "lost"),
        ("g-counter", "wrong-count"),
        ("pn-counter", "wrong-count"),
        ("txn-list-append", "incompatible-order"),
        ("txn-rw-register", "G"),
    ];
    // `maelstrom::` runs all of them in real time.
    for (workload, anomaly) in workloads.into_iter().take(scaled(3, workloads.len())) {
        nodes(folder.path(), workload, &["python3", &node, workload]);
        let found =
            run(folder.path(), ["explore", "t.star", "--json", "--seeds=1..3", "--no-guidance"]).expect(0).json();
        assert!(found["checked"].as_array().unwrap().contains(&"valid_history".into()), "{workload}: {found:#}");
        nodes(folder.path(), workload, &["python3", &node, workload, "broken"]);
        let report = simulate(folder.path(), 1).expect(1).json();
        assert!(violation(&report).starts_with(anomaly), "{workload}: {report:#}");
    }
}

#[test]
fn nodes_in_three_runtimes_repeat_their_digests_while_they_compete_for_the_cores() {
    let folder = folder();
    let mut rustc = Command::new("rustc");
    rustc.args(["--edition=2024", &source("tests/cli/programs/echo.rs"), "--out-dir"]).arg(folder.path());
    assert!(rustc.status().unwrap().success());
    let [python, javascript] = ["examples/maelstrom/node.py", "tests/cli/programs/echo.js"].map(source);
    for (workload, command) in
        [("g-set", &["python3", &python, "g-set"][..]), ("echo", &["node", &javascript]), ("echo", &["./echo"])]
    {
        nodes(folder.path(), workload, command);
        let digests = (1..=scaled(2, 5)).map(|seed| {
            let start = |_| {
                rumormill(folder.path())
                    .args(["run", "t.star", "--no-record", "--json"])
                    .arg(format!("--seed={seed}"))
                    .spawn()
            };
            let children: Vec<_> = (0..scaled(3, 20)).map(start).collect();
            let digests: Vec<_> =
                children.into_iter().map(|it| finish(it.unwrap()).expect(0).json()["digest"].take()).collect();
            assert!(digests.iter().all(|it| it.is_string() && *it == digests[0]), "{command:?}: {digests:?}");
            digests[0].clone()
        });
        let digests: Vec<_> = digests.collect();
        assert_ne!(digests[0], digests[1]);
    }
}

#[test]
fn a_failure_is_shrunk_saved_with_hashes_and_replayed_also_in_the_lab() {
    let folder = folder();
    let node = folder.path().join("node.sh");
    fs::copy(source("tests/cli/programs/wrong_echo.sh"), &node).unwrap();
    let flags = "maelstrom explore --json -w echo --node-count 2 --time-limit 1 --nemesis partition --bin node.sh";
    let found = run(folder.path(), flags.split(' ')).expect(1).json();
    let failure = &found["failure"];
    // The final reads make the only call that is needed.
    assert_eq!((&failure["peers"], &failure["faults"]), (&1.into(), &0.into()), "{found:#}");
    assert!(failure["explanation"].to_string().contains("nonsense"), "{found:#}");
    assert_eq!(failure["names"]["1"], "n0", "{found:#}");
    assert_eq!(processes_with(node.to_str().unwrap()), 0);

    let file = failure["file"].as_str().unwrap();
    let replay = || run(folder.path(), ["run", file, "--no-record", "--json"]).expect(1);
    let (first, second) = (replay(), replay());
    assert!(first.json()["digest"] == second.json()["digest"] && !second.err.contains("changed"), "{second:#?}");
    let lab = Lab::start(folder.path(), &["--experiments", "failures"]);
    let name = Path::new(file).file_stem().unwrap().to_str().unwrap();
    let launched = lab.launch(&serde_json::json!({ "experiment": name }));
    let shown = lab.until(&launched, |it| it.to_string().contains("violated")).to_string();
    assert!(shown.contains("wrong-echo"), "{shown}");

    fs::write(&node, fs::read_to_string(&node).unwrap() + "# edited\n").unwrap();
    replay().expect_stderr(&["node.sh has changed since this failure was saved"]);
}

#[test]
fn a_search_of_maelstrom_nodes_is_divided_into_shards() {
    let (folder, node) = (folder(), source("examples/maelstrom/node.py"));
    let explore = |limit: &str, shard: &str| {
        let flags = "maelstrom explore -w echo --node-count 1 --test-count 2 --no-guidance --time-limit".split(' ');
        run(folder.path(), flags.chain([limit, "--shard", shard, "--bin", &node, "echo"]))
    };
    explore("2", "1/2").expect(0);
    explore("3", "2/2").expect(2).expect_stderr(&["maelstrom-echo.star has another experiment"]);
    explore("2", "2/2").expect(0);
    assert_eq!(run(folder.path(), ["merge", ".", "--json"]).expect(0).json()["held"], 2);
}

#[test]
fn a_failure_of_maelstrom_nodes_on_another_host_is_saved_here() {
    let folder = folder();
    mock_program(folder.path(), "broken", "exit 3");
    let mut explore = rumormill(folder.path());
    explore.env("PATH", mock_program(folder.path(), "ssh", r#"[ $1 = -V ] || exec sh -c "$4""#));
    explore.args("maelstrom explore -w echo --node-count 1 --test-count 1 --time-limit 1 --shards 1".split(' '));
    explore.args(["--on=ssh://127.0.0.1", "--remote-binary", env!("CARGO_BIN_EXE_rumormill")]);
    finish(explore.args(["--bin", "./broken"]).spawn().unwrap()).expect(1);
    let again = run(folder.path(), ["run", "failures/maelstrom-echo-seed-1.star", "--no-record", "--json"]);
    assert!(violation(&again.expect(1).json()).starts_with("n0 exited with the code 3"));
}

#[test]
fn a_node_that_misbehaves_fails_with_its_name_and_its_last_lines() {
    let folder = folder();
    for (script, text) in [
        ("echo hello; sleep 9", "n0 printed a line that is not JSON"),
        ("echo oops >&2; exit 3", "n0 exited with the code 3. Its last lines:\n    oops"),
        ("kill -SEGV $$", "n0 was killed by signal 11"),
        ("true", "n0 ended"),
        ("sleep 99", "n0 did not answer init with init_ok within 10s"),
    ] {
        nodes(folder.path(), "g-set", &["sh", "-c", script]);
        let report = simulate(folder.path(), 1).expect(1).json();
        assert!(violation(&report).starts_with(text), "{report:#}");
    }
}

#[test]
fn a_program_sees_linux_and_can_report_its_own_operations() {
    let folder = folder();
    let host = format!(r#"host("a", ["python3", {:?}], client = True)"#, source("tests/cli/programs/linux.py"));
    write(folder.path(), 1, &format!(r#"servers([{host}], workload = "register")"#), r#"at("9s", wait())"#);
    for seed in 1..=3 {
        let report = simulate(folder.path(), seed).expect(1).json();
        assert!(violation(&report).ends_with("nothing had written: #1000002 read 4"), "{report:#}");
    }
}

#[test]
fn what_cannot_be_simulated_is_named_and_is_neither_a_bug_nor_a_pass() {
    let folder = folder();
    let (changing, is_over) = (folder.path().join("changing"), AtomicBool::new(false));
    let reads = format!("cat {}", changing.display());
    let refusals = [
        ("ipcmk -Q", "a used the system call msgget, which is not simulated"),
        ("while :; do n=$((n + 1)); done", "a has run for 300ms without a system call"),
        (&reads, "a has diverged"),
    ];
    let outputs = std::thread::scope(|scope| {
        scope.spawn(|| {
            for count in (0_u64..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                fs::write(folder.path().join("new"), format!("{count}\n")).unwrap();
                fs::rename(folder.path().join("new"), &changing).unwrap();
                std::thread::sleep(std::time::Duration::from_micros(100));
            }
        });
        let outputs = refusals.map(|(script, _)| {
            shell(folder.path(), script, r#", timeout = "300ms""#, r#"at("1s", wait())"#);
            run(folder.path(), ["explore", "t.star", "--seeds=1..100"])
        });
        is_over.store(true, Ordering::Relaxed);
        outputs
    });
    outputs.into_iter().zip(refusals).for_each(|(output, (_, text))| _ = output.expect(2).expect_stderr(&[text]));
}

#[test]
fn a_missing_facility_is_named() {
    // Like Docker's default profile, this filter fails `personality` with EPERM.
    const DENY: &str = r#"
import ctypes, os, struct, sys
code = [(0x20, 0, 0, 0), (0x15, 0, 1, 135), (6, 0, 0, 0x50001), (6, 0, 0, 0x7FFF0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *it) for it in code))
prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
assert prctl(38, *map(word, (1, 0, 0, 0))) == prctl(22, word(2), struct.pack("HP", 4, ctypes.addressof(code))) == 0
os.execv(sys.argv[1], sys.argv[1:])"#;
    let folder = folder();
    shell(folder.path(), "true", "", "");
    let mut command = Command::new("python3");
    command.args(["-c", DENY, env!("CARGO_BIN_EXE_rumormill"), "explore", "t.star"]).current_dir(folder.path());
    let output = finish(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    output.expect(2).expect_stderr(&["does not allow turning off address randomization", "maelstrom test"]);
}

#[test]
fn invalid_hosts_are_refused_with_advice() {
    let folder = folder();
    for (peers, hosts, text) in [
        (1, r#"[host("a", ["no-such-program"])]"#, "no-such-program is no executable file"),
        (2, r#"[host("a", ["sh"])]"#, "must be the number of hosts, which is 1"),
        (2, r#"[host("a", ["sh"]), host("a", ["sh"])]"#, "\"a\" is not a free host name"),
        (1, r#"[host("a", ["sh"], file = {})]"#, "unknown field `file`"),
        (1, r#"[host("a", ["sh"], files = {"../x": ""})]"#, "needs a path within its folder"),
        (1, r#"[host("a", ["sh"])], workload = "set""#, "need each other"),
        (1, r#"[host("a", ["sh"], user = "a:b")]"#, "the user \"a:b\" of a is no name"),
        (1, r#"[host("a", ["sh"], disk_size = "much")]"#, "must be from \"1MiB\""),
        (1, "[]", "expected hosts"),
    ] {
        write(folder.path(), peers, &format!("servers({hosts})"), "");
        run(folder.path(), ["run", "t.star"]).expect(2).expect_stderr(&[text]);
    }
}

#[test]
fn redis_loses_an_acknowledged_write_in_a_power_cut_unless_it_always_syncs() {
    let clients = rumormill_test_kit::installed("clients");
    let (folder, path) = (folder(), std::env::var("PATH").unwrap());
    let path = format!("{}/bin:{path}", clients.display());
    let command = |words: String| {
        let mut command = rumormill(folder.path());
        finish(
            command
                .args(words.split(' '))
                .arg(source("examples/servers/redis.star"))
                .env("PATH", &path)
                .spawn()
                .unwrap(),
        )
    };
    let mut seeds = (1..=20).map(|seed| command(format!("run --no-record --json --seed={seed}")));
    let failed = seeds.find(|it| it.code != Some(0)).unwrap().expect(1).json();
    assert!(violation(&failed).starts_with("lost"));
    assert_eq!(failed["names"]["1"], "redis");
    if rumormill_test_kit::is_full() {
        let told = command(format!("run --no-record --seed={}", failed["seed"])).out;
        for part in ["redis lost an acknowledged write", "loses power", ".incr.aof", "has not synced"] {
            assert!(told.contains(part), "{part:?} is not in\n{told}");
        }
        assert!(!told.contains("peer 1"), "{told}");
    }
    let always = format!("explore --no-guidance --appendfsync=always --seeds=1..{}", scaled(8, 80));
    command(always).expect(0).expect_stdout(&["No failure in ", " no_error, valid_history"]);
}

#[test]
fn a_store_of_one_host_keeps_its_acknowledged_writes_through_power_cuts() {
    let folder = folder();
    run(folder.path(), ["store", "init", "--dir=shop", "--hosts=10.0.0.1"]).expect(0);
    let store = format!(
        "test -d store || {{ cp -r {{folder}}/shop/10.0.0.1 store; sync; }}; exec {} store serve --dir store",
        env!("CARGO_BIN_EXE_rumormill")
    );
    let client =
        "export REDISCLI_AUTH=$(cat {folder}/shop/10.0.0.1/token); sleep 0.5; test $(redis-cli -h a set x 1) = OK &&
        sleep 2 && test \"$(redis-cli -h a get x)\" = 1";
    let hosts = format!(r#"servers([host("a", ["sh", "-c", {store:?}]), host("client", ["sh", "-c", {client:?}])])"#);
    let cuts = [(1000, 1100), (1104, 1200), (1212, 1300)];
    let cuts = cuts.map(|(cut, back)| format!(r#"at("{cut}ms", crash(1)), at("{back}ms", restart(1)), "#)).concat();
    write(folder.path(), 2, &hosts, &(cuts + r#"at("3s", wait())"#));
    run(folder.path(), ["explore", "t.star", &format!("--seeds=1..{}", scaled(6, 60))]).expect(0);
}
