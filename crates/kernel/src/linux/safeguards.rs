//! The syncs and file locks on which a program relies. A *mutant* of the program lacks one of them, and since they are
//! system calls, the kernel can make it without the program's source.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use rumormill_core::plan::template_of;

use super::file::SyncJob;
use super::prelude::*;

const SYNC_ALL: &str = "sync";
const SYNC: &str = "fsync ";
const SYNC_NEW: &str = "fsync new files in ";
const LOCK: &str = "lock ";
const AT_BYTE: &str = " at byte ";

/// More new files than this in one folder have random names, as those of mkstemp(3) do.
const NEW_FILES_MAX: usize = 2;

/// If the locks of a file begin at more places than this, they guard records and are no protocol.
const LOCKS_MAX: usize = 16;

/// A path has `#` for each number, as that of a [site](rumormill_core::facts::Site) has.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Safeguard {
    /// `sync` and `syncfs`.
    SyncAll,
    /// All other syncs of a file or a directory.
    Sync(String),
    /// Those of the files in a folder that are still open after their creation with `O_EXCL`.
    SyncNew(String),
    /// All locks of a file, or only those that begin at one byte.
    Lock(String, Option<usize>),
}

impl fmt::Display for Safeguard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SyncAll => f.write_str(SYNC_ALL),
            Self::Sync(path) => write!(f, "{SYNC}{path}"),
            Self::SyncNew(folder) => write!(f, "{SYNC_NEW}{folder}"),
            Self::Lock(path, None) => write!(f, "{LOCK}{path}"),
            Self::Lock(path, Some(byte)) => write!(f, "{LOCK}{path}{AT_BYTE}{byte}"),
        }
    }
}

impl FromStr for Safeguard {
    type Err = String;

    fn from_str(name: &str) -> std::result::Result<Self, String> {
        if name == SYNC_ALL {
            Ok(Self::SyncAll)
        } else if let Some(folder) = name.strip_prefix(SYNC_NEW) {
            Ok(Self::SyncNew(template_of(folder)))
        } else if let Some(path) = name.strip_prefix(SYNC) {
            Ok(Self::Sync(template_of(path)))
        } else if let Some(object) = name.strip_prefix(LOCK) {
            let with_byte = object.rsplit_once(AT_BYTE).and_then(|(path, byte)| Some((path, Some(byte.parse().ok()?))));
            let (path, byte) = with_byte.unwrap_or((object, None));
            Ok(Self::Lock(template_of(path), byte))
        } else {
            Err(format!("{name:?} is no mutant; write `{SYNC}PATH` or `{LOCK}PATH`, as `explore --mutate` does"))
        }
    }
}

/// The safeguards that have mattered: a sync that had changes to write, or a lock that met a conflicting one.
///
/// Each is filed under the wider one that takes its place if it has too many siblings, or else under itself.
#[derive(Clone, Default)]
pub struct SafeguardsUsed(BTreeMap<Safeguard, BTreeSet<Safeguard>>);

impl SafeguardsUsed {
    fn is_crowded(wider: &Safeguard, members: &BTreeSet<Safeguard>) -> bool {
        members.len() > if matches!(wider, Safeguard::SyncNew(_)) { NEW_FILES_MAX } else { LOCKS_MAX }
    }

    /// Returns whether that has changed anything.
    fn insert(&mut self, wider: Safeguard, safeguard: Safeguard) -> bool {
        let is_crowded = self.0.get(&wider).is_some_and(|members| Self::is_crowded(&wider, members));
        !is_crowded && self.0.entry(wider).or_default().insert(safeguard)
    }

    /// Adds those of another host or run.
    pub fn merge(&mut self, other: Self) {
        for (wider, members) in other.0 {
            members.into_iter().for_each(|member| _ = self.insert(wider.clone(), member));
        }
    }

    /// Whether it has none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns those that are worth a mutant each.
    #[must_use]
    pub fn mutants(&self) -> BTreeSet<Safeguard> {
        let of_group = |(wider, members): (&Safeguard, &BTreeSet<Safeguard>)| {
            if Self::is_crowded(wider, members) { BTreeSet::from([wider.clone()]) } else { members.clone() }
        };
        self.0.iter().flat_map(of_group).collect()
    }
}

