import io
import json

import pytest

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
