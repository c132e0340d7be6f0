//! The mutants of an experiment's servers: each lacks one [`Safeguard`] that has mattered in some run.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_kernel::linux::Safeguard;

use super::Deployment;
use crate::lock;

/// The locks of a file count as one if they begin at more places than this, which are then records and no protocol.
const LOCKS_OF_FILE_MAX: usize = 16;

impl Deployment {
    /// Returns the names of the mutants that the runs so far suggest.
    #[must_use]
    pub fn mutants(&self) -> Vec<String> {
        merge_records(&lock(&self.safeguards)).iter().map(ToString::to_string).collect()
    }

    pub(super) fn mutant_warning(&self) -> Option<String> {
        let mutant = self.mutant.as_ref()?;
        Some(format!(
            "this is a mutant: the simulated kernel ignores `{mutant}`, so a failure is no bug of the servers"
        ))
    }
}

fn merge_records(safeguards: &BTreeSet<Safeguard>) -> BTreeSet<Safeguard> {
    let mut locks_of_file = BTreeMap::<&str, usize>::new();
    for safeguard in safeguards {
        if let Safeguard::Lock(path, _) = safeguard {
            *locks_of_file.entry(path).or_default() += 1;
        }
    }
    let merged = |safeguard: &Safeguard| match safeguard {
        Safeguard::Lock(path, _) if locks_of_file[&**path] > LOCKS_OF_FILE_MAX => Safeguard::Lock(path.clone(), None),
        other => other.clone(),
    };
    safeguards.iter().map(merged).collect()
}

#[test]
fn many_locks_of_one_file_make_one_mutant() {
    let lock = |path: &str, byte| Safeguard::Lock(path.into(), byte);
    let few = [lock("/index", Some(120)), lock("/index", Some(121))];
    let records = (1..=17).map(|byte| lock("/table", Some(byte)));
    let merged = merge_records(&records.chain(few.clone()).collect());
    assert_eq!(merged, few.into_iter().chain([lock("/table", None)]).collect());
}
