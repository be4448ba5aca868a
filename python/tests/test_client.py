import io
import json
import subprocess
import sys
from pathlib import Path

import pytest

import tribunal_harness
from tribunal_harness import DidNotHappen, serve


class Client:
    def read(self, key: str) -> int:
        print("a line for the log")
        return {"x": 3}[key]

    def write(self, key: str, value: int) -> None:
        raise TimeoutError(key, value)

    def cas(self, key: str, old: int, new: int) -> None:
        raise DidNotHappen(f"{key} is not {old}, so it does not become {new}")


@pytest.mark.parametrize(
    ("operation", "outcome"),
    [
        ({"f": "read", "key": "x"}, {"type": "ok", "value": 3}),
        ({"f": "read", "key": "y"}, {"type": "fail", "error": "KeyError('y')"}),
        ({"f": "write", "key": "x", "value": 4}, {"type": "info", "error": "TimeoutError('x', 4)"}),
        ({"f": "cas", "key": "x", "value": [1, 2]}, {"type": "fail", "error": "x is not 1, so it does not become 2"}),
        ({"f": "delete", "key": "x"}, {"type": "fail", "error": "Client has no method delete"}),
    ],
)
def test_an_operation_calls_its_method(
    operation: object, outcome: object, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(json.dumps(operation)))
    serve(Client())
    assert json.loads(capsys.readouterr().out) == outcome


FILE = """
import sys
from tribunal_harness import DidNotHappen, Violation

class Client:
    def write(self):
        raise TimeoutError

    def modules(self):
        return list(sys.modules)

    def name(self):
        return __name__

class Reusable(Client):
    reusable = True
"""


def reply(file: Path, name: str, function: str) -> dict[str, object]:
    """Returns the reply of a class of `FILE` to one operation. Without `site`, Python itself imports next to nothing."""
    file.write_text(FILE)
    command = [sys.executable, "-S", "-m", "tribunal_harness", "client", f"{file}:{name}"]
    folder = Path(tribunal_harness.__file__).parent.parent
    return dict(json.loads(subprocess.check_output(command, input=json.dumps({"f": function}), text=True, cwd=folder)))


def test_a_class_says_whether_it_is_reusable(tmp_path: Path) -> None:
    unknown = {"type": "info", "error": "TimeoutError()"}
    assert reply(tmp_path / "shop.py", "Client", "write") == unknown
    assert reply(tmp_path / "shop.py", "Reusable", "write") == {**unknown, "reusable": True}


def test_a_client_imports_nothing_slow(tmp_path: Path) -> None:
    modules = reply(tmp_path / "shop.py", "Client", "modules")["value"]
    assert isinstance(modules, list)
    assert not {"dataclasses", "pathlib", "random", "subprocess", "traceback", "typing"}.intersection(modules)


def test_a_file_in_a_package_has_its_full_name(tmp_path: Path) -> None:
    (tmp_path / "shop" / "tests").mkdir(parents=True)
    for package in ["shop", "shop/tests"]:
        (tmp_path / package / "__init__.py").touch()
    assert reply(tmp_path / "shop/tests/orders.py", "Client", "name")["value"] == "shop.tests.orders"


def test_every_exported_name_exists() -> None:
    assert all(hasattr(tribunal_harness, name) for name in tribunal_harness.__all__)
    assert not hasattr(tribunal_harness, "Tribunals")
