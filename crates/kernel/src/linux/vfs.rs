//! What a path can lead to, what the kernel keeps of a node that is in use, and who may use it.

pub mod attributes;
pub mod directories;
pub mod extended;
pub mod names;
pub mod open;
mod resolve;
pub mod status;

use super::file::inotify::Changes;
use super::memory::Mirror;
use super::prelude::*;
use crate::fs::Owner;
pub use resolve::{Follow, Resolved, Restrictions};

#[derive(Clone, PartialEq, Eq)]
pub enum Place {
    Node(Node),
    /// The item with this path in `/proc`, `/sys` or `/dev`.
    Synthetic(String),
    /// An open file without a path, such as a pipe, as reached through `/proc/PID/fd`.
    Open(FileId),
}

impl Place {
    pub fn node(&self) -> Option<Node> {
        if let Self::Node(node) = self { Some(*node) } else { None }
    }
}

/// The state of a node that lasts only while it is in use.
#[derive(Clone, Default)]
pub struct ActiveInode {
    references: u32,
    pub mirror: Option<Mirror>,
    /// Whether it has been in use ever since its creation with `O_EXCL`.
    pub is_created_exclusively: bool,
}

impl ActiveInode {
    pub fn has_other_users(&self) -> bool {
        self.references > 1
    }
}

flags! { Access, unknown: Some(EINVAL); R_OK, W_OK, X_OK }

impl Kernel {
    /// Keeps a node alive, even without a name.
    pub(super) fn hold(&mut self, place: &Place) {
        if let Place::Node(node) = *place {
            self.inodes.entry(node).or_default().references += 1;
        }
    }

    pub(super) fn let_go(&mut self, place: &Place) {
        let Place::Node(node) = *place else { return };
        self.inodes[node].references -= 1;
        if self.inodes[node].references == 0 {
            self.inodes.remove(&node);
            self.free_if_unused(node);
        }
    }

    pub(super) fn free_if_unused(&mut self, node: Node) {
        if self.files.inode(node).links == 0 && !self.inodes.contains_key(&node) {
            self.announce_to_self(node, Changes::IN_DELETE_SELF);
            self.files.release(node);
        }
    }
}

impl Context<'_> {
    /// Applies the rules of path_resolution(7) to a mode that includes the type. `asker` has the caller's real or
    /// effective ids.
    pub fn check_mode(&self, mode: u32, owner: Owner, wanted: Access, asker: Owner) -> Result {
        // access(2) goes by the real user, with all capabilities if that is root.
        let is_effective = asker == self.credentials().effective();
        let overrides = if is_effective { self.can(Capability::DAC_OVERRIDE) } else { asker.user == 0 };
        let granted = if overrides {
            let is_executable = mode & libc::S_IFMT == libc::S_IFDIR || mode & 0o111 != 0;
            if is_executable { 0o7 } else { 0o6 }
        } else if asker.user == owner.user {
            mode >> 6
        } else if asker.group == owner.group || self.credentials().groups.contains(&owner.group) {
            mode >> 3
        } else {
            mode
        };
        ensure(Access::from_bits_truncate(granted).contains(wanted), EACCES)
    }

    /// Nobody changes a read-only mount, not even root.
    fn check_mount(&self, node: Node, wanted: Access) -> Result {
        ensure(!wanted.contains(Access::W_OK) || !self.kernel.files.is_read_only(node), libc::EROFS)
    }

    pub fn check_access(&self, node: Node, wanted: Access) -> Result {
        self.check_mount(node, wanted)?;
        let inode = self.kernel.files.inode(node);
        let mode = status::type_bits(inode.kind) | inode.attributes.mode;
        self.check_mode(mode, inode.attributes.owner, wanted, self.credentials().effective())
    }

    pub fn check_place(&self, place: &Place, wanted: Access, asker: Owner) -> Result {
        place.node().map_or(Ok(()), |node| self.check_mount(node, wanted))?;
        let abi::Stat { mode, user, group, .. } = self.status(place)?;
        self.check_mode(mode, Owner { user, group }, wanted, asker)
    }

    fn owns(&self, node: Node) -> bool {
        self.can(Capability::FOWNER)
            || self.kernel.files.inode(node).attributes.owner.user == self.credentials().user.effective
    }
}
