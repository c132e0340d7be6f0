//! pidfd_open(2). Process ids are not reused, so the id is all its state.

use super::Identity;
use crate::linux::prelude::*;
use crate::linux::process::Life;
use crate::linux::vfs::Place;

#[derive(Clone, Copy)]
pub struct ProcessFile(pub Pid);

impl Operations for ProcessFile {
    fn readiness(&self, cx: &Context<'_>, _: File) -> Option<Events> {
        Some(Events::READABLE.when(cx.kernel.processes.get(&self.0).is_none_or(|process| process.life == Life::Zombie)))
    }

    fn identity(&self, _: File) -> Identity {
        Identity::Anonymous("[pidfd]")
    }
}

impl Kernel {
    pub(in crate::linux) fn notify_pidfds(&mut self, pid: Pid) {
        for file in self.open.descriptions.keys_where(|it| matches!(it.file.kind, Kind::Process(it) if it.0 == pid)) {
            self.notify(file, Events::READABLE);
        }
    }
}

impl Context<'_> {
    /// Returns the process of such a file, or of its directory in `/proc`: see pidfd_send_signal(2).
    pub fn process_of_descriptor(&mut self, fd: Fd) -> Result<Pid> {
        let file = self.file(fd)?;
        match (file.kind, self.kernel.place_of(file.id)) {
            (Kind::Process(process), _) => Ok(process.0),
            (_, Place::Synthetic(path)) => Ok(path.trim_start_matches("/proc/").parse().or(Err(EBADF))?),
            _ => Err(EBADF.into()),
        }
    }
}

pub fn sys_pidfd_open(cx: &mut Context<'_>, pid: i32, flags: i32) -> Result<Fd> {
    ensure(pid > 0 && flags & !libc::O_NONBLOCK == 0, EINVAL)?;
    ensure(cx.named_process(pid)? == pid.unsigned_abs(), EINVAL)?;
    let flags = OpenFlags::of_new_file(flags)? | OpenFlags::O_RDWR;
    let file = cx.kernel.create_file(Kind::Process(ProcessFile(pid.unsigned_abs())), flags, None);
    cx.install(file.id, OpenFlags::O_CLOEXEC)
}
