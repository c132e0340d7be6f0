"""Record locks, flock and semaphores between processes."""

import fcntl
import mmap
import os
import signal
import struct
from fcntl import LOCK_EX, LOCK_NB, LOCK_SH, LOCK_UN

from harness import attempt, await_sleep, c, case, in_child, main, new, see, spawn, wait


def holder(start):
    """Returns the type, the range and the owner of the lock on a byte."""
    answer = fcntl.fcntl(new(), fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, start, 1, 0))
    *lock, pid = struct.unpack("hhqqi4x", answer)
    return lock, pid == os.getppid()


@case
def ranges_split_merge_and_end_with_any_descriptor():
    fd = new()
    for kind, length, start in [(LOCK_EX, 0, 2), (LOCK_SH, 2, 4), (LOCK_UN, 1, 7), (LOCK_EX, 4, 4)]:
        fcntl.lockf(fd, kind, length, start)
        in_child(lambda: see([holder(start) for start in range(9)]))
    os.close(new())
    in_child(lambda: see(holder(3)))


@case
def a_deadlock_is_refused_and_the_waiter_goes_on():
    fd = new()
    fcntl.lockf(fd, LOCK_EX, 1, 0)
    child = spawn(lambda: [fcntl.lockf(fd, LOCK_EX, 1, start) for start in (1, 0)])
    await_sleep(child)
    see(fcntl.lockf, fd, LOCK_EX, 1, 1)
    os.close(fd)
    see(wait(child))


@case
def flock_follows_the_description():
    fd = new()
    fcntl.flock(fd, LOCK_EX)
    child = spawn(signal.pause)
    os.close(fd)
    see([attempt(fcntl.flock, new(), LOCK_SH | LOCK_NB), attempt(fcntl.lockf, new(), LOCK_EX | LOCK_NB)])
    os.kill(child, signal.SIGKILL)
    see(fcntl.flock, new(), LOCK_EX)


@case
def pipes_and_devices_have_locks():
    reader, writer = os.pipe()
    fcntl.flock(reader, LOCK_EX)
    see([attempt(fcntl.flock, it, LOCK_EX | LOCK_NB) for it in (writer, os.pipe()[0])])
    os.close(reader)
    see(fcntl.flock, writer, LOCK_EX | LOCK_NB)
    see(fcntl.lockf, os.open("/dev/null", os.O_RDONLY), LOCK_SH)


@case
def a_mapping_keeps_the_lock_of_its_file():
    fd = new(data=b"x")
    fcntl.flock(fd, LOCK_EX)
    address = c("mmap", 0, 1, mmap.PROT_READ, mmap.MAP_SHARED, fd, 0)
    os.close(fd)
    see(fcntl.flock, new(), LOCK_EX | LOCK_NB)
    c("munmap", address, 1)
    see(fcntl.flock, new(), LOCK_EX | LOCK_NB)


@case
def semaphores_wait_and_are_undone():
    get_value, no_wait, undo = 12, 0o4000, 0x1000
    semaphores = c("semget", 0, 2, 0o600)

    def change(*operations):
        return attempt(c, "semop", semaphores, b"".join(struct.pack("Hhh", *it) for it in operations), len(operations))

    see([change((0, 1, 0), (1, -1, no_wait)), c("semctl", semaphores, 0, get_value)])
    child = spawn(lambda: change((0, -2, undo)))
    await_sleep(child)
    see([c("semctl", semaphores, index, command) for index in (0, 1) for command in (14, 15)])  # GETNCNT, GETZCNT
    see([change((0, 3, 0)), wait(child), c("semctl", semaphores, 0, get_value)])
    child = spawn(lambda: see(change((0, 0, 0))))
    await_sleep(child)
    c("semctl", semaphores, 0, 0)
    see(wait(child))


main()
