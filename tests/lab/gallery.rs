//! Checks that the gallery lists and loads all built-in experiments.

#[test]
fn every_built_in_experiment_is_listed_and_loads() {
    let entries = rumormill::lab().gallery.entries();
    assert_eq!(
        entries.iter().map(|entry| entry.name.as_str()).collect::<Vec<_>>(),
        [
            "community",
            "dht",
            "election",
            "flood",
            "flood-faults",
            "folder-sync",
            "overlay",
            "raft",
            "ring",
            "ring-partition",
            "store",
            "store-faults",
            "store-members",
            "store-ratings",
            "swarm",
            "swim",
            "swim-partition"
        ]
    );
    for entry in entries {
        entry.experiment.unwrap();
    }
}
