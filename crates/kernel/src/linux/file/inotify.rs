//! inotify(7)

use std::collections::VecDeque;

use super::Identity;
use crate::fs::{Entry, ROOT};
use crate::linux::abi::InotifyEvent;
use crate::linux::prelude::*;
use crate::linux::vfs::Access;

/// Linux's `fs.inotify.max_queued_events`.
const EVENTS_MAX: usize = 16_384;

flags! {
    Changes, unknown: Some(EINVAL);
    IN_ACCESS, IN_MODIFY, IN_ATTRIB, IN_CLOSE_WRITE, IN_CLOSE_NOWRITE, IN_OPEN, IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE,
    IN_DELETE, IN_DELETE_SELF, IN_MOVE_SELF, IN_UNMOUNT, IN_Q_OVERFLOW, IN_IGNORED, IN_ONLYDIR, IN_DONT_FOLLOW,
    IN_EXCL_UNLINK, IN_MASK_CREATE, IN_MASK_ADD, IN_ISDIR, IN_ONESHOT,
}

pub struct InotifyFile;

#[derive(Clone, Default)]
pub struct Inotify {
    watches: Table<Node, Watch>,
    last_watch: i32,
    /// The encoded events.
    queue: VecDeque<Vec<u8>>,
}

#[derive(Clone, Copy)]
struct Watch {
    id: i32,
    mask: Changes,
}

impl Inotify {
    fn push(&mut self, watch: i32, mask: Changes, cookie: u32, name: &[u8]) {
        if self.queue.len() >= EVENTS_MAX && mask != Changes::IN_Q_OVERFLOW {
            return self.push(-1, Changes::IN_Q_OVERFLOW, 0, b"");
        }
        let length = if name.is_empty() { 0 } else { (name.len() + 1).next_multiple_of(size_of::<InotifyEvent>()) };
        let header = InotifyEvent { watch, mask: mask.bits(), cookie, name_length: length as u32 };
        let mut event = [bytes_of(&header), name].concat();
        event.resize(size_of::<InotifyEvent>() + length, 0);
        // Equal events in a row are coalesced.
        if self.queue.back() != Some(&event) {
            self.queue.push_back(event);
        }
    }

    fn remove_watch(&mut self, node: Node) {
        if let Some(watch) = self.watches.remove(&node) {
            self.push(watch.id, Changes::IN_IGNORED, 0, b"");
        }
    }
}

impl Operations for InotifyFile {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, _: Option<usize>) -> Result<Vec<u8>> {
        let queue = &mut cx.kernel.open.inotifies[file.id].queue;
        if queue.is_empty() {
            return cx.block_on(file);
        }
        let mut data = Vec::new();
        while let Some(event) = queue.pop_front_if(|event| data.len() + event.len() <= length) {
            data.extend(event);
        }
        ensure(!data.is_empty(), EINVAL)?;
        Ok(data)
    }

    fn readiness(&self, cx: &Context<'_>, file: File) -> Option<Events> {
        Some(Events::READABLE.when(!cx.kernel.open.inotifies[file.id].queue.is_empty()))
    }

    fn unread(&self, kernel: &Kernel, file: File) -> Result<usize> {
        Ok(kernel.open.inotifies[file.id].queue.iter().map(Vec::len).sum())
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        kernel.open.inotifies.remove(&file.id);
    }

    fn identity(&self, _: File) -> Identity {
        Identity::Anonymous("inotify")
    }
}

impl Kernel {
    /// Tells those who watch a node. `name` is that of the entry which has changed, if the node is its directory.
    /// A watch with one of the flags in `deaf` is left out.
    fn tell_watchers(&mut self, node: Node, change: Changes, cookie: u32, name: &[u8], deaf: Changes) {
        for file in self.open.inotifies.keys_where(|inotify| inotify.watches.contains_key(&node)) {
            let inotify = &mut self.open.inotifies[file];
            let Watch { id, mask } = inotify.watches[node];
            let is_wanted = mask.intersects(change - Changes::IN_ISDIR) && !mask.intersects(deaf);
            let ends = change == Changes::IN_DELETE_SELF || is_wanted && mask.contains(Changes::IN_ONESHOT);
            if is_wanted {
                inotify.push(id, change, cookie, name);
            }
            if ends {
                inotify.remove_watch(node);
            }
            if is_wanted || ends {
                self.notify(file, Events::READABLE);
            }
        }
    }

    pub(in crate::linux) fn watched_nodes(&self) -> impl Iterator<Item = Node> {
        self.open.inotifies.values().flat_map(|inotify| inotify.watches.keys().copied())
    }

