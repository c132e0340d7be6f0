"""epoll, eventfd and inotify."""

import os
import select
import struct
from select import EPOLLET, EPOLLIN, EPOLLONESHOT

from harness import attempt, c, case, events, main, new, see


@case
def levels_edges_and_turns():
    for mode in (0, EPOLLET, EPOLLONESHOT):
        poll, counters = select.epoll(), [os.eventfd(0) for _ in range(3)]
        for fd in counters:
            poll.register(fd, EPOLLIN | mode)
        for fd in (*reversed(counters), counters[1]):
            os.eventfd_write(fd, 1)
            see(poll.poll(0, 2))


@case
def an_entry_lasts_as_long_as_its_file():
    inner, outer, fd = select.epoll(), select.epoll(), os.eventfd(1)
    outer.register(inner, EPOLLIN)
    see([attempt(inner.register, it) for it in (fd, fd, new(), inner, outer)])
    for closed in (fd, os.dup(fd)):
        os.close(closed)
        see([inner.poll(0), outer.poll(0), events(inner)])


@case
def counters():
    fd = os.eventfd(2, os.EFD_SEMAPHORE | os.EFD_NONBLOCK)
    see([attempt(os.eventfd_read, fd) for _ in range(3)])
    see([attempt(os.eventfd_write, fd, it) for it in (2**64 - 1, 2**64 - 2, 1)] + [events(fd)])


@case
def inotify():
    watcher = c("inotify_init1", os.O_NONBLOCK)

    def changes():
        data = os.read(watcher, 9999)
        while data:
            watch, mask, cookie, length = struct.unpack_from("iIII", data)
            yield watch, hex(mask), cookie > 0, data[16 : 16 + length]
            data = data[16 + length :]

    see(c, "inotify_add_watch", watcher, b".", 0xFFF)
    os.close(new(data=b"x"))
    see(list(changes()))
    see(c, "inotify_add_watch", watcher, b"f", 0xFFF)
    for call, *arguments in [(os.chmod, "f", 0), (os.rename, "f", "g"), (os.unlink, "g"), (os.mkdir, "d")]:
        call(*arguments)
        see(sorted(changes()))
    see([attempt(c, "inotify_rm_watch", watcher, it) for it in (1, 2)] + list(changes()))


@case
def a_directory_hears_of_an_unlinked_file_unless_it_declines():
    modify, exclude_unlinked = 2, 0x4000000
    for mask in (modify, modify | exclude_unlinked):
        watcher, fd = c("inotify_init1", os.O_NONBLOCK), new()
        c("inotify_add_watch", watcher, b".", mask)
        os.unlink("f")
        os.write(fd, b"x")
        see(os.read, watcher, 99)


main()
