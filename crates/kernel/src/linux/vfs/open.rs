//! open(2) and memfd_create(2).

use super::{Access, Follow, Place, Restrictions};
use crate::fs::{FileType, Inode, ROOT};
use crate::linux::file::device::Device;
use crate::linux::file::inotify::Changes;
use crate::linux::file::regular::Regular;
use crate::linux::prelude::*;
use crate::linux::synthetic::Item;

/// The flags that have a meaning together with `O_PATH`.
const PATH_FLAGS: OpenFlags =
    OpenFlags::O_PATH.union(OpenFlags::O_CLOEXEC).union(OpenFlags::O_DIRECTORY).union(OpenFlags::O_NOFOLLOW);

#[derive(Clone, Copy)]
struct How {
    flags: OpenFlags,
    mode: u32,
    restrictions: Restrictions,
}

pub fn sys_open(cx: &mut Context<'_>, path: Text, flags: OpenFlags, mode: u32) -> Result<Fd> {
    sys_openat(cx, Fd::HERE, path, flags, mode)
}

pub fn sys_creat(cx: &mut Context<'_>, path: Text, mode: u32) -> Result<Fd> {
    sys_open(cx, path, OpenFlags::O_CREAT | OpenFlags::O_WRONLY | OpenFlags::O_TRUNC, mode)
}

pub fn sys_openat(cx: &mut Context<'_>, directory: Fd, path: Text, flags: OpenFlags, mode: u32) -> Result<Fd> {
    open_descriptor(cx, directory, path, How { flags, mode, restrictions: Restrictions::empty() })
}

/// Unlike `openat`, it refuses what it would have to ignore. `open_how` is three words, and later ones must be zero.
pub fn sys_openat2(cx: &mut Context<'_>, directory: Fd, path: Text, how: Pointer<u64>, size: usize) -> Result<Fd> {
    ensure(size <= PAGE_BYTES, E2BIG)?;
    let [flags, mode, restrictions, ref later @ ..] = cx.read_array(how, size / size_of::<u64>())?[..] else {
        return Err(EINVAL.into());
    };
    ensure(later.iter().all(|word| *word == 0), E2BIG)?;
    let flags = u32::try_from(flags).ok().and_then(OpenFlags::from_bits).ok_or(EINVAL)?;
    let restrictions = u32::try_from(restrictions).ok().and_then(Restrictions::from_bits).ok_or(EINVAL)?;
    let creates = flags.contains(OpenFlags::O_CREAT) || flags.contains(OpenFlags::O_TMPFILE);
    ensure(mode <= if creates { 0o7777 } else { 0 }, EINVAL)?;
    ensure(!flags.contains(OpenFlags::O_PATH) || PATH_FLAGS.contains(flags), EINVAL)?;
    ensure(!restrictions.contains(Restrictions::SCOPES), EINVAL)?;
    // The caller must then try again without this flag.
    ensure(!restrictions.contains(Restrictions::RESOLVE_CACHED), EAGAIN)?;
    open_descriptor(cx, directory, path, How { flags, mode: mode as u32, restrictions })
}

fn open_descriptor(cx: &mut Context<'_>, directory: Fd, path: Text, how: How) -> Result<Fd> {
    let flags = match how.flags.contains(OpenFlags::O_PATH) {
        true => how.flags & PATH_FLAGS,
        false => how.flags | OpenFlags::O_LARGEFILE,
    };
    let file = cx.resume_fifo().unwrap_or_else(|| open(cx, directory, path, How { flags, ..how }))?;
    cx.install(file.id, flags)
}

fn open(cx: &mut Context<'_>, directory: Fd, path: Text, How { flags, mode, restrictions }: How) -> Result<File> {
    let creates = flags.contains(OpenFlags::O_CREAT);
    let is_exclusive = creates && flags.contains(OpenFlags::O_EXCL);
    ensure(!creates || !flags.contains(OpenFlags::O_DIRECTORY), EINVAL)?;
    let path = cx.read_path(path)?;
    cx.free_descriptor(0)?;
    let follow = match (creates, is_exclusive || flags.contains(OpenFlags::O_NOFOLLOW)) {
        (true, true) => Follow::Never,
        (true, false) => Follow::UnlessSlash,
        (false, true) => Follow::BeforeSlash,
        (false, false) => Follow::Always,
    };
    let resolved = cx.resolve_within(directory, &path, follow, restrictions)?;
    ensure(!creates || !resolved.has_trailing_slash, EISDIR)?;
    let Some(place) = resolved.place else {
        ensure(creates, ENOENT)?;
        // A new file can be opened in a way that its own mode forbids.
        let node = cx.create(resolved, FileType::Regular, mode, b"")?;
        let file = open_regular(cx, node, flags);
        cx.kernel.inodes.get_mut(&node).into_iter().for_each(|inode| inode.is_created_exclusively = is_exclusive);
        return Ok(file);
    };
    ensure(!is_exclusive, EEXIST)?;
    let is_directory = cx.is_directory(&place);
    ensure(is_directory || !(resolved.has_trailing_slash || flags.contains(OpenFlags::O_DIRECTORY)), ENOTDIR)?;
    if flags.contains(OpenFlags::O_PATH) {
        return open_path(cx, place, flags);
    }
    if flags.contains(OpenFlags::O_TMPFILE) {
        return open_temporary(cx, &place, flags, mode);
    }
    ensure(cx.link_at(&place).is_none(), ELOOP)?;
    let changes = flags.writes() || flags.contains(OpenFlags::O_TRUNC);
    ensure(!is_directory || !(changes || creates), EISDIR)?;
    match place {
        Place::Node(node) => open_node(cx, node, flags, changes),
        Place::Synthetic(path) => open_synthetic(cx, path, flags),
        Place::Open(id) => match cx.kernel.file(id).kind {
            Kind::Pipe(end) => Ok(cx.kernel.open_pipe(end.pipe, flags)),
            kind @ Kind::Device(_) => Ok(cx.kernel.create_file(kind, flags, None)),
            _ => Err(ENXIO.into()),
        },
    }
}

