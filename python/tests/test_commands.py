import json
import os
import select
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tribunal_harness import Event, RealTimeWarning, Tribunal, TribunalError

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
    echo: list[str | Path] = [sys.executable, EXAMPLES / "maelstrom" / "python" / "echo.py"]
    result = tribunal.audit_maelstrom(echo, "echo", nodes=1, seeds=range(2), faults=["none"], verbose=True, ops=5)
    result.assert_valid()
    assert "2 seeds" in result.report


def test_a_list_may_have_one_seed_and_a_command_its_own_folder(tmp_path: Path) -> None:
    subject = write_subject(tmp_path, "sleep 1000")
    flags = {"seeds": [4], "faults": "none", "time_limit": 1, "real_time": True, "out_dir": tmp_path / "own"}

    result = Tribunal(tmp_path / "usual").audit(subject, **flags)
    result.assert_valid()
    assert result.page.is_relative_to((tmp_path / "own").resolve())
    assert "1 seed" in result.report


def write_subject(folder: Path, script: str) -> Path:
    """Describes a node that runs a script, and a client that reads nil."""
    (folder / "client.sh").write_text("""while read -r line; do echo '{"type": "ok", "value": null}'; done""")
    subject = folder / "subject.toml"
    subject.write_text(f"""
        nodes = 1
        node = {{ command = ["sh", "-c", "{script}"], ports = [] }}
        client = {{ command = ["sh", "{{here}}/client.sh"], workloads = ["reads"] }}
        workload.reads = {{ mix = [{{ f = "read" }}], model = "register" }}
        faults.settle_ms = 0
    """)
    return subject


@pytest.mark.filterwarnings("error")
def test_real_time_is_a_warning_unless_it_was_asked_for(tribunal: Tribunal, tmp_path: Path) -> None:
    # Virtual time refuses this call.
    subject = write_subject(tmp_path, "unshare --user true && exec sleep 60")
    tribunal.audit(subject, faults="none", time_limit=0.2, real_time=True)

    with pytest.warns(RealTimeWarning, match="system call unshare") as caught:
        tribunal.audit(subject, faults="none", time_limit=0.2)
    assert caught[0].filename == __file__


@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGKILL])
def test_an_audit_ends_with_its_caller(ending: signal.Signals, tmp_path: Path) -> None:
    write_subject(tmp_path, "exec >{here}/pipe; echo; exec sleep 60")
    os.mkfifo(tmp_path / "pipe")
    code = (
        "import tribunal_harness as t; t.Tribunal().audit('subject.toml', faults='none', real_time=True, time_limit=60)"
    )

    with (
        open(os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK), "rb", buffering=0) as pipe,
        subprocess.Popen([sys.executable, "-c", code], cwd=tmp_path) as caller,
    ):
        assert select.select([pipe], [], [], 30)[0] and pipe.read(1), "the node starts"
        caller.send_signal(ending)
        assert select.select([pipe], [], [], 30)[0] and not pipe.read(1), "the node ends"
