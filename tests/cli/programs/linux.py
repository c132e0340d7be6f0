"""Uses processes, signals, timers, sockets and mapped files, and exits with 0 if they behave as on Linux."""

import ctypes
import errno
import mmap
import os
import select
import signal
import socket
import struct
import subprocess
import threading
import time

start, seen = time.monotonic(), []

# A shell with a pipeline, a redirection, a background job and `wait`.
script = "echo a b | tr ' ' x >out; sleep 2 & wait; exec 3<out; cat <&3; exit 7"
done = subprocess.run(["sh", "-c", script], capture_output=True)
assert (done.stdout, done.returncode) == (b"axb\n", 7), done
assert 2 <= time.monotonic() - start < 2.5

for number in (signal.SIGTERM, signal.SIGKILL):
    child = subprocess.Popen(["sleep", "100"])
    time.sleep(0.1)
    child.send_signal(number)
    assert child.wait() == -number

signal.signal(signal.SIGALRM, lambda *_: seen.append(time.monotonic()))
signal.setitimer(signal.ITIMER_REAL, 0.25, 0.25)
reader, writer = os.pipe()
threading.Timer(1.1, os.write, [writer, b"x"]).start()
assert os.read(reader, 9) == b"x"
assert len(seen) == 4 and 0.74 < seen[3] - seen[0] < 0.76, seen
signal.setitimer(signal.ITIMER_REAL, 0)
assert select.select([reader], [writer], [], 0) == ([], [writer], [])
assert select.select([reader], [], [], 0.1) == ([], [], [])

signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
assert signal.sigtimedwait([signal.SIGUSR1], 0.1) is None
threading.Timer(0.1, os.kill, [os.getpid(), signal.SIGUSR1]).start()
assert signal.sigwait([signal.SIGUSR1]) == signal.SIGUSR1

libc = ctypes.CDLL(None)
timer = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
libc.timerfd_settime(timer, 0, struct.pack("4q", 0, 10**8, 0, 10**8), None)
time.sleep(0.35)
assert [os.read(timer, 8)[0], os.read(timer, 8)[0]] == [3, 1]

with open("mapped", "w+b", 0) as file:
    file.truncate(1 << 27)
    view = mmap.mmap(file.fileno(), 8192, prot=mmap.PROT_READ)
    os.pwrite(file.fileno(), b"later", 5000)
    assert view[4999:5005] == b"\0later"

with socket.create_server(("", 7)) as server, socket.create_connection((socket.gethostname(), 7)):
    assert server.accept()[1][0] == "10.0.0.1"
assert socket.socket().connect_ex(("192.0.2.1", 80)) == errno.ENETUNREACH
assert (os.getcwd(), time.gmtime().tm_year) == ("/host", 2025)
print('{"type": "invoke", "id": 1, "f": "write", "value": 3}\n{"type": "ok", "id": 1}')
print('{"type": "invoke", "id": 1, "f": "read"}\n{"type": "ok", "id": 1, "value": 4}')
