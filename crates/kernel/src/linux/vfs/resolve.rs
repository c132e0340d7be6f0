//! Follows a path: see path_resolution(7).

use std::mem::discriminant;

use super::{Access, Place};
use crate::fs::{FileType, NAME_MAX, ROOT};
use crate::linux::context::lower_of;
use crate::linux::file::Identity;
use crate::linux::prelude::*;
use crate::linux::synthetic::Item;

const LINKS_MAX: u32 = 40;

/// When a symbolic link at the end of a path is followed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Follow {
    Always,
    /// Only before a trailing slash, as by `lstat`.
    BeforeSlash,
    /// Not before a trailing slash, with which `O_CREAT` fails anyway.
    UnlessSlash,
    /// As by the calls that change a directory's entries.
    Never,
}

flags! {
    /// What a path must not lead through: see openat2(2).
    Restrictions, unknown: Some(EINVAL);
    RESOLVE_NO_XDEV, RESOLVE_NO_MAGICLINKS, RESOLVE_NO_SYMLINKS, RESOLVE_BENEATH, RESOLVE_IN_ROOT, RESOLVE_CACHED,
}

impl Restrictions {
    /// Each keeps a path within the directory at which it starts.
    pub const SCOPES: Self = Self::RESOLVE_BENEATH.union(Self::RESOLVE_IN_ROOT);
}

/// The state of following one path, with the targets of its links.
struct Walk {
    restrictions: Restrictions,
    root: Place,
    links: u32,
}

impl Walk {
    fn forbid(&self, restrictions: Restrictions, errno: Errno) -> Result {
        ensure(!self.restrictions.intersects(restrictions), errno)
    }
}

/// A path whose last name may be missing.
pub struct Resolved {
    pub directory: Place,
    pub name: Vec<u8>,
    pub place: Option<Place>,
    pub has_trailing_slash: bool,
}

pub enum Link {
    Text(Vec<u8>),
    /// A link of `/proc` that leads to a file whatever its name is by now: see symlink(7).
    Magic(Place),
}

