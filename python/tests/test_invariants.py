import json
import subprocess
import sys
from pathlib import Path

import pytest

HISTORY = """\
{"tribunal": "history", "version": 1}
{"process": 0, "type": "invoke", "f": "write", "value": 1}
{"process": "nemesis", "type": "info", "f": "kill"}
{"process": 0, "type": "info", "f": "write", "value": 1}
{"process": 1, "type": "invoke", "f": "read"}
{"process": 1, "type": "ok", "f": "read", "value": 2}
"""


@pytest.mark.parametrize(
    ("body", "reply"),
    [
        ("print(read); assert read.result == 2", {"valid": True}),
        ("assert write.ok", {"valid": False, "why": "`assert write.ok` failed"}),
        ("return write.precedes(read)", {"valid": False, "why": "the invariant returned False"}),
        ("raise Violation('no', write, read)", {"valid": False, "why": "no", "lines": [2, 6]}),
        ("import pytest; pytest.fail('no')", {"valid": False, "why": "no"}),
        ("return 'a reason'", None),
        ("read.result['typo']", None),
    ],
)
def test_an_invariant_gives_a_verdict_or_fails(body: str, reply: object, tmp_path: Path) -> None:
    file = tmp_path / "test_it.py"
    file.write_text(f"from tribunal_harness import Violation\ndef rule(history):\n write, read = history\n {body}\n")
    command = [sys.executable, "-O", "-m", "tribunal_harness", "invariant", f"{file}:rule"]

    ended = subprocess.run(command, input=HISTORY, capture_output=True, text=True, check=False)
    assert (json.loads(ended.stdout) if ended.returncode == 0 else None) == reply
