"""A node for `explore maelstrom`, with the behaviour that its argument names."""

import json
import os
import sys
import time

mode, *flags = sys.argv[1:]
path = os.path.join(os.environ["TRIBUNAL_NODE_DIR"], "value")
value = None
if os.path.exists(path):
    with open(path) as file:
        value = int(file.read())
    if "empties-file" in flags:
        os.remove(path)
has_restarted = value is not None
me, count, waiting = "", 0, {}
elements: set[int] = set()
leased_at: float | None = None


def send(to: str, /, **body: object) -> None:
    print(json.dumps({"src": me, "dest": to, "body": body}), flush=True)


def emit(event: str, **fields: object) -> None:
    if me == "n0" or mode == "all-report":
        print(json.dumps({"tribunal": "raft/1", "event": event, **fields}), file=sys.stderr)


def may_serve(kind: str) -> bool:
    """n0 serves reads for a second after its only write. n1 takes over after two."""
    if leased_at is None:
        return False
    age = time.monotonic() - leased_at
    return kind == "read" and age < 1 if me == "n0" else age > 2


def misbehave() -> None:
    if mode == "exits":
        sys.exit("no reads today")
    while mode == "hangs":
        pass
    while mode == "floods":
        send(me, type="noise")


for line in sys.stdin:
    message = json.loads(line)
    sender, body = message["src"], message["body"]
    kind, reply = body["type"], {"type": body["type"] + "_ok"}
    count += 1

    if kind == "init":
        me, peers = body["node_id"], [it for it in body["node_ids"] if it != body["node_id"]]
        if mode in ("one-reports", "all-report"):
            emit("configuration", voters=body["node_ids"])
            emit("term", term=0)
        if mode == "one-reports-terms":
            emit("term", term=1)
            emit("term", term=2)
    elif ("deaf-follower" in flags and me != "n0") or ("deaf-later" in flags and has_restarted):
        continue
    elif ("standby" in flags and me != "n0") or ("read-only-later" in flags and has_restarted and kind == "write"):
        reply = {"type": "error", "code": 11}
    elif "write-once" in flags and kind == "write" and value is not None:
        reply = {"type": "error", "code": 11, "text": "already written"}
    elif "volatile-cas" in flags and kind == "cas" and body["from"] == value:
        value = body["to"]
    elif kind == "cas" or ("one-key" in flags and body["key"] != 0):
        reply = {"type": "error", "code": 10}
    elif kind == "generate":
        reply["id"] = time.time_ns() if mode == "clock" else f"{me}-{count}"
    elif mode.endswith("-kv") and sender != mode:
        waiting[count] = sender, body["msg_id"]
        send(mode, **{**body, "msg_id": count})
        continue
    elif mode.endswith("-kv"):
        client, body["in_reply_to"] = waiting[body["in_reply_to"]]
        send(client, **body)
        continue
    elif kind == "lease":
        value, leased_at = body["value"], time.monotonic()
        continue
    elif (mode, me, kind, leased_at) == ("lease", "n0", "write", None):
        value, leased_at = body["value"], time.monotonic()
        send("n1", type="lease", value=value)
    elif mode == "lease" and not may_serve(kind):
        reply = {"type": "error", "code": 11}
    elif kind == "gossip":
        elements.update(body["elements"])
        continue
    elif mode.startswith("gossips"):
        elements.update([body["element"]] if kind == "add" else [])
        reply["value"] = sorted(elements)
        if kind == "add" or mode == "gossips-always":
            send(peers[0], type="gossip", elements=sorted(elements))
        print("tribunal-state:", sorted(elements), file=sys.stderr)
    elif kind == "write":
        value = body["value"]
        if mode in ("one-reports", "all-report"):
            emit("term", term=1)
            emit("vote", term=1, candidate=me)
            emit("role", term=1, role="leader")
        if mode == "durable":
            with open(path, "w") as file:
                file.write(str(value))
    else:
        misbehave()
        reply = {"type": "error", "code": 20} if value is None else {**reply, "value": value}

    if mode == "bad-reply" and kind == "read":
        reply["type"] = "write_ok"
    if mode == "hides-value":
        print("tribunal-state:", count, file=sys.stderr)
    send(sender, in_reply_to=body["msg_id"], **reply)
