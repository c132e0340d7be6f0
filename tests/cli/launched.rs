//! Experiments whose peers are external programs that open their own sockets.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::json;

use crate::support::http::request;
use crate::support::lab::{Lab, address_and_token};
use crate::support::processes::{alive, assert_all_exit};
use crate::support::{CommandOutput, Running, eventually, folder, only_entry, root, rumormill, run};

const PRELUDE: &str = "\
import os, socket, subprocess, sys, time
me, peers, own, total, port = map(int, sys.argv[-5:])
lab = socket.create_connection(('127.0.0.1', port))
def report(text): lab.sendall(text.encode())
def end(): report(f'END{100 + me};'); assert lab.recv(2) == b'OK'
";

fn write(folder: &Path, code: &str, more: &str) {
    fs::write(folder.join("peer.py"), format!("{PRELUDE}{code}")).unwrap();
    let parameters = "[count('peers', 2), expression('messages', '10 * peerid', variables = ['peerid'])]";
    let program = "program(['python3', 'peer.py', '$(touch x); *'])";
    fs::write(
        folder.join("e.star"),
        format!("experiment(title = 't', protocol = {program}, parameters = {parameters}, {more})"),
    )
    .unwrap();
}

fn launch(folder: &Path, code: &str, more: &str) -> CommandOutput {
    write(folder, code, more);
    run(folder, ["run", "e.star", "--json"])
}

#[test]
fn the_udp_flood_completes() {
    let (folder, experiment) = (folder(), root().join("examples/python/udp-flood.star"));
    let report = run(folder.path(), ["run", experiment.to_str().unwrap(), "--peers", "3", "--json"]).expect(0).json();
    assert_eq!(report["targets"], json!({"messages": {"met": 3, "peers": 3}}));
    assert!(report["messages"]["sent"].as_u64() >= Some(3), "{report:#}");
}

#[test]
fn launcher_passes_arguments_and_captures_peer_output() {
    let folder = folder();
    // Peer 1 reports a message to peer 2 before peer 2 has reported any event, and exits only after peer 2 has ended.
    let code = "\
print(sys.argv[1:-1])
if me == 1: report('CON101,A;COM101,102,A;nonsense;'); open('sent', 'w')
while not os.path.exists('sent'): time.sleep(0.01)
if me == 2: time.sleep(0.3); open('late', 'w')
end()
assert os.path.exists('late')";
    assert_eq!(launch(folder.path(), code, "").expect(0).json()["messages"]["sent"], 1);
    let output = fs::read_to_string(only_entry(&folder.path().join("runs")).join("output/peer-2.log")).unwrap();
    assert_eq!(output, "['$(touch x); *', '2', '2', '20', '30']\n");
    assert_eq!(run(folder.path(), ["logs", "latest", "2"]).expect(0).out, format!("102 | {output}"));
    run(folder.path(), ["logs", "latest", "--json"]).expect(0).expect_stdout(&["output/peer-1.log"]);
    assert!(run(folder.path(), ["export", "latest", "--format", "csv"]).expect(0).out.contains("nonsense"));
}

#[test]
fn crashes_restarts_and_pauses_are_applied_to_launched_processes() {
    let folder = folder();
    // Peer 1 ends only after a restart. Peer 2 starts paused and, once resumed, asserts that peer 1 has restarted.
    let code = "\
if me == 1 and not os.path.exists('first'): open('first', 'w'); time.sleep(600)
if me == 1: open('second', 'w')
assert os.path.exists('second')
end()";
    let faults = "faults = [at('0s', pause(2)), at('3s', crash(1)), at('3100ms', restart(1)), at('6s', resume(2))]";
    launch(folder.path(), code, faults).expect(0);
    let csv = run(folder.path(), ["export", "latest", "--format", "csv"]).expect(0).out;
    assert_eq!([",crashed,", ",restarted,", ",done,"].map(|kind| csv.matches(kind).count()), [1, 1, 2]);
}

#[test]
fn a_failure_shows_the_last_lines_of_program_output() {
    let folder = folder();
    let early = ["before it reported END", "its last lines"];
    launch(folder.path(), "import nowhere", "")
        .expect(1)
        .expect_stderr(&early)
        .expect_stderr(&["No module named 'nowhere'"]);
    launch(folder.path(), "print('bye')", "").expect(1).expect_stderr(&early).expect_stderr(&["bye"]);
    launch(folder.path(), "end(); 1 / 0", "").expect(1).expect_stderr(&["ZeroDivisionError"]);
    let unmet = launch(folder.path(), "report(f'CTM{100 + me},all,1,2;'); end()", "").expect(1).json();
    assert_eq!(unmet["violations"][0]["property"], "done_means_targets_met");
    launch(folder.path(), "", "network = loss(0.1)").expect(2).expect_stderr(&["own sockets", "remove network"]);
    run(folder.path(), ["explore", "e.star"]).expect(2).expect_stderr(&["processes"]);
    fs::write(
        folder.path().join("e.star"),
        "experiment(title = 't', protocol = program(['pithon']), parameters = [count('peers', 2)])",
    )
    .unwrap();
    run(folder.path(), ["run", "e.star"]).expect(1).expect_stderr(&["cannot start pithon", "install it"]);
}

