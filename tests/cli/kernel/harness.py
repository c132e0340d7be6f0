"""Runs the cases of one family of system calls, on the real kernel or the simulated one.

Usage: FAMILY.py record|compare FILE root|user [SEEDS]

A case reports what it observes with `see`. `record` saves that in FILE, and `compare` exits with 1 where it differs.
Each case has its own process and its own empty folder, and uses no address but loopback.
"""

import ctypes
import encodings.idna  # noqa: F401 (an ordinary user may be unable to import it later)
import errno
import itertools
import os
import random
import select
import sys
import threading
import time
import traceback

NOBODY = 65534
MODE, FILE, USER, SEEDS = [*sys.argv[1:], "1"][:4]
CASES = {}
LIBC = ctypes.CDLL(None, use_errno=True)
LIBC.syscall.restype = LIBC.shmat.restype = LIBC.mmap.restype = ctypes.c_long
report = None


def case(function):
    CASES[function.__name__] = function


def seeded(function):
    for seed in range(int(SEEDS)):
        CASES[f"{function.__name__}-{seed}"] = lambda seed=seed: function(random.Random(seed))


def attempt(function, *arguments, **options):
    """Returns a call's result, or the name of its error."""
    try:
        return function(*arguments, **options)
    except OSError as error:
        return errno.errorcode[error.errno]


def see(value, *arguments, **options):
    """Reports a value, or the outcome of a call."""
    value = attempt(value, *arguments, **options) if callable(value) else value
    os.write(report, f"line {sys._getframe(1).f_lineno}: {value!a}\n".encode())
    return value


def one_of(value, *allowed):
    """For an outcome that depends on the kernel's version or on the file system."""
    assert value in allowed, f"{value!r} is none of {allowed!r}"


def c(name, *arguments):
    """Calls a function of libc, or a system call by its number."""
    name, arguments = ("syscall", (name, *arguments)) if isinstance(name, int) else (name, arguments)
    result = getattr(LIBC, name)(*(ctypes.c_long(it) if isinstance(it, int) else it for it in arguments))
    if result == -1:
        raise OSError(ctypes.get_errno(), name)
    return result


def longs(*values):
    return (ctypes.c_long * len(values))(*values)


def new(name="f", data=b"", flags=0, mode=0o644):
    fd = os.open(name, os.O_CREAT | os.O_RDWR | flags, mode)
    os.write(fd, data)
    return fd


def spawn(function):
    if pid := os.fork():
        return pid
    try:
        function()
    except BaseException:
        os.write(report, traceback.format_exc().encode())
        os._exit(99)
    os._exit(0)


def wait(pid):
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def in_child(function):
    return see(wait(spawn(function)))


def thread(function):
    started = threading.Thread(target=function, daemon=True)
    started.start()
    return started


def await_sleep(task):
    """Waits until a process or a thread is blocked in a call."""
    looks = 0
    while looks < 3:
        time.sleep(0.01)
        with open(f"/proc/{task}/stat") as status:
            looks = looks + 1 if status.read().rpartition(")")[2].split()[0] == "S" else 0


def events(fd, awaited=0):
    """Returns a descriptor's events, after waiting for one of `awaited`."""
    poll = select.poll()
    poll.register(fd, awaited)
    poll.poll(None if awaited else 0)
    poll.modify(fd, select.POLLIN | select.POLLOUT | select.POLLRDHUP)
    return sum(found for _, found in poll.poll(0))


def observe(name):
    reader, writer = os.pipe()

    def run():
        global report
        report = os.dup2(writer, 200)
        os.closerange(3, report)
        os.closerange(report + 1, 1024)
        os.umask(0o022)
        os.mkdir(name)
        os.chdir(name)
        if USER == "user" and os.getuid() == 0:
            os.chown(".", NOBODY, NOBODY)
            os.setgroups([])
            os.setgid(NOBODY)
            os.setuid(NOBODY)
            c("prctl", 4, 1)  # PR_SET_DUMPABLE, without which /proc/self stays root's.
        CASES[name]()

    pid = spawn(run)
    os.close(writer)
    with open(reader) as pipe:
        lines = [f"{name}, {line}" for line in pipe]
    if (code := wait(pid)) or any("Traceback" in line for line in lines):
        sys.exit(f"{''.join(lines[-5:])}{name} has ended with {code}")
    return lines


def main():
    lines = [line for name in CASES for line in observe(name)]
    assert lines
    with open(FILE, "w" if MODE == "record" else "r") as file:
        if MODE == "record":
            return file.writelines(lines)
        differences = {}
        for real, simulated in itertools.zip_longest(file, lines, fillvalue="nothing\n"):
            if real != simulated:
                differences.setdefault(real.partition(",")[0], f"Linux:     {real}simulated: {simulated}")
    # A failure quotes the last lines, so the first case comes last.
    sys.exit("".join(reversed(differences.values())) or None)
