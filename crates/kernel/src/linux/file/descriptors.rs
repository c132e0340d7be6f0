//! A process's descriptors, and the calls that copy and close them: see dup(2) and close(2).

use std::collections::BTreeMap;

use libc::EMFILE;

use super::device::Device;
use crate::linux::prelude::*;

#[derive(Clone, Copy)]
pub struct Descriptor {
    pub file: FileId,
    pub closes_on_exec: bool,
}

#[derive(Clone, Default)]
pub struct Descriptors {
    table: BTreeMap<Fd, Descriptor>,
}

impl Descriptors {
    pub fn all(&self) -> impl Iterator<Item = (Fd, Descriptor)> {
        self.table.iter().map(|(fd, descriptor)| (*fd, *descriptor))
    }

    pub fn get(&self, fd: Fd) -> Result<Descriptor> {
        self.table.get(&fd).copied().ok_or_else(|| EBADF.into())
    }

    pub fn set_closes_on_exec(&mut self, fd: Fd, closes: bool) {
        if let Some(descriptor) = self.table.get_mut(&fd) {
            descriptor.closes_on_exec = closes;
        }
    }

    fn lowest_free(&self, min: i32) -> Fd {
        let taken = self.table.range(Fd(min)..).zip(min..).take_while(|((fd, _), number)| fd.0 == *number).count();
        Fd(min + taken as i32)
    }
}

impl Kernel {
    pub(in crate::linux) fn open_standard_streams(&mut self, pid: Pid, has_input: bool, outputs: [u8; 2]) {
        let input = if has_input {
            self.open_input()
        } else {
            self.create_file(Kind::Device(Device::Null), OpenFlags::O_RDWR, None)
        };
        let outputs =
            outputs.map(|stream| self.create_file(Kind::Device(Device::Output(stream)), OpenFlags::O_WRONLY, None));
        for (number, file) in (0..).zip([input].into_iter().chain(outputs)) {
            self.set_descriptor(pid, Fd(number), Some(Descriptor { file: file.id, closes_on_exec: false }));
        }
    }

    /// Closes a descriptor if it is open, and then sets it. A new one takes over a reference of the caller.
    fn set_descriptor(&mut self, pid: Pid, fd: Fd, new: Option<Descriptor>) {
        let table = &mut self.processes[pid].descriptors.table;
        let old = table.remove(&fd);
        table.extend(new.map(|new| (fd, new)));
        if let Some(Descriptor { file, .. }) = old {
            // fcntl(2): closing any descriptor of a file releases all the process's record locks on it.
            if !self.file(file).flags.contains(OpenFlags::O_PATH) {
                self.release_locks_of_process(file, pid);
            }
            self.release_file(file);
        }
    }

    pub(in crate::linux) fn close_descriptors(&mut self, pid: Pid, closes: impl Fn(Fd, Descriptor) -> bool) {
        for (fd, descriptor) in self.processes[pid].descriptors.table.clone() {
            if closes(fd, descriptor) {
                self.set_descriptor(pid, fd, None);
            }
        }
    }
}

