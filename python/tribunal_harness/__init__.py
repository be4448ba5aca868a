"""Tribunal for Python: audit a server or check a history, and get the verdict as a value."""

from tribunal_harness._commands import Event, Result, Tribunal, TribunalError, Verdict, find_binary
from tribunal_harness.client import DidNotHappen, serve

__all__ = ["DidNotHappen", "Event", "Result", "Tribunal", "TribunalError", "Verdict", "find_binary", "serve"]