    /// Returns `IN_ISDIR` for a directory.
    pub(in crate::linux) fn directory_mark(&self, node: Node) -> Changes {
        if self.files.inode(node).is_directory() { Changes::IN_ISDIR } else { Changes::empty() }
    }

    /// Announces a change to the watchers of a node alone.
    pub(in crate::linux) fn announce_to_self(&mut self, node: Node, change: Changes) {
        self.tell_watchers(node, change, 0, b"", Changes::empty());
    }

    /// Announces a change of an entry to the watchers of its directory. Both halves of a rename get the same cookie.
    pub(in crate::linux) fn announce_entry(&mut self, (directory, name): &Entry, change: Changes) {
        let is_move = change.intersects(Changes::IN_MOVED_FROM | Changes::IN_MOVED_TO);
        let cookie = if is_move { self.files.position() as u32 } else { 0 };
        self.tell_watchers(*directory, change, cookie, name, Changes::empty());
    }

    /// Announces a use of a node to its watchers and to those of its directory. Of hard links, the latest counts.
    pub(in crate::linux) fn announce(&mut self, node: Node, change: Changes) {
        if self.open.inotifies.is_empty() {
            return;
        }
        let change = change | self.directory_mark(node);
        let inode = self.files.inode(node);
        let (directory, name) = inode.entry.clone();
        // inotify(7): a directory still hears of a file that has been unlinked, unless its watch has `IN_EXCL_UNLINK`.
        let deaf = if inode.links == 0 { Changes::IN_EXCL_UNLINK } else { Changes::empty() };
        let is_memory_file = inode.is_volatile != self.files.inode(directory).is_volatile && inode.links == 0;
        if node != ROOT && !is_memory_file {
            self.tell_watchers(directory, change, 0, &name, deaf);
        }
        self.announce_to_self(node, change);
    }

    pub(super) fn announce_close(&mut self, node: Node, flags: OpenFlags) {
        if flags.writes() && self.files.shared_volume_of(node).is_some() {
            self.sharing.closed.push(node);
        }
        if !flags.contains(OpenFlags::O_PATH) {
            self.announce(node, if flags.writes() { Changes::IN_CLOSE_WRITE } else { Changes::IN_CLOSE_NOWRITE });
        }
    }
}

pub fn sys_inotify_init(cx: &mut Context<'_>) -> Result<Fd> {
    sys_inotify_init1(cx, 0)
}

pub fn sys_inotify_init1(cx: &mut Context<'_>, flags: i32) -> Result<Fd> {
    let flags = OpenFlags::of_new_file(flags)?;
    let file = cx.kernel.create_file(Kind::Inotify, flags, None);
    cx.kernel.open.inotifies.insert(file.id, Inotify::default());
    cx.install(file.id, flags)
}

pub fn sys_inotify_add_watch(cx: &mut Context<'_>, fd: Fd, path: Text, mask: Changes) -> Result<i32> {
    let file = cx.file(fd)?;
    ensure(matches!(file.kind, Kind::Inotify) && !mask.is_empty(), EINVAL)?;
    let flags = if mask.contains(Changes::IN_DONT_FOLLOW) { AtFlags::AT_SYMLINK_NOFOLLOW } else { AtFlags::empty() };
    let place = cx.lookup(Fd::HERE, path, flags)?;
    ensure(!mask.contains(Changes::IN_ONLYDIR) || cx.is_directory(&place), ENOTDIR)?;
    cx.check_place(&place, Access::R_OK, cx.credentials().effective())?;
    // A file of `/proc` or `/sys` can be watched, and never has an event.
    let node = place.node().unwrap_or(!cx.status(&place)?.inode);
    let inotify = &mut cx.kernel.open.inotifies[file.id];
    if let Some(watch) = inotify.watches.get_mut(&node) {
        ensure(!mask.contains(Changes::IN_MASK_CREATE), EEXIST)?;
        watch.mask = if mask.contains(Changes::IN_MASK_ADD) { watch.mask | mask } else { mask };
        return Ok(watch.id);
    }
    inotify.last_watch += 1;
    inotify.watches.insert(node, Watch { id: inotify.last_watch, mask });
    Ok(inotify.last_watch)
}

pub fn sys_inotify_rm_watch(cx: &mut Context<'_>, fd: Fd, id: i32) -> Result {
    let file = cx.file(fd)?;
    let inotify = cx.kernel.open.inotifies.get_mut(&file.id).ok_or(EINVAL)?;
    let node = *inotify.watches.keys_where(|watch| watch.id == id).first().ok_or(EINVAL)?;
    inotify.remove_watch(node);
    cx.kernel.notify(file.id, Events::READABLE);
    Ok(())
}
