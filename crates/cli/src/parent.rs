//! Ties the lifetime of a child process to its parent.

use std::io;

/// Asks the kernel to kill this process when its parent exits (Linux only), and fails if `parent` has already exited.
pub fn tie_to(parent: u32) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    let now = rustix::process::getppid().map(|pid| pid.as_raw_nonzero().get());
    if now == i32::try_from(parent).ok() { Ok(()) } else { Err(io::Error::other("the parent process has exited")) }
}
