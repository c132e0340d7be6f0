//! Users and groups: see credentials(7).
//!
//! Linux keeps them for each thread, and libc repeats a change in all. Here they belong to the process. Root has the
//! capabilities that it has in a Docker container, and nobody else has any.

use crate::fs::Owner;
use crate::linux::abi::{Capabilities, CapabilityHeader};
use crate::linux::prelude::*;

/// The id that leaves one as it is.
pub const UNCHANGED: u32 = u32::MAX;

pub const ROOT_CAPABILITIES: u32 = 0xa804_25fb;
const CAPABILITY_VERSION_1: u32 = 0x1998_0330;
const CAPABILITY_VERSION_2: u32 = 0x2007_1026;
const CAPABILITY_VERSION_3: u32 = 0x2008_0522;
const GROUPS_MAX: usize = 65_536;

#[derive(Clone)]
pub struct Credentials {
    pub user: Ids,
    pub group: Ids,
    pub groups: Vec<u32>,
}

#[derive(Clone, Copy)]
pub struct Ids {
    pub real: u32,
    pub effective: u32,
    pub saved: u32,
}

impl Credentials {
    pub fn new(Owner { user, group }: Owner) -> Self {
        Self { user: Ids::all(user), group: Ids::all(group), groups: vec![group] }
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

    pub fn capabilities(&self) -> u32 {
        if self.user.effective == 0 { ROOT_CAPABILITIES } else { 0 }
    }

    pub fn save_effective(&mut self) {
        self.user.saved = self.user.effective;
        self.group.saved = self.group.effective;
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
    fn set_each(&mut self, is_root: bool, real: u32, effective: u32, saved: u32) -> Result {
        ensure(is_root || [real, effective, saved].iter().all(|id| *id == UNCHANGED || self.includes(*id)), EPERM)?;
        self.real = or_unchanged(real, self.real);
        self.effective = or_unchanged(effective, self.effective);
        self.saved = or_unchanged(saved, self.saved);
        Ok(())
    }

    /// setuid(2): root sets all three ids, and others only the effective one.
    fn set(&mut self, is_root: bool, id: u32) -> Result {
        ensure(id != UNCHANGED, EINVAL)?;
        ensure(is_root || id == self.real || id == self.saved, EPERM)?;
        *self = if is_root { Self::all(id) } else { Self { effective: id, ..*self } };
        Ok(())
    }

    /// setreuid(2): the saved id follows the effective one, unless that only returns to the real one.
    fn set_real_and_effective(&mut self, is_root: bool, real: u32, effective: u32) -> Result {
        ensure(is_root || [UNCHANGED, self.real, self.effective].contains(&real), EPERM)?;
        let keeps_saved = real == UNCHANGED && [UNCHANGED, self.real].contains(&effective);
        let saved = if keeps_saved { UNCHANGED } else { or_unchanged(effective, self.effective) };
        self.set_each(is_root, real, effective, saved)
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

    pub fn is_root(&self) -> bool {
        self.credentials().user.effective == 0
    }

    fn change_credentials(&mut self, change: impl FnOnce(&mut Credentials, bool) -> Result) -> Result {
        let is_root = self.is_root();
        change(&mut self.process_mut().credentials, is_root)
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
    cx.change_credentials(|it, is_root| it.user.set(is_root, id))
}

pub fn sys_setgid(cx: &mut Context<'_>, id: u32) -> Result {
    cx.change_credentials(|it, is_root| it.group.set(is_root, id))
}

pub fn sys_setreuid(cx: &mut Context<'_>, real: u32, effective: u32) -> Result {
    cx.change_credentials(|it, is_root| it.user.set_real_and_effective(is_root, real, effective))
}

pub fn sys_setregid(cx: &mut Context<'_>, real: u32, effective: u32) -> Result {
    cx.change_credentials(|it, is_root| it.group.set_real_and_effective(is_root, real, effective))
}

pub fn sys_setresuid(cx: &mut Context<'_>, real: u32, effective: u32, saved: u32) -> Result {
    cx.change_credentials(|it, is_root| it.user.set_each(is_root, real, effective, saved))
}

pub fn sys_setresgid(cx: &mut Context<'_>, real: u32, effective: u32, saved: u32) -> Result {
    cx.change_credentials(|it, is_root| it.group.set_each(is_root, real, effective, saved))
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
    ensure(cx.is_root(), EPERM)?;
    ensure(count as usize <= GROUPS_MAX, EINVAL)?;
    cx.process_mut().credentials.groups = cx.read_array(list, count as usize)?;
    Ok(())
}

/// Returns how many words a set has in the header's version. For an unknown one, capget(2) stores the preferred version.
fn words_in_set(cx: &mut Context<'_>, pointer: Pointer<CapabilityHeader>) -> Result<usize> {
    let header = cx.read(pointer)?;
    match header.version {
        CAPABILITY_VERSION_1 => Ok(1),
        CAPABILITY_VERSION_2 | CAPABILITY_VERSION_3 => Ok(2),
        _ => cx.write(pointer, CapabilityHeader { version: CAPABILITY_VERSION_3, ..header }).and(Err(EINVAL.into())),
    }
}

pub fn sys_capget(cx: &mut Context<'_>, header: Pointer<CapabilityHeader>, sets: Pointer<Capabilities>) -> Result {
    let words = match words_in_set(cx, header) {
        // This is how a program asks for the version.
        Ok(_) | Err(Error::Errno(EINVAL)) if sets.is_null() => return Ok(()),
        words => words?,
    };
    let pid = cx.read(header)?.pid;
    ensure(pid >= 0, EINVAL)?;
    let held = cx.kernel.processes[cx.named_process(pid)?].credentials.capabilities();
    let all = [Capabilities { effective: held, permitted: held, inheritable: 0 }, Zeroable::zeroed()];
    cx.write_array(sets, &all[..words])
}

pub fn sys_capset(cx: &mut Context<'_>, header: Pointer<CapabilityHeader>, sets: Pointer<Capabilities>) -> Result {
    words_in_set(cx, header)?;
    let wanted = cx.read(sets)?;
    let held = cx.credentials().capabilities();
    let permitted = if cx.process().settings.keeps_capabilities { ROOT_CAPABILITIES } else { held };
    ensure((wanted.effective | wanted.permitted) & !permitted == 0, EPERM)?;
    if wanted.effective != held {
        cx.ignore("capset");
    }
    Ok(())
}
