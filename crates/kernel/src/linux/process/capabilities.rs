//! The privileges of root, which a process can keep or give up one by one: see capabilities(7).
//!
//! Root starts with those that it has in a Docker container. Files have none.

use super::credentials::Ids;
use crate::linux::abi::{CapabilityHeader, CapabilityWords};
use crate::linux::prelude::*;

const VERSION_1: u32 = 0x1998_0330;
const VERSION_2: u32 = 0x2007_1026;
const VERSION_3: u32 = 0x2008_0522;

/// The highest number of a capability in Linux 6.1.
const NUMBER_MAX: u64 = 40;

bitflags::bitflags! {
    /// Only those that root can have.
    #[derive(Clone, Copy, PartialEq, Eq)]
    pub struct Capability: u32 {
        const CHOWN = 1 << 0;
        const DAC_OVERRIDE = 1 << 1;
        const FOWNER = 1 << 3;
        const FSETID = 1 << 4;
        const KILL = 1 << 5;
        const SETGID = 1 << 6;
        const SETUID = 1 << 7;
        const SETPCAP = 1 << 8;
        const NET_BIND_SERVICE = 1 << 10;
        const NET_RAW = 1 << 13;
        const SYS_CHROOT = 1 << 18;
        const MKNOD = 1 << 27;
        const AUDIT_WRITE = 1 << 29;
        const SETFCAP = 1 << 31;
    }
}

#[derive(Clone, Copy)]
pub struct Capabilities {
    pub effective: Capability,
    permitted: Capability,
    inheritable: Capability,
    ambient: Capability,
    bounding: Capability,
    /// `PR_SET_KEEPCAPS`
    pub outlast_root: bool,
}

impl Capabilities {
    pub fn of(user: u32) -> Self {
        let held = if user == 0 { Capability::all() } else { Capability::empty() };
        Self {
            effective: held,
            permitted: held,
            inheritable: Capability::empty(),
            ambient: Capability::empty(),
            bounding: Capability::all(),
            outlast_root: false,
        }
    }

    /// See "Effect of user ID changes on capabilities".
    pub fn follow_user(&mut self, old: Ids, new: Ids) {
        if old.includes(0) && !new.includes(0) {
            self.ambient = Capability::empty();
            if !self.outlast_root {
                self.permitted = Capability::empty();
                self.effective = Capability::empty();
            }
        }
        match (old.effective, new.effective) {
            (0, 1..) => self.effective = Capability::empty(),
            (1.., 0) => self.effective = self.permitted,
            _ => {}
        }
    }

    /// See "Transformation of capabilities during execve()". For root, every file counts as having them all.
    pub fn follow_execution(&mut self, user: Ids, has_changed_ids: bool) {
        if has_changed_ids {
            self.ambient = Capability::empty();
        }
        let is_root = user.real == 0 || user.effective == 0;
        self.permitted = if is_root { self.inheritable | self.bounding } else { self.ambient };
        self.effective = if user.effective == 0 { self.permitted } else { self.ambient };
        self.outlast_root = false;
    }

    /// `PR_CAPBSET_READ`
    pub fn is_bounded(&self, number: u64) -> Result<bool> {
        Ok(self.bounding.intersects(numbered(number)?))
    }

    /// `PR_CAPBSET_DROP`
    pub fn drop_from_bounds(&mut self, number: u64) -> Result {
        ensure(self.effective.contains(Capability::SETPCAP), EPERM)?;
        self.bounding -= numbered(number)?;
        Ok(())
    }

    /// `PR_CAP_AMBIENT`
    pub fn control_ambient(&mut self, operation: i32, number: u64) -> Result<bool> {
        let capability = numbered(number)?;
        match operation {
            libc::PR_CAP_AMBIENT_IS_SET => return Ok(self.ambient.intersects(capability)),
            libc::PR_CAP_AMBIENT_RAISE => {
                ensure((self.permitted & self.inheritable).intersects(capability), EPERM)?;
                self.ambient |= capability;
            }
            libc::PR_CAP_AMBIENT_LOWER => self.ambient -= capability,
            libc::PR_CAP_AMBIENT_CLEAR_ALL => self.ambient = Capability::empty(),
            _ => return Err(EINVAL.into()),
        }
        Ok(false)
    }
}

/// Returns the capability with a number, or the empty set if nobody can have that one.
fn numbered(number: u64) -> Result<Capability> {
    ensure(number <= NUMBER_MAX, EINVAL)?;
    Ok(Capability::from_bits_truncate((1_u64 << number) as u32))
}

/// Returns how many words a set has in the header's version. For an unknown one, capget(2) stores the preferred version.
fn words_in_set(cx: &mut Context<'_>, pointer: Pointer<CapabilityHeader>) -> Result<usize> {
    let header = cx.read(pointer)?;
    match header.version {
        VERSION_1 => Ok(1),
        VERSION_2 | VERSION_3 => Ok(2),
        _ => cx.write(pointer, CapabilityHeader { version: VERSION_3, ..header }).and(Err(EINVAL.into())),
    }
}

pub fn sys_capget(cx: &mut Context<'_>, header: Pointer<CapabilityHeader>, sets: Pointer<CapabilityWords>) -> Result {
    let words = match words_in_set(cx, header) {
        // This is how a program asks for the version.
        Ok(_) | Err(Error::Errno(EINVAL)) if sets.is_null() => return Ok(()),
        words => words?,
    };
    let pid = cx.read(header)?.pid;
    ensure(pid >= 0, EINVAL)?;
    let held = cx.kernel.processes[cx.named_process(pid)?].credentials.capabilities;
    let low = CapabilityWords {
        effective: held.effective.bits(),
        permitted: held.permitted.bits(),
        inheritable: held.inheritable.bits(),
    };
    cx.write_array(sets, &[low, Zeroable::zeroed()][..words])
}

/// See "Programmatically adjusting capability sets".
pub fn sys_capset(cx: &mut Context<'_>, header: Pointer<CapabilityHeader>, sets: Pointer<CapabilityWords>) -> Result {
    let words = words_in_set(cx, header)?;
    ensure([0, cx.tid].contains(&cx.read(header)?.pid.cast_unsigned()), EPERM)?;
    let wanted = cx.read_array(sets, words)?;
    let has_high_bits = wanted[1..].iter().any(|it| it.effective | it.permitted | it.inheritable != 0);
    let CapabilityWords { effective, permitted, inheritable } = wanted[0];
    let [effective, permitted, inheritable] = [effective, permitted, inheritable].map(Capability::from_bits_retain);
    if has_high_bits || !Capability::all().contains(effective | permitted | inheritable) {
        return cx.decline("capabilities that root lacks in a container", EPERM);
    }

    let held = &mut cx.process_mut().credentials.capabilities;
    let may_add =
        if held.effective.contains(Capability::SETPCAP) { held.bounding } else { held.bounding & held.permitted };
    ensure(held.permitted.contains(permitted) && permitted.contains(effective), EPERM)?;
    ensure((held.inheritable | may_add).contains(inheritable), EPERM)?;
    *held =
        Capabilities { effective, permitted, inheritable, ambient: held.ambient & permitted & inheritable, ..*held };
    Ok(())
}
