"""Runs a class or a function of a test file as one of the programs of a subject file."""

import json
import os
import sys
from types import ModuleType

from tribunal_harness.client import serve

# A client starts often, so it must not pay for `typing`, for `pathlib`, or for the imports of the other commands.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

USAGE = """\
usage: python3 -m tribunal_harness client FILE:CLASS [ARGUMENT...]
       python3 -m tribunal_harness operations FILE:FUNCTION SEED [ARGUMENT...]
       python3 -m tribunal_harness invariant FILE:FUNCTION [ARGUMENT...]"""


def _load(target: str) -> "Any":
    """Returns what `FILE:NAME` names. The file can import its neighbours, as under pytest."""
    file, _, name = target.rpartition(":")
    path = os.path.abspath(file)
    if not os.path.isfile(path):
        sys.exit(f"cannot find the file of `{target}`; write it like {{here}}/test_shop.py:NAME")

    root, module_name = os.path.split(os.path.splitext(path)[0])
    while os.path.exists(os.path.join(root, "__init__.py")) and root != os.path.dirname(root):
        root, package = os.path.split(root)
        module_name = f"{package}.{module_name}"
    sys.path.insert(0, root)

    module = ModuleType(module_name)
    module.__file__, module.__package__ = path, module.__name__.rpartition(".")[0]
    sys.modules[module.__name__] = module
    # An ordinary import would drop the assertions if PYTHONOPTIMIZE is set.
    with open(path, "rb") as source:
        code = compile(source.read(), path, "exec", optimize=0)
    exec(code, vars(module))  # noqa: S102

    if not hasattr(module, name):
        sys.exit(f"{path} has no `{name}`; define it at the top level of the file")
    return getattr(module, name)


def main() -> None:
    # What the user's code prints goes to its log.
    replies, sys.stdout = sys.stdout, sys.stderr
    match sys.argv[1:]:
        case ["client", target, *arguments]:
            client = _load(target)(*arguments)
            sys.stdout = replies
            serve(client, reusable=getattr(client, "reusable", False) is True)
        case ["operations", target, seed, *arguments]:
            from random import Random

            for operation in _load(target)(Random(seed), *arguments):
                print(json.dumps(operation), file=replies)
        case ["invariant", target, *arguments]:
            from tribunal_harness._history import judge, read_history

            invariant = _load(target)
            verdict = judge(lambda history: invariant(history, *arguments), read_history(sys.stdin))
            print(json.dumps(verdict), file=replies)
        case _:
            sys.exit(USAGE)
    replies.flush()


if __name__ == "__main__":
    main()
