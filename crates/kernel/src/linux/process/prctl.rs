//! The settings of prctl(2) and personality(2).

use super::Process;
use super::credentials::Credentials;
use crate::linux::prelude::*;
use crate::linux::signal::SIGNAL_MAX;

const DEFAULT_TIMER_SLACK: u64 = 50_000;

/// Only the first three have an effect. The others concern a lack of memory, core dumps, huge pages and how late a timer
/// may be, none of which a program can observe here.
#[derive(Clone, Copy, Default)]
pub struct Settings {
    pub parent_death_signal: i32,
    pub is_subreaper: bool,
    pub has_no_new_privileges: bool,
    /// The value of `/proc/PID/oom_score_adj`.
    pub oom_score: i32,
    is_undumpable: bool,
    has_no_huge_pages: bool,
    timer_slack: Option<u64>,
}

impl Settings {
    pub fn inherited(self) -> Self {
        Self { parent_death_signal: 0, is_subreaper: false, ..self }
    }
}

pub fn sys_prctl(cx: &mut Context<'_>, operation: i32, value: u64, second: u64) -> Result<u64> {
    let old = cx.process().settings;
    let Process { settings: new, credentials: Credentials { capabilities, .. }, .. } = cx.process_mut();
    match operation {
        libc::PR_SET_PDEATHSIG => {
            ensure(value <= SIGNAL_MAX as u64, EINVAL)?;
            new.parent_death_signal = value as i32;
        }
        libc::PR_GET_PDEATHSIG => cx.write(Pointer::new(value), old.parent_death_signal)?,
        libc::PR_SET_CHILD_SUBREAPER => new.is_subreaper = value != 0,
        libc::PR_GET_CHILD_SUBREAPER => cx.write(Pointer::new(value), i32::from(old.is_subreaper))?,
        libc::PR_SET_NAME => cx.thread_mut().name = abi::padded(&cx.guest.string(cx.pid, value, 15)?),
        libc::PR_GET_NAME => cx.write(Pointer::new(value), cx.thread().name)?,
        libc::PR_SET_DUMPABLE => new.is_undumpable = value == 0,
        libc::PR_GET_DUMPABLE => return Ok((!old.is_undumpable).into()),
        libc::PR_SET_KEEPCAPS => capabilities.outlast_root = value != 0,
        libc::PR_GET_KEEPCAPS => return Ok(capabilities.outlast_root.into()),
        libc::PR_SET_NO_NEW_PRIVS => new.has_no_new_privileges = true,
        libc::PR_GET_NO_NEW_PRIVS => return Ok(old.has_no_new_privileges.into()),
        libc::PR_SET_THP_DISABLE => new.has_no_huge_pages = value != 0,
        libc::PR_GET_THP_DISABLE => return Ok(old.has_no_huge_pages.into()),
        libc::PR_SET_TIMERSLACK => new.timer_slack = (value != 0).then_some(value),
        libc::PR_GET_TIMERSLACK => return Ok(old.timer_slack.unwrap_or(DEFAULT_TIMER_SLACK)),
        libc::PR_GET_SECUREBITS => return Ok(0),
        libc::PR_CAPBSET_READ => return capabilities.is_bounded(value).map(u64::from),
        libc::PR_CAPBSET_DROP => capabilities.drop_from_bounds(value)?,
        libc::PR_CAP_AMBIENT => return capabilities.control_ambient(value as i32, second).map(u64::from),
        libc::PR_SET_SECUREBITS | libc::PR_SET_MM => return cx.decline("privileged operations of prctl", EPERM),
        libc::PR_GET_SECCOMP | libc::PR_SET_SECCOMP => return cx.decline("seccomp", EINVAL),
        // Debian's kernel too is built without names for anonymous memory.
        libc::PR_SET_VMA => return Err(EINVAL.into()),
        _ => return cx.decline("optional operations of prctl", EINVAL),
    }
    Ok(0)
}

/// Addresses are never randomized, so that is the only personality.
pub fn sys_personality(cx: &mut Context<'_>, personality: i32) -> Result<i32> {
    const QUERY: i32 = -1;
    if [QUERY, libc::ADDR_NO_RANDOMIZE].contains(&personality) {
        Ok(libc::ADDR_NO_RANDOMIZE)
    } else {
        cx.decline("personality", EPERM)
    }
}
