//! Users and groups: see credentials(7).
//!
//! Linux keeps them for each thread, and libc repeats a change in all. Here they belong to the process.

use super::capabilities::{Capabilities, Privileges};
use crate::fs::{Attributes, Owner};
use crate::linux::prelude::*;
use crate::linux::vfs::attributes::set_id_bits;

/// The id that leaves one as it is.
pub const UNCHANGED: u32 = u32::MAX;

const GROUPS_MAX: usize = 65_536;

#[derive(Clone)]
pub struct Credentials {
    pub user: Ids,
    pub group: Ids,
    pub groups: Vec<u32>,
    pub capabilities: Capabilities,
}

#[derive(Clone, Copy)]
pub struct Ids {
    pub real: u32,
    pub effective: u32,
    pub saved: u32,
}

impl Credentials {
    pub fn new(Owner { user, group }: Owner, privileges: Privileges) -> Self {
        Self {
            user: Ids::all(user),
            group: Ids::all(group),
            groups: vec![group],
            capabilities: Capabilities::of(user, privileges),
        }
    }

    pub fn effective(&self) -> Owner {
        Owner { user: self.user.effective, group: self.group.effective }
    }

    pub fn real(&self) -> Owner {
        Owner { user: self.user.real, group: self.group.real }
    }

    pub fn is_in_group(&self, group: u32) -> bool {
        self.group.effective == group || self.groups.contains(&group)
    }

    /// Applies the rules of execve(2). `file` is the program, if its set-ID bits count.
    pub fn execute(&mut self, file: Option<&Attributes>) {
        let old = self.effective();
        if let Some(Attributes { mode, owner, .. }) = file {
            let bits = set_id_bits(*mode);
            if bits & libc::S_ISUID != 0 {
                self.user.effective = owner.user;
            }
            if bits & libc::S_ISGID != 0 {
                self.group.effective = owner.group;
            }
        }
        self.user.saved = self.user.effective;
        self.group.saved = self.group.effective;
        self.capabilities.follow_execution(self.user, self.effective() != old);
    }
}

pub fn or_unchanged(new: u32, old: u32) -> u32 {
    if new == UNCHANGED { old } else { new }
}

impl Ids {
    fn all(id: u32) -> Self {
        Self { real: id, effective: id, saved: id }
    }

    pub fn includes(self, id: u32) -> bool {
        [self.real, self.effective, self.saved].contains(&id)
    }

    /// setresuid(2): without privilege, each id can become only one of the three current ones.
    fn set_each(&mut self, is_privileged: bool, real: u32, effective: u32, saved: u32) -> Result {
        ensure(
            is_privileged || [real, effective, saved].iter().all(|id| *id == UNCHANGED || self.includes(*id)),
            EPERM,
        )?;
        self.real = or_unchanged(real, self.real);
        self.effective = or_unchanged(effective, self.effective);
        self.saved = or_unchanged(saved, self.saved);
        Ok(())
    }

    /// setuid(2): root sets all three ids, and others only the effective one.
    fn set(&mut self, is_privileged: bool, id: u32) -> Result {
        ensure(id != UNCHANGED, EINVAL)?;
        ensure(is_privileged || id == self.real || id == self.saved, EPERM)?;
        *self = if is_privileged { Self::all(id) } else { Self { effective: id, ..*self } };
        Ok(())
    }

    /// setreuid(2): the saved id follows the effective one, unless that only returns to the real one.
    fn set_real_and_effective(&mut self, is_privileged: bool, real: u32, effective: u32) -> Result {
        ensure(is_privileged || [UNCHANGED, self.real, self.effective].contains(&real), EPERM)?;
        let keeps_saved = real == UNCHANGED && [UNCHANGED, self.real].contains(&effective);
        let saved = if keeps_saved { UNCHANGED } else { or_unchanged(effective, self.effective) };
        self.set_each(is_privileged, real, effective, saved)
    }

    fn report(self, cx: &mut Context<'_>, [real, effective, saved]: [Pointer<u32>; 3]) -> Result {
        cx.write(real, self.real)?;
        cx.write(effective, self.effective)?;
        cx.write(saved, self.saved)
    }

    /// setfsuid(2). The id for files is always the effective one.
    fn set_for_files(self, id: u32) -> Result<u32> {
        let is_same = [UNCHANGED, self.effective].contains(&id);
        if is_same { Ok(self.effective) } else { refuse("setfsuid or setfsgid with another id") }
    }
}

