"""The durable state of a node: its term and vote, its snapshot, and the log after that snapshot."""

import json
import os
import zlib
from typing import Any

Entry = tuple[int, str, list[str]]  # The term, the request's id, and the command.


def encode(records: list[Any]) -> bytes:
    lines = [json.dumps(record).encode() for record in records]
    return b"".join(b"%08x %s\n" % (zlib.crc32(line), line) for line in lines)


class Storage:
    def __init__(self, folder: str, bug: str) -> None:
        self.folder, self.bug = folder, bug
        self.sync_folder()  # A killed process may have left a rename unsynced.

        self.term: int
        self.vote: str | None
        self.term, self.vote = self.read("vote", [0, None])[0]
        if bug == "forgotten-vote":
            self.vote = None
        if bug == "forgotten-term":
            self.term, self.vote = 0, None

        header, *records = self.read("log", [0, 0])
        self.base: int = header[0]
        self.base_term: int = header[1]
        self.entries: list[Entry] = []
        for index, entry in records:
            self.entries[index - self.base - 1 :] = [entry]

        index, term, self.snapshot = self.read("snapshot", [0, 0, {}])[0]
        if index < self.base or (bug == "snapshot-gap" and index > self.last):
            raise SystemExit("there is a gap between the snapshot and the log")
        self.compact(index, term)

    @property
    def last(self) -> int:
        return self.base + len(self.entries)

    def entry(self, index: int) -> Entry:
        return self.entries[index - self.base - 1]

    def term_at(self, index: int) -> int:
        return self.base_term if index == self.base else self.entry(index)[0]

    def matches(self, index: int, term: int) -> bool:
        return index < self.base or (index <= self.last and self.term_at(index) == term)

    def save_vote(self, term: int, vote: str | None) -> None:
        self.term, self.vote = term, vote
        self.replace("vote", [[term, vote]])

    def append(self, index: int, entries: list[Entry]) -> None:
        """Replaces the log from `index` on. The file only grows, and recovery repeats the truncation."""
        self.entries[index - self.base - 1 :] = entries
        os.write(self.log_file, encode(list(enumerate(entries, index))))
        os.fsync(self.log_file)

    def save_snapshot(self, index: int, term: int, values: dict[str, str]) -> None:
        self.snapshot = dict(values)
        self.replace("snapshot", [[index, term, values]], sync=self.bug != "unsynced-snapshot")

        os.close(self.log_file)
        self.compact(index, term)

    def compact(self, index: int, term: int) -> None:
        self.entries = self.entries[index - self.base :] if self.matches(index, term) else []
        self.base, self.base_term = index, term

        self.replace("log", [[index, term], *enumerate(self.entries, index + 1)])
        self.log_file = os.open(f"{self.folder}/log", os.O_WRONLY | os.O_APPEND)

    def read(self, name: str, default: object) -> list[Any]:
        """Returns the records before the first torn one, or the default record if there are none."""
        records = []
        if os.path.exists(f"{self.folder}/{name}"):
            with open(f"{self.folder}/{name}", "rb") as file:
                for line in file:
                    checksum, _, text = line.rstrip(b"\n").partition(b" ")
                    if not text or checksum != b"%08x" % zlib.crc32(text):
                        break
                    records.append(json.loads(text))

        return records or [default]

    def replace(self, name: str, records: list[Any], sync: bool = True) -> None:
        path = f"{self.folder}/{name}"
        with open(f"{path}.new", "wb") as file:
            file.write(encode(records))
            file.flush()
            if sync:
                os.fsync(file)

        os.rename(f"{path}.new", path)
        self.sync_folder()

    def sync_folder(self) -> None:
        folder = os.open(self.folder, os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)
