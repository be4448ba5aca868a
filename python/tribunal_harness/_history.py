"""The history that an invariant gets, and its verdict."""

import json
import sys
import traceback
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Literal

from tribunal_harness._violation import Violation


@dataclass
class Operation:
    """A call of a client, with its outcome."""

    f: str
    key: Any
    value: Any
    """The argument."""
    client: int
    began: int
    """The line of its invocation in the history."""
    ended: int | None = None
    """The line of its completion, unless the outcome is unknown."""
    outcome: Literal["ok", "fail", "info"] = "info"
    result: Any = None
    """What the client returned, if the operation succeeded."""

    @property
    def ok(self) -> bool:
        """True if the operation succeeded. Otherwise it may still have taken effect, unless its outcome is `fail`."""
        return self.outcome == "ok"

    def precedes(self, other: "Operation") -> bool:
        """Returns whether this operation had completed when the other began."""
        return self.ended is not None and self.ended < other.began


def read_history(lines: Iterable[str]) -> list[Operation]:
    """Returns the operations of clients, in the order in which they began."""
    history: list[Operation] = []
    pending: dict[int, Operation] = {}
    for line, event in enumerate(map(json.loads, lines), 1):
        client = event.get("process")
        if not isinstance(client, int):
            continue

        if event["type"] == "invoke":
            pending[client] = Operation(event["f"], event.get("key"), event.get("value"), client, line)
            history.append(pending[client])
        elif event["type"] != "info":
            operation = pending.pop(client)
            operation.outcome, operation.ended = event["type"], line
            operation.result = event.get("value") if operation.ok else None
    return history


def _pytest_failures() -> tuple[type[BaseException], ...]:
    """Returns the exception of `pytest.fail` and `pytest.raises`, if the invariant can have used them."""
    pytest = sys.modules.get("pytest")
    return () if pytest is None else (pytest.fail.Exception,)


def judge(invariant: Callable[[list[Operation]], object], history: list[Operation]) -> dict[str, object]:
    """Returns the reply of a checker. Any exception but a failed assertion is a mistake in the invariant."""
    try:
        returned = invariant(history)
    except Violation as error:
        return {"valid": False, "why": str(error), "lines": [it.ended or it.began for it in error.operations]}
    except AssertionError as error:
        statement = traceback.extract_tb(error.__traceback__)[-1].line
        return {"valid": False, "why": str(error) or f"`{statement}` failed"}
    except _pytest_failures() as error:
        return {"valid": False, "why": str(error) or "the invariant called `pytest.fail`"}

    if returned is False:
        return {"valid": False, "why": "the invariant returned False"}
    if returned is None or returned is True:
        return {"valid": True}
    raise TypeError(f"the invariant returned {returned!r}; use `assert`, raise Violation, or return a bool")