impl Context<'_> {
    /// Returns what a path in the caller's memory leads to.
    pub fn lookup(&mut self, directory: Fd, path: Text, flags: AtFlags) -> Result<Place> {
        self.find(directory, &self.read_path(path)?, flags)
    }

    pub fn find(&mut self, directory: Fd, path: &[u8], flags: AtFlags) -> Result<Place> {
        if path.is_empty() && flags.contains(AtFlags::AT_EMPTY_PATH) {
            return self.place_at(directory);
        }
        let follow = if flags.contains(AtFlags::AT_SYMLINK_NOFOLLOW) { Follow::BeforeSlash } else { Follow::Always };
        let Resolved { place, has_trailing_slash, .. } = self.resolve(directory, path, follow)?;
        let place = place.ok_or(ENOENT)?;
        ensure(!has_trailing_slash || self.is_directory(&place), ENOTDIR)?;
        Ok(place)
    }

    fn place_at(&self, fd: Fd) -> Result<Place> {
        if fd == Fd::HERE {
            Ok(self.process().directory.clone())
        } else {
            Ok(self.kernel.place_of(self.any_file(fd)?.id))
        }
    }

    pub fn resolve(&mut self, directory: Fd, path: &[u8], follow: Follow) -> Result<Resolved> {
        self.resolve_within(directory, path, follow, Restrictions::empty())
    }

    pub fn resolve_within(
        &mut self,
        directory: Fd,
        path: &[u8],
        follow: Follow,
        restrictions: Restrictions,
    ) -> Result<Resolved> {
        ensure(!path.is_empty(), ENOENT)?;
        let is_scoped = restrictions.intersects(Restrictions::SCOPES);
        let root = if is_scoped { self.place_at(directory)? } else { self.process().root.clone() };
        let start = if path.starts_with(b"/") { root.clone() } else { self.place_at(directory)? };
        let resolved = self.walk(start, path, follow, &mut Walk { restrictions, root, links: 0 });
        let is_missing = matches!(resolved, Err(Error::Errno(ENOENT)) | Ok(Resolved { place: None, .. }));
        // A real kernel without SELinux or NUMA lacks these too.
        let is_optional =
            ["/sys/fs/selinux", "/sys/devices/system/node"].iter().any(|it| path.starts_with(it.as_bytes()));
        if is_missing && path.starts_with(b"/sys/") && !is_optional {
            self.kernel.omit_quietly(format!("lacked {}", path.escape_ascii()));
        }
        resolved
    }

    fn walk(&mut self, mut directory: Place, path: &[u8], follow: Follow, walk: &mut Walk) -> Result<Resolved> {
        if path.starts_with(b"/") {
            walk.forbid(Restrictions::RESOLVE_BENEATH, libc::EXDEV)?;
            directory = walk.root.clone();
        }
        let mut names = path.split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        let last = names.next_back().unwrap_or(b".");
        for name in names {
            directory = self.step_to(directory, name, Some(Follow::Always), walk)?.place.ok_or(ENOENT)?;
        }
        let has_trailing_slash = path.ends_with(b"/");
        let follows = match (follow, has_trailing_slash) {
            (Follow::Always, _) | (Follow::BeforeSlash, true) => Some(Follow::Always),
            (Follow::UnlessSlash, false) => Some(follow),
            _ => None,
        };
        let mut resolved = self.step_to(directory, last, follows, walk)?;
        resolved.has_trailing_slash |= has_trailing_slash;
        Ok(resolved)
    }

    /// `follows` is the rule for the target of a link, if one is to be followed.
    fn step_to(&mut self, directory: Place, name: &[u8], follows: Option<Follow>, walk: &mut Walk) -> Result<Resolved> {
        let mut place = self.child(&directory, name)?;
        if name == b".." && directory == walk.root {
            walk.forbid(Restrictions::RESOLVE_BENEATH, libc::EXDEV)?;
            place = Some(directory.clone());
        }
        if let Some(follow) = follows
            && let Some(link) = place.as_ref().and_then(|place| self.link_at(place))
        {
            walk.links += 1;
            ensure(walk.links <= LINKS_MAX, ELOOP)?;
            walk.forbid(Restrictions::RESOLVE_NO_SYMLINKS, ELOOP)?;
            match link {
                Link::Text(target) => return self.walk(directory, &target, follow, walk),
                Link::Magic(target) => place = Some(target),
            }
            walk.forbid(Restrictions::RESOLVE_NO_MAGICLINKS, ELOOP)?;
            walk.forbid(Restrictions::SCOPES, libc::EXDEV)?;
        }
        if place.as_ref().is_some_and(|place| discriminant(place) != discriminant(&directory)) {
            walk.forbid(Restrictions::RESOLVE_NO_XDEV, libc::EXDEV)?;
        }
        Ok(Resolved { directory, name: name.into(), place, has_trailing_slash: false })
    }

    fn child(&mut self, directory: &Place, name: &[u8]) -> Result<Option<Place>> {
        ensure(self.is_directory(directory), ENOTDIR)?;
        if let Place::Node(node) = *directory {
            self.check_access(node, Access::X_OK)?;
        }
        ensure(name.len() <= NAME_MAX, ENAMETOOLONG)?;
        Ok(match (directory, name) {
            (_, b".") => Some(directory.clone()),
            (_, b"..") => Some(self.parent_of(directory)),
            (Place::Node(ROOT), b"dev" | b"proc" | b"sys") => self.synthetic_child("", name),
            (Place::Node(node), _) => self.kernel.files.child(lower_of(self.guest), *node, name)?.map(Place::Node),
            (Place::Synthetic(path), _) => self.synthetic_child(path, name),
            (Place::Open(_), _) => None,
        })
    }

    pub fn parent_of(&self, directory: &Place) -> Place {
        match directory {
            _ if *directory == self.process().root => directory.clone(),
            Place::Node(node) => Place::Node(self.kernel.files.inode(*node).parent()),
            Place::Synthetic(path) if let Some(end @ 1..) = path.rfind('/') => Place::Synthetic(path[..end].into()),
            _ => Place::Node(ROOT),
        }
    }

    pub fn is_directory(&self, place: &Place) -> bool {
        match place {
            Place::Node(node) => self.kernel.files.inode(*node).is_directory(),
            Place::Synthetic(path) => matches!(self.item(path), Some(Item::Directory)),
            Place::Open(_) => false,
        }
    }

    pub fn link_at(&self, place: &Place) -> Option<Link> {
        match place {
            Place::Node(node) => {
                let inode = self.kernel.files.inode(*node);
                (inode.kind == FileType::SymbolicLink).then(|| Link::Text(inode.target()))
            }
            Place::Synthetic(path) => match self.item(path)? {
                Item::Link(target) => Some(Link::Text(target.into())),
                Item::Magic(target) => Some(Link::Magic(target)),
                _ => None,
            },
            Place::Open(_) => None,
        }
    }
}

impl Kernel {
    /// Returns a place's absolute path, in the form of proc_pid_fd(5).
    pub(in crate::linux) fn path_of(&self, place: &Place) -> Vec<u8> {
        match place {
            Place::Node(node) if self.files.inode(*node).links == 0 => {
                [&self.files.path_of(*node)[..], b" (deleted)"].concat()
            }
            Place::Node(node) => self.files.path_of(*node),
            Place::Synthetic(path) => path.clone().into(),
            Place::Open(id) => match self.file(*id).operations().identity(self.file(*id)) {
                Identity::Pipe(inode) => format!("pipe:[{inode}]").into(),
                Identity::Socket(inode) => format!("socket:[{inode}]").into(),
                Identity::Anonymous(name) => format!("anon_inode:{name}").into(),
            },
        }
    }
}
