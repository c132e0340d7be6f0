//! The structures of times, files and processes. Each names its C type, whose man page describes the fields.

use bytemuck::Pod;

use crate::linux::prelude::*;

/// `timespec`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Timespec {
    pub seconds: i64,
    pub nanoseconds: i64,
}

/// `timeval`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Timeval {
    pub seconds: i64,
    pub microseconds: i64,
}

impl Timespec {
    pub fn new(nanos: impl Into<i128>) -> Self {
        let (nanos, second) = (nanos.into(), i128::from(SECOND));
        Self { seconds: nanos.div_euclid(second) as i64, nanoseconds: nanos.rem_euclid(second) as i64 }
    }

    /// Returns the nanoseconds of a time that may be before 1970.
    pub fn signed_nanos(self) -> Result<i128> {
        ensure((0..SECOND.cast_signed()).contains(&self.nanoseconds), EINVAL)?;
        Ok(i128::from(self.seconds) * i128::from(SECOND) + i128::from(self.nanoseconds))
    }

    /// Returns the nanoseconds, of which Linux too holds at most 63 bits.
    pub fn nanos(self) -> Result<u64> {
        Ok(self.signed_nanos()?.min(i64::MAX.into()).try_into().or(Err(EINVAL))?)
    }
}

impl Timeval {
    pub fn new(nanos: u64) -> Self {
        let Timespec { seconds, nanoseconds } = Timespec::new(nanos);
        Self { seconds, microseconds: nanoseconds / 1000 }
    }

    pub fn to_timespec(self) -> Timespec {
        Timespec { seconds: self.seconds, nanoseconds: self.microseconds.saturating_mul(1000) }
    }
}

/// `itimerspec`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct TimerSpec {
    pub interval: Timespec,
    pub value: Timespec,
}

/// `itimerval`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct TimerValue {
    pub interval: Timeval,
    pub value: Timeval,
}

/// `iovec`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Buffer {
    pub address: Address,
    pub length: usize,
}

/// `stat`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Stat {
    pub device: u64,
    pub inode: u64,
    pub links: u64,
    pub mode: u32,
    pub user: u32,
    pub group: u32,
    pub padding: u32,
    pub special_device: u64,
    pub size: u64,
    pub block_size: u64,
    pub blocks: u64,
    pub accessed: Timespec,
    pub modified: Timespec,
    pub changed: Timespec,
    pub reserved: [u64; 3],
}

/// `statx`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Statx {
    pub mask: u32,
    pub block_size: u32,
    pub attributes: u64,
    pub links: u32,
    pub user: u32,
    pub group: u32,
    pub mode: u32,
    pub inode: u64,
    pub size: u64,
    pub blocks: u64,
    pub attributes_mask: u64,
    pub accessed: Timespec,
    pub born: Timespec,
    pub changed: Timespec,
    pub modified: Timespec,
    pub special_device: [u32; 2],
    pub device: [u32; 2],
    pub reserved: [u64; 14],
}

/// `statfs`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct StatFs {
    pub magic: i64,
    pub block_size: u64,
    pub blocks: u64,
    pub free_blocks: u64,
    pub available_blocks: u64,
    pub inodes: u64,
    pub free_inodes: u64,
    pub id: u64,
    pub name_max: u64,
    pub fragment_size: u64,
    pub flags: u64,
    pub reserved: [u64; 4],
}

/// `linux_dirent64`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C, packed)]
pub struct DirectoryEntry {
    pub inode: u64,
    pub next_position: u64,
    pub length: u16,
    pub kind: u8,
}

/// `flock`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct RecordLock {
    pub kind: i16,
    pub whence: i16,
    pub padding: u32,
    pub start: i64,
    pub length: i64,
    pub pid: i32,
    pub end_padding: u32,
}

/// `pollfd`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct PollEntry {
    pub fd: Fd,
    pub wanted: u16,
    pub found: u16,
}

/// `epoll_event`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C, packed)]
pub struct EpollEvent {
    pub events: u32,
    pub data: u64,
}

/// `inotify_event`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct InotifyEvent {
    pub watch: i32,
    pub mask: u32,
    pub cookie: u32,
    pub name_length: u32,
}

