"""Tribunal for Python: audit a server or check a history, and get the verdict as a value."""

from tribunal_harness._violation import Violation
from tribunal_harness.client import DidNotHappen, serve

# An audit starts its clients again and again. So whatever they do not need is imported at its first use, and `typing`
# not at all.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from tribunal_harness._commands import Event, RealTimeWarning, Result, Tribunal, TribunalError, Verdict, find_binary
    from tribunal_harness._history import Operation
else:

    def __getattr__(name: str) -> object:
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        if name == "Operation":
            from tribunal_harness import _history as module
        else:
            from tribunal_harness import _commands as module
        return getattr(module, name)

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})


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
