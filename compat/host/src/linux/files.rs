//! The calls on files and directories.

use std::ops::Bound;

use libc::{
    AT_FDCWD, EAGAIN, EBADF, EEXIST, EINVAL, EIO, ENOENT, ENOSPC, EOPNOTSUPP, ERANGE, ESPIPE, LOCK_EX, LOCK_NB,
    O_ACCMODE, O_APPEND, O_CREAT, O_RDONLY, O_WRONLY,
};

use super::descriptors::{Object, Open, OpenNode};
use super::memory::Buffer;
use super::threads::Wait;
use super::{Call, DISK_ERROR, DISK_FULL, Kernel, Process, REALTIME_START, Result, USER, unsupported};
use crate::SECOND;
use crate::fs::{FILE_BYTES_MAX, Node, ROOT};

/// The working directory as the `dirfd` of a call.
pub(super) const HERE: u64 = AT_FDCWD as u64;

/// A directory's descriptor, and the address of a path that is relative to it.
pub(super) type At = [u64; 2];

fn check_size(length: Option<u64>) -> Result<u64> {
    let too_large = || unsupported(format!("a file of more than {} MiB", FILE_BYTES_MAX >> 20));
    length.filter(|length| *length <= FILE_BYTES_MAX).map_or_else(too_large, Ok)
}

impl Open {
    pub(super) fn node(&self, otherwise: i32) -> Result<&OpenNode> {
        if let Object::Node(node) = &self.object { Ok(node) } else { Err(otherwise.into()) }
    }
}

impl Kernel {
    pub(super) fn path(&self, process: &dyn Process, [directory, path]: At) -> Result<(Node, Vec<u8>)> {
        let path = process.path(path)?;
        if directory as i32 == AT_FDCWD || path.starts_with(b"/") {
            return Ok((self.directory.unwrap_or(ROOT), path));
        }
        Ok((self.descriptors.get(directory)?.node(libc::ENOTDIR)?.node, path))
    }

    pub(super) fn lookup(&self, process: &dyn Process, at: At) -> Result<Node> {
        let (start, path) = self.path(process, at)?;
        Ok(self.files.lookup(start, &path)?)
    }

    pub(super) fn open(&mut self, process: &dyn Process, at: At, flags: i32) -> Result {
        let (start, path) = self.path(process, at)?;
        match &*path {
            b"/dev/null" => return self.descriptors.add(Object::Null, flags),
            b"/dev/stdin" => return self.duplicate(0, flags),
            b"/dev/stdout" => return self.duplicate(1, flags),
            b"/dev/stderr" => return self.duplicate(2, flags),
            _ if let Some(number) = path.strip_prefix(b"/dev/fd/") => {
                return self.duplicate(String::from_utf8_lossy(number).parse().or(Err(ENOENT))?, flags);
            }
            b"/dev/random" | b"/dev/urandom" => return self.descriptors.add(Object::Random, flags),
            _ if flags & libc::O_TMPFILE == libc::O_TMPFILE => return Err(EOPNOTSUPP.into()),
            _ => {}
        }
        let node = match (flags & O_CREAT != 0).then(|| self.files.create(start, &path, false)) {
            Some(Err(EEXIST)) if flags & libc::O_EXCL == 0 => self.files.lookup(start, &path),
            Some(created) => created,
            None => self.files.lookup(start, &path),
        }?;
        if flags & libc::O_DIRECTORY != 0 {
            self.files.entries(node)?;
        }
        if flags & (O_ACCMODE | O_CREAT | libc::O_TRUNC) != 0 {
            self.files.contents(node)?;
        }
        if flags & libc::O_TRUNC != 0 {
            self.resize(node, 0)?;
        }
        let (position, last_name, lock) = Default::default();
        self.descriptors.add(Object::Node(OpenNode { node, position, last_name, lock }), flags)
    }

    pub(super) fn read_file(
        &mut self,
        process: &mut dyn Process,
        file: &OpenNode,
        flags: i32,
        to: &[Buffer],
        offset: Option<u64>,
    ) -> Result {
        if flags & O_ACCMODE == O_WRONLY {
            return Err(EBADF.into());
        }
        let (contents, start) = (self.files.contents(file.node)?, offset.unwrap_or(file.position.get()));
        if self.machine.has_disk_errors && process.fault_point(DISK_ERROR) {
            return Err(EIO.into());
        }
        let length = process.scatter(to, &contents.read(start as usize, to.iter().map(|it| it.1).sum()))?;
        file.position.update(|position| if offset.is_none() { position + length as u64 } else { position });
        Ok(length)
    }

