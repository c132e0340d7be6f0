//! Deprecated: use `rumormill-kernel`.
//!
//! `linux` is that of release 0.1.2, and gets no fixes. Its `Tracer` leaves descriptors and signals to the real kernel,
//! so an implementation of it cannot drive today's. Nothing in Rumormill uses it.

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub mod linux;

pub use rumormill_kernel::{Errno, fs, net};
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
use rumormill_kernel::{MILLISECOND, SECOND};
