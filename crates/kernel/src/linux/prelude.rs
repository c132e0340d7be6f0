//! The names that nearly every handler uses.

pub(super) use bytemuck::{Zeroable, bytes_of};
pub(super) use libc::{
    E2BIG, EACCES, EAGAIN, EBADF, EBUSY, EEXIST, EFAULT, EINTR, EINVAL, EISDIR, ELOOP, ENAMETOOLONG, ENODEV, ENOENT,
    ENOMEM, ENOSPC, ENOSYS, ENOTDIR, ENXIO, EOPNOTSUPP, EPERM, EPIPE, ERANGE, ESPIPE, ESRCH,
};

pub(super) use super::abi::{self, Address, AtFlags, Events, Fd, OpenFlags, Pointer, Text, flags};
pub(super) use super::context::{Context, Error, Result, ensure, refuse};
pub(super) use super::file::{File, FileId, Kind, Operations};
pub(super) use super::process::capabilities::Capability;
pub(super) use super::table::Table;
pub(super) use super::wait::{Channel, Timeout, WaitEnd};
pub(super) use super::{Kernel, Pid, Tid};
pub(super) use crate::fs::{Node, PAGE_BYTES};
pub(super) use crate::{Errno, MILLISECOND, SECOND};
