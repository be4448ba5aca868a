"""A register store over HTTP, led by its first node. usage: store.py INDEX PORT FIRST_ADDRESS HABIT"""

import http.server
import json
import sys
import time
import urllib.request

index, port, first, habit = sys.argv[1:]
started = time.monotonic()
values: dict[str, object] = {}


def has_joined() -> bool:
    try:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{first}/join")
    except OSError:
        return False
    return True


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self) -> tuple[int, object]:
        if habit == "late" and time.monotonic() - started < 1:
            return 503, "not leader"
        if index != "0" and habit != "alone":
            return 500, ""
        if self.command == "GET":
            return 200, values.get(self.path)

        value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if habit == "typed" and not isinstance(value, str):
            return 400, "bad body"
        values[self.path] = value
        return (500, "") if habit == "unsure" and value % 2 else (200, "")

    def do_GET(self) -> None:
        status, body = self.answer()
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    do_PUT = do_GET


if index != "0" and habit == "late" and not has_joined():
    time.sleep(1000)
http.server.HTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
