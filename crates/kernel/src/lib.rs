//! A simulated machine, for code that was written against an operating system instead of a `Protocol`.
//!
//! [`net`] has the rules for addresses, connections and datagrams, and [`fs`] those for files and power cuts. `linux`
//! puts both behind the system calls of Linux, and schedules threads. Nothing here does I/O, and an adapter such as
//! `rumormill-tokio` supplies the program, and joins it to the simulator with `driver`.
//! `docs/reference/linux.md` describes the model.

#![cfg_attr(test, allow(clippy::unwrap_used))]

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod driver;
pub mod fs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod linux;
pub mod net;
pub mod state;

/// An error number, such as `libc::EAGAIN`.
pub type Errno = i32;

/// A millisecond in nanoseconds, which are the unit of all times here.
pub const MILLISECOND: u64 = 1_000_000;
/// A second in nanoseconds.
pub const SECOND: u64 = 1_000 * MILLISECOND;

/// The date at which a run starts, 1 January 2025, as the time since 1970.
pub const EPOCH: u64 = 1_735_689_600 * SECOND;