    pub(super) fn write_file(
        &mut self,
        process: &mut dyn Process,
        file: &OpenNode,
        flags: i32,
        from: &[Buffer],
        offset: Option<u64>,
    ) -> Result {
        if flags & O_ACCMODE == O_RDONLY {
            return Err(EBADF.into());
        }
        let (data, size) = (process.gather(from, FILE_BYTES_MAX as usize + 1)?, self.files.contents(file.node)?.size());
        let start = if flags & O_APPEND == 0 { offset.unwrap_or(file.position.get()) } else { size as u64 };
        let end = check_size(start.checked_add(data.len() as u64))?;
        if data.is_empty() {
            return Ok(0);
        }
        if self.machine.has_disk_errors && end > size as u64 && process.fault_point(DISK_FULL) {
            return Err(ENOSPC.into());
        }
        self.files.write(file.node, start, &data);
        self.update_mappings(process, file.node, start, &data);
        file.position.update(|position| if offset.is_none() { end } else { position });
        if flags & libc::O_DSYNC == 0 { Ok(data.len() as i64) } else { self.sync(Some(file.node), data.len() as i64) }
    }

    pub(super) fn resize(&mut self, file: Node, length: u64) -> Result {
        self.files.contents(file)?;
        self.files.truncate(file, check_size(Some(length))?);
        Ok(0)
    }

    /// The calls on an open file that do not move data.
    pub(super) fn file_call(&mut self, process: &mut dyn Process, call: Call) -> Result {
        let Call(number, [descriptor, first, second, third, ..]) = call;
        let open = self.descriptors.get(descriptor)?;
        let file = open.node(if number == libc::SYS_lseek { ESPIPE } else { EINVAL })?;
        let size = self.files.contents(file.node).map_or(0, |contents| contents.size() as u64);
        match number {
            libc::SYS_fsync | libc::SYS_fdatasync => self.sync(Some(file.node), 0),
            libc::SYS_getdents64 => self.read_directory(process, file, (first, second as u32 as usize)),
            libc::SYS_fchdir => self.chdir(file.node),
            libc::SYS_flock => self.flock(file, call),
            libc::SYS_lseek => {
                let base = match second as i32 {
                    libc::SEEK_SET => 0,
                    libc::SEEK_CUR => file.position.get(),
                    libc::SEEK_END => size,
                    _ => return Err(EINVAL.into()),
                };
                file.position.set(base.checked_add_signed(first as i64).filter(|it| *it as i64 >= 0).ok_or(EINVAL)?);
                file.last_name.take();
                Ok(file.position.get() as i64)
            }
            libc::SYS_ftruncate | libc::SYS_fallocate if open.flags.get() & O_ACCMODE == O_RDONLY => Err(EINVAL.into()),
            libc::SYS_ftruncate => self.resize(file.node, first),
            libc::SYS_fallocate if first as i32 == 0 => self.resize(file.node, size.max(second.saturating_add(third))),
            libc::SYS_fallocate if first as i32 != libc::FALLOC_FL_KEEP_SIZE => Err(EOPNOTSUPP.into()),
            _ => Ok(0),
        }
    }

    fn flock(&mut self, file: &OpenNode, call: Call) -> Result {
        let (kind, waits) = (call.1[1] as i32 & !LOCK_NB, call.1[1] as i32 & LOCK_NB == 0);
        self.changes += u64::from(file.lock.take() != 0);
        let others =
            self.descriptors.all().filter_map(|open| open.node(0).ok()).filter(|other| other.node == file.node);
        let conflicts =
            others.map(|other| other.lock.get()).any(|held| held == LOCK_EX || held != 0 && kind == LOCK_EX);
        match kind {
            libc::LOCK_UN => {}
            _ if conflicts && waits => return self.block(Wait::Retry(call), None, 0),
            _ if conflicts => return Err(EAGAIN.into()),
            _ => file.lock.set(kind),
        }
        Ok(0)
    }

    /// Writes entries as `linux_dirent64`. Their order differs between hosts' starts, since programs must not rely on
    /// it.
    fn read_directory(&mut self, process: &mut dyn Process, directory: &OpenNode, buffer: Buffer) -> Result {
        let after = (Bound::Excluded(directory.last_name.lock().clone()), Bound::Unbounded);
        let (mut records, mut total) = (Vec::new(), 0);
        for (name, &node) in self.files.entries(directory.node)?.range(after) {
            let length = (20 + name.len()).next_multiple_of(8);
            total += length;
            if total > buffer.1 {
                break;
            }
            let kind = if self.files.entries(node).is_ok() { libc::DT_DIR } else { libc::DT_REG };
            let mut record = [&node.to_ne_bytes()[..], &[0; 8], &(length as u16).to_ne_bytes(), &[kind], name].concat();
            record.resize(length, 0);
            records.push(record);
            directory.last_name.set(name.clone());
        }
        self.entropy.shuffle(&mut records);
        process.scatter(&[buffer], &records.concat())
    }

