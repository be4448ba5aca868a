"""Reads RocksDB's write-ahead logs (RocksDB: db/log_format.h, db/write_batch.cc)."""

import io
import struct
from collections.abc import Iterator
from pathlib import Path

BLOCK_SIZE = 32768
# The checksum, length and kind of a fragment. A record is split into fragments at the ends of blocks.
HEADER = struct.Struct("<IHB")
FULL, LAST = 1, 4
# A batch begins with its sequence number and the number of its operations.
BATCH_HEADER_SIZE = 12
PUT = b"\x01"


def crc32c_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc


CRC_TABLE = [crc32c_of_byte(byte) for byte in range(256)]


def masked_crc32c(content: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in content:
        crc = (crc >> 8) ^ CRC_TABLE[(crc ^ byte) & 0xFF]
    crc ^= 0xFFFFFFFF
    return ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF


def read_records(path: Path) -> Iterator[bytes]:
    """Stops at a record that a crash has torn."""
    record = b""
    with path.open("rb") as file:
        while block := file.read(BLOCK_SIZE):
            while len(block) >= HEADER.size:
                checksum, length, kind = HEADER.unpack_from(block)
                end = HEADER.size + length
                fragment, block = block[HEADER.size : end], block[end:]
                if checksum != masked_crc32c(bytes([kind]) + fragment):
                    return

                record += fragment
                if kind in (FULL, LAST):
                    yield record
                    record = b""


def read_string(batch: io.BytesIO) -> bytes:
    """Reads a varint, and then that many bytes."""
    length = shift = 0
    while (byte := batch.read(1)[0]) & 0x80:
        length |= (byte & 0x7F) << shift
        shift += 7
    return batch.read(length | byte << shift)


def read_puts(store: Path) -> Iterator[dict[bytes, bytes]]:
    """Returns the batches that consist only of puts, from the oldest archived log on."""
    logs = {int(path.stem): path for path in store.rglob("*.log")}
    for _, path in sorted(logs.items()):
        for record in read_records(path):
            batch, puts = io.BytesIO(record[BATCH_HEADER_SIZE:]), {}
            while (operation := batch.read(1)) == PUT:
                key = read_string(batch)
                puts[key] = read_string(batch)
            if not operation:
                yield puts
