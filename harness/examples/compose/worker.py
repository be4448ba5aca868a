"""Takes jobs from the broker, works on each for a moment, and reports it as done."""

import socket
import time

from antithesis.assertions import reachable, sometimes
from antithesis.random import get_random


def ask(request: str) -> str:
    """Repeats a request until the broker answers."""
    while True:
        try:
            with socket.create_connection(("broker", 7000), timeout=1) as connection:
                connection.sendall(f"{request}\n".encode())
                if reply := connection.recv(100).decode().strip():
                    return reply
        except OSError:
            reachable("a worker cannot reach the broker", {})
        time.sleep(0.2)


if __name__ == "__main__":
    while True:
        job = ask("take")
        sometimes(job != "none", "a worker gets a job", {})
        time.sleep(0.5 if job == "none" else get_random() % 200 / 1000)
        if job != "none":
            ask(f"done {job}")