    pub(super) fn stat(&self, process: &mut dyn Process, at: At, flags: i32, result: u64) -> Result {
        if flags & libc::AT_EMPTY_PATH != 0 && process.path(at[1])?.is_empty() {
            return self.fstat(process, at[0], result);
        }
        if matches!(&*process.path(at[1])?, b"/dev/null" | b"/dev/random" | b"/dev/urandom") {
            return self.put_stat(process, Err(libc::S_IFCHR), result);
        }
        self.lookup(process, at).and_then(|node| self.put_stat(process, Ok(node), result))
    }

    pub(super) fn fstat(&self, process: &mut dyn Process, descriptor: u64, result: u64) -> Result {
        let node = match &self.descriptors.get(descriptor)?.object {
            Object::Node(open) => Ok(open.node),
            Object::Socket(_) => Err(libc::S_IFSOCK),
            Object::Pipe(..) | Object::Output(_) => Err(libc::S_IFIFO),
            _ => Err(libc::S_IFCHR),
        };
        self.put_stat(process, node, result)
    }

    fn put_stat(&self, process: &mut dyn Process, node: Result<Node, u32>, result: u64) -> Result {
        let (mode, size) = match node.map(|node| self.files.contents(node)) {
            Ok(Ok(contents)) => (libc::S_IFREG | 0o600, contents.size() as u64),
            Ok(Err(_)) => (libc::S_IFDIR | 0o700, 4096),
            Err(kind) => (kind | 0o666, 0),
        };
        let node = node.unwrap_or(0);
        let modified = REALTIME_START + self.files.modified(node);
        let times = [modified / SECOND, modified % SECOND].repeat(3);
        process.put_words(
            result,
            &[&[1, node, 1, u64::from(mode) | USER << 32, USER, 0, size, 4096, size.div_ceil(512)], &*times].concat(),
        )
    }

    pub(super) fn mkdir(&mut self, process: &dyn Process, at: At) -> Result {
        let (start, path) = self.path(process, at)?;
        Ok(self.files.create(start, &path, true).map(|_| 0)?)
    }

    pub(super) fn unlink(&mut self, process: &dyn Process, at: At, flags: i32) -> Result {
        let (start, path) = self.path(process, at)?;
        Ok(self.files.remove(start, &path, flags & libc::AT_REMOVEDIR != 0).map(|()| 0)?)
    }

    pub(super) fn link(&mut self, process: &dyn Process, from: At, to: At) -> Result {
        let (node, (start, path)) = (self.lookup(process, from)?, self.path(process, to)?);
        Ok(self.files.link(node, start, &path).map(|()| 0)?)
    }

    pub(super) fn rename(&mut self, process: &dyn Process, from: At, to: At, flags: u32) -> Result {
        let (from, to) = (self.path(process, from)?, self.path(process, to)?);
        match flags {
            libc::RENAME_NOREPLACE if self.files.lookup(to.0, &to.1).is_ok() => Err(EEXIST.into()),
            0 | libc::RENAME_NOREPLACE => Ok(self.files.rename((from.0, &from.1), (to.0, &to.1)).map(|()| 0)?),
            _ => unsupported(format!("renameat2 with the flags {flags:#x}")),
        }
    }

    pub(super) fn chdir(&mut self, node: Node) -> Result {
        self.directory = Some(self.files.entries(node).map(|_| node)?);
        Ok(0)
    }

    pub(super) fn getcwd(&self, process: &mut dyn Process, buffer: Buffer) -> Result {
        let (mut path, mut node) = (Vec::new(), self.directory.unwrap_or(ROOT));
        while node != ROOT {
            let parent = self.files.lookup(node, b"..")?;
            let (name, _) = self.files.entries(parent)?.iter().find(|entry| *entry.1 == node).ok_or(ENOENT)?;
            (path, node) = ([b"/", &**name, &path].concat(), parent);
        }
        let path = [if path.is_empty() { b"/" } else { &*path }, b"\0"].concat();
        if path.len() > buffer.1 { Err(ERANGE.into()) } else { process.scatter(&[buffer], &path) }
    }
}
