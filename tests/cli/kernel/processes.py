"""Children, groups, users, signals and timers."""

import os
import resource
import select
import shutil
import signal
import struct
import subprocess
import time
from signal import SIG_BLOCK, SIGALRM, SIGCHLD, SIGCONT, SIGKILL, SIGRTMIN, SIGSTOP, SIGTERM, SIGUSR1

from harness import attempt, await_sleep, c, case, events, in_child, longs, main, see, spawn, thread, wait


def sleep():
    time.sleep(60)


@case
def groups_and_sessions():
    children = [spawn(sleep) for _ in range(3)]
    see([attempt(os.setpgid, pid, children[0]) for pid in (children[1], children[0], children[1])])
    os.killpg(children[0], SIGTERM)
    see([attempt(wait, -children[0]) for _ in range(3)])
    see([attempt(os.setsid), attempt(os.setsid), os.getsid(0) == os.getpid(), attempt(os.setpgid, children[2], 0)])
    os.kill(children[2], SIGKILL)


@case
def stops_and_their_reports():
    child = spawn(sleep)
    handle = os.pidfd_open(child)
    for number, option in [(SIGSTOP, os.WSTOPPED), (SIGCONT, os.WCONTINUED), (SIGKILL, os.WEXITED)]:
        see(events(handle))
        signal.pidfd_send_signal(handle, number)
        see(os.waitid(os.P_PID, child, option | os.WNOWAIT)[2:])
        see(os.waitpid(child, os.WUNTRACED | os.WCONTINUED)[1])
    see([events(handle) & select.POLLIN, attempt(os.wait)])


@case
def orphans():
    c("prctl", 36, 1)  # PR_SET_CHILD_SUBREAPER
    in_child(lambda: await_sleep(spawn(lambda: (c("prctl", 1, SIGTERM), sleep()))))  # PR_SET_PDEATHSIG
    see(wait(-1))
    signal.signal(SIGCHLD, signal.SIG_IGN)
    see(wait, spawn(int))


@case
def the_parent_whose_death_counts_is_a_thread():
    thread(lambda: await_sleep(spawn(lambda: (c("prctl", 1, SIGTERM), sleep())))).join()
    with open(f"/proc/{os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT).si_pid}/cmdline") as command:
        see([command.read(), wait(-1)])


def stop(child):
    await_sleep(child)
    os.kill(child, SIGSTOP)
    os.waitpid(child, os.WUNTRACED)


@case
def a_stop_interrupts_some_calls():
    poll = select.epoll()
    for call in [("epoll_wait", poll.fileno(), longs(0, 0), 1, -1), ("write", os.pipe()[1], bytes(99_999), 99_999)]:
        child = spawn(lambda call=call: see(c, *call))
        stop(child)
        os.kill(child, SIGCONT)
        see(wait(child))


@case
def a_stopped_group_that_is_orphaned_is_hung_up():
    c("prctl", 36, 1)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    in_child(lambda: (os.setsid(), stop(spawn(lambda: (os.setpgid(0, 0), sleep())))))
    see(wait(-1))


@case
def users():
    for call, ids in [(os.setresuid, (1, 2, 0)), (os.seteuid, (3,)), (os.setreuid, (2, 1)), (os.setuid, (0,))]:
        if see(call, *ids) is None:
            see(os.getresuid)


@case
def each_version_of_capabilities():
    for version in (0x19980330, 0x20071026, 0x20080522, 0):
        header, sets = longs(version), longs(-1, -1, -1)
        see([attempt(c, "capget", header, sets), hex(header[0]), sets[2] == -1])
        see(c, "capget", longs(version), 0)


@case
def capabilities_can_outlast_root():
    def hold(bits):
        return attempt(c, "capset", longs(0x20080522), struct.pack("6I", bits, bits, 0, 0, 0, 0))

    set_gid, set_uid, keep = 1 << 6, 1 << 7, 8
    for keeps in (0, 1):

        def change(keeps=keeps):
            c("prctl", keep, keeps)
            see([attempt(os.setresuid, 7, 7, 7), attempt(os.setgid, 8), hold(set_gid), attempt(os.setgid, 8)])
            see([hold(set_gid | set_uid), attempt(os.setuid, 0)])

        in_child(change)
    see([hold(0), attempt(os.chown, ".", 7, 7), attempt(os.setgroups, [])])


