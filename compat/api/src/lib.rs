//! A compile test of the Rust API of the releases fd13aca, 6e0076a and 528c42f, as a downstream crate would use it.
//!
//! Each of the `paths` modules was generated once from a release's rustdoc JSON. They name the public paths, call
//! every function with its argument types, and implement the traits. Do not edit them to follow a change: a compile
//! error here means that the change breaks users, so restore the old name as a deprecated alias.
#![allow(deprecated)]

#[macro_use]
mod macros;
mod exported_macros;
mod paths;
mod paths_528c42f;
mod paths_6e0076a;
mod template;

// These crates have no public items. Linking them registers their systems.
use {
    rumormill_charts_service as _, rumormill_flood_service as _, rumormill_membership_service as _,
    rumormill_raft_service as _,
};

/// An expression of any type, for code that is type-checked and never run.
fn value<T>() -> T {
    unreachable!("the API checks are only compiled")
}

#[cfg(test)]
mod tests {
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
    fn a_new_registry_has_the_built_in_protocols() {
        assert_includes(rumormill_lab::Registry::new().names(), PROTOCOLS);
        assert_includes(rumormill_registry::Registry::new().names(), PROTOCOLS);
        assert_eq!(rumormill_registry::Registry::empty().names().count(), 0);
    }

    #[test]
    fn a_new_gallery_has_the_built_in_experiments() {
        for gallery in [rumormill::experiment::Gallery::new(), rumormill_lab::experiment::Gallery::new()] {
            let entries = gallery.entries();
            let readable = entries.iter().filter(|entry| entry.experiment.is_ok());
            assert_includes(readable.map(|entry| entry.name.as_str()), EXPERIMENTS);
        }
        assert!(rumormill::experiment::Gallery::empty().entries().is_empty());
    }
}
