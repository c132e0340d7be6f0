"""Mapped files, shared memory, futexes and asynchronous I/O."""

import ctypes
import mmap
import os
import struct

from harness import attempt, await_sleep, c, case, in_child, longs, main, new, see, spawn, thread, wait


def address_of(memory):
    return ctypes.addressof(ctypes.c_char.from_buffer(memory))


@case
def stores_and_writes_see_each_other():
    fd = new(data=b"." * 5000)
    shared, private = mmap.mmap(fd, 0), mmap.mmap(fd, 0, mmap.MAP_PRIVATE)
    private[4096:4097] = b"p"
    in_child(lambda: mmap.mmap(new(), 9, offset=4096).write(b"child"))
    os.pwrite(fd, b"w", 4098)
    see([shared[4095:4103], private[4095:4103], os.pread(fd, 8, 4095)])
    shared.resize(20_000)
    shared[-1:] = b"e"
    shared.flush()
    shared[:1] = b"s"
    shared.close()
    private.close()
    see(os.pread(fd, 30_000, 0).replace(b".", b"").replace(b"\0", b""))


@case
def protections():
    new(data=b"x" * 8192)
    reader = os.open("f", os.O_RDONLY)
    see(mmap.mmap, reader, 0)
    address = c("mmap", 0, 8192, mmap.PROT_READ, mmap.MAP_SHARED, reader, 0)
    see([attempt(c, "mprotect", address, 4096, mmap.PROT_WRITE), attempt(c, "read", reader, address, 1)])
    os.truncate("f", 1)
    in_child(lambda: ctypes.string_at(address + 5000, 1))


@case
def a_futex_is_shared_at_different_addresses():
    fd = os.memfd_create("futex")
    os.ftruncate(fd, 8192)
    one, other = mmap.mmap(fd, 8192), mmap.mmap(fd, 4096, offset=4096)
    child = spawn(lambda: c(202, address_of(one) + 4096, 0, 0, 0))
    await_sleep(child)
    see([c(202, address_of(one), 1, 9), c(202, address_of(other), 129, 9), c(202, address_of(other), 1, 9)])
    see([wait(child), attempt(c, 202, address_of(one), 0, 1, 0), attempt(c, 202, address_of(one), 0, 0, longs(0, 9))])


@case
def a_private_futex_is_not_the_shared_one():
    word = longs(0)
    await_sleep(thread(lambda: c(202, word, 128, 0, 0)).native_id)
    see([c(202, word, 1, 9), c(202, word, 129, 9)])


@case
def a_robust_mutex_reports_its_dead_owner():
    for protocol in (0, 1):
        memory, attributes = mmap.mmap(-1, 4096), longs(0)
        mutex = address_of(memory)
        c("pthread_mutexattr_setpshared", attributes, 1)
        c("pthread_mutexattr_setrobust", attributes, 1)
        c("pthread_mutexattr_setprotocol", attributes, protocol)
        c("pthread_mutex_init", mutex, attributes)
        c("pthread_mutex_lock", mutex)
        child = spawn(lambda mutex=mutex: c("pthread_mutex_lock", mutex))
        await_sleep(child)
        see([c("pthread_mutex_unlock", mutex), wait(child)])
        see([c(f"pthread_mutex_{it}", mutex) for it in ("lock", "consistent", "unlock")])


@case
def a_segment_lasts_until_its_last_user_detaches():
    segment, status = c("shmget", 0, 100, 0o600), longs(*[0] * 14)

    def attachments():
        return attempt(c, "shmctl", segment, 2, status) or (status[6], status[11])

    in_child(lambda: ctypes.memmove(c("shmat", segment, 0, 0), b"kept", 4))
    address = c("shmat", segment, 0, 0)
    c("shmctl", segment, 0, 0)
    in_child(lambda: see(attachments))
    see([ctypes.string_at(address), attachments(), c("shmdt", address), attachments()])


@case
def asynchronous_io():
    context, done, fd, data = longs(0), os.eventfd(0), new(), ctypes.create_string_buffer(b"abc")
    c(206, 4, context)
    for operation, offset in [(1, 2), (0, 3), (99, 0)]:
        fields = struct.pack("Q8xH2xiPQq8xIi", 7, operation, fd, ctypes.addressof(data), 3, offset, 1, done)
        request, event = ctypes.create_string_buffer(fields), longs(0, 0, 0, 0)
        if see(c, 209, context[0], 1, longs(ctypes.addressof(request))) == 1:
            see([os.eventfd_read(done), c(208, context[0], 1, 1, event, 0), event[0], event[2], data.value])
    see([attempt(c, 207, context[0]) for _ in range(2)])


main()
