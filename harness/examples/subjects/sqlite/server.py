#!/usr/bin/env python3
"""Serves a set in an SQLite database, with a process and a connection for each client.

usage: server.py HOST PORT SYNCHRONOUS
"""

import contextlib
import json
import random
import socketserver
import sqlite3
import sys

CHECKPOINTS = ["PASSIVE"] * 5 + ["FULL", "RESTART", "TRUNCATE"]


def connect() -> sqlite3.Connection:
    database = sqlite3.connect("set.db", timeout=2, isolation_level=None)
    database.execute(f"PRAGMA synchronous = {sys.argv[3]}")
    database.execute(f"PRAGMA mmap_size = {random.choice([0, 1 << 24])}")
    return database


def maybe_checkpoint(database: sqlite3.Connection) -> None:
    if random.randrange(2):
        # A checkpoint that is locked out says nothing about the operation before it.
        with contextlib.suppress(sqlite3.OperationalError):
            database.execute(f"PRAGMA wal_checkpoint({random.choice(CHECKPOINTS)})").fetchall()


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        database = None
        for line in self.rfile:
            element = json.loads(line)
            try:
                database = database or connect()
                maybe_checkpoint(database)
                if element is None:
                    answer = {"value": [row[0] for row in database.execute("SELECT element FROM elements")]}
                else:
                    # Random places spread the elements over many pages.
                    place = random.getrandbits(62)
                    database.execute("INSERT INTO elements VALUES (?, ?, zeroblob(200))", [place, element])
                    answer = {}
                maybe_checkpoint(database)
            except sqlite3.OperationalError as error:
                if "locked" not in str(error):
                    raise
                answer = {"busy": []}
            except sqlite3.DatabaseError as error:
                print(f"corrupted: {error}", file=sys.stderr, flush=True)
                raise
            self.wfile.write(json.dumps(answer).encode() + b"\n")


class Server(socketserver.ForkingTCPServer):
    allow_reuse_address = True


first = connect()
first.execute("PRAGMA journal_mode = WAL")
first.execute("CREATE TABLE IF NOT EXISTS elements (place INTEGER PRIMARY KEY, element INTEGER, padding BLOB)")
first.close()
Server((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
