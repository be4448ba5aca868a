import json
import sys
from pathlib import Path

import pytest

from tribunal_harness import Event, Tribunal, TribunalError

EXAMPLES = Path(__file__).parents[2] / "harness" / "examples"


def write_then_read(result: int | None) -> list[Event]:
    return [
        {"process": 0, "type": "invoke", "f": "write", "value": 1},
        {"process": 0, "type": "ok", "f": "write", "value": 1},
        {"process": 1, "type": "invoke", "f": "read"},
        {"process": 1, "type": "ok", "f": "read", "value": result},
    ]


def test_events_and_files_are_checked(tribunal: Tribunal, tmp_path: Path) -> None:
    tribunal.check(write_then_read(1), "register").assert_valid()

    file = tmp_path / "history.jsonl"
    file.write_text("\n".join(map(json.dumps, write_then_read(None))))
    tribunal.check(file, "register").assert_invalid()
    tribunal.check(file, "register", nil_read="unconstrained").assert_valid()


def test_a_failure_shows_the_report_and_the_page(tribunal: Tribunal) -> None:
    result = tribunal.check(write_then_read(None), "register")
    assert "read returned nil" in result.page.read_text()

    with pytest.raises(AssertionError, match="INVALID  .*read returned nil") as raised:
        result.assert_valid()
    assert result.page.as_uri() in str(raised.value)


def test_a_usage_error_is_not_a_verdict(tribunal: Tribunal) -> None:
    with pytest.raises(TribunalError, match="register"):
        tribunal.check([], "regster")


def test_a_profile_cannot_invert_the_verdict(tribunal: Tribunal, tmp_path: Path) -> None:
    config = tmp_path / "tribunal.toml"
    config.write_text('[profile.default]\nexpect = "invalid"\n')
    assert tribunal.check(write_then_read(None), "register", config=config).verdict == "invalid"
    assert tribunal.check(write_then_read(1), "register", config=config).verdict == "valid"


def test_keyword_arguments_become_flags(tribunal: Tribunal) -> None:
    echo = [sys.executable, EXAMPLES / "maelstrom" / "python" / "echo.py"]
    result = tribunal.audit_maelstrom(echo, "echo", nodes=1, seeds=range(2), faults=["none"], verbose=True, ops=5)
    result.assert_valid()
    assert "2 seeds" in result.report