impl Context<'_> {
    /// Returns a descriptor's file as it is now, even one with `O_PATH`.
    pub fn any_file(&self, fd: Fd) -> Result<File> {
        Ok(self.kernel.file(self.process().descriptors.get(fd)?.file))
    }

    /// Returns a descriptor's file, which stays the same and stays open if the call blocks.
    pub fn file(&mut self, fd: Fd) -> Result<File> {
        if let Some(file) = self.remembered_file(fd) {
            return Ok(file);
        }
        let file = self.any_file(fd)?;
        ensure(!file.flags.contains(OpenFlags::O_PATH), EBADF)?;
        self.remember_file(fd, file);
        Ok(file)
    }

    pub(super) fn remembered_file(&self, fd: Fd) -> Option<File> {
        self.progress.files.iter().flatten().find(|(known, _)| *known == fd).map(|(_, id)| self.kernel.file(*id))
    }

    pub(super) fn remember_file(&mut self, fd: Fd, file: File) {
        if let Some(slot) = self.progress.files.iter_mut().find(|slot| slot.is_none()) {
            *slot = Some((fd, file.id));
        }
    }

    fn is_within_limit(&self, Fd(number): Fd) -> bool {
        let limit = self.process().limits.soft(libc::RLIMIT_NOFILE);
        u64::try_from(number).is_ok_and(|number| number < limit)
    }

    /// Returns the lowest free descriptor from `min` on.
    pub fn free_descriptor(&self, min: i32) -> Result<Fd> {
        let fd = self.process().descriptors.lowest_free(min);
        ensure(self.is_within_limit(fd), EMFILE)?;
        Ok(fd)
    }

    /// Turns the caller's reference to a file into a descriptor, or releases it. `flags` may have `O_CLOEXEC`.
    pub fn install(&mut self, file: FileId, flags: OpenFlags) -> Result<Fd> {
        let fd = self.free_descriptor(0).inspect_err(|_| self.kernel.release_file(file))?;
        let closes_on_exec = flags.contains(OpenFlags::O_CLOEXEC);
        self.kernel.set_descriptor(self.pid, fd, Some(Descriptor { file, closes_on_exec }));
        Ok(fd)
    }

    /// Installs both ends of a pipe or a pair of sockets, or neither.
    pub fn install_pair(&mut self, files: [File; 2], flags: OpenFlags, result: Pointer<[Fd; 2]>) -> Result {
        let fds = files.map(|file| self.install(file.id, flags).ok());
        let outcome =
            if let [Some(one), Some(other)] = fds { self.write(result, [one, other]) } else { Err(EMFILE.into()) };
        outcome.inspect_err(|_| self.kernel.close_descriptors(self.pid, |fd, _| fds.contains(&Some(fd))))
    }

    /// `F_DUPFD`
    pub(super) fn duplicate(&mut self, fd: Fd, min: i32, closes_on_exec: bool) -> Result<Fd> {
        self.any_file(fd)?;
        ensure(self.is_within_limit(Fd(min)), EINVAL)?;
        self.duplicate_to(fd, self.free_descriptor(min)?, closes_on_exec)
    }

    fn duplicate_to(&mut self, fd: Fd, target: Fd, closes_on_exec: bool) -> Result<Fd> {
        let file = self.any_file(fd)?.id;
        ensure(self.is_within_limit(target), EBADF)?;
        self.kernel.retain_file(file);
        self.kernel.set_descriptor(self.pid, target, Some(Descriptor { file, closes_on_exec }));
        Ok(target)
    }
}

pub fn sys_close(cx: &mut Context<'_>, fd: Fd) -> Result {
    cx.any_file(fd)?;
    cx.kernel.set_descriptor(cx.pid, fd, None);
    Ok(())
}

flags! { CloseFlags, unknown: Some(EINVAL); CLOSE_RANGE_UNSHARE, CLOSE_RANGE_CLOEXEC }

pub fn sys_close_range(cx: &mut Context<'_>, first: u32, last: u32, flags: CloseFlags) -> Result {
    ensure(first <= last, EINVAL)?;
    if flags.contains(CloseFlags::CLOSE_RANGE_UNSHARE) && cx.kernel.threads_of(cx.pid).len() > 1 {
        return refuse("CLOSE_RANGE_UNSHARE with several threads");
    }
    let is_in_range = |fd: Fd| (first..=last).contains(&fd.0.cast_unsigned());
    if flags.contains(CloseFlags::CLOSE_RANGE_CLOEXEC) {
        for (fd, descriptor) in &mut cx.process_mut().descriptors.table {
            descriptor.closes_on_exec |= is_in_range(*fd);
        }
    } else {
        cx.kernel.close_descriptors(cx.pid, |fd, _| is_in_range(fd));
    }
    Ok(())
}

pub fn sys_dup(cx: &mut Context<'_>, fd: Fd) -> Result<Fd> {
    cx.duplicate(fd, 0, false)
}

pub fn sys_dup2(cx: &mut Context<'_>, fd: Fd, target: Fd) -> Result<Fd> {
    if fd == target { cx.any_file(fd).map(|_| fd) } else { cx.duplicate_to(fd, target, false) }
}

pub fn sys_dup3(cx: &mut Context<'_>, fd: Fd, target: Fd, flags: i32) -> Result<Fd> {
    ensure(fd != target && flags & !libc::O_CLOEXEC == 0, EINVAL)?;
    cx.duplicate_to(fd, target, flags != 0)
}
