"""Runs a class as a client of `tribunal audit`. This file needs only the standard library, so it can be copied."""

import json
import sys

# Importing `typing` would slow down each start of a client.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

_READS = ("read", "local-read", "poll", "assign")


class DidNotHappen(Exception):
    """The operation has had no effect and never will: it was not sent, or the server refused it."""


def serve(client: object, *, reusable: bool = False) -> None:
    """Performs the operations on standard input, each by calling the client's method of that name.

    The method gets the operation's key and value, if it has them; `cas` gets the old and the new value separately.
    What it returns is the result. If it raises `DidNotHappen`, or the client has no such method, the operation has
    failed. After any other exception, its outcome is unknown. What the method prints goes to the client's log.

    If the subject file sets `retry`, the method also gets the keyword arguments `client` and `call`. Send both to the
    server, which recognises a retry by them.

    After an unknown outcome, the program is restarted. Pass `reusable=True` to save that time if the client keeps
    nothing of such an operation, such as a connection on which its reply may still arrive.
    """
    replies, sys.stdout = sys.stdout, sys.stderr
    try:
        for line in sys.stdin:
            reply = _perform(client, json.loads(line))
            if reusable and reply["type"] == "info":
                reply["reusable"] = True
            print(json.dumps(reply), file=replies, flush=True)
    finally:
        sys.stdout = replies


def _perform(client: object, operation: "dict[str, Any]") -> "dict[str, Any]":
    name = operation["f"]
    method = getattr(client, name.replace("-", "_"), None)
    if method is None:
        return {"type": "fail", "error": f"{type(client).__name__} has no method {name}"}

    arguments = [operation["key"]] if "key" in operation else []
    if "value" in operation:
        arguments += operation["value"] if name == "cas" else [operation["value"]]
    ids = {field: operation[field] for field in ("client", "call") if field in operation}
    try:
        return {"type": "ok", "value": method(*arguments, **ids)}
    except DidNotHappen as error:
        return {"type": "fail", "error": str(error)}
    except Exception as error:  # noqa: BLE001
        # A read has no effect in any case.
        return {"type": "fail" if name in _READS else "info", "error": repr(error)}
