//! Keeps a thread and the processes that it takes turns with on one core. That more than halves the cost of a turn.

use std::io::ErrorKind;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

const THIS_THREAD: Pid = Pid::from_raw(0);

/// Holds the calling thread on the least used core until it is dropped.
pub struct Pin {
    /// Tells the supervisors of all processes that the core is in use.
    _seat: Option<UnixDatagram>,
    allowed: CpuSet,
}

/// Takes one of a core's seats. Its name is an abstract one, which Linux frees however its owner ends: see unix(7).
fn take_seat(core: usize, seat: u32) -> std::io::Result<UnixDatagram> {
    UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(format!("rumormill/core/{core}/{seat}"))?)
}

impl Pin {
    /// Moves the calling thread to its core.
    #[must_use]
    pub fn here() -> Self {
        let allowed = sched_getaffinity(THIS_THREAD).unwrap_or_default();
        let current = sched_getcpu().unwrap_or(0);
        let others = (0..CpuSet::count()).filter(|core| *core != current && allowed.is_set(*core) == Ok(true));
        let cores = Vec::from_iter([current].into_iter().chain(others));
        let mut attempts = (0..).flat_map(|seat| cores.iter().map(move |core| (*core, take_seat(*core, seat))));
        let free = attempts.find(|(_, seat)| !seat.as_ref().is_err_and(|error| error.kind() == ErrorKind::AddrInUse));
        let (core, seat) = free.map_or((current, None), |(core, seat)| (core, seat.ok()));
        let mut set = CpuSet::new();
        _ = set.set(core).and_then(|()| sched_setaffinity(THIS_THREAD, &set));
        Self { _seat: seat, allowed }
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        _ = sched_setaffinity(THIS_THREAD, &self.allowed);
    }
}

/// Gives a thread, or the main thread of a process, the same cores as the caller.
pub fn fetch(thread: i32) {
    _ = sched_getaffinity(THIS_THREAD).and_then(|set| sched_setaffinity(Pid::from_raw(thread), &set));
}

#[test]
fn a_seat_has_one_owner_at_a_time() {
    // No machine has this core, so no search takes its seats.
    let core = CpuSet::count() + std::process::id() as usize;
    let seat = take_seat(core, 0).unwrap();
    assert_eq!(take_seat(core, 0).unwrap_err().kind(), ErrorKind::AddrInUse);
    assert!(take_seat(core, 1).is_ok());
    drop(seat);
}
