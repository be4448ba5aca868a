"""Tribunal for Python: audit a server or check a history, and get the verdict as a value."""

from tribunal_harness._commands import Event, RealTimeWarning, Result, Tribunal, TribunalError, Verdict, find_binary
from tribunal_harness._history import Operation, Violation
from tribunal_harness.client import DidNotHappen, serve

__all__ = [
    "DidNotHappen",
    "Event",
    "Operation",
    "RealTimeWarning",
    "Result",
    "Tribunal",
    "TribunalError",
    "Verdict",
    "Violation",
    "find_binary",
    "serve",
]
