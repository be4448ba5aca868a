#!/usr/bin/env python3
"""Model-checks the programs in harness/examples/events: unchanged, and with classic mistakes.

usage: ci/tests/explore-programs.py TRIBUNAL [--audit] [FILTER...]      (a filter is a part of a case's name)

With --audit, `audit maelstrom` looks for each mistake too. Times include shrinking. They are the CPU-seconds of
the whole machine, so measure on an idle one.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

EXAMPLES = Path(__file__).resolve().parents[2] / "harness/examples/events"
WRITE_AND_READ = "--client 'write x 1; read x'"

# The flags of each case, and the replacements that plant its mistake.
CASES: dict[str, tuple[str, dict[str, str]]] = {
    "raft.go/one-election": (f"{WRITE_AND_READ} --begin 'fire n0' --timeouts append=1", {}),
    "raft.go/two-elections": (f"{WRITE_AND_READ} --timeouts request_vote=2,wait=0", {}),
    "raft.py/one-election": (f"{WRITE_AND_READ} --timeouts request_vote=1", {}),
    "raft.py/two-elections": (
        f"{WRITE_AND_READ} --timeouts request_vote=2,wait=0 --grain exchanges --breaks 0 --actors 2",
        {},
    ),
    "synod.py/three-ballots": ("--client 'write x 1' --client 'write x 2' --asks own --timeouts 1", {}),
    "raft.go/votes-twice": ("", {' && (r.VotedFor == "" || r.VotedFor == from)': ""}),
    "raft.go/ignores-log-in-votes": ("", {"isUpToDate := ": "isUpToDate := true || "}),
    "raft.go/forgets-vote": ("", {"r.VotedFor = candidate\n\tr.persist()": "r.VotedFor = candidate"}),
    "raft.py/forgets-vote": ("", {"= candidate\n        self.persist()": "= candidate"}),
    "raft.py/votes-again": ("", {"self.voted_for in (None, sender)": 'self.role == "follower"'}),
    "raft.py/votes-by-length": ("", {'body["last"] >= [self.log[-1][0], len(self.log)]': 'body["last"][1] >= len(self.log)'}),
    "raft.py/never-truncates": ("", {"self.truncate(index)": "pass"}),
    "raft.py/reads-locally": (
        "",
        {"# The network may": 'if command[:1] == ["read"]: return self.execute(command)  #'},
    ),
    "synod.py/ignores-accepted": ("", {'proposal["best"] = body["accepted"]': "pass"}),
    "synod.py/breaks-promise": ("", {" and ballot >= self.promised": ""}),
    "synod.py/accepts-without-promise": ("", {"self.promised, self.accepted = ballot,": "self.accepted ="}),
    "zab.py/forgets-proposal": ("", {'"transaction"])\n            self.persist()': '"transaction"])'}),
}


def build(source: Path, replacements: dict[str, str]) -> list[str]:
    """Returns the command of a program."""
    text = source.read_text()
    for old, new in replacements.items():
        assert text.count(old) == 1, f"`{old}` occurs {text.count(old)} times in {source.name}"
        text = text.replace(old, new)
    source.write_text(text)

    if source.suffix == ".py":
        return [sys.executable, "-S", source.name]
    subprocess.run(["go", "build", "-trimpath", "-o", "node", source.name], cwd=source.parent, check=True)
    return ["./node"]


def busy_seconds() -> float:
    """Returns the CPU time of the machine. `os.times` would miss the nodes that are killed with their world."""
    user, nice, system = map(int, Path("/proc/stat").read_text().split()[1:4])
    return (user + nice + system) / os.sysconf("SC_CLK_TCK")


def run(verb: str, flags: str, program: list[str], folder: Path) -> tuple[dict[str, Any], float]:
    """Returns the last line of JSON, and the CPU time."""
    words = shlex.split(f"{verb} maelstrom --workload lin-kv --nodes 3 --jobs 1 --message-format json {flags} --")
    before = busy_seconds()
    ended = subprocess.run([TRIBUNAL, *words, *program], cwd=folder, capture_output=True, text=True, check=False)
    assert ended.returncode in (0, 1, 2), ended.stderr
    return json.loads(ended.stdout.splitlines()[-1]), busy_seconds() - before


def passes(name: str) -> bool:
    flags, mistake = CASES[name]
    with tempfile.TemporaryDirectory() as temporary:
        folder = shutil.copytree(EXAMPLES, Path(temporary, "events"))
        program = build(folder / name.split("/")[0], mistake)

        result, seconds = run("explore", flags and f"{flags} --budget 5m", program, folder)
        states, executions = result["searches"][-1]["progress"]["distinct"], result["program"]["executions"]
        line = f"{name}: {result['violated'] or result['answer']}, {states} states, {executions} executions"
        line += f", {seconds:.0f} s"

        if mistake and "--audit" in sys.argv:
            faults = "swarm" if "forgets" in name else "network"
            audit, seconds = run("audit", f"--faults {faults} --seeds 0.. --budget 1m --expect invalid", program, folder)
            line += f"; audit: {audit['conclusion']['answer']}, {seconds:.0f} s"

    print(line, flush=True)
    return bool(result["answer"] == ("invalid" if mistake else "valid"))


TRIBUNAL = os.path.abspath(sys.argv[1])
filters = [word for word in sys.argv[2:] if word != "--audit"] or [""]
results = [passes(name) for name in CASES if any(part in name for part in filters)]
assert results, "no case matches"
sys.exit(0 if all(results) else 1)
