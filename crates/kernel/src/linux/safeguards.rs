//! The syncs and file locks on which a program relies. A *mutant* of the program lacks one of them, and since they are
//! system calls, the kernel can make it without the program's source.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use super::file::SyncJob;
use super::prelude::*;

/// The most that one life of a host reports. A program can make up any number of names.
const REPORTED_MAX: usize = 256;

const SYNC: &str = "fsync ";
const LOCK: &str = "lock ";
const AT_BYTE: &str = " at byte ";

/// A path has `#` for each number, as that of a [site](rumormill_core::facts::Site) has.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Safeguard {
    /// All syncs of a file or a directory, by whichever call.
    Sync(String),
    /// All locks of a file, or only those that begin at one byte.
    Lock(String, Option<usize>),
}

impl fmt::Display for Safeguard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sync(path) => write!(f, "{SYNC}{path}"),
            Self::Lock(path, None) => write!(f, "{LOCK}{path}"),
            Self::Lock(path, Some(byte)) => write!(f, "{LOCK}{path}{AT_BYTE}{byte}"),
        }
    }
}

impl FromStr for Safeguard {
    type Err = String;

    fn from_str(name: &str) -> std::result::Result<Self, String> {
        if let Some(path) = name.strip_prefix(SYNC) {
            return Ok(Self::Sync(path.into()));
        }
        let Some(object) = name.strip_prefix(LOCK) else {
            return Err(format!(
                "{name:?} is no mutant; write `{SYNC}PATH` or `{LOCK}PATH`, as `explore --mutate` does"
            ));
        };
        Ok(match object.rsplit_once(AT_BYTE).and_then(|(path, byte)| Some((path, byte.parse().ok()?))) {
            Some((path, byte)) => Self::Lock(path.into(), Some(byte)),
            None => Self::Lock(object.into(), None),
        })
    }
}

#[derive(Clone, Default)]
pub struct Safeguards {
    ignored: Option<Safeguard>,
    /// A set-up ends with a sync of all files, and meets no fault.
    pub is_in_setup: bool,
    reported: BTreeSet<Safeguard>,
    /// What the caller has yet to take.
    new: Vec<Safeguard>,
}

impl Safeguards {
    fn report(&mut self, safeguard: &Safeguard) {
        if !self.is_in_setup && self.reported.len() < REPORTED_MAX && self.reported.insert(safeguard.clone()) {
            self.new.push(safeguard.clone());
        }
    }
}

impl Kernel {
    /// Makes the calls of this safeguard succeed at once, and do nothing.
    pub fn ignore(&mut self, safeguard: Option<Safeguard>) {
        self.safeguards.ignored = safeguard;
    }

    /// Returns the safeguards that have mattered for the first time since the last call: a sync that had something to
    /// write, a lock that kept somebody out, or the ignored one.
    pub fn take_safeguards(&mut self) -> Vec<Safeguard> {
        std::mem::take(&mut self.safeguards.new)
    }

    /// Returns the syncs that are not ignored.
    pub(super) fn screen_syncs(&mut self, mut jobs: Vec<SyncJob>) -> Vec<SyncJob> {
        jobs.retain(|job| {
            let Some(node) = job.node() else { return true };
            let safeguard = Safeguard::Sync(self.site_path(node));
            if self.is_sync_site(node) && !self.files.inode(node).is_volatile {
                self.safeguards.report(&safeguard);
            }
            self.safeguards.ignored != Some(safeguard)
        });
        jobs
    }

    pub(super) fn ignores_lock(&mut self, node: Node, start: usize) -> bool {
        let Some(ignored @ Safeguard::Lock(path, byte)) = &self.safeguards.ignored else { return false };
        let is_ignored = byte.is_none_or(|byte| byte == start) && *path == self.site_path(node);
        if is_ignored {
            let ignored = ignored.clone();
            self.safeguards.report(&ignored);
        }
        is_ignored
    }

    pub(super) fn note_contention(&mut self, node: Node, start: usize) {
        let safeguard = Safeguard::Lock(self.site_path(node), (start > 0).then_some(start));
        self.safeguards.report(&safeguard);
    }
}

#[test]
fn a_safeguard_is_read_as_it_is_written() {
    let path = || "/host/a at byte b".to_string();
    for safeguard in [Safeguard::Sync(path()), Safeguard::Lock(path(), None), Safeguard::Lock(path(), Some(120))] {
        assert_eq!(safeguard.to_string().parse(), Ok(safeguard));
    }
    assert!("/host/log".parse::<Safeguard>().is_err_and(|why| why.contains("write `fsync PATH` or `lock PATH`")));
}
