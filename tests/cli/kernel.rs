//! The simulated Linux: compared with the real one, and where it has no real counterpart, such as in a power cut.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Stdio};

use rumormill_test_kit::scaled;
use serde_json::Value;

use crate::supervised::{simulate, violation, write};
use crate::support::{CommandOutput, finish, folder, root, run};

fn output_of(command: &mut Command) -> CommandOutput {
    finish(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
}

fn source(name: &str) -> String {
    root().join("tests/cli/kernel").join(name).display().to_string()
}

/// Writes an experiment with one host. `more` has further arguments of `host`.
fn host(folder: &Path, command: &[&str], more: &str, faults: &str) {
    write(folder, 1, &format!("servers([host('a', {command:?}, {more})])"), &format!("{faults} at('50s', wait())"));
}

/// Runs the experiment, whose first host must end with the code 0.
fn finishes(folder: &Path, seed: u64) -> Value {
    let report = simulate(folder, seed).expect(0).json();
    assert_eq!(report["activity"]["ended"]["a"], 1, "{report:#}");
    report
}

fn assert_agrees_with_linux(family: &str, user: &str) {
    let folder = folder();
    let is_root = folder.path().metadata().unwrap().uid() == 0;
    assert!(is_root || user != "root", "only root can see how Linux answers root");
    let program = source(&format!("{family}.py"));
    let observed = folder.path().join("observed").display().to_string();
    let command = |mode| ["python3", "-BS", &program, mode, &observed, user, scaled("4", "60")];
    output_of(Command::new("python3").args(&command("record")[1..]).current_dir(folder.path())).expect(0);
    host(folder.path(), &command("compare"), &format!("user = {user:?}"), "");
    for seed in 1..=scaled(1, 5) {
        finishes(folder.path(), seed);
    }
}

macro_rules! families {
    ($($family:ident)*) => {
        mod agrees_with_linux_for_an_ordinary_user {$(
            #[test]
            fn $family() {
                super::assert_agrees_with_linux(stringify!($family), "user");
            }
        )*}

        mod agrees_with_linux_for_root {$(
            #[test]
            fn $family() {
                super::assert_agrees_with_linux(stringify!($family), "root");
            }
        )*}
    };
}

families!(files locks memory polls processes sequences sockets);

#[test]
fn a_difference_from_linux_fails_the_comparison() {
    let folder = folder();
    fs::write(folder.path().join("observed"), "something else\n").unwrap();
    host(folder.path(), &["python3", "-S", &source("polls.py"), "compare", "observed", "user"], "", "");
    assert!(violation(&simulate(folder.path(), 1).expect(1).json()).contains("Linux:     something else"));
}

#[test]
fn a_host_changes_real_files_only_in_its_own_layer_which_survives_a_power_cut() {
    let folder = folder();
    for name in ["changed", "moved", "removed"] {
        fs::write(folder.path().join(name), "real").unwrap();
    }
    let script = r#"set -e; cd {folder}
        test -e new || { echo ly >>changed; mv moved new; rm removed; mkdir /usr/mine; : >/dev/shm/x; sync; sleep 9; exit 1; }
        test "$(cat changed new | xargs) $(ls | xargs)" = "really real changed new t.star"
        test -d /usr/mine -a ! -e /dev/shm/x"#;
    host(folder.path(), &["sh", "-c", script], "", "at('1s', crash(1)), at('2s', restart(1)),");
    finishes(folder.path(), 1);
    for name in ["changed", "moved", "removed"] {
        assert_eq!(fs::read_to_string(folder.path().join(name)).unwrap(), "real");
    }
    assert!(!folder.path().join("new").exists() && !Path::new("/usr/mine").exists());
}

#[test]
fn only_a_host_of_root_sees_the_accounts_of_packages_and_their_files() {
    let folder = folder();
    assert_eq!(folder.path().metadata().unwrap().uid(), 0, "only root can give a real file to another account");
    let accounts = fs::read_to_string("/etc/passwd").unwrap();
    let account = accounts.lines().map(|line| line.split(':').collect::<Vec<_>>()).find(|it| it[2] == "2").unwrap();
    for (name, id) in [("packaged", 2), ("personal", 1001)] {
        fs::write(folder.path().join(name), "").unwrap();
        std::os::unix::fs::chown(folder.path().join(name), Some(id), None).unwrap();
    }
    for (user, owners) in [("root", format!("{} root", account[0])), ("user", "user user".into())] {
        let script = format!("cd {{folder}}; test \"$(stat -c %U packaged personal | xargs)\" = '{owners}'");
        host(folder.path(), &["sh", "-c", &script], &format!("user = {user:?}"), "");
        finishes(folder.path(), 1);
    }
}

#[test]
fn a_run_that_ends_before_its_programs_have_run_is_no_pass() {
    let folder = folder();
    write(folder.path(), 1, "servers([host('a', ['sh', '-c', 'sleep 1; exit 1'])])", "");
    simulate(folder.path(), 1).expect(3).expect_stderr(&["before its programs had done anything"]);
}

#[test]
fn a_store_to_a_mapped_file_survives_a_kill_and_may_miss_a_power_cut_unless_it_is_synced() {
    const PROGRAM: &str = "
import mmap, os, sys, time
if os.path.exists('f'):
    sys.exit(open('f').read() != 'new')
fd = os.open('f', os.O_CREAT | os.O_RDWR)
os.write(fd, b'old'), os.fsync(fd)
memory = mmap.mmap(fd, 3)
memory[:] = b'new'
eval(sys.argv[1]), time.sleep(9)";
    let folder = folder();
    let losses = |sync: &str, fault: &str| {
        host(
            folder.path(),
            &["python3", "-Sc", PROGRAM, sync],
            "",
            &format!("at('1s', {fault}(1)), at('2s', restart(1)),"),
        );
        (1..=8).filter(|seed| simulate(folder.path(), *seed).code != Some(0)).count()
    };
    assert_eq!([losses("0", "kill"), losses("memory.flush()", "crash"), losses("os.fsync(fd)", "crash")], [0; 3]);
    assert!((1..8).contains(&losses("0", "crash")));
}

#[test]
fn multicast_and_broadcast_reach_the_hosts_that_listen() {
    const PROGRAM: &str = "
from socket import *
import time
it, joins = socket(type=SOCK_DGRAM), gethostname() != 'b'
it.bind(('', 7)), it.setsockopt(SOL_SOCKET, SO_BROADCAST, 1), it.setblocking(False)
joins and it.setsockopt(IPPROTO_IP, IP_ADD_MEMBERSHIP, inet_aton('239.1.1.1') + bytes(4))
for address in ['239.1.1.1', '255.255.255.255']:
    time.sleep(1)
    gethostname() == 'c' and it.sendto(address[:3].encode(), (address, 7))
time.sleep(1)
assert not joins or it.recv(9) == b'239'
assert it.recvfrom(9) == (b'255', ('10.0.0.3', 7))";
    let folder = folder();
    let hosts = format!("servers([host(it, ['python3', '-Sc', {PROGRAM:?}]) for it in ['a', 'b', 'c']])");
    write(folder.path(), 3, &hosts, "at('9s', wait())");
    finishes(folder.path(), 1);
}

#[test]
fn spinning_threads_fault_handlers_and_the_random_device_repeat() {
    // This filter fails `arch_prctl(ARCH_SET_CPUID)` with ENODEV, like a processor that cannot trap `cpuid`.
    const WITHOUT_TRAP: &str = r#"
import ctypes, os, struct, sys
code = [(0x20, 0, 0, 0), (0x15, 0, 3, 158), (0x20, 0, 0, 16), (0x15, 0, 1, 0x1012), (6, 0, 0, 0x50013), (6, 0, 0, 0x7FFF0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *it) for it in code))
prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
assert prctl(38, *map(word, (1, 0, 0, 0))) == prctl(22, word(2), struct.pack("HP", 6, ctypes.addressof(code))) == 0
os.execv(sys.argv[1], sys.argv[1:])"#;
    let folder = folder();
    output_of(
        Command::new("c++").args(["-Wall", "-Werror", "-pthread", &source("processor.cc")]).current_dir(folder.path()),
    )
    .expect(0);
    host(folder.path(), &["./a.out"], "", "");
    for wrapper in [&["env"][..], &["python3", "-c", WITHOUT_TRAP]] {
        let printed = ["1", "1", "2"].map(|seed| {
            let mut command = Command::new(wrapper[0]);
            command.args(&wrapper[1..]).arg(env!("CARGO_BIN_EXE_rumormill")).current_dir(folder.path());
            let report =
                output_of(command.args(["run", "t.star", "--no-record", "--json", "--seed", seed])).expect(1).json();
            violation(&report).to_string()
        });
        assert!(
            printed[0].contains("the code 7") && printed[0] == printed[1] && printed[0] != printed[2],
            "{printed:?}"
        );
    }
}

