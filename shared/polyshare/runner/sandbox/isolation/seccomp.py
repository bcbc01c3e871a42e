"""A seccomp filter for what namespaces don't isolate: risky system calls, and memory that is not accounted for.

It is a denylist, which ordinary programs must not notice: isolation comes from bubblewrap's namespaces.
"""

from __future__ import annotations

import ctypes
import errno
import os
import socket
import struct

_CLONE_NEW = 0x7E020000  # CLONE_NEW NS, CGROUP, UTS, IPC, USER, PID, NET
_FAMILIES = (1, 2, 10, 16)  # AF_UNIX, AF_INET, AF_INET6, AF_NETLINK: all are per network namespace; AF_VSOCK is not

# call: number on x86-64, number on arm64
_DENIED = {
    # namespaces and mounts
    "unshare": (272, 97), "setns": (308, 268), "mount": (165, 40), "umount2": (166, 39), "pivot_root": (155, 41),
    "open_tree": (428, 428), "move_mount": (429, 429), "fsopen": (430, 430), "fsconfig": (431, 431),
    "fsmount": (432, 432), "fspick": (433, 433), "mount_setattr": (442, 442), "open_by_handle_at": (304, 265),
    # large attack surface
    "bpf": (321, 280), "perf_event_open": (298, 241), "userfaultfd": (323, 282), "io_uring_setup": (425, 425),
    "io_uring_enter": (426, 426), "io_uring_register": (427, 427), "ptrace": (101, 117),
    "process_vm_readv": (310, 270), "process_vm_writev": (311, 271),
    # not per namespace
    "keyctl": (250, 219), "add_key": (248, 217), "request_key": (249, 218), "syslog": (103, 116),
    "kexec_load": (246, 104), "kexec_file_load": (320, 294), "init_module": (175, 105), "finit_module": (313, 273),
    "delete_module": (176, 106), "quotactl": (179, 60), "swapon": (167, 224), "swapoff": (168, 225),
    "reboot": (169, 142), "acct": (163, 89),
    # memory that belongs to no process, so that no sum over processes finds it
    "memfd_create": (319, 279), "memfd_secret": (447, 447), "shmget": (29, 194), "msgget": (68, 186),
    "semget": (64, 190),
    # limited for the whole machine, not per process
    "io_setup": (206, 0),
}  # fmt: skip
_DENIED_IN_CELLS = {
    # The containers of a pod share its network, with the abstract Unix sockets, and its message queues.
    "socket": (41, 198), "bind": (49, 200), "connect": (42, 203), "mq_open": (240, 180),
    # These would leave marks for the next run, on the cell's mount points or on its first process.
    "setxattr": (188, 5), "lsetxattr": (189, 6), "fsetxattr": (190, 7), "setxattrat": (463, 463),
    "setpriority": (141, 140), "sched_setparam": (142, 118), "sched_setscheduler": (144, 119),
    "sched_setattr": (314, 274), "ioprio_set": (251, 30),
}  # fmt: skip
_PRLIMIT, _SOCKETPAIR = (302, 261), (53, 199)
_SOCKET_TYPE = 0xF  # the other bits are flags
_SET_AFFINITY = (203, 122)
_CLONE, _CLONE3, _SOCKET = (56, 220), (435, 435), (41, 198)
_ARCHITECTURES = {"x86_64": (0, 0xC000003E), "aarch64": (1, 0xC00000B7)}

_LOAD, _EQUAL, _AT_LEAST, _ANY_BIT, _AND, _RETURN = 0x20, 0x15, 0x35, 0x45, 0x54, 0x06
_NUMBER, _ARCH, _ARGUMENT, _SECOND_ARGUMENT = 0, 4, 16, 24  # offsets in struct seccomp_data (little endian)
_SET_SECCOMP, _FILTER_MODE = 22, 2  # see prctl(2)
_ALLOW, _ERRNO = 0x7FFF0000, 0x00050000


