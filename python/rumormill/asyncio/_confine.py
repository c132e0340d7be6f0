"""Keeps a user's code that runs outside the simulated Linux away from the real network and the user's files."""

from __future__ import annotations

import ctypes
import os
import struct

_libc = ctypes.CDLL(None, use_errno=True)

# The numbers of system calls on x86-64.
PRCTL, SENDTO, BIND = 157, 44, 49
LANDLOCK_CREATE_RULESET, LANDLOCK_ADD_RULE, LANDLOCK_RESTRICT_SELF = 444, 445, 446

# connect, sendmsg, listen, sendmmsg and io_uring_setup.
NETWORK_CALLS = (42, 46, 50, 307, 425)

# The C library lists the interfaces through netlink, whose addresses are too short for IP.
NETLINK_ADDRESS_BYTES = 12

# All forms of chmod, chown, utime, setxattr and removexattr. Landlock does not restrict these.
METADATA_CALLS = (90, 91, 268, 452, 92, 93, 94, 260, 132, 235, 261, 280, 188, 189, 190, 463, 197, 198, 199, 466)

# The request of ioctl with which chattr(1) sets a file's flags.
IOCTL, FS_IOC_SETFLAGS = 16, 0x4008_6602

# The operations and results of a filter: see seccomp(2).
LOAD, SKIP_UNLESS_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, PERMISSION_DENIED = 0x7FFF_0000, 0x5_0000 | 13
SUCCEED_WITHOUT_EFFECT = 0x5_0000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2

# The rights of landlock(7): WRITE_FILE, those from REMOVE_DIR to MAKE_SYM, and those that later versions have added.
WRITE_FILE, CHANGE_NAMES, REFER, TRUNCATE = 1 << 1, 0x1FF0, 1 << 13, 1 << 14


def _call(number: int, *arguments: int | bytes) -> int:
    words = [it if isinstance(it, bytes) else ctypes.c_long(it) for it in arguments]
    if (result := int(_libc.syscall(ctypes.c_long(number), *words))) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def _instruction(code: int, operand: int, skipped: int = 0) -> bytes:
    return struct.pack("HBBI", code, 0, skipped, operand)


def _always(call: int, result: int) -> bytes:
    return _instruction(SKIP_UNLESS_EQUAL, call, 1) + _instruction(RETURN, result)


def _if_argument(call: int, index: int, operand: int, result: int) -> bytes:
    """In `seccomp_data`, the number of the call is at byte 0, and the arguments start at byte 16."""
    return (
        _instruction(SKIP_UNLESS_EQUAL, call, 4)
        + _instruction(LOAD, 16 + 8 * index)
        + _instruction(SKIP_UNLESS_EQUAL, operand, 1)
        + _instruction(RETURN, result)
        + _instruction(LOAD, 0)
    )


def _network_rules(channel: int) -> list[bytes]:
    return [
        _if_argument(SENDTO, 0, channel, ALLOW),
        _if_argument(SENDTO, 5, NETLINK_ADDRESS_BYTES, ALLOW),
        _if_argument(BIND, 2, NETLINK_ADDRESS_BYTES, ALLOW),
        *(_always(call, PERMISSION_DENIED) for call in (SENDTO, BIND, *NETWORK_CALLS)),
    ]


def _install(rules: list[bytes]) -> None:
    """Filters the calling thread, and those that it starts."""
    code = ctypes.create_string_buffer(b"".join([_instruction(LOAD, 0), *rules, _instruction(RETURN, ALLOW)]))
    _call(PRCTL, PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    _call(PRCTL, PR_SET_SECCOMP, SECCOMP_MODE_FILTER, struct.pack("HP", len(code) // 8, ctypes.addressof(code)))


def confine_process(channel: int, folder: str) -> bool:
    """Denies the network, and changes outside `folder`. Returns whether this Linux can do the latter."""
    _install(
        [
            *_network_rules(channel),
            # A filter cannot see paths, and an error would stop a module that only tidies its own temporary files.
            *(_always(call, SUCCEED_WITHOUT_EFFECT) for call in METADATA_CALLS),
            _if_argument(IOCTL, 1, FS_IOC_SETFLAGS, PERMISSION_DENIED),
        ]
    )
    try:
        version = _call(LANDLOCK_CREATE_RULESET, 0, 0, 1)
    except OSError:
        return False
    of_files = WRITE_FILE | TRUNCATE * (version >= 3)
    rights = of_files | CHANGE_NAMES | REFER * (version >= 2)
    ruleset = _call(LANDLOCK_CREATE_RULESET, struct.pack("Q", rights), 8, 0)
    for path, allowed in ((folder, rights), (os.devnull, of_files)):
        place = os.open(path, os.O_PATH)
        _call(LANDLOCK_ADD_RULE, ruleset, 1, struct.pack("=Qi", allowed, place), 0)
        os.close(place)
    _call(LANDLOCK_RESTRICT_SELF, ruleset, 0)
    os.close(ruleset)
    return True