/// No call reaches the kind of a file with `O_PATH`.
fn open_path(cx: &mut Context<'_>, place: Place, flags: OpenFlags) -> Result<File> {
    let place = Some(place).filter(|place| !matches!(place, Place::Open(_)));
    Ok(cx.kernel.create_file(Kind::Device(Device::Null), flags, place))
}

fn open_regular(cx: &mut Context<'_>, node: Node, flags: OpenFlags) -> File {
    cx.kernel.announce(node, Changes::IN_OPEN);
    cx.kernel.create_file(Kind::Regular(Regular(node)), flags, Some(Place::Node(node)))
}

fn open_node(cx: &mut Context<'_>, node: Node, flags: OpenFlags, changes: bool) -> Result<File> {
    let mut access = Access::empty();
    access.set(Access::R_OK, flags.reads());
    access.set(Access::W_OK, changes);
    cx.check_access(node, access)?;
    ensure(!flags.contains(OpenFlags::O_NOATIME) || cx.owns(node), EPERM)?;
    match cx.kernel.files.inode(node).kind {
        FileType::Regular => {
            if changes {
                cx.make_writable(node)?;
            }
            let file = open_regular(cx, node, flags);
            if flags.contains(OpenFlags::O_TRUNC) {
                cx.truncate(node, 0).inspect_err(|_| cx.kernel.release_file(file.id))?;
            }
            Ok(file)
        }
        FileType::Directory => {
            cx.kernel.announce(node, Changes::IN_OPEN);
            Ok(cx.kernel.create_file(Kind::Directory, flags, Some(Place::Node(node))))
        }
        FileType::Fifo => cx.open_fifo(node, flags),
        FileType::Socket | FileType::SymbolicLink | FileType::Device => Err(ENXIO.into()),
    }
}

fn open_synthetic(cx: &mut Context<'_>, path: String, flags: OpenFlags) -> Result<File> {
    let kind = match cx.item(&path).ok_or(ENOENT)? {
        Item::Directory => Kind::Directory,
        Item::Device(device, _) => Kind::Device(device),
        // tty(4): no process has a controlling terminal.
        Item::Terminal => return Err(ENXIO.into()),
        Item::PseudoTerminals => return refuse("a pseudo-terminal"),
        Item::Setting(..) => Kind::Generated,
        _ if flags.writes() => return cx.decline(&format!("writing {}", cx.general_name(&path)), EACCES),
        _ => Kind::Generated,
    };
    Ok(cx.kernel.create_file(kind, flags, Some(Place::Synthetic(path))))
}

fn open_temporary(cx: &mut Context<'_>, directory: &Place, flags: OpenFlags, mode: u32) -> Result<File> {
    ensure(flags.writes(), EINVAL)?;
    let directory = cx.changeable_directory(directory)?;
    let mut inode = cx.new_inode(directory, FileType::Regular, mode)?;
    inode.entry = (directory, UNNAMED.into());
    inode.is_volatile = cx.kernel.files.inode(directory).is_volatile;
    let node = cx.kernel.files.add_unnamed(inode);
    Ok(open_regular(cx, node, flags))
}

/// The name in the entry of a file from `O_TMPFILE`. That is the only kind of file without links that may get one.
pub const UNNAMED: &[u8] = b"#unnamed";

impl Context<'_> {
    /// Creates a file that is in memory and in no directory.
    pub fn create_memory_file(&mut self, name: &[u8]) -> Node {
        let inode = Inode::new(FileType::Regular, 0o777, self.credentials().effective(), self.kernel.files.now.into());
        self.kernel.files.add_unnamed(Inode { entry: (ROOT, name.into()), is_volatile: true, ..inode })
    }
}

flags! { MemoryFlags, unknown: Some(EINVAL); MFD_CLOEXEC, MFD_ALLOW_SEALING }

pub fn sys_memfd_create(cx: &mut Context<'_>, name: Text, flags: MemoryFlags) -> Result<Fd> {
    const NAME_BYTES_MAX: usize = 250;
    let name = cx.read_text(name, NAME_BYTES_MAX, EINVAL)?;
    let node = cx.create_memory_file(&[b"memfd:", &name[..]].concat());
    let file = open_regular(cx, node, OpenFlags::O_RDWR | OpenFlags::O_LARGEFILE);
    cx.install(
        file.id,
        if flags.contains(MemoryFlags::MFD_CLOEXEC) { OpenFlags::O_CLOEXEC } else { OpenFlags::empty() },
    )
}