#[derive(Clone, Default)]
pub struct Safeguards {
    ignored: Option<Safeguard>,
    /// A set-up ends with a sync of all files, and meets no fault.
    pub is_in_setup: bool,
    used: SafeguardsUsed,
    /// What the caller has yet to take.
    new: SafeguardsUsed,
}

impl Safeguards {
    fn note(&mut self, wider: Safeguard, safeguard: Safeguard) {
        if !self.is_in_setup && self.used.insert(wider.clone(), safeguard.clone()) {
            self.new.insert(wider, safeguard);
        }
    }

    /// The ignored one always counts as used, so that a misspelled one can be told from it.
    fn ignores(&mut self, names: [&Safeguard; 2]) -> bool {
        let Some(ignored) = names.into_iter().find(|name| self.ignored.as_ref() == Some(name)) else { return false };
        self.note(ignored.clone(), ignored.clone());
        true
    }
}

impl Kernel {
    /// Makes the calls of this safeguard succeed at once, and do nothing.
    pub fn ignore(&mut self, safeguard: Option<Safeguard>) {
        self.safeguards.ignored = safeguard;
    }

    /// Returns the safeguards that have mattered for the first time since the last call.
    pub fn take_safeguards(&mut self) -> SafeguardsUsed {
        std::mem::take(&mut self.safeguards.new)
    }

    /// Returns the wider safeguard of a sync, and its own.
    fn names_of_sync(&self, node: Option<Node>) -> [Safeguard; 2] {
        let Some(node) = node else { return [Safeguard::SyncAll, Safeguard::SyncAll] };
        let path = self.site_path(node);
        let is_new = self.inodes.get(&node).is_some_and(|inode| inode.is_created_exclusively);
        let wider = match path.rsplit_once('/').filter(|_| is_new) {
            Some((folder, _)) => Safeguard::SyncNew(if folder.is_empty() { "/" } else { folder }.into()),
            None => Safeguard::Sync(path.clone()),
        };
        [wider, Safeguard::Sync(path)]
    }

    fn names_of_lock(&self, node: Node, start: usize) -> [Safeguard; 2] {
        [None, (start > 0).then_some(start)].map(|byte| Safeguard::Lock(self.site_path(node), byte))
    }

    /// Returns the syncs that are not ignored.
    pub(super) fn screen_syncs(&mut self, mut jobs: Vec<SyncJob>) -> Vec<SyncJob> {
        jobs.retain(|job| {
            let [wider, own] = self.names_of_sync(job.node());
            if self.safeguards.ignores([&wider, &own]) {
                return false;
            }
            if job.node().is_none_or(|node| self.is_sync_site(node) && !self.files.inode(node).is_volatile) {
                self.safeguards.note(wider, own);
            }
            true
        });
        jobs
    }

    pub(super) fn ignores_lock(&mut self, node: Node, start: usize) -> bool {
        self.safeguards.ignored.is_some() && self.safeguards.ignores(self.names_of_lock(node, start).each_ref())
    }

    pub(super) fn note_contention(&mut self, node: Node, start: usize) {
        let [wider, own] = self.names_of_lock(node, start);
        self.safeguards.note(wider, own);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_safeguard_is_read_as_it_is_written() {
        for name in ["sync", "fsync /a b", "fsync new files in /#", "lock /a at byte b", "lock /a at byte 120"] {
            assert_eq!(name.parse::<Safeguard>().unwrap().to_string(), name);
        }
        assert_eq!("lock /7.db at byte 7".parse(), Ok(Safeguard::Lock("/#.db".into(), Some(7))));
        assert!("/host/log".parse::<Safeguard>().is_err_and(|why| why.contains("write `fsync PATH` or `lock PATH`")));
    }

    #[test]
    fn many_locks_of_one_file_make_one_mutant_even_from_several_runs() {
        let lock = |path: &str, byte| Safeguard::Lock(path.into(), byte);
        let mut all = SafeguardsUsed::default();
        for byte in 1..=17 {
            let mut run = SafeguardsUsed::default();
            run.insert(lock("/table", None), lock("/table", Some(byte)));
            run.insert(lock("/index", None), lock("/index", Some(120 + byte % 2)));
            all.merge(run);
        }
        assert_eq!(all.mutants(), [lock("/index", Some(120)), lock("/index", Some(121)), lock("/table", None)].into());
    }
}
