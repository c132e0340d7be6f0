//! A simulated machine, for code that was written against an operating system instead of a `Protocol`.
//!
//! [`net`] has the rules for addresses, connections and datagrams, and [`fs`] those for files and power cuts. `linux`
//! puts both behind the system calls of Linux, and schedules threads. Nothing here does I/O, and an adapter such as
//! `rumormill-tokio` supplies the program, and joins it to the simulator with `driver`.
//! `docs/reference/linux.md` describes the model.
//!
//! Besides the differences from Linux that the manual lists:
//!
//! - A read that fails with `EFAULT` has consumed its data.
//! - Killing a whole host clears its System V objects and its ports in TIME-WAIT, as restarting a container does.
//! - A power cut sees a mapped page only as it was at a sync, an unmapping, a sample every 5 s, or the cut itself.
//! - Reading does not change a file's times, as with `noatime`.
//! - ICMP filters have no effect, and the name server answers only `A` and `PTR` queries over UDP.
//! - A real file in `/tmp` can be opened, but is not listed.
//! - On a shared volume, a power cut's losses appear, and the host's locks end, only when that host restarts. Hosts
//!   after the 64th count as having stayed up.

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
