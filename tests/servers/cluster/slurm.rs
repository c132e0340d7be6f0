//! Searches and sweeps as Slurm job arrays.

use super::{Cluster, EXPLORE};
use crate::support::finish;

const ENDLESS: &str = "rumormill explore flood-faults --seeds 1..100000000 --on slurm";

#[test]
fn slurm_searches_and_sweeps_match_local_results() {
    let cluster = Cluster::new();
    // The default of 12 shards exceeds this Slurm cluster's `MaxArraySize`.
    assert_eq!(cluster.equals_local(EXPLORE, "slurm", 0)["held"], 12);
    let failing = "rumormill explore flood-faults --peers 4 --set anti_entropy=false --set nemesis=0s --seeds 1..8";
    assert!(cluster.equals_local(failing, "slurm --shards 4", 1)["failure"].is_object());
    let sweep = "rumormill run flood --sweep peers=4,6 --seeds 1..3";
    cluster.submit(&format!("{sweep} --csv local.csv")).expect(0);
    let options = "--partition short --account lab --job-time 5m --slurm-option=--comment=x --shards 2";
    cluster.submit(&format!("{sweep} --csv slurm.csv --on slurm {options}")).expect(0);
    // Ignore the last column, which is the wall time.
    let rows =
        |file| cluster.read(file).lines().map(|it| it.rsplit_once(',').unwrap().0.into()).collect::<Vec<String>>();
    assert_eq!((rows("slurm.csv"), 7), (rows("local.csv"), rows("local.csv").len()));
    let jobs = cluster.submit("squeue -h -t all -p short -o '%a %l %k %N'").out;
    assert!(!jobs.is_empty() && jobs.lines().all(|line| line.starts_with("lab 5:00 x")), "{jobs}");
    assert!(!cluster.folder().join("jobs").exists());
    cluster.await_cleanup(&[1, 2, 3]);
}

#[test]
fn shards_of_a_failed_host_are_rerun_and_counted_once() {
    let mut cluster = Cluster::new();
    let command = "rumormill explore flood-faults --seeds 1..60 --no-guidance --json";
    let local = cluster.submit(command).expect(0).json();
    // The wrapper script makes every task on h3 hang.
    let wrapper = "[ $(uname -n) = h3 ] && touch $SLURM_SUBMIT_DIR/started && sleep 1000; exec rumormill \"$@\"";
    cluster.write_script("wrapper", wrapper);
    let search = cluster.spawn(&format!("{command} --on slurm --shards 6 --remote-binary $PWD/bin/wrapper"));
    cluster.until("h3 has a shard", || cluster.folder().join("started").exists());
    cluster.power_off(3);
    assert_eq!(finish(search).expect(0).json(), local);
    cluster.await_cleanup(&[1, 2]);
}

#[test]
fn coordinator_exit_terminates_slurm_job() {
    let cluster = Cluster::new();
    for (signal, code) in [("INT", Some(130)), ("KILL", None)] {
        let search = cluster.spawn(&format!("{ENDLESS} --hosts 1 --shards 2 --partition short"));
        cluster.until("the shards run", || cluster.count(2, "shard") == 2);
        cluster.signal(signal);
        assert_eq!(finish(search).code, code);
        cluster.await_cleanup(&[1, 2, 3]);
    }
}

#[test]
fn a_detached_job_can_be_collected_and_its_missing_shards_rerun() {
    let cluster = Cluster::new();
    let local = cluster.submit(&format!("{EXPLORE} --json")).expect(0).json();
    let job = cluster.submit(&format!("{EXPLORE} --on slurm --shards 4 --detach --json")).expect(0).json();
    let folder = job["job"].as_str().unwrap();
    let collect = format!("rumormill collect {folder} --json");
    assert_eq!(cluster.submit(&collect).expect(0).json(), local);
    cluster.submit(&format!("cd {folder}/shards && rm 2.shard && truncate -s -1 4.shard")).expect(0);
    let output =
        cluster.submit(&collect).expect(1).expect_stderr(&["2 of 4 shards have not reported (2, 4)", "--resume"]);
    assert!(!output.out.contains("held"), "{output:#?}");
    assert_eq!(cluster.submit(&format!("{collect} --resume")).expect(0).json(), local);
}

