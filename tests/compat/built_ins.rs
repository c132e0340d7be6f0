//! A lab still starts with the released protocols and experiments.

use std::collections::BTreeSet;

const PROTOCOLS: &str = "dht election flood overlay raft ring store swarm swim";
const EXPERIMENTS: &str = "dht election flood flood-faults overlay raft ring ring-partition store store-faults \
                           store-members store-ratings swarm swim swim-partition";

/// Asserts that `found` has every space-separated name in `expected`. Later releases may add names.
#[track_caller]
fn assert_includes<'a>(found: impl Iterator<Item = &'a str>, expected: &str) {
    let found: BTreeSet<&str> = found.collect();
    let missing: Vec<&str> = expected.split(' ').filter(|name| !found.contains(name)).collect();
    assert!(missing.is_empty(), "{missing:?} missing from {found:?}");
}

#[test]
fn a_new_lab_has_the_built_in_protocols() {
    assert_includes(rumormill::lab().registry.names(), PROTOCOLS);
}

#[test]
fn a_new_lab_has_the_built_in_experiments() {
    let entries = rumormill::lab().gallery.entries();
    let readable = entries.iter().filter(|entry| entry.experiment.is_ok());
    assert_includes(readable.map(|entry| entry.name.as_str()), EXPERIMENTS);
}
