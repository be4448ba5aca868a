#!/usr/bin/env python3
"""Compares the CPU time per transaction of the built-in SQL client with that of a release's Python clients.

usage: ci/bench/sql_clients.py TRIBUNAL

Both get the same list-append transactions, in turns, on one server. Their start is not counted. It needs
`ci/install.sh mariadb postgres`, Debian's python3-pymysql, and the history of this repository.
"""

import json
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

BASELINE = "635226e3"
TRANSACTIONS = 5000
ROOT = Path(__file__).resolve().parents[2]


def transaction(number: int) -> str:
    """Returns one to four steps on three keys, which move on as in the workload."""
    draw = random.Random(number)
    steps: list[tuple[str, int, int | None]] = []
    for step in range(draw.randint(1, 4)):
        key = number // 25 + draw.randrange(3)
        steps.append(("r", key, None) if draw.random() < 0.5 else ("append", key, 4 * number + step))
    return json.dumps({"f": "txn", "value": steps, "id": f"0@{number}", "salt": 8 * number})


def cpu_ns(process: int) -> int:
    """Returns the CPU time of a process and its running children, such as psql."""
    total = 0
    for thread in Path(f"/proc/{process}/task").iterdir():
        total += int((thread / "schedstat").read_text().split()[0])
    children = subprocess.run(["pgrep", "-P", str(process)], capture_output=True, check=False).stdout.split()
    return total + sum(cpu_ns(int(child)) for child in children)


def measure(commands: list[list[str]]) -> list[float]:
    """Returns the microseconds per transaction of each client."""
    clients = [subprocess.Popen(it, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) for it in commands]

    def perform(number: int) -> None:
        replies = []
        for client in clients:
            assert client.stdin and client.stdout
            print(transaction(number), file=client.stdin, flush=True)
            replies.append(json.loads(client.stdout.readline()))
        assert all(it["type"] == "ok" and it["value"] == replies[0]["value"] for it in replies), replies

    perform(0)
    before = [cpu_ns(it.pid) for it in clients]
    for number in range(1, TRANSACTIONS + 1):
        perform(number)
    times = [(cpu_ns(it.pid) - start) / 1000 / TRANSACTIONS for it, start in zip(clients, before, strict=True)]

    for client in clients:
        client.communicate()
    return times


def compare(tribunal: str, name: str, subjects: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]

    if name == "postgres":
        command = [f"{subjects}/postgres/node.sh", str(port), "off"]
        url, arguments = f"postgres://tribunal@127.0.0.1:{port}/postgres", [f"127.0.0.1:{port}", "0"]
    else:
        command = ["/usr/sbin/mariadbd", "--no-defaults", "--user=root", "--skip-grant-tables", "--socket=socket"]
        command += [f"--datadir={Path.cwd()}", "--bind-address=127.0.0.1", f"--port={port}"]
        command += [f"--init-file={subjects}/mariadb/tables.sql", "--innodb-flush-log-at-trx-commit=0"]
        url, arguments = f"mysql://root@127.0.0.1:{port}/tribunal", [str(port)]
    Path("a.toml").write_text(f"node.command = ['true']\nclient.url = '{url}'")

    def built_in(task: str) -> list[str]:
        options = {"table": "t", "seed": 0, "isolation": "serializable", "number": 0, "statement_log": "log"}
        flags = ["--database", json.dumps({"task": task, **options})]
        return [tribunal, "built-in-client", "a.toml", "txn-list-append", *flags]

    python = ["/usr/bin/python3", f"{subjects}/{name}/client.py", *arguments, "SERIALIZABLE", "txn-list-append"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as server:
        try:
            subprocess.run(built_in("Create"), check=True)
            old, new = measure([python, built_in("Operations")])
        finally:
            server.send_signal(signal.SIGQUIT)
    print(f"{name}: Python {old:.0f} µs, built-in {new:.0f} µs, ratio {new / old:.2f}")


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    tribunal = str(Path(sys.argv[1]).resolve())
    archive = subprocess.check_output(["git", "archive", BASELINE, "harness/examples/subjects"], cwd=ROOT)

    for name in ["postgres", "mariadb"]:
        with tempfile.TemporaryDirectory() as folder:
            os.chdir(folder)
            subprocess.run(["tar", "-x"], input=archive, check=True)
            subjects = Path(folder, "harness/examples/subjects")
            os.environ["PYTHONPATH"] = str(subjects)
            compare(tribunal, name, subjects)


if __name__ == "__main__":
    main()
