"""Prints a monitor's store as Paxos events (Ceph: src/mon/Paxos.cc).

Ceph calls a slot a version, and a ballot a proposal number (pn). The store has the committed versions. Promises and
acceptances are overwritten there, so they come from its write-ahead logs.

usage: dump.py STORE NAME,...
"""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tribunal_events import digest, emit  # type: ignore[import-not-found]
from wal import read_puts


def number(value: bytes) -> int:
    return int.from_bytes(value, "little")


def report_acceptor(store: Path) -> None:
    """Each promise and acceptance is a batch of its own. Larger batches with these keys copy another monitor's store."""
    for puts in read_puts(store):
        batch = {key.removeprefix(b"paxos\0"): value for key, value in puts.items()}
        slot = number(batch.get(b"pending_v", b""))
        key = str(slot).encode()
        if batch.keys() == {b"accepted_pn"}:
            emit("paxos", "promise", ballot=number(batch[b"accepted_pn"]))
        # Each proposal of version 1 adds the same initialisation again, which changes its bytes but not its effect.
        elif batch.keys() == {key, b"pending_v", b"pending_pn"} and slot > 1:
            emit("paxos", "accept", slot=slot, ballot=number(batch[b"pending_pn"]), value=digest(batch[key]))


def parse_hexdump(lines: list[str]) -> bytes:
    """Reads the format of `hexdump -C`, in which a star repeats a row up to the next offset."""
    content = b""
    for line in lines:
        if line != "*":
            offset, _, row = line.partition("|")[0].partition(" ")
            missing = int(offset, 16) - len(content)
            content += (content[-16:] * (missing // 16 + 1))[:missing] + bytes.fromhex(row)
    return content


def read_paxos_keys(store: Path) -> dict[str, bytes]:
    # The tool changes the store that it opens.
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(store, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("archive"))
        listing = subprocess.check_output(["ceph-kvstore-tool", "rocksdb", folder, "dump", "paxos"], text=True)

    entries = (entry.strip().splitlines() for entry in listing.split("paxos\t")[1:])
    return {key: parse_hexdump(lines) for key, *lines in entries}


def report_learner(store: Path) -> None:
    values = read_paxos_keys(store)
    first, last = (number(values.get(key, b"")) for key in ("first_committed", "last_committed"))
    for slot in sorted(int(key) for key in values if key.isdigit()):
        if first <= slot <= last:
            emit("paxos", "learn", slot=slot, value=digest(values[str(slot)]))


emit("paxos", "configuration", voters=sys.argv[2].split(","))
report_acceptor(Path(sys.argv[1]))
report_learner(Path(sys.argv[1]))
