import contextlib
import itertools
import os
import subprocess
from pathlib import Path
from uuid import uuid4

from web import await_server, run_attempts

from tests import ANN, titles_in, upload

OLD, NEW = ["breakfast", "lunch"], ["dinner", "lunch"]


def is_killed_in_upload(pid, path, call, nth):
    """Replaces the calendar, while strace kills the server just before its `nth` system call `call`."""
    command = ["strace", "-f", "-o/dev/null", f"-p{pid}", f"-etrace={call}", f"-einject={call}:signal=KILL:when={nth}"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as tracer:
        line = tracer.stderr.readline()
        assert "attached" in line, line
        try:
            upload(path, NEW).expect(201)
        except ConnectionError:
            tracer.wait(60)
            return True
        finally:
            tracer.terminate()
    return False


def replace_calendar():
    pid = os.environ["SERVER_PID"]
    serve = Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]
    with contextlib.ExitStack() as servers:
        # strace counts each system call separately.
        for call in ["rename", "renameat", "renameat2"]:
            for nth in itertools.count(1):
                path = f"/ann/{uuid4()}/"
                upload(path, OLD).expect(201)
                if not is_killed_in_upload(pid, path, call, nth):
                    break
                server = servers.enter_context(subprocess.Popen(serve))
                servers.callback(server.kill)
                pid = server.pid
                await_server()
                if ANN.get(path).status == 404:
                    return True
                assert titles_in(path) in (OLD, NEW)
    return False


run_attempts(replace_calendar, count=1)