impl Context<'_> {
    pub fn credentials(&self) -> &Credentials {
        &self.process().credentials
    }

    /// Root may also raise its limits and priorities, as it can outside a container.
    pub fn is_root(&self) -> bool {
        self.credentials().user.effective == 0
    }

    pub fn can(&self, capability: Capability) -> bool {
        self.credentials().capabilities.effective.contains(capability)
    }

    fn change_user(&mut self, change: impl FnOnce(&mut Ids, bool) -> Result) -> Result {
        let is_privileged = self.can(Capability::SETUID);
        let Credentials { user, capabilities, .. } = &mut self.process_mut().credentials;
        let old = *user;
        change(user, is_privileged)?;
        capabilities.follow_user(old, *user);
        Ok(())
    }

    fn change_group(&mut self, change: impl FnOnce(&mut Ids, bool) -> Result) -> Result {
        let is_privileged = self.can(Capability::SETGID);
        change(&mut self.process_mut().credentials.group, is_privileged)
    }
}

pub fn sys_getuid(cx: &mut Context<'_>) -> Result<u32> {
    Ok(cx.credentials().user.real)
}

pub fn sys_geteuid(cx: &mut Context<'_>) -> Result<u32> {
    Ok(cx.credentials().user.effective)
}

pub fn sys_getgid(cx: &mut Context<'_>) -> Result<u32> {
    Ok(cx.credentials().group.real)
}

pub fn sys_getegid(cx: &mut Context<'_>) -> Result<u32> {
    Ok(cx.credentials().group.effective)
}

pub fn sys_getresuid(cx: &mut Context<'_>, real: Pointer<u32>, effective: Pointer<u32>, saved: Pointer<u32>) -> Result {
    cx.credentials().user.report(cx, [real, effective, saved])
}

pub fn sys_getresgid(cx: &mut Context<'_>, real: Pointer<u32>, effective: Pointer<u32>, saved: Pointer<u32>) -> Result {
    cx.credentials().group.report(cx, [real, effective, saved])
}

pub fn sys_setuid(cx: &mut Context<'_>, id: u32) -> Result {
    cx.change_user(|ids, is_privileged| ids.set(is_privileged, id))
}

pub fn sys_setgid(cx: &mut Context<'_>, id: u32) -> Result {
    cx.change_group(|ids, is_privileged| ids.set(is_privileged, id))
}

pub fn sys_setreuid(cx: &mut Context<'_>, real: u32, effective: u32) -> Result {
    cx.change_user(|ids, is_privileged| ids.set_real_and_effective(is_privileged, real, effective))
}

pub fn sys_setregid(cx: &mut Context<'_>, real: u32, effective: u32) -> Result {
    cx.change_group(|ids, is_privileged| ids.set_real_and_effective(is_privileged, real, effective))
}

pub fn sys_setresuid(cx: &mut Context<'_>, real: u32, effective: u32, saved: u32) -> Result {
    cx.change_user(|ids, is_privileged| ids.set_each(is_privileged, real, effective, saved))
}

pub fn sys_setresgid(cx: &mut Context<'_>, real: u32, effective: u32, saved: u32) -> Result {
    cx.change_group(|ids, is_privileged| ids.set_each(is_privileged, real, effective, saved))
}

pub fn sys_setfsuid(cx: &mut Context<'_>, id: u32) -> Result<u32> {
    cx.credentials().user.set_for_files(id)
}

pub fn sys_setfsgid(cx: &mut Context<'_>, id: u32) -> Result<u32> {
    cx.credentials().group.set_for_files(id)
}

pub fn sys_getgroups(cx: &mut Context<'_>, capacity: i32, list: Pointer<u32>) -> Result<usize> {
    let groups = cx.credentials().groups.clone();
    if capacity != 0 {
        ensure(usize::try_from(capacity).is_ok_and(|capacity| capacity >= groups.len()), EINVAL)?;
        cx.write_array(list, &groups)?;
    }
    Ok(groups.len())
}

pub fn sys_setgroups(cx: &mut Context<'_>, count: u32, list: Pointer<u32>) -> Result {
    ensure(cx.can(Capability::SETGID), EPERM)?;
    ensure(count as usize <= GROUPS_MAX, EINVAL)?;
    cx.process_mut().credentials.groups = cx.read_array(list, count as usize)?;
    Ok(())
}