@case
def a_program_takes_the_ids_of_its_file():
    shutil.copy("/usr/bin/id", "id")
    see(os.chown, "id", 7, 8)
    os.chmod("id", 0o6755)
    allows_gain = c("prctl", 39, 0, 0, 0, 0) == 0 and not os.statvfs(".").f_flag & os.ST_NOSUID
    for is_confined in (False, True):

        def check(is_confined=is_confined):
            is_confined and c("prctl", 38, 1, 0, 0, 0)  # PR_SET_NO_NEW_PRIVS
            expected = os.stat("id")[4:6] if allows_gain and not is_confined else (os.geteuid(), os.getegid())
            assert tuple(int(subprocess.check_output(["./id", it])) for it in ("-u", "-g")) == expected

        in_child(check)


@case
def a_thread_executes_a_program():
    script = "kill -PIPE $$; test $$ = $0 && exit 5"
    in_child(lambda: thread(lambda: os.execv("/bin/sh", ["sh", "-c", script, str(os.getpid())])).join())


@case
def only_real_time_signals_queue():
    numbers = [SIGRTMIN + 1, SIGUSR1, SIGRTMIN]
    signal.pthread_sigmask(SIG_BLOCK, numbers)
    for value, number in enumerate(numbers * 2):
        c("sigqueue", os.getpid(), number, value)
    fd = c("signalfd", -1, longs(-1, *[0] * 15), os.O_NONBLOCK)
    in_child(lambda: see([signal.sigpending(), events(fd)]))
    see([sorted(signal.sigpending()), events(fd)])
    see(list(struct.iter_unpack("i4xi32xi80x", os.read(fd, 999))))
    see(os.read, fd, 999)


@case
def handlers_interrupt_or_restart():
    (reader, writer), me = os.pipe2(0), os.getpid()
    os.set_blocking(writer, False)
    signal.set_wakeup_fd(writer)
    signal.signal(SIGRTMIN, lambda *_: None)
    byte, left = longs(0), longs(100, 0)
    for interrupts, call in [(0, ("read", reader, byte, 1)), (1, ("read", reader, byte, 1)), (0, (35, left, left))]:
        signal.siginterrupt(SIGRTMIN, interrupts)
        child = spawn(lambda: (await_sleep(me), os.kill(me, SIGRTMIN)))
        see([attempt(c, *call), byte[0], left[0] < 100, wait(child)])


@case
def a_wait_has_its_own_mask():
    seen = []
    signal.signal(SIGUSR1, lambda *_: seen.append(1))
    signal.pthread_sigmask(SIG_BLOCK, [SIGUSR1])
    none = longs(*[0] * 16)
    for call in [("sigsuspend", none), ("ppoll", 0, 0, 0, none), ("pselect", 0, 0, 0, 0, 0, none)]:
        signal.raise_signal(SIGUSR1)
        see([len(seen), attempt(c, *call), signal.pthread_sigmask(SIG_BLOCK, []), len(seen)])


@case
def a_broken_pipe_kills():
    reader, writer = os.pipe()
    os.close(reader)
    see(os.write, writer, b"x")
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    in_child(lambda: os.write(writer, b"x"))


@case
def timers():
    signal.pthread_sigmask(SIG_BLOCK, [SIGALRM])
    timer, setting = longs(0), longs(0, 10**6, 0, 10**6)
    c("timer_create", time.CLOCK_MONOTONIC, 0, timer)
    c("timer_settime", timer[0], 0, setting, 0)
    fd = c("timerfd_create", time.CLOCK_REALTIME, os.O_NONBLOCK)
    see(os.read, fd, 8)
    c("timerfd_settime", fd, 0, setting, 0)
    time.sleep(0.01)
    see([signal.sigwaitinfo([SIGALRM]).si_code, c("timer_getoverrun", timer[0]) > 5, os.eventfd_read(fd) > 5])
    see([attempt(c, "timer_delete", timer[0]) for _ in range(2)])
    see([signal.alarm(1000), signal.alarm(0) > 0, signal.alarm(0)])


@case
def cpu_time_passes_while_a_process_works():
    def work():
        signal.setitimer(signal.ITIMER_PROF, 0.002)
        while time.process_time() < 9:
            pass

    in_child(work)


@case
def a_limit_on_cpu_time_signals():
    def work():
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        resource.setrlimit(resource.RLIMIT_CPU, (1, 9))
        while True:
            time.process_time()

    in_child(work)


@case
def settings_in_proc_read_back():
    for name, text in [("comm", b"worker"), ("oom_score_adj", b"900\n"), ("oom_score_adj", b"many")]:
        fd = os.open(f"/proc/self/{name}", os.O_RDWR)
        see([attempt(os.write, fd, text), os.pread(fd, 99, 0)])


main()
