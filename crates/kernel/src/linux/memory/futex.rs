//! futex(2), and what the end of a thread does to its futexes.

use libc::{ETIMEDOUT, FUTEX_OWNER_DIED, FUTEX_TID_MASK, FUTEX_WAITERS};

use crate::linux::Completion;
use crate::linux::abi::{RobustList, Timespec};
use crate::linux::prelude::*;
use crate::linux::time::Clock;
use crate::linux::wait::State;

type Word = Pointer<u32>;

const ANY_BITS: u32 = u32::MAX;

/// Linux's `ROBUST_LIST_LIMIT`.
const ROBUST_ENTRIES_MAX: usize = 2048;

/// What makes two addresses the same futex.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FutexKey {
    /// With whether the call had `FUTEX_PRIVATE_FLAG`, without which it meets no call that had it.
    Private(Pid, u64, bool),
    /// With the offset in the file, since processes may map it at different addresses.
    Shared(Node, u64),
}

#[derive(Clone, Copy)]
struct Futex {
    word: Word,
    key: FutexKey,
}

impl Context<'_> {
    fn futex(&self, word: Word, is_private: bool) -> Futex {
        let shared = if is_private { None } else { self.mapping_at(word.0).filter(|mapping| mapping.is_shared) };
        Futex {
            word,
            key: shared
                .map_or(FutexKey::Private(self.pid, word.0, is_private), |it| FutexKey::Shared(it.node, it.offset)),
        }
    }

    /// Returns up to `limit` waiters. futex(2) promises no order, so they are drawn.
    fn waiters(&mut self, futex: Futex, bits: u32, limit: u32) -> Vec<Tid> {
        let is_it =
            |channel: &Channel| matches!(*channel, Channel::Futex(key, own) if key == futex.key && own & bits != 0);
        let mut waiters = self.kernel.threads.keys_where(|thread| thread.state.waits_for(is_it));
        self.kernel.scheduler.rng.shuffle(&mut waiters);
        waiters.truncate(limit as usize);
        waiters
    }

    fn wake_futex(&mut self, futex: Futex, bits: u32, limit: u32) -> usize {
        let woken = self.waiters(futex, bits, limit);
        for tid in &woken {
            self.kernel.threads[*tid].state = State::Ready(Completion::Return(0));
        }
        woken.len()
    }

    /// set_tid_address(2): this is how `pthread_join` learns of a thread's end.
    pub fn clear_exit_word(&mut self) {
        let word = self.thread().exit_word;
        if !word.is_null() && self.write(word, 0).is_ok() {
            self.wake_futex(self.futex(word, false), ANY_BITS, u32::MAX);
        }
    }

    /// set_robust_list(2): marks the locks that the ending thread holds, so that their next owner can recover.
    pub fn release_robust_futexes(&mut self) {
        /// The lowest bit of a pointer marks a lock with priority inheritance.
        const ADDRESS: u64 = !1;

        let head = self.thread().robust_list;
        let Ok(Some(RobustList { first, futex_offset, pending })) = self.read_optional(head) else { return };
        let next = |entry: &u64| self.read(Pointer::<u64>::new(*entry)).ok().map(|next| next & ADDRESS);
        let held = std::iter::successors(Some(first & ADDRESS), next).take_while(|entry| *entry != head.0);
        let entries: Vec<u64> =
            held.take(ROBUST_ENTRIES_MAX).chain([pending & ADDRESS]).filter(|it| *it != 0).collect();
        for entry in entries {
            let futex = self.futex(Word::new(entry.wrapping_add_signed(futex_offset)), false);
            if let Some(value) = self.read(futex.word).ok().filter(|value| value & FUTEX_TID_MASK == self.tid) {
                _ = self.write(futex.word, value & FUTEX_WAITERS | FUTEX_OWNER_DIED);
            }
            self.kernel.wake(Channel::Futex(futex.key, ANY_BITS));
        }
    }
}

