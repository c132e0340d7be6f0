//! Tests against captured output of Slurm 22.05.8 and 25.05.8, with trailing spaces removed.

use super::*;
use crate::cluster::Engine;
use crate::cluster::srun::Notice;

fn fixture(version: &str, name: &str) -> String {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/src/cluster/slurm/fixtures");
    std::fs::read_to_string(format!("{folder}/{version}/{name}.txt")).unwrap()
}

#[test]
fn parses_output_of_slurm_22_and_25() {
    for version in ["22.05", "25.05"] {
        let output = |name| fixture(version, name);
        let cpus = |partition| Capacity::parse(&output("sinfo"), partition).unwrap().0;
        assert_eq!((cpus(None), cpus(Some("hidden"))), (vec![2], vec![2]));
        assert_eq!(parse_id(&output("sbatch")), Some("1"));
        assert!(is_array_too_large(&output("sbatch-too-large")));
        assert!(output("squeue-unknown").contains(UNKNOWN_JOB));
        let running = parse_state(&output("squeue-running"));
        assert_eq!((running.is_active, running.exit_codes, running.pending), (true, vec![75], None));
        let pending = parse_state(&output("squeue-pending"));
        assert_eq!((pending.pending.as_deref(), pending.stuck), (Some("ReqNodeNotAvail, UnavailableNodes:h2"), None));
        assert!(parse_state(&output("squeue-stuck")).stuck.unwrap().contains("PartitionTimeLimit"));
        assert_eq!(output("srun").lines().next().and_then(Notice::of), Some(Notice::Queued(6)));
    }
    let notices: Vec<_> = fixture("22.05", "srun").lines().filter_map(Notice::of).collect();
    assert!(
        matches!(&notices[1..], [Notice::BeyondLimits, Notice::StepDelayed(line)] if line.contains("nodes are busy"))
    );
}

#[test]
fn job_ids_and_options_identify_the_target_cluster() {
    let id = parse_id("a site's banner\n42;east\n").unwrap();
    assert_eq!((number(id), cancel_arguments(id)), ("42", vec!["--clusters=east".into(), "42".into()]));
    assert!(!parse_state("CLUSTER: east\nFAILED     NonZeroExitCode\n").is_active);
    for option in ["--clusters=east", "--cluster=east", "-Meast", "-M east"] {
        let mut cluster = Cluster::new(Engine::Slurm);
        cluster.slurm_options = vec![option.into(), "--cluster-constraint=x".into(), "--mem=1G".into()];
        assert_eq!(clusters(&cluster).as_deref(), Some("east"), "{option}");
    }
}

#[test]
fn capacity_counts_only_usable_nodes_in_the_partition() {
    let nodes = "all* a 4 idle\nall* b 8 mixed\nall* c 64 drained*\nbig b 8 mixed\nbig d 16 idle~\n";
    let of = |wanted| Capacity::parse(nodes, wanted).map(|capacity| capacity.0).map_err(|error| error.to_string());
    assert_eq!((of(None), of(Some("big,all"))), (Ok(vec![4, 8]), Ok(vec![4, 8, 16])));
    assert_eq!(of(Some("gpu")), Err("Slurm has no partition gpu; --partition takes: all, big".into()));
    let capacity = Capacity(vec![4, 8]);
    assert_eq!((capacity.tasks(3), capacity.check(1, 8).is_ok(), capacity.check(2, 8).is_ok()), (3, true, false));
}
