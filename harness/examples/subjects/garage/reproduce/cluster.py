"""Runs Garage on loopback without Tribunal, and sends S3 requests to it."""

import hashlib
import hmac
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.client import HTTPConnection
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent.parent
HOST = "127.0.0.1"
KEY_ID = "GK" + "0" * 24
SECRET = "0" * 64
TIMEOUT_SECONDS = 30


class Node:
    def __init__(self, data: Path) -> None:
        self.data = data
        with socket.create_server((HOST, 0)) as s3, socket.create_server((HOST, 0)) as rpc:
            self.port, self.rpc_port = s3.getsockname()[1], rpc.getsockname()[1]
        self.start()

    def start(self) -> None:
        command = [SCRIPTS / "node.sh", self.data, HOST, self.port, self.rpc_port, "lmdb"]
        log = self.data / "log"
        with log.open("w") as output:
            self.process = subprocess.Popen(list(map(str, command)), stderr=output)

        while "S3 API server listening" not in log.read_text():
            if self.process.poll() is not None:
                raise RuntimeError(log.read_text().splitlines()[-1])
            time.sleep(0.1)
        time.sleep(1)  # It connects to its peers.

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def send(self, method: str, key: str, body: bytes = b"") -> HTTPConnection:
        """Sends a whole request, and does not wait for the reply."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope = f"{now[:8]}/us-east-1/s3/aws4_request"
        digest = hashlib.sha256(body).hexdigest()
        headers = {"host": f"{HOST}:{self.port}", "x-amz-content-sha256": digest, "x-amz-date": now}

        names = ";".join(headers)
        lines = "".join(f"{name}:{value}\n" for name, value in headers.items())
        canonical = hashlib.sha256(f"{method}\n/test/{key}\n\n{lines}\n{names}\n{digest}".encode()).hexdigest()
        signature = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{canonical}"]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        fields = f"Credential={KEY_ID}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"

        connection = HTTPConnection(HOST, self.port, timeout=TIMEOUT_SECONDS)
        connection.request(method, f"/test/{key}", body, headers | {"authorization": f"AWS4-HMAC-SHA256 {fields}"})
        return connection

    def request(self, method: str, key: str, body: bytes = b"") -> bytes | None:
        """Returns the body of the reply, or None for NoSuchKey. A GET of the empty key lists the bucket."""
        connection = self.send(method, key, body)
        reply = connection.getresponse()
        content = reply.read()
        connection.close()

        if b"<Code>NoSuchKey<" in content:
            return None
        if reply.status not in (200, 204):
            raise RuntimeError(content.decode())
        return content


@contextmanager
def cluster(size: int = 3) -> Iterator[list[Node]]:
    """Starts the nodes, of which the first three are members."""
    with ExitStack() as stack:
        nodes = []
        for _ in range(size):
            nodes.append(Node(Path(stack.enter_context(tempfile.TemporaryDirectory()))))
            stack.callback(nodes[-1].kill)

        subprocess.run([SCRIPTS / "setup.sh", *(it.data for it in nodes)], check=True, capture_output=True)
        yield nodes
