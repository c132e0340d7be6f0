//! `--on slurm` and `--on ssh://`, with stand-ins that start every task on this machine. `tests/servers/cluster` has the
//! real Slurm and sshd.

use std::fs;
use std::path::Path;

use crate::support::{CommandOutput, finish, folder, mock_program, rumormill, run};

/// Runs the tasks of `--array=FIRST-LAST` before it prints the job's id.
const SBATCH: &str = r#"
script=$(cat)
for option; do case $option in --array=*) range=${option#*=} ;; esac; done
for task in $(seq "${range%-*}" "${range#*-}"); do SLURM_ARRAY_TASK_ID=$task sh -c "$script"; done
echo 7"#;

const STAND_INS: [(&str, &str); 6] = [
    ("sbatch", SBATCH),
    ("scancel", ""),
    ("sinfo", "echo 'all* here 2 idle'"),
    ("squeue", "echo 'COMPLETED 0:0 None'"),
    ("srun", r#"while [ "$1" != /bin/sh ]; do shift; done; SLURM_LAUNCH_NODE_IPADDR=127.0.0.1 exec "$@""#),
    ("ssh", r#"[ $1 = -V ] || XDG_CACHE_HOME=$XDG_CACHE_HOME/remote exec sh -c "$4""#),
];

/// Runs a command with the stand-ins, and asserts that it has started the one that is named.
fn run_through(stand_in: &str, folder: &Path, line: &str) -> CommandOutput {
    let log = folder.join("started");
    let mut command = rumormill(folder);
    for (name, script) in STAND_INS {
        command.env("PATH", mock_program(folder, name, &format!("echo {name} >>{log:?}\n{script}")));
    }
    command.args(line.split(' ')).env("XDG_CACHE_HOME", folder.join("cache"));
    let output = finish(command.spawn().unwrap());
    assert!(fs::read_to_string(log).is_ok_and(|started| started.contains(stand_in)), "{output:#?}");
    output
}

#[test]
fn a_remote_search_finds_the_failure_of_a_local_one() {
    let search = "explore flood-faults --peers 4 --set anti_entropy=false --set nemesis=0s --seeds 1..4 --json";
    let local = run(folder().path(), search.split(' ')).expect(1).json();
    for (stand_in, engine) in [("sbatch", "slurm"), ("ssh", "ssh://127.0.0.1")] {
        let remote = run_through(stand_in, folder().path(), &format!("{search} --shards 2 --on {engine}"));
        assert_eq!(remote.expect(1).json(), local, "{engine}");
    }
}

#[test]
fn peers_complete_under_an_agent() {
    for (stand_in, engine) in [("srun", "slurm --hosts 1"), ("ssh", "ssh://127.0.0.1")] {
        let flood = format!("run flood --peers 3 --json --as cluster --on {engine}");
        let report = run_through(stand_in, folder().path(), &flood).expect(0).json();
        assert_eq!(report["targets"]["messages"]["met"], 3, "{engine}");
    }
}

#[test]
fn a_detached_job_is_collected_and_its_missing_shard_runs_again() {
    let folder = folder();
    let slurm = |line: &str| run_through("sbatch", folder.path(), line);
    let detached = slurm("explore flood-faults --peers 4 --seeds 1..4 --on slurm --shards 2 --detach --json");
    let detached = detached.expect(0).json();
    let job = detached["job"].as_str().unwrap();
    fs::remove_file(folder.path().join(job).join("shards/2.shard")).unwrap();
    slurm(&format!("collect {job}")).expect(1).expect_stderr(&["1 of 2 shards", "--resume"]);
    assert_eq!(slurm(&format!("collect {job} --resume --json")).expect(0).json()["held"], 4);
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn an_image_is_copied_to_a_host_once() {
    let project = crate::support::project::Project::with_shell(&[]);
    project.script("app", "setup_complete; always arrived true; sleep 1000");
    project.write("compose.yaml", "services: {app: {image: 'sh:1', command: /app, volumes: ['./app:/app']}}");
    let search = "explore compose.yaml --seeds 1..4 --no-guidance --shards 1 --on ssh://127.0.0.1";
    for copies in [1, 0] {
        let output = run_through("ssh", project.path(), search).expect(0);
        assert_eq!(output.err.matches("copying the image sh:1").count(), copies, "{output:#?}");
    }
}