/// `iocb`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct AioRequest {
    pub data: u64,
    pub key: u32,
    pub transfer_flags: u32,
    pub operation: u16,
    pub priority: i16,
    pub fd: Fd,
    pub buffer: Address,
    pub length: usize,
    pub offset: i64,
    pub reserved: u64,
    pub flags: u32,
    pub event_fd: Fd,
}

/// `io_event`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct AioEvent {
    pub data: u64,
    pub request: u64,
    pub result: i64,
    pub second_result: i64,
}

/// `kernel_sigaction`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SignalAction {
    pub handler: u64,
    pub flags: u64,
    pub restorer: u64,
    pub mask: u64,
}

/// `siginfo_t`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SignalInfo {
    pub signal: i32,
    pub errno: i32,
    pub code: i32,
    pub padding: u32,
    pub pid_or_timer: u32,
    pub user_or_overrun: u32,
    pub value_or_status: u64,
    pub rest: [u64; 12],
}

/// `signalfd_siginfo`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SignalRecord {
    pub signal: i32,
    pub errno: i32,
    pub code: i32,
    pub pid: u32,
    pub user: u32,
    pub fd: i32,
    pub timer: u32,
    pub band: u32,
    pub overrun: u32,
    pub trap: u32,
    pub status: i32,
    pub integer: i32,
    pub pointer: u64,
    pub rest: [u64; 9],
}

/// `sigevent`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SignalEvent {
    pub value: u64,
    pub signal: i32,
    pub method: i32,
    pub thread: u32,
    pub rest: [u32; 11],
}

/// `clone_args`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct CloneArguments {
    pub flags: u64,
    pub pid_fd: Pointer<Fd>,
    pub child_word: Pointer<u32>,
    pub parent_word: Pointer<u32>,
    pub exit_signal: u64,
    pub stack: u64,
    pub stack_size: u64,
    pub storage: u64,
}

/// `robust_list_head`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct RobustList {
    pub first: u64,
    pub futex_offset: i64,
    pub pending: u64,
}

/// `rlimit`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Limit {
    pub soft: u64,
    pub hard: u64,
}

/// `rusage`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Usage {
    pub user_time: Timeval,
    pub system_time: Timeval,
    pub peak_kibibytes: u64,
    pub counters: [u64; 13],
}

/// `tms`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct Times {
    pub user: u64,
    pub system: u64,
    pub children_user: u64,
    pub children_system: u64,
}

/// `utsname`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SystemName {
    pub system: [u8; 65],
    pub host: [u8; 65],
    pub release: [u8; 65],
    pub version: [u8; 65],
    pub machine: [u8; 65],
    pub domain: [u8; 65],
}

/// `sysinfo`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SystemInfo {
    pub uptime: u64,
    pub loads: [u64; 3],
    pub total_memory: u64,
    pub free_memory: u64,
    pub shared_buffers_and_swap: [u64; 4],
    pub threads: u64,
    pub high_memory: [u64; 2],
    pub memory_unit: u64,
}

/// `timex`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct ClockStatus {
    pub modes: u32,
    pub padding: u32,
    pub errors_and_status: [u64; 8],
    pub time: Timeval,
    pub tick_microseconds: u64,
    pub rest: [u64; 14],
}

/// `__user_cap_header_struct`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct CapabilityHeader {
    pub version: u32,
    pub pid: i32,
}

/// `__user_cap_data_struct`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct CapabilityWords {
    pub effective: u32,
    pub permitted: u32,
    pub inheritable: u32,
}

/// `ipc_perm`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct IpcPermissions {
    pub key: i32,
    pub user: u32,
    pub group: u32,
    pub creator: u32,
    pub creator_group: u32,
    pub mode: u32,
    pub reserved: [u64; 3],
}

/// `shmid_ds`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SegmentStatus {
    pub permissions: IpcPermissions,
    pub size: u64,
    pub attached: u64,
    pub detached: u64,
    pub changed: u64,
    pub creator: u32,
    pub last_user: u32,
    pub attachments: u64,
    pub reserved: [u64; 2],
}

/// `semid_ds`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SemaphoreStatus {
    pub permissions: IpcPermissions,
    pub operated: u64,
    pub padding: u64,
    pub changed: u64,
    pub more_padding: u64,
    pub count: usize,
    pub reserved: [u64; 2],
}

/// `sembuf`
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
pub struct SemaphoreOperation {
    pub index: u16,
    pub change: i16,
    pub flags: i16,
}