/// The fourth argument is a timeout or a second count, and the last one a set of bits, a value or an operation.
pub fn sys_futex(
    cx: &mut Context<'_>,
    word: Word,
    operation: i32,
    value: u32,
    fourth: u64,
    other: Word,
    last: u32,
) -> Result<usize> {
    let is_private = operation & libc::FUTEX_PRIVATE_FLAG != 0;
    let clock = if operation & libc::FUTEX_CLOCK_REALTIME == 0 { Clock::Monotonic } else { Clock::Realtime };
    let futex = cx.futex(word, is_private);
    // futex(2) needs an aligned word. The key of a shared one comes from its page, so that must exist.
    if !cx.progress.is_retry {
        ensure(word.0.is_multiple_of(size_of::<u32>() as u64), EINVAL)?;
        if !is_private {
            cx.read(word)?;
        }
    }
    let time = Pointer::<Timespec>::new(fourth);
    match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => wait(cx, futex, value, ANY_BITS, cx.read_timeout(time)?),
        libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET if last == 0 => Err(EINVAL.into()),
        libc::FUTEX_WAIT_BITSET => wait(cx, futex, value, last, deadline(cx, clock, time)?),
        libc::FUTEX_WAKE => Ok(cx.wake_futex(futex, ANY_BITS, value.max(1))),
        libc::FUTEX_WAKE_BITSET => Ok(cx.wake_futex(futex, last, value.max(1))),
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE if (value | fourth as u32).cast_signed() < 0 => {
            Err(EINVAL.into())
        }
        libc::FUTEX_CMP_REQUEUE if cx.read(word)? != last => Err(EAGAIN.into()),
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
            Ok(cx.wake_futex(futex, ANY_BITS, value) + requeue(cx, futex, cx.futex(other, is_private), fourth as u32))
        }
        libc::FUTEX_WAKE_OP => {
            let others = if operate(cx, other, last)? { fourth as u32 } else { 0 };
            Ok(cx.wake_futex(futex, ANY_BITS, value) + cx.wake_futex(cx.futex(other, is_private), ANY_BITS, others))
        }
        libc::FUTEX_LOCK_PI => lock(cx, futex, Some(deadline(cx, Clock::Realtime, time)?)),
        libc::FUTEX_LOCK_PI2 => lock(cx, futex, Some(deadline(cx, clock, time)?)),
        libc::FUTEX_TRYLOCK_PI => lock(cx, futex, None),
        libc::FUTEX_UNLOCK_PI => unlock(cx, futex),
        libc::FUTEX_WAIT_REQUEUE_PI | libc::FUTEX_CMP_REQUEUE_PI => {
            refuse("FUTEX_WAIT_REQUEUE_PI or FUTEX_CMP_REQUEUE_PI")
        }
        _ => Err(ENOSYS.into()),
    }
}

fn deadline(cx: &Context<'_>, clock: Clock, time: Pointer<Timespec>) -> Result<Timeout> {
    Ok(if let Timeout::After(time) = cx.read_timeout(time)? { Timeout::At(clock, time) } else { Timeout::Never })
}

fn wait(cx: &mut Context<'_>, futex: Futex, expected: u32, bits: u32, timeout: Timeout) -> Result<usize> {
    ensure(cx.progress.is_retry || cx.read(futex.word)? == expected, EAGAIN)?;
    if !cx.progress.is_retry {
        let is_spurious = cx.kernel.draw_spurious_wake_up();
        cx.guest.waiting_on_futex(cx.tid, is_spurious);
        if is_spurious {
            return Ok(0);
        }
    }
    match cx.block(&[Channel::Futex(futex.key, bits)], timeout, ETIMEDOUT) {
        // It was out of the queue for a moment, and may have missed its wake-up. futex(2) allows a spurious one.
        Err(Error::Blocked(_)) if cx.progress.is_retry => Ok(0),
        result => result,
    }
}

