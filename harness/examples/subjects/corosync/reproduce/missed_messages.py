"""Shows without Tribunal that a node misses messages of the view that it has just joined.

usage: python3 missed_messages.py [bug|control] [knet|udpu]

Needs root, iproute2 and a checkout outside /tmp.
Node 2 is paused until it has left the ring. While it rejoins, node 1 sends messages.
In the control, node 1 sends them afterwards.
"""

import ctypes
import os
import runpy
import signal
import socket
import subprocess
import sys
import tempfile
import time
from itertools import count
from pathlib import Path
from threading import Timer

ADMIN = Path(__file__).resolve().parent.parent / "admin.sh"
NODES = "n1=10.0.0.1:7001,n2=10.0.0.2:7002,n3=10.0.0.3:7003"
SIZES = runpy.run_path(str(ADMIN.with_name("member.py")))["SIZES"]
SLOW_NETWORK = "tc qdisc add dev lo root tbf rate 50mbit burst 200k limit 10m"
CLONE_NEWNET = 0x40000000
CLIENTS = 50
LOAD_SECONDS = 2
ROUNDS = 6
SETTLE_SECONDS = 6

# All nodes use the loopback device, so each needs its own host name, and its own folder for libqb's sockets.
ISOLATE = """hostname "$0" && for folder in /etc /run /tmp; do mount -t tmpfs none $folder || exit; done &&
    mkdir /etc/libqb && touch /etc/libqb/force-filesystem-sockets &&
    echo root:x:0:0::/: >/etc/passwd && exec "$@" """


def start(folder: Path, number: int, transport: str) -> subprocess.Popen[bytes]:
    folder.mkdir()
    subprocess.run(["ip", "address", "add", f"10.0.0.{number}/32", "dev", "lo"], check=True)

    command = ["unshare", "--mount", "--uts", "sh", "-c", ISOLATE, f"n{number}"]
    command += [str(ADMIN), "start", f"700{number}", transport, NODES]
    with (folder / "log").open("w") as log:
        return subprocess.Popen(command, cwd=folder, stderr=log, start_new_session=True)


def last_ring(folder: Path) -> tuple[str, list[int]]:
    """Returns the last ring of a node, and the messages that it has delivered since."""
    ring, *lines = (folder / "journal").read_text().rpartition("\nring ")[2].splitlines()
    return ring, [int(line.split()[1]) for line in lines if line.startswith("message")]


def run_rounds(folders: list[Path], second: subprocess.Popen[bytes], is_control: bool) -> None:
    numbers = (number for number in count() if SIZES[number % len(SIZES)] in (max(SIZES), 1_000))
    clients = [socket.create_connection(("10.0.0.1", 7001), timeout=30) for _ in range(CLIENTS)]

    for _ in range(ROUNDS):
        second.send_signal(signal.SIGSTOP)
        time.sleep(SETTLE_SECONDS)
        Timer(LOAD_SECONDS / 4, second.send_signal, [signal.SIGCONT]).start()
        if is_control:
            time.sleep(SETTLE_SECONDS)

        deadline = time.monotonic() + LOAD_SECONDS
        while time.monotonic() < deadline:
            for client in clients:
                client.sendall(b"*2\r\n$4\r\nSEND\r\n$8\r\n%08d\r\n" % next(numbers))
            for client in clients:
                client.recv(100)
        time.sleep(SETTLE_SECONDS)

        (ring, ours), (other_ring, theirs) = map(last_ring, folders[:2])
        missed = sorted(set(ours) - set(theirs))
        if ring == other_ring:
            print(f"ring {ring.split()[0]}: node 1 delivered {len(ours)} messages, of which node 2 missed {missed}")


def main(mode: str = "bug", transport: str = "knet") -> None:
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        sys.exit("cannot create a network namespace; run this as root")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(SLOW_NETWORK.split(), check=True)

    with tempfile.TemporaryDirectory(dir="/dev/shm") as scratch:
        folders = [Path(scratch, name) for name in ("n1", "n2", "n3")]
        nodes = [start(folder, number, transport) for number, folder in enumerate(folders, 1)]
        try:
            time.sleep(2 * SETTLE_SECONDS)
            run_rounds(folders, nodes[1], mode == "control")
        except OSError:
            print((folders[0] / "log").read_text())
            raise
        finally:
            for node in nodes:
                os.killpg(node.pid, signal.SIGTERM)
                node.send_signal(signal.SIGCONT)
                node.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
