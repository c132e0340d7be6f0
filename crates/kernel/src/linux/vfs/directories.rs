//! The two directories from which a process's paths start: see chdir(2) and chroot(2).

use super::{Access, Place};
use crate::linux::prelude::*;
use crate::linux::process::Process;

fn check_entering(cx: &Context<'_>, place: &Place) -> Result {
    ensure(cx.is_directory(place), ENOTDIR)?;
    cx.check_place(place, Access::X_OK, cx.credentials().effective())
}

fn replace(cx: &mut Context<'_>, field: fn(&mut Process) -> &mut Place, place: Place) {
    cx.kernel.hold(&place);
    let old = std::mem::replace(field(cx.process_mut()), place);
    cx.kernel.let_go(&old);
}

fn change_directory(cx: &mut Context<'_>, place: Place) -> Result {
    check_entering(cx, &place)?;
    replace(cx, |process| &mut process.directory, place);
    Ok(())
}

pub fn sys_chdir(cx: &mut Context<'_>, path: Text) -> Result {
    let place = cx.lookup(Fd::HERE, path, AtFlags::empty())?;
    change_directory(cx, place)
}

pub fn sys_fchdir(cx: &mut Context<'_>, fd: Fd) -> Result {
    change_directory(cx, cx.kernel.place_of(cx.any_file(fd)?.id))
}

/// chroot(2) leaves the working directory where it is, even outside the new root.
pub fn sys_chroot(cx: &mut Context<'_>, path: Text) -> Result {
    cx.tracer("the system call chroot")?;
    let place = cx.lookup(Fd::HERE, path, AtFlags::empty())?;
    check_entering(cx, &place)?;
    ensure(cx.can(Capability::SYS_CHROOT), EPERM)?;
    replace(cx, |process| &mut process.root, place);
    Ok(())
}

pub fn sys_getcwd(cx: &mut Context<'_>, buffer: Address, capacity: usize) -> Result<usize> {
    let Process { directory, root, .. } = cx.process();
    ensure(cx.status(directory)?.links > 0, ENOENT)?;
    let whole = cx.kernel.path_of(directory);
    let root = cx.kernel.path_of(root);
    let mut path = match whole.strip_prefix(root.strip_suffix(b"/").unwrap_or(&root)) {
        Some([]) => b"/".to_vec(),
        Some(rest @ [b'/', ..]) => rest.to_vec(),
        // getcwd(3) gives this prefix for a directory outside the root.
        _ => [b"(unreachable)", &whole[..]].concat(),
    };
    path.push(0);
    ensure(path.len() <= capacity, ERANGE)?;
    cx.write_bytes(buffer, &path)?;
    Ok(path.len())
}