#[test]
fn results_survive_squeue_errors() {
    let cluster = Cluster::new();
    let local = cluster.submit(&format!("{EXPLORE} --json")).expect(0).json();
    let search = format!("PATH=$PWD/bin:$PATH {EXPLORE} --json --on slurm --shards 2");
    cluster.write_script("squeue", "echo 'slurm_load_jobs error: Socket timed out on send/recv operation' >&2; exit 1");
    let output = cluster.submit(&search).expect(0).expect_stderr(&["Socket timed out", "collect jobs/", "--resume"]);
    assert_eq!(output.json(), local);

    // The second shard hangs. Once the first has finished, `squeue` reports that the job cannot be scheduled.
    cluster.write_script("wrapper", "[ $3 = 2 ] && [ ! -e ../../resumed ] && sleep 1000; exec rumormill \"$@\"");
    cluster.write_script("squeue", "[ -e jobs/*/shards/1.shard ] && echo PENDING PartitionConfig || echo RUNNING None");
    let output = cluster.submit(&format!("{search} --remote-binary $PWD/bin/wrapper")).expect(1);
    output.expect_stderr(&["would never start", "finished shards are kept", "--resume"]);
    cluster.await_cleanup(&[1, 2, 3]);
    let output = cluster.submit("touch resumed && rumormill collect jobs/* --resume --json").expect(0);
    assert_eq!(output.expect_stderr(&["with 1 shard"]).json(), local);
}

#[test]
fn job_on_a_federated_cluster_reports_why_it_is_pending() {
    let cluster = Cluster::new();
    // Real federation needs slurmdbd. These scripts mock a second cluster, and reject commands not addressed to it.
    for name in ["sbatch", "sinfo", "squeue", "scancel"] {
        let filter = "for it; do shift; [ \"$it\" = --clusters=east ] && found=1 || set -- \"$@\" \"$it\"; done";
        let call = format!("PATH=${{PATH#*:}} {name} \"$@\"");
        let call = if name == "sbatch" { format!("id=$({call}) && echo \"$id;east\"") } else { call };
        cluster.write_script(name, &format!("{filter}\n[ $found ] && {call}"));
    }
    let held = "--slurm-option=--hold --slurm-option=--clusters=east";
    let peers = "rumormill run flood --as cluster --on slurm --hosts 1 --slurm-option=--begin=now+1hour";
    for (command, reason) in
        [(format!("env PATH=$PWD/bin:$PATH {ENDLESS} {held}"), "JobHeld"), (peers.into(), "BeginTime")]
    {
        let search = cluster.spawn(&format!("{command} 2>log"));
        cluster.until("the reason is printed", || cluster.read("log").contains(&format!("is pending: {reason}")));
        cluster.signal("INT");
        assert_eq!(finish(search).code, Some(130));
        cluster.await_cleanup(&[1, 2, 3]);
    }
}

#[test]
fn a_python_protocol_runs_without_a_shared_file_system() {
    let cluster = Cluster::new();
    cluster.write_python("pass");
    let search = "cd /run/own && rumormill explore e.star --seeds 1..8";
    assert_eq!(cluster.equals_local(search, "slurm --partition short", 0)["held"], 8);
    let output = cluster
        .submit("cd /run/own && rumormill run e.star --as cluster --on slurm --hosts 1 --partition short --json")
        .expect(0);
    assert_eq!(output.json()["messages"]["sent"], 3);
    cluster.await_cleanup(&[1, 2, 3]);
}

#[test]
fn jobs_that_slurm_cannot_run_are_refused() {
    let cluster = Cluster::new();
    let peers = "rumormill run flood --peers 9 --as cluster --on slurm";
    for (command, cause) in [
        (format!("{peers} --hosts 4"), "larger than the cluster: it needs 4 × 1"),
        (format!("{peers} --hosts 2 --partition short"), "at most 1 × 2"),
        (format!("{peers} --hosts 1 --partition short --job-time 1h"), "would never start"),
        (format!("{ENDLESS} --shards 8"), "MaxArraySize or MaxSubmitJobs, lower --shards"),
        (format!("{ENDLESS} --slurm-option=-phidden --hosts 2"), "at most 1 × 2"),
        (format!("{ENDLESS} --threads 3"), "it needs 1 × 3"),
        (format!("{ENDLESS} --partition none"), "none"),
        (format!("{ENDLESS} --partition short --job-time 1h"), "would never start"),
        (format!("{ENDLESS} --slurm-option=--no-such-option"), "no-such-option"),
    ] {
        let output = cluster.submit(&command).expect(1);
        assert!(format!("{}{}", output.out, output.err).contains(cause), "{command}: {output:#?}");
        cluster.await_cleanup(&[1, 2, 3]);
    }
    assert!(!cluster.folder().join("jobs").exists());
}