#[test]
fn a_full_disk_takes_what_fits_and_is_named_in_the_summary_and_in_a_failure() {
    let folder = folder();
    let script = "! head -c 3M /dev/zero >f && test $(wc -c <f) -gt 1900000 && rm f && head -c 1M /dev/zero >f";
    let omission = "declined a write beyond the disk's 2 MiB";
    host(folder.path(), &["sh", "-c", script], "disk_size = '2MiB'", "");
    assert_eq!(finishes(folder.path(), 1)["activity"]["omitted"][0], omission);
    host(folder.path(), &["sh", "-c", "head -c 3M /dev/zero >f"], "disk_size = '2MiB'", "");
    let remark = format!("Before the failure, the simulated Linux {omission}");
    run(folder.path(), ["explore", "t.star", "--seed=1"]).expect(1).expect_stdout(&["No space left", &remark]);
    let stores =
        "import mmap; f = open('f', 'w+'); f.truncate(3 << 20); mmap.mmap(f.fileno(), 0).write(b'x' * (3 << 20))";
    host(folder.path(), &["python3", "-Sc", stores], "disk_size = '2MiB'", "");
    simulate(folder.path(), 1).expect(2).expect_stderr(&["a mapped file on a full disk"]);
}

#[test]
fn memory_follows_the_live_data_and_endless_output_ends_the_run() {
    const REWRITES: &str = "
import os, sys, time
if os.path.exists('done'):
    sys.exit(open('f', 'rb').read() != b'%8d' % 0 * 2**17)
for left in reversed(range(int(sys.argv[1]))):
    with open('new', 'wb') as file:
        file.write(b'%8d' % left * 2**17), os.fsync(file), os.rename('new', 'f')
os.mkdir('done'), os.sync(), time.sleep(99)";
    let folder = folder();
    host(
        folder.path(),
        &["python3", "-Sc", REWRITES, scaled("1000", "10000")],
        "",
        "at('45s', crash(1)), at('46s', restart(1)),",
    );
    let peak = finishes(folder.path(), 1)["peak_memory_bytes"].as_u64().unwrap();
    assert!(peak < 900 << 20, "{peak}");
    host(folder.path(), &["python3", "-Sc", "while True: print('x' * 2**20)"], "", "");
    simulate(folder.path(), 1).expect(2).expect_stderr(&["a printed more than 1024 MiB"]);
}
