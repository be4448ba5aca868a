"""Prints the closed segments of a node's log as Raft events. A node closes its open segments when it stops or starts.

usage: dump.py FOLDER
"""

import struct
import sys
from pathlib import Path

from tribunal_events import digest, emit  # type: ignore[import-not-found]

COMMAND = 1

index = 0
for path in sorted(Path(sys.argv[1]).glob("[0-9]*-[0-9]*")):
    first = int(path.name.split("-")[0])
    if first != index:
        emit("raft", "start")
        emit("raft", "snapshot", index=first - 1)
    index = first

    with path.open("rb") as segment:
        segment.read(8)  # The version of the format.
        # A batch has two checksums, the number of entries, their headers, and their contents.
        while batch := segment.read(16):
            count = int.from_bytes(batch[8:], "little")
            for term, kind, size in struct.iter_unpack("<QB3xI", segment.read(16 * count)):
                content = segment.read(size)
                # Barriers and configurations may have bytes without a meaning.
                emit("raft", "append", index=index, term=term, value=digest(content) if kind == COMMAND else kind)
                index += 1