def is_supported() -> bool:
    """Whether this machine can run the filter. A kernel with seccomp complains only of the missing program."""
    ctypes.CDLL(None, use_errno=True).prctl(_SET_SECCOMP, _FILTER_MODE, None, None, None)
    return ctypes.get_errno() == errno.EFAULT and filter_for() is not None


def filter_for(machine: str | None = None, *, has_own_network: bool = True) -> bytes | None:
    """The filter as an array of struct sock_filter (linux/filter.h), or None for other architectures.

    Without a network namespace of its own, a program gets only Unix sockets.
    """
    families = _FAMILIES if has_own_network else (socket.AF_UNIX,)
    known = _ARCHITECTURES.get(machine or os.uname().machine)
    if known is None:
        return None
    column, audit = known
    program = [
        _op(_LOAD, _ARCH), _op(_EQUAL, audit, 1, 0), _op(_RETURN, _ERRNO | errno.ENOSYS),  # no 32-bit calls
        _op(_LOAD, _NUMBER), _op(_AT_LEAST, 0x40000000, 0, 1), _op(_RETURN, _ERRNO | errno.ENOSYS),  # nor x32's
    ]  # fmt: skip
    for numbers in _DENIED.values():
        program += [_op(_EQUAL, numbers[column], 0, 1), _op(_RETURN, _ERRNO | errno.EPERM)]
    # A job must stay on its cores, but NCCL stops if this call fails. With errno 0, it succeeds and has no effect.
    program += [_op(_EQUAL, _SET_AFFINITY[column], 0, 1), _op(_RETURN, _ERRNO)]
    # a filter can't read clone3's flags, which are behind a pointer; libc falls back to clone
    program += [_op(_EQUAL, _CLONE3[column], 0, 1), _op(_RETURN, _ERRNO | errno.ENOSYS)]
    program += [_op(_EQUAL, _CLONE[column], 0, 4), _op(_LOAD, _ARGUMENT), _op(_ANY_BIT, _CLONE_NEW, 0, 1)]
    program += [_op(_RETURN, _ERRNO | errno.EPERM), _op(_RETURN, _ALLOW)]
    program += [_op(_EQUAL, _SOCKET[column], 0, len(families) + 2), _op(_LOAD, _ARGUMENT)]
    for index, family in enumerate(families):
        program.append(_op(_EQUAL, family, len(families) - index, 0))
    program += [_op(_RETURN, _ERRNO | errno.EAFNOSUPPORT), _op(_RETURN, _ALLOW)]
    return b"".join(program)


def filter_for_cells(machine: str | None = None) -> bytes | None:
    """Returns a stricter filter for a *cell*: a sandbox container that shares its pod with other containers.

    The only sockets that it allows are connected pairs.
    """
    common = filter_for(machine, has_own_network=False)
    if common is None:
        return None
    column, _ = _ARCHITECTURES[machine or os.uname().machine]
    refuse = _op(_RETURN, _ERRNO | errno.EPERM)
    program = [_op(_LOAD, _NUMBER)]
    for numbers in _DENIED_IN_CELLS.values():
        program += [_op(_EQUAL, numbers[column], 0, 1), refuse]
    # a process may change only its own limits
    program += [_op(_EQUAL, _PRLIMIT[column], 0, 3), _op(_LOAD, _ARGUMENT), _op(_EQUAL, 0, 1, 0), refuse]
    # other types of pairs can send to any address
    program += [_op(_LOAD, _NUMBER), _op(_EQUAL, _SOCKETPAIR[column], 0, 4), _op(_LOAD, _SECOND_ARGUMENT)]
    program += [_op(_AND, _SOCKET_TYPE), _op(_EQUAL, socket.SOCK_STREAM, 1, 0), refuse]
    return b"".join(program) + common


def _op(code: int, value: int, if_true: int = 0, if_false: int = 0) -> bytes:
    return struct.pack("<HBBI", code, if_true, if_false, value)
