//! The privileges of root, which a process can keep or give up one by one: see capabilities(7).
//!
//! By default, root starts with those that it has in a Docker container. Files have none.

use super::credentials::Ids;
use crate::linux::abi::{CapabilityHeader, CapabilityWords};
use crate::linux::prelude::*;

const VERSION_1: u32 = 0x1998_0330;
const VERSION_2: u32 = 0x2007_1026;
const VERSION_3: u32 = 0x2008_0522;

/// The highest number of a capability in Linux 6.1.
const NUMBER_MAX: u64 = 40;

bitflags::bitflags! {
    #[derive(Clone, Copy, PartialEq, Eq, Hash)]
    pub struct Capability: u64 {
        const CHOWN = 1 << 0;
        const DAC_OVERRIDE = 1 << 1;
        const DAC_READ_SEARCH = 1 << 2;
        const FOWNER = 1 << 3;
        const FSETID = 1 << 4;
        const KILL = 1 << 5;
        const SETGID = 1 << 6;
        const SETUID = 1 << 7;
        const SETPCAP = 1 << 8;
        const LINUX_IMMUTABLE = 1 << 9;
        const NET_BIND_SERVICE = 1 << 10;
        const NET_BROADCAST = 1 << 11;
        const NET_ADMIN = 1 << 12;
        const NET_RAW = 1 << 13;
        const IPC_LOCK = 1 << 14;
        const IPC_OWNER = 1 << 15;
        const SYS_MODULE = 1 << 16;
        const SYS_RAWIO = 1 << 17;
        const SYS_CHROOT = 1 << 18;
        const SYS_PTRACE = 1 << 19;
        const SYS_PACCT = 1 << 20;
        const SYS_ADMIN = 1 << 21;
        const SYS_BOOT = 1 << 22;
        const SYS_NICE = 1 << 23;
        const SYS_RESOURCE = 1 << 24;
        const SYS_TIME = 1 << 25;
        const SYS_TTY_CONFIG = 1 << 26;
        const MKNOD = 1 << 27;
        const LEASE = 1 << 28;
        const AUDIT_WRITE = 1 << 29;
        const AUDIT_CONTROL = 1 << 30;
        const SETFCAP = 1 << 31;
        const MAC_OVERRIDE = 1 << 32;
        const MAC_ADMIN = 1 << 33;
        const SYSLOG = 1 << 34;
        const WAKE_ALARM = 1 << 35;
        const BLOCK_SUSPEND = 1 << 36;
        const AUDIT_READ = 1 << 37;
        const PERFMON = 1 << 38;
        const BPF = 1 << 39;
        const CHECKPOINT_RESTORE = 1 << 40;
    }
}

/// Those of root in a Docker container, as its `/proc/self/status` shows them.
const OF_DOCKER: Capability = Capability::from_bits_retain(0xa804_25fb);

/// The capabilities with which the commands of a host start.
#[derive(Clone, Copy, Hash)]
pub struct Privileges {
    /// Those of root.
    bounding: Capability,
    /// Those of another user.
    ambient: Capability,
}

impl Default for Privileges {
    fn default() -> Self {
        Self { bounding: OF_DOCKER, ambient: Capability::empty() }
    }
}

impl Privileges {
    /// Changes Docker's set by names such as `NET_ADMIN` or `ALL`. With `are_ambient`, an ordinary user gets the added
    /// ones too, as with systemd's `AmbientCapabilities=`.
    ///
    /// # Errors
    /// A name that no capability has.
    pub fn new<'a>(added: &'a [String], dropped: &'a [String], are_ambient: bool) -> Result<Self, &'a str> {
        let parse = |names: &'a [String]| -> Result<Capability, &'a str> {
            let one = |name: &'a String| match name.to_ascii_uppercase().trim_start_matches("CAP_") {
                "ALL" => Ok(Capability::all()),
                short => Capability::from_name(short).ok_or(name.as_str()),
            };
            names.iter().map(one).collect()
        };
        let (added, dropped) = (parse(added)?, parse(dropped)?);
        // Docker lets a name win over `ALL`, and otherwise an addition.
        let bounding = if added.is_all() { added - dropped } else { (OF_DOCKER - dropped) | added };
        Ok(Self { bounding, ambient: if are_ambient { added & bounding } else { Capability::empty() } })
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
    pub fn of(user: u32, Privileges { bounding, ambient }: Privileges) -> Self {
        let held = if user == 0 { bounding } else { ambient };
        Self { effective: held, permitted: held, inheritable: ambient, ambient, bounding, outlast_root: false }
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

/// Returns the capability with a number.
fn numbered(number: u64) -> Result<Capability> {
    ensure(number <= NUMBER_MAX, EINVAL)?;
    Ok(Capability::from_bits_truncate(1 << number))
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
    let half = |shift: u32| CapabilityWords {
        effective: (held.effective.bits() >> shift) as u32,
        permitted: (held.permitted.bits() >> shift) as u32,
        inheritable: (held.inheritable.bits() >> shift) as u32,
    };
    cx.write_array(sets, &[half(0), half(u32::BITS)][..words])
}

/// See "Programmatically adjusting capability sets".
pub fn sys_capset(cx: &mut Context<'_>, header: Pointer<CapabilityHeader>, sets: Pointer<CapabilityWords>) -> Result {
    let words = words_in_set(cx, header)?;
    ensure([0, cx.tid].contains(&cx.read(header)?.pid.cast_unsigned()), EPERM)?;
    let wanted = cx.read_array(sets, words)?;
    let set = |half: fn(&CapabilityWords) -> u32| {
        Capability::from_bits_truncate(wanted.iter().rfold(0, |bits, words| bits << u32::BITS | u64::from(half(words))))
    };
    let (effective, permitted, inheritable) =
        (set(|it| it.effective), set(|it| it.permitted), set(|it| it.inheritable));
    if !cx.kernel.privileges.bounding.contains(effective | permitted | inheritable) {
        return cx.decline("capabilities that the host has not been given", EPERM);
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
