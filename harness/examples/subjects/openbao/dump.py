"""Prints a node's applied index and a digest of its secrets, which must be equal on all nodes at that index.

usage: dump.py DATA
"""

import json
import struct
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path

FILE = memoryview(Path(sys.argv[1], "vault.db").read_bytes())
PAGE_SIZE: int = struct.unpack_from("<I", FILE, 24)[0]
BRANCH = 1


def items(page: memoryview) -> Iterator[tuple[bytes, memoryview]]:
    """The keys and values below a page of bbolt."""
    flags, count = struct.unpack_from("<HH", page, 8)
    for number in range(1, count + 1):
        element = page[16 * number :]
        if flags & BRANCH:
            yield from items(FILE[struct.unpack_from("<Q", element, 8)[0] * PAGE_SIZE :])
        else:
            start, key_size, value_size = struct.unpack_from("<III", element, 4)
            yield bytes(element[start:][:key_size]), element[start + key_size :][:value_size]


def bucket(header: memoryview) -> dict[bytes, memoryview]:
    """A small bucket has no root page, and follows its header."""
    root = struct.unpack_from("<Q", header)[0]
    return dict(items(FILE[root * PAGE_SIZE :] if root else header[16:]))


def last_varint(message: memoryview) -> int:
    value = message[-1]
    for byte in reversed(message[:-1]):
        if byte < 128:
            break
        value = value << 7 | byte & 127
    return value


newest_meta_page = max(FILE, FILE[PAGE_SIZE:], key=lambda page: struct.unpack_from("<Q", page, 64))
buckets = bucket(newest_meta_page[32:])
index = last_varint(bucket(buckets[b"config"])[b"latest_indexes"])
secrets = [zlib.crc32(value) for key, value in bucket(buckets[b"data"]).items() if key.startswith(b"logical/")]
state = f"{len(secrets)} secrets, checksum {sum(secrets):x}"
print(json.dumps({"tribunal": "raft/1", "event": "apply", "index": index, "value": state}))
