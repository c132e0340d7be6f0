//! The ways in that the command line has. Their programs are in `programs`.

use crate::Defect;
use crate::support::{folder, root, rumormill};

/// The clients wait for an interpreter to start, and end before the server's only restart.
const FAULTS: &str = "at('1s', clients(1, '100ms')), at('1700ms', crash(1)), at('1800ms', restart(1))";

/// What a protocol has to ask for. Hosts have final reads by default.
const FINAL_READS: &str = "at('0s', final_reads(within = '2s'))";

/// Gives a storm the time to reach a low limit.
const EVENT_LIMIT: &str = "at('0s', event_limit(800)), at('4s', wait())";

const EXPLORE: &str = "explore t.star --seeds 1..2 --threads 1";

/// Hosts get one run without an explanation, because shrinking restarts their programs hundreds of times. `run` has the
/// same judge as a search, as the two columns of Python show.
const RUN: &str = "run t.star --no-record --json";

fn program(name: &str) -> String {
    root().join("tests/verdicts/programs").join(name).display().to_string()
}

/// Writes `t.star` with these arguments of `experiment`, and runs a command.
fn outcome(defect: Defect, peers: u32, arguments: &str, command: &str) -> (i32, String) {
    let (folder, defect) = (folder(), defect.name());
    let parameters = format!("[count('peers', {peers}, min = {peers}), text('defect', '{defect}')]");
    let source = format!("experiment(title = 't', parameters = {parameters}, {arguments})");
    std::fs::write(folder.path().join("t.star"), source).unwrap();
    let child = rumormill(folder.path()).args(shlex::split(command).unwrap()).spawn().unwrap();
    let output = crate::support::finish(child);
    (output.code.unwrap(), output.out + &output.err)
}

fn simulated(defect: Defect, peers: u32, protocol: &str, faults: &str, command: &str) -> (i32, String) {
    let network = "topology = full(), network = latency(uniform = ('1ms', '2ms'))";
    outcome(defect, peers, &format!("protocol = {protocol}, faults = [{faults}], {network}"), command)
}

fn protocol(defect: Defect, protocol: &str, command: &str) -> (i32, String) {
    simulated(defect, 1, protocol, &format!("{FAULTS}, {FINAL_READS}, {EVENT_LIMIT}"), command)
}

pub fn python_search(defect: Defect) -> (i32, String) {
    protocol(defect, &format!("python({:?})", program("protocol.py")), EXPLORE)
}

pub fn python_run(defect: Defect) -> (i32, String) {
    protocol(defect, &format!("python({:?})", program("protocol.py")), RUN)
}

pub fn exhaustive(defect: Defect) -> (i32, String) {
    let call = |call: &str| format!("at('0s', request(1, '{call}'))");
    let calls = [r#"#1 {"f":"write","value":1}"#, r#"#2 {"f":"read","value":null}"#].map(call).join(", ");
    let command = "explore t.star --exhaustive --budgets crashes=1 --threads 1";
    simulated(defect, 1, &format!("python({:?})", program("protocol.py")), &calls, command)
}

/// Starts the Python SDK as any other program that speaks the lock-step protocol.
pub fn lock_step(defect: Defect) -> (i32, String) {
    let (sdk, file) = (format!("PYTHONPATH={}", root().join("python").display()), program("protocol.py"));
    let main = "import sys, rumormill._child; rumormill._child.main(sys.argv[1])";
    let command = ["env", &sdk, "PYTHONHASHSEED=0", "python3", "-B", "-c", main, &file];
    protocol(defect, &format!("lock_step({command:?})"), EXPLORE)
}

pub fn asyncio(defect: Defect) -> (i32, String) {
    let faults = FAULTS.replace("'100ms'", "'100ms', peers = 2");
    simulated(defect, 2, &format!("python({:?})", program("hosts.py") + ":Both"), &faults, RUN)
}

/// Returns a command whose exit code says nothing about the program's.
fn behind_a_pipe(role: &str) -> [String; 5] {
    ["sh", "-c", &format!("python3 -S $0 {role} $1 | cat"), &program("store.py"), "{defect}"].map(String::from)
}

pub fn servers(defect: Defect) -> (i32, String) {
    let (server, client) = (behind_a_pipe("server"), ["python3", "-S", &program("store.py"), "client", "{defect}"]);
    let hosts = format!("[host('server', {server:?}), host('client', {client:?}, client = True)]");
    simulated(defect, 2, &format!("servers({hosts}, workload = 'register')"), FAULTS, RUN)
}

pub fn maelstrom(defect: Defect) -> (i32, String) {
    let node = behind_a_pipe("node").map(|word| word.replace("{defect}", &defect.name()));
    let protocol = format!("maelstrom({node:?}, workload = 'lin-kv', final_reads_at = 1, think_time = 0.005)");
    simulated(defect, 1, &protocol, &format!("{FAULTS}, {EVENT_LIMIT}"), RUN)
}

/// Here the defects begin after some calls instead of a restart.
pub fn maelstrom_test(defect: Defect) -> (i32, String) {
    let flags = "-w lin-kv --node-count 1 --concurrency 2 --rate 200 --time-limit 2 --recovery-time 2";
    let (store, name) = (program("store.py"), defect.name());
    let (code, output) = outcome(defect, 1, "", &format!("maelstrom test {flags} --bin {store:?} worn-node {name}"));
    // This command has Maelstrom's exit codes, in which 2 means undecided.
    (if code == 2 && output.contains("undecided: ") { 3 } else { code }, output)
}

pub fn launched(defect: Defect) -> (i32, String) {
    let command = ["python3", &program("store.py"), "reporter", &defect.name()];
    let limit = if defect == Defect::Hangs { "1s" } else { "60s" };
    outcome(
        defect,
        1,
        &format!("protocol = program({command:?}), stop = targets_met(within = '{limit}')"),
        "run t.star",
    )
}
