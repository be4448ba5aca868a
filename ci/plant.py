"""Changes one entry in the log of n2, so that ci/servers.sh can see whether an audit notices.

usage: plant.py subject FILE             edits a copy of a subject file, so that it calls one of the following
       plant.py dump NODE COMMAND...     runs a dump
       plant.py zookeeper FOLDER         edits a transaction log
"""

import json
import struct
import subprocess
import sys
import zlib
from pathlib import Path

VICTIM = "n2"
PROGRAM = f'"python3", {json.dumps(str(Path(__file__).resolve()))}'
ZOOKEEPER_FAULT = f"""
[faults.plant]
begin = [{PROGRAM}, "zookeeper", "{{data}}/data/version-2"]

[[schedule]]
at = "3s"
fault = "plant"
of = "{VICTIM}"
for = "500ms"
"""


def edit_subject(path: Path) -> None:
    text = path.read_text()
    if path.stem == "zookeeper":
        path.write_text(text + ZOOKEEPER_FAULT)
    else:
        path.write_text(text.replace("\ndump = [", f'\ndump = [{PROGRAM}, "dump", "{{node}}", '))


def edit_dump(node: str, command: list[str]) -> None:
    events = [json.loads(line) for line in subprocess.check_output(command).splitlines()]
    if node == VICTIM:
        entries = [event for event in events if event["event"] in ("append", "learn")]
        entries[len(entries) // 2]["value"] = "planted"
    for event in events:
        print(json.dumps(event))


def edit_transaction_log(folder: Path) -> None:
    """Changes the time of the first transaction, and corrects its checksum. The server only appends to the file."""
    file_header_size, last_byte_of_time = 16, 27
    header = struct.Struct(">QI")
    with min(folder.glob("log.*")).open("r+b") as file:
        file.seek(file_header_size)
        checksum, length = header.unpack(file.read(header.size))
        transaction = bytearray(file.read(length))
        assert checksum == zlib.adler32(transaction)

        transaction[last_byte_of_time] ^= 1
        file.seek(file_header_size)
        file.write(header.pack(zlib.adler32(transaction), length) + transaction)


match sys.argv[1:]:
    case ["subject", file]:
        edit_subject(Path(file))
    case ["dump", node, *command]:
        edit_dump(node, command)
    case ["zookeeper", folder]:
        edit_transaction_log(Path(folder))
    case _:
        sys.exit(__doc__)
