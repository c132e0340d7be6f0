//! The mutants of an experiment's servers: each lacks one sync or lock that has mattered in some run.

use super::Deployment;
use crate::lock;

impl Deployment {
    /// Returns the names of the mutants that the runs so far suggest.
    #[must_use]
    pub fn mutants(&self) -> Vec<String> {
        lock(&self.safeguards).mutants().iter().map(ToString::to_string).collect()
    }

    /// Returns the name of the mutant that its servers are, if they are one.
    #[must_use]
    pub fn mutant(&self) -> Option<String> {
        self.mutant.as_ref().map(ToString::to_string)
    }

    pub(super) fn mutant_warning(&self) -> Option<String> {
        let mutant = self.mutant()?;
        Some(format!("this is a mutant: the kernel ignores `{mutant}`, so a failure need not be a bug of the servers"))
    }
}
