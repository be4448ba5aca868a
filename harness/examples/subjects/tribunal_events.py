"""Prints protocol events (docs/reference/protocol-events.md)."""

import hashlib
import json
import os


def emit(protocol: str, event: str, **fields: object) -> None:
    line = json.dumps({"tribunal": f"{protocol}/1", "event": event, **fields})
    os.write(1, f"{line}\n".encode())


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:12]
