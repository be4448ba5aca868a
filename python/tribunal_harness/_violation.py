"""The failure of an invariant. It has its own module so that a file with a client can import it at little cost."""

TYPE_CHECKING = False
if TYPE_CHECKING:
    from tribunal_harness._history import Operation


class Violation(AssertionError):
    """An invariant does not hold. The report shows the operations that prove it."""

    def __init__(self, why: str, *operations: "Operation") -> None:
        super().__init__(why)
        self.operations = operations
