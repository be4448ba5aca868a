"""Hands out unique tickets over Redis's protocol. n1 issues them, and the other nodes ask it.

usage: server.py MISTAKE NODE HOST PORT ISSUER_HOST ISSUER_PORT

A mistake is named after the fault that exposes it. With `none`, the server is correct.
"""

import os
import socket
import sys
import threading
import time

MISTAKE, NODE, HOST, PORT, ISSUER_HOST, ISSUER_PORT = sys.argv[1:]

SECTOR = 512
WORK_S = 0.02
RESERVATION_S = 0.6
RESEND_S = 0.15
GIVE_UP_S = 1.2


class Issuer:
    """Issues tickets such as `5f3a-7`. The log has one sector with the series, `5f3a`, for each number that is used."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.log = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
        written = [sector for sector in iter(lambda: os.read(self.log, SECTOR), b"") if any(sector)]
        intact = [sector for sector in written if sector.isascii()]
        # Mistake: skips damaged records.
        if intact != written and MISTAKE != "corruption":
            sys.exit("the log is damaged")

        self.used = len(intact)
        if intact:
            self.series = intact[0].decode().strip()
        else:
            # Mistake: takes an empty disk for the first start, and so begins the same series again.
            self.series = NODE if MISTAKE == "wipe" else os.urandom(8).hex()
            self.append()
            os.fsync(self.log)

    def append(self) -> None:
        os.write(self.log, self.series.encode().ljust(SECTOR))
        self.used += 1

    def sync(self) -> None:
        try:
            os.fsync(self.log)
        except OSError:
            if MISTAKE != "sync-error":
                os._exit(1)
            # Mistake: trusts a second attempt.
            os.fsync(self.log)

    def issue(self) -> str | None:
        with self.lock:
            # Mistake: numbers tickets by the time of day.
            number = int(time.time() / WORK_S) if MISTAKE == "clock" else self.used
            ticket = f"{self.series}-{number}"

            reserved = time.monotonic()
            time.sleep(WORK_S)
            if time.monotonic() - reserved > RESERVATION_S:
                # Mistake: uses a number whose reservation has expired.
                return ticket if MISTAKE == "pause" else None

            # Mistake: counts only in memory.
            if MISTAKE == "kill":
                self.used += 1
                return ticket

            try:
                self.append()
            except OSError:
                # Mistake: ignores a failed write.
                return ticket if MISTAKE == "full-disk" else None

            # Mistake: does not sync.
            if MISTAKE != "disk":
                self.sync()
            return ticket


class Relay:
    """Asks the issuer with `ASK 3` until `3 TICKET` comes back."""

    def __init__(self) -> None:
        self.link = socket.socket()
        self.link.settimeout(GIVE_UP_S)
        self.link.connect((ISSUER_HOST, int(ISSUER_PORT)))
        self.link.settimeout(RESEND_S)
        self.request = 0
        self.last = ""

    def issue(self) -> str | None:
        self.request += 1
        for _ in range(round(GIVE_UP_S / RESEND_S)):
            self.link.sendall(f"ASK {self.request}\n".encode())
            try:
                self.last = self.receive()
                return self.last
            except TimeoutError:
                continue

        # Mistake: takes a silent issuer for dead, and continues its series.
        if MISTAKE == "partition" and self.last:
            series, number = self.last.split("-")
            self.last = f"{series}-{int(number) + 1}"
            return self.last
        return None

    def receive(self) -> str:
        while replies := self.link.recv(65536):
            for reply in replies.decode().splitlines():
                request, _, ticket = reply.partition(" ")
                # Mistake: accepts a second reply to an earlier request.
                if request == str(self.request) or MISTAKE == "packet":
                    return ticket
        raise ConnectionResetError


def serve(connection: socket.socket, issuer: Issuer | None) -> None:
    """Answers a client or a relay. A relay that repeats a request gets the same ticket."""
    replies: dict[str, str] = {}
    try:
        with connection:
            source = issuer or Relay()
            for line in connection.makefile():
                match line.split():
                    case ["NEXT"]:
                        ticket = source.issue()
                        connection.sendall((f"+{ticket}\r\n" if ticket else "-REFUSED\r\n").encode())
                    case ["ASK", request]:
                        if request not in replies:
                            replies[request] = source.issue() or ""
                        connection.sendall(f"{request} {replies[request]}\n".encode())
    except OSError as error:
        print(error, file=sys.stderr)


def main() -> None:
    issuer = Issuer() if NODE == "n1" else None
    listener = socket.create_server((HOST, int(PORT)))
    while True:
        connection, _ = listener.accept()
        threading.Thread(target=serve, args=(connection, issuer)).start()


main()