fn requeue(cx: &mut Context<'_>, from: Futex, to: Futex, limit: u32) -> usize {
    let moved = cx.waiters(from, ANY_BITS, limit);
    for tid in &moved {
        if let State::Waiting(wait) = &mut cx.kernel.threads[*tid].state
            && let Channel::Futex(key, _) = &mut wait.channels[0]
        {
            *key = to.key;
        }
    }
    moved.len()
}

/// Changes a word as `FUTEX_WAKE_OP` encodes it, and returns the result of the comparison.
fn operate(cx: &mut Context<'_>, word: Word, encoded: u32) -> Result<bool> {
    // From the top, there are four bits each for the operation and the comparison, and twelve for each signed argument.
    let encoded = encoded.cast_signed();
    let (operation, comparison) = (encoded >> 28 & 0xf, encoded >> 24 & 0xf);
    let (operand, compared) = (encoded << 8 >> 20, encoded << 20 >> 20);
    let operand = if operation & libc::FUTEX_OP_OPARG_SHIFT == 0 { operand } else { 1 << (operand & 31) };
    let old: i32 = cx.read(word.cast())?;
    let new = match operation & !libc::FUTEX_OP_OPARG_SHIFT {
        libc::FUTEX_OP_SET => operand,
        libc::FUTEX_OP_ADD => old.wrapping_add(operand),
        libc::FUTEX_OP_OR => old | operand,
        libc::FUTEX_OP_ANDN => old & !operand,
        libc::FUTEX_OP_XOR => old ^ operand,
        _ => return Err(ENOSYS.into()),
    };
    cx.write(word.cast(), new)?;
    Ok(match comparison {
        libc::FUTEX_OP_CMP_EQ => old == compared,
        libc::FUTEX_OP_CMP_NE => old != compared,
        libc::FUTEX_OP_CMP_LT => old < compared,
        libc::FUTEX_OP_CMP_LE => old <= compared,
        libc::FUTEX_OP_CMP_GT => old > compared,
        libc::FUTEX_OP_CMP_GE => old >= compared,
        _ => return Err(ENOSYS.into()),
    })
}

/// Takes a lock with priority inheritance, whose word holds its owner. Without a timeout it only tries.
fn lock(cx: &mut Context<'_>, futex: Futex, timeout: Option<Timeout>) -> Result<usize> {
    let value = cx.read(futex.word)?;
    let owner = value & FUTEX_TID_MASK;
    if owner == 0 {
        return cx.write(futex.word, value | cx.tid).map(|()| 0);
    }
    ensure(owner != cx.tid, libc::EDEADLK)?;
    ensure(cx.kernel.threads.contains_key(&owner), ESRCH)?;
    let timeout = timeout.ok_or(EAGAIN)?;
    cx.write(futex.word, value | FUTEX_WAITERS)?;
    // libc takes any error but a timeout for success, so a signal has to wait until the lock is taken.
    cx.block_despite_signals(&[Channel::Futex(futex.key, ANY_BITS)], timeout, ETIMEDOUT)
}

/// All waiters try again, and each that fails marks the word again.
fn unlock(cx: &mut Context<'_>, futex: Futex) -> Result<usize> {
    ensure(cx.read(futex.word)? & FUTEX_TID_MASK == cx.tid, EPERM)?;
    cx.write(futex.word, 0)?;
    cx.kernel.wake(Channel::Futex(futex.key, ANY_BITS));
    Ok(0)
}

pub fn sys_set_robust_list(cx: &mut Context<'_>, head: Pointer<RobustList>, size: usize) -> Result {
    ensure(size == size_of::<RobustList>(), EINVAL)?;
    cx.thread_mut().robust_list = head;
    Ok(())
}

pub fn sys_get_robust_list(
    cx: &mut Context<'_>,
    tid: i32,
    head: Pointer<Pointer<RobustList>>,
    size: Pointer<usize>,
) -> Result {
    cx.write(head, cx.kernel.threads[cx.named_thread(tid)?].robust_list)?;
    cx.write(size, size_of::<RobustList>())
}
