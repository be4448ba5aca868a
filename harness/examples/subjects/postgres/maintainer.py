#!/usr/bin/env python3
"""Changes the rows of maintenance.sql, and maintains and checks them, by way of psql.

usage: maintainer.py HOST PORT

The result of an operation is PostgreSQL's message if that reports corruption, and otherwise null.
"""

import random
import subprocess
import sys

from tribunal_client import DidNotHappen, serve

END = "answered"
# PostgreSQL's codes for corrupted data and for a corrupted index.
CORRUPTED = ("XX001", "XX002")
STATEMENTS = {
    "update": ["UPDATE items SET count = count + 1 WHERE id % 10 = {number} % 10"],
    "update-key": ["UPDATE items SET tag = tag + 1 WHERE id = {number}"],
    "replace": [
        "DELETE FROM items WHERE id = {number}",
        "INSERT INTO items VALUES ({number}, {number}, 0, repeat('x', 200)) ON CONFLICT DO NOTHING",
    ],
    # An interrupted build leaves an invalid index behind.
    "reindex": [
        "DROP INDEX CONCURRENTLY IF EXISTS by_tag_ccnew",
        "REINDEX INDEX CONCURRENTLY by_tag",
        "SELECT check_items()",
    ],
    "vacuum": ["VACUUM (ANALYZE, SKIP_LOCKED) items"],
    "checkpoint": ["CHECKPOINT"],
    "check": ["SELECT check_items()"],
}


class Session:
    def __init__(self) -> None:
        self.psql: subprocess.Popen[str] | None = None

    def run(self, statement: str) -> str | None:
        """Runs a statement, and returns the message if it reports corruption."""
        if self.psql is None or self.psql.poll() is not None:
            where = f"host={sys.argv[1]} port={sys.argv[2]} user=tribunal dbname=postgres connect_timeout=2"
            pipe = subprocess.PIPE
            self.psql = subprocess.Popen(["psql", "-XqAt", where], stdin=pipe, stdout=pipe, text=True)
        assert self.psql.stdin and self.psql.stdout

        try:
            print(f"{statement};\n\\echo {END} :SQLSTATE :LAST_ERROR_MESSAGE", file=self.psql.stdin, flush=True)
        except OSError as error:
            raise DidNotHappen("no connection") from error
        for line in self.psql.stdout:
            if line.startswith(END):
                _, code, *message = line.split()
                if code in CORRUPTED:
                    return " ".join(message)
                if code != "00000":
                    raise DidNotHappen(code)
                return None
        # No checker depends on whether the statement took effect, so the client need not be replaced.
        raise DidNotHappen("no connection")


SESSION = Session()


def carry_out(f: str, _key: None, _value: None) -> str | None:
    number = random.randint(1, 200)
    # Two builds of one index would only deadlock.
    is_exclusive = f == "reindex"
    if is_exclusive:
        SESSION.run("SELECT 1 / pg_try_advisory_lock(1)::int")
    try:
        return next(filter(None, (SESSION.run(text.format(number=number)) for text in STATEMENTS[f])), None)
    finally:
        if is_exclusive:
            SESSION.run("SELECT pg_advisory_unlock_all()")


serve(carry_out)
