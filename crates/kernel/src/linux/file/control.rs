//! fcntl(2) and ioctl(2).

use libc::ENOTTY;

use super::locks::{Holder, get_record_lock, set_record_lock};
use crate::linux::prelude::*;
use crate::linux::socket::interfaces;

const F_SETSIG: i32 = 10;
const F_GETSIG: i32 = 11;
const F_SETOWN_EX: i32 = 15;
const F_GETOWN_EX: i32 = 16;
const F_OWNER_PID: i32 = 1;
const F_OWNER_PGRP: i32 = 2;
const F_GET_RW_HINT: i32 = 1035;
const F_SET_RW_HINT: i32 = 1036;

fn set_flags(cx: &mut Context<'_>, file: File, changed: OpenFlags, values: OpenFlags) {
    cx.kernel.open.descriptions[file.id].file.flags = (file.flags - changed) | (values & changed);
}

pub fn sys_fcntl(cx: &mut Context<'_>, fd: Fd, command: i32, argument: u64) -> Result<i32> {
    let number = argument as i32;
    // open(2) allows these with `O_PATH`.
    match command {
        libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => Ok(cx.duplicate(fd, number, command == libc::F_DUPFD_CLOEXEC)?.0),
        libc::F_GETFD => Ok(cx.process().descriptors.get(fd)?.closes_on_exec.into()),
        libc::F_GETFL => Ok(cx.any_file(fd)?.flags.bits().cast_signed()),
        libc::F_SETFD => {
            cx.any_file(fd)?;
            cx.process_mut().descriptors.set_closes_on_exec(fd, number & libc::FD_CLOEXEC != 0);
            Ok(0)
        }
        _ => {
            let file = cx.file(fd)?;
            control_file(cx, file, command, argument)
        }
    }
}

fn control_file(cx: &mut Context<'_>, file: File, command: i32, argument: u64) -> Result<i32> {
    let lock = Pointer::new(argument);
    let owner = cx.kernel.open.descriptions[file.id].owner;
    let pipe = || if let Kind::Pipe(end) = file.kind { Ok(end) } else { Err(EBADF) };
    match command {
        libc::F_SETFL => {
            use OpenFlags as F;
            let settable = F::O_APPEND | F::O_NONBLOCK | F::O_ASYNC | F::O_DIRECT | F::O_NOATIME;
            let flags = F::from_bits_truncate(argument as u32);
            ensure(!flags.contains(F::O_DIRECT) || matches!(file.kind, Kind::Regular(_)), EINVAL)?;
            set_flags(cx, file, settable, flags);
        }
        libc::F_GETLK => get_record_lock(cx, file, Holder::Process(cx.pid), lock)?,
        libc::F_SETLK => set_record_lock(cx, file, Holder::Process(cx.pid), lock, false)?,
        libc::F_SETLKW => set_record_lock(cx, file, Holder::Process(cx.pid), lock, true)?,
        libc::F_OFD_GETLK => get_record_lock(cx, file, Holder::Description(file.id), lock)?,
        libc::F_OFD_SETLK => set_record_lock(cx, file, Holder::Description(file.id), lock, false)?,
        libc::F_OFD_SETLKW => set_record_lock(cx, file, Holder::Description(file.id), lock, true)?,
        libc::F_SETOWN => cx.kernel.open.descriptions[file.id].owner = argument as i32,
        libc::F_GETOWN => return Ok(owner),
        F_GETOWN_EX => {
            let kind = if owner < 0 { F_OWNER_PGRP } else { F_OWNER_PID };
            cx.write(Pointer::new(argument), [kind, owner.wrapping_abs()])?;
        }
        F_GETSIG => return Ok(0),
        F_SETSIG => return refuse("the fcntl command F_SETSIG"),
        F_SETOWN_EX => return refuse("the fcntl command F_SETOWN_EX"),
        libc::F_NOTIFY => return refuse("the fcntl command F_NOTIFY"),
        libc::F_GETPIPE_SZ => return Ok(pipe()?.capacity(cx.kernel) as i32),
        libc::F_SETPIPE_SZ => return Ok(pipe()?.set_capacity(cx.kernel, argument as u32 as usize)? as i32),
        libc::F_GETLEASE => return Ok(libc::F_UNLCK),
        libc::F_SETLEASE => return cx.decline("file leases", EINVAL),
        libc::F_ADD_SEALS | libc::F_GET_SEALS => return cx.decline("file seals", EINVAL),
        F_GET_RW_HINT | F_SET_RW_HINT => return cx.decline("hints on the lifetime of writes", EINVAL),
        _ => return Err(EINVAL.into()),
    }
    Ok(0)
}

pub fn sys_ioctl(cx: &mut Context<'_>, fd: Fd, request: u32, argument: Pointer<i32>) -> Result {
    let file = cx.file(fd)?;
    // The second byte of a request names the kind of driver.
    let driver = request.to_le_bytes()[1];
    match (request.into(), file.kind) {
        (request @ (libc::FIONBIO | libc::FIOASYNC), _) => {
            let flag = if request == libc::FIONBIO { OpenFlags::O_NONBLOCK } else { OpenFlags::O_ASYNC };
            let values = if cx.read(argument)? == 0 { OpenFlags::empty() } else { flag };
            set_flags(cx, file, flag, values);
        }
        (libc::FIOCLEX, _) => cx.process_mut().descriptors.set_closes_on_exec(fd, true),
        (libc::FIONCLEX, _) => cx.process_mut().descriptors.set_closes_on_exec(fd, false),
        (libc::FIONREAD, _) => cx.write(argument, file.operations().unread(cx.kernel, file)? as i32)?,
        (libc::TIOCOUTQ, Kind::Socket(socket)) => cx.write(argument, socket.unsent(cx.kernel, file) as i32)?,
        // No file is a terminal.
        _ if driver == b'T' => return Err(ENOTTY.into()),
        (request, Kind::Socket(_)) => interfaces::ioctl(cx, request, argument.cast())?,
        // ext4 cannot share blocks between files either.
        (libc::FICLONE | libc::FICLONERANGE, _) => return Err(EOPNOTSUPP.into()),
        _ => return cx.decline("the ioctls of particular file systems and devices", ENOTTY),
    }
    Ok(())
}
