#!/usr/bin/env python3
"""Runs a command under ci/seccomp.json, without a container engine. If root calls it, the command runs as user 65534.

It compiles the profile with libseccomp, as runc does. It imitates neither AppArmor nor the masks in /proc.
"""

import argparse
import ctypes
import errno
import json
import os
from pathlib import Path

PROFILE = Path(__file__).resolve().parents[1] / "seccomp.json"
ACTIONS = {"SCMP_ACT_ALLOW": 0x7FFF_0000, "SCMP_ACT_ERRNO": 0x5_0000}
OPERATORS = {"SCMP_CMP_EQ": 4, "SCMP_CMP_MASKED_EQ": 7}
UNKNOWN_CALL = -1
NOBODY = 65534
DOCKER_CLONE3 = {"names": ["clone3"], "action": "SCMP_ACT_ERRNO", "errnoRet": errno.ENOSYS}


class Comparison(ctypes.Structure):
    """libseccomp's `scmp_arg_cmp`."""

    _fields_ = (("index", ctypes.c_uint), ("op", ctypes.c_int), ("one", ctypes.c_uint64), ("two", ctypes.c_uint64))


def check(result: int) -> None:
    if result < 0:
        raise OSError(-result, os.strerror(-result))


def load_profile(without: list[str], has_additions: bool) -> None:
    profile = json.loads(PROFILE.read_text())
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(ACTIONS[profile["defaultAction"]] | profile["defaultErrnoRet"]))

    rules = profile["syscalls"]
    if not has_additions:
        rules = [DOCKER_CLONE3, *(it for it in rules if not it.get("comment", "").startswith("Added"))]

    for rule in rules:
        action = ACTIONS[rule["action"]] | rule.get("errnoRet", 0)
        conditions = [Comparison(it["index"], OPERATORS[it["op"]], it["value"]) for it in rule.get("args", [])]
        array = (Comparison * len(conditions))(*conditions)
        for name in rule["names"]:
            number = library.seccomp_syscall_resolve_name(name.encode())
            if number != UNKNOWN_CALL and name not in without:
                check(library.seccomp_rule_add_array(context, action, number, len(conditions), array))

    check(library.seccomp_load(context))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--default", action="store_true", help="leave out what the profile adds to Docker's default")
    parser.add_argument("--without", action="append", default=[], metavar="CALL", help="refuse this call too")
    parser.add_argument("program")
    parser.add_argument("arguments", nargs=argparse.REMAINDER)
    options = parser.parse_args()

    load_profile(options.without, not options.default)
    as_user = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"] if os.getuid() == 0 else []
    command = [*as_user, options.program, *options.arguments]
    os.execvp(command[0], command)


if __name__ == "__main__":
    main()