#[test]
fn killing_the_run_command_terminates_paused_peers_and_their_children() {
    let folder = folder();
    let code = "\
child = subprocess.Popen(['sleep', '600'])
open(f'{me}.new', 'w').write(f'{os.getpid()} {child.pid}'); os.rename(f'{me}.new', f'{me}.pids')
if me == 2: os.kill(os.getpid(), 19)
time.sleep(600)";
    write(folder.path(), code, "");
    let mut parent = Running::spawn(rumormill(folder.path()).args(["run", "e.star"]));
    let read = |peer| {
        eventually(Duration::from_secs(60), || fs::read_to_string(folder.path().join(format!("{peer}.pids"))).ok())
    };
    let pids: Vec<u32> =
        [1, 2].map(|peer| read(peer).unwrap()).join(" ").split(' ').map(|pid| pid.parse().unwrap()).collect();
    assert!(pids.iter().all(|&pid| alive(pid)));
    parent.kill();
    assert_all_exit(&pids, 60);
}

#[test]
fn the_walk_through_for_visual_dispersy_works() {
    let folder = folder();
    let page = fs::read_to_string(root().join("docs/start/from-visual-dispersy.md")).unwrap();
    let blocks = page.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let commands: Vec<Vec<String>> = blocks.flat_map(str::lines).map(|line| shlex::split(line).unwrap()).collect();
    assert_eq!(commands.len(), 7);
    for command in &commands {
        let words: Vec<&str> = command.iter().map(String::as_str).collect();
        match words[..] {
            ["mkdir", "-p", name] => fs::create_dir(folder.path().join(name)).unwrap(),
            ["cp", from, to] => {
                let from = root().join(from);
                fs::copy(&from, folder.path().join(to).join(from.file_name().unwrap())).unwrap();
            }
            ["rumormill", "list"] => run(folder.path(), ["list"]).expect(0).expect_stdout(&["example_community"]),
            ["rumormill", "run", .., "--watch"] => watch_the_flood(folder.path(), &words[1..]),
            ["rumormill", "run", ..] => {
                let report = run(folder.path(), [&words[1..], &["--json"]].concat()).expect(0).json();
                assert_eq!(report["targets"]["messages"]["met"], report["peers"]);
                assert!(report["messages"]["sent"].as_u64() >= Some(2), "{report:#}");
            }
            ["rumormill"] => launch_the_example_in_the_lab(folder.path()),
            _ => panic!("the test does not know {words:?}"),
        }
    }
}

/// Sees the flood in progress: its peers have exchanged messages, and all still wait for more.
fn watch_the_flood(folder: &Path, arguments: &[&str]) {
    let mut command = rumormill(folder);
    command.args(arguments).env_remove("DISPLAY").env_remove("WAYLAND_DISPLAY");
    let mut watched = Running::spawn(&mut command).graceful();
    let (address, token) = watched.lines().find_map(|line| address_and_token(&line)).unwrap();
    let status = eventually(Duration::from_secs(60), || {
        let status = request(&address, &token, "GET", "/api/runs/r1", None).json();
        (status["virtual_seconds"].as_f64() > Some(3.0) && status["messages"]["delivered"].as_u64() > Some(9))
            .then_some(status)
    });
    let status = status.expect("the flood lasts, and delivers messages");
    assert_eq!(status["state"], "running");
    assert_eq!(status["targets"]["messages"]["met"], 0);
}

fn launch_the_example_in_the_lab(folder: &Path) {
    let lab = Lab::start(folder, &["experiments/example_community.py"]);
    let gallery = lab.get("/api/experiments").json();
    let listed = gallery["experiments"].as_array().unwrap().iter().find(|it| it["name"] == "example_community");
    assert_eq!(listed.unwrap()["modes"], json!(["processes"]));
    let order = json!({"experiment": "example_community", "as": "processes", "values": {"messages": "2**peerid"}});
    for id in ["r1", &lab.launch(&order)] {
        let status = lab.until(id, |status| status["state"] == "ended");
        assert_eq!(status["outcome"], "completed", "{status:#}");
        assert_eq!(status["targets"]["messages"]["met"], 3);
    }
}

#[test]
fn a_bare_python_file_is_launched_or_told_what_it_lacks() {
    let folder = folder();
    let launch = |code: &str| {
        fs::write(folder.path().join("bare.py"), code).unwrap();
        run(folder.path(), ["run", "bare.py", "--peers", "1", "--messages", "7", "--json"])
    };
    let main = "import rumormill\nasync def main(me, peers, own, total, port):";
    let target = "rumormill.vz_report_target('a,b', own, 7)";
    let report = launch(&format!("{main} rumormill.vz_init_server_connection(port); {target}")).expect(0).json();
    assert_eq!(report["targets"], json!({"a b": {"met": 1, "peers": 1}}));
    launch(&format!("{main} {target}")).expect(1).expect_stderr(&["call vz_init_server_connection"]);
    launch(&format!("import dispersy.community\n{main} pass")).expect(1).expect_stderr(&["needs Python 2"]);
    launch(&format!("from dispersyviz import VisualDispersy\n{main} assert VisualDispersy().start()")).expect(0);
    launch("def main(): pass").expect(2).expect_stderr(&["visualserverport", "program(...)"]);
}
