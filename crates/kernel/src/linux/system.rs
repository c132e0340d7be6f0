//! What a host says about itself, and its random bytes.

use super::abi::{SystemInfo, SystemName, padded};
use super::prelude::*;
use super::time::Clock;

pub const RELEASE: &str = "6.1.0";

/// The memory that a host reports, of which half is said to be free. It limits nothing.
pub const MEMORY_BYTES: u64 = 4 << 30;

/// The most that one read of random bytes gives: see random(4).
pub const RANDOM_BYTES_MAX: usize = 32 << 20;

flags! { RandomFlags, unknown: Some(EINVAL); GRND_NONBLOCK, GRND_RANDOM, GRND_INSECURE }

impl Kernel {
    pub(super) fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let words = std::iter::repeat_with(|| self.entropy.next_u64().to_ne_bytes());
        words.flatten().take(length.min(RANDOM_BYTES_MAX)).collect()
    }
}

pub fn sys_getrandom(cx: &mut Context<'_>, buffer: Address, length: usize, _: RandomFlags) -> Result<usize> {
    let bytes = cx.kernel.random_bytes(length);
    cx.write_bytes(buffer, &bytes)?;
    Ok(bytes.len())
}

pub fn sys_uname(cx: &mut Context<'_>, result: Pointer<SystemName>) -> Result {
    let domain = cx.kernel.isolation.as_ref().and_then(|isolation| isolation.domain.as_deref());
    let name = SystemName {
        system: padded(b"Linux"),
        host: padded(cx.kernel.machine.name.as_bytes()),
        release: padded(RELEASE.as_bytes()),
        version: padded(b"#1 SMP"),
        machine: padded(b"x86_64"),
        domain: padded(domain.unwrap_or("(none)").as_bytes()),
    };
    cx.write(result, name)
}

pub fn sys_sysinfo(cx: &mut Context<'_>, result: Pointer<SystemInfo>) -> Result {
    let info = SystemInfo {
        uptime: cx.kernel.read_clock(Clock::Monotonic) / SECOND,
        total_memory: MEMORY_BYTES,
        free_memory: MEMORY_BYTES / 2,
        threads: cx.kernel.threads.len() as u64,
        memory_unit: 1,
        ..Zeroable::zeroed()
    };
    cx.write(result, info)
}
