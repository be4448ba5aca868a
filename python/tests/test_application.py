"""Audits whose client, operations and invariant are in this file."""

from collections.abc import Iterator
from pathlib import Path
from random import Random

from tribunal_harness import Event, Operation, Tribunal, Violation

SUBJECT = """
nodes = 1
parameters = { delay = "4" }
node = { command = ["sh", "-c", "sleep {delay}; touch shipped; exec sleep 1000"], ports = [] }

[client]
command = ["python3", "-m", "tribunal_harness", "client", "FILE:Client", "{data.n1}"]
workloads = ["orders"]

[workload.orders]
operations = ["python3", "-m", "tribunal_harness", "operations", "FILE:orders", "{seed}"]

[checker.is-shipped]
command = ["python3", "-m", "tribunal_harness", "invariant", "FILE:is_shipped"]
eventually_ms = 5000
"""


class Client:
    def __init__(self, folder: str) -> None:
        print("a line for the log")
        self.shipped = Path(folder, "shipped")

    def order(self, number: int) -> int:
        return number

    def status(self) -> bool:
        return self.shipped.exists()


def orders(random: Random) -> Iterator[Event]:
    yield {"f": "order", "value": random.randrange(100)}
    yield {"f": "status", "final": True}


def is_shipped(history: list[Operation]) -> None:
    order, status = history
    if order.precedes(status) and not status.result:
        raise Violation("an order was never shipped", order, status)


def test_the_worker_has_five_seconds(tribunal: Tribunal, tmp_path: Path) -> None:
    subject = tmp_path / "subject.toml"
    subject.write_text(SUBJECT.replace("FILE", __file__))
    flags = {"faults": "none", "clients": 1, "seed": 0, "virtual_time": True, "shrink": "off"}
    tribunal.audit(subject, **flags).assert_valid()

    late = tribunal.audit(subject, set={"delay": 8}, **flags)
    late.assert_invalid()
    assert "an order was never shipped" in late.report
