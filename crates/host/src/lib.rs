//! A simulated machine, for code that was written against an operating system instead of a `Protocol`.
//!
//! [`net`] has the rules for addresses, connections and datagrams, and [`fs`] those for files and power cuts. `linux`
//! puts both behind the system calls of Linux, and schedules threads. Nothing here does I/O, and an adapter such as
//! `rumormill-tokio` supplies the program. `docs/tokio.md` describes the model.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod fs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod linux;
pub mod net;

/// An error number, such as `libc::EAGAIN`.
pub type Errno = i32;

const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MILLISECOND;
