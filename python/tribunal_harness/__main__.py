"""Runs a class or a function of a test file as one of the programs of a subject file."""

import json
import sys
from pathlib import Path
from random import Random
from types import ModuleType
from typing import Any

from tribunal_harness._history import judge, read_history
from tribunal_harness.client import serve

USAGE = """\
usage: python3 -m tribunal_harness client FILE:CLASS [ARGUMENT...]
       python3 -m tribunal_harness operations FILE:FUNCTION SEED [ARGUMENT...]
       python3 -m tribunal_harness invariant FILE:FUNCTION [ARGUMENT...]"""


def _load(target: str) -> Any:
    """Returns what `FILE:NAME` names. The file can import its neighbours, as under pytest."""
    file, _, name = target.rpartition(":")
    path = Path(file).absolute()
    if not path.is_file():
        sys.exit(f"cannot find the file of `{target}`; write it like {{here}}/test_shop.py:NAME")

    packages = []
    for root in path.parents:
        if not (root / "__init__.py").exists():
            sys.path.insert(0, str(root))
            break
        packages.append(root.name)

    module = ModuleType(".".join([*reversed(packages), path.stem]))
    module.__file__, module.__package__ = str(path), module.__name__.rpartition(".")[0]
    sys.modules[module.__name__] = module
    # An ordinary import would drop the assertions if PYTHONOPTIMIZE is set.
    exec(compile(path.read_bytes(), path, "exec", optimize=0), vars(module))  # noqa: S102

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
            serve(client)
        case ["operations", target, seed, *arguments]:
            for operation in _load(target)(Random(seed), *arguments):
                print(json.dumps(operation), file=replies)
        case ["invariant", target, *arguments]:
            invariant = _load(target)
            verdict = judge(lambda history: invariant(history, *arguments), read_history(sys.stdin))
            print(json.dumps(verdict), file=replies)
        case _:
            sys.exit(USAGE)
    replies.flush()


if __name__ == "__main__":
    main()
