"""A node with timers for `explore maelstrom`, with the behaviour that its arguments name."""
# A test fixture, which needs no annotations.
# mypy: ignore-errors

import json
import os
import select
import sys
import time

mode = sys.argv[1]
is_broken = "broken" in sys.argv
deadlines = {}
state = {"value": None, "staged": None, "client": None, "term": 0, "leads": False, "stamp": [0, 0], "elements": []}
me, peers, written_at = "", [], 0.0


def send(to, /, **body):
    print(json.dumps({"src": me, "dest": to, "body": body}), flush=True)


def emit(event, **fields):
    if "reports" in sys.argv:
        print(json.dumps({"tribunal": "raft/1", "event": event, **fields}), file=sys.stderr)


def answer(client, kind):
    if kind == "read" and state["value"] is None:
        send(client[0], in_reply_to=client[1], type="error", code=20)
    else:
        send(client[0], in_reply_to=client[1], type=f"{kind}_ok", value=state["value"])


def arm(name, seconds):
    deadlines[name] = time.monotonic() + seconds


def staging(kind, client, body):
    """A write is staged for 30 ms. If broken, a sweep every 2 s drops it."""
    if kind in ("init", "sweep"):
        arm("sweep", 2)
        if is_broken:
            state["staged"] = None
    elif kind == "write":
        state.update(staged=body["value"], client=client)
        arm("store", 0.03)
    elif kind == "store":
        state["value"] = state["staged"]
        answer(state["client"], "write")
    else:
        answer(client, kind)


def ageing(kind, client, body):
    """A value is forgotten after a second, by no timer."""
    global written_at
    if kind == "write":
        state["value"], written_at = body["value"], time.monotonic()
    elif time.monotonic() > written_at + 1:
        state["value"] = None
    if kind != "init":
        answer(client, kind)


def expiring(kind, client, body):
    """A timer removes a value after five minutes."""
    if kind in ("write", "expire"):
        state["value"] = body.get("value")
        arm("expire", 300)
    if kind in ("write", "read"):
        answer(client, kind)


def warming(kind, client, body):
    """Only n0 serves, and only after its first second."""
    if kind == "init" and me == "n0":
        arm("serve", 1)
    elif kind == "serve":
        state["leads"] = True
    elif state["leads"]:
        state["value"] = body.get("value", state["value"])
        answer(client, kind)
    elif kind != "init":
        send(client[0], in_reply_to=client[1], type="error", code=11)


def pinging(kind, client, body):
    """Only n0 has the value. n1 pings it, and serves alone after a second."""
    if kind == "init" and me == "n1":
        arm("take_over", 1)
    if kind in ("init", "tick") and me == "n1" and not state["leads"]:
        send("n0", type="ping")
        arm("tick", 0.09)
    elif kind == "take_over":
        state["leads"] = True
        send("n0", type="alone")
    elif kind in ("write", "read") and (me == "n0" or state["leads"]):
        state["value"] = body.get("value", state["value"])
        answer(client, kind)


def slow(kind, client, body):
    """A set that is copied only every ten minutes."""
    if kind in ("init", "copy"):
        send(peers[0], type="merge", elements=state["elements"])
        arm("copy", 600)
    elif kind == "merge":
        state["elements"] = sorted({*state["elements"], *body["elements"]})
    else:
        state["elements"] += [body["element"]] if kind == "add" else []
        send(client[0], in_reply_to=client[1], type=f"{kind}_ok", value=state["elements"])


def circling(kind, client, body):
    """Requests go round for ever."""
    if kind != "init":
        send(peers[0], type="forward")


def elected(kind, client, body):
    """A register whose leader copies it for each operation. If broken, a voter does not compare the copies."""
    if body.get("term", 0) > state["term"]:
        state.update(term=body["term"], leads=False, client=None)
        if kind == "ask" and (is_broken or body["stamp"] >= state["stamp"]):
            send(client[0], type="vote", term=state["term"])
    elif kind == "ask" and "votes-twice" in sys.argv and state["stamp"] == [0, 0]:
        send(client[0], type="vote", term=state["term"])
    if body.get("term", state["term"]) < state["term"]:
        return

    if kind == "init" and (me == "n0" or "no-failover" not in sys.argv):
        arm("stand", 1)
    elif kind == "stand":
        state.update(term=state["term"] + 1, leads=False)
        for peer in peers:
            send(peer, type="ask", term=state["term"], stamp=state["stamp"])
    elif kind == "vote":
        state["leads"] = state["term"] == 1 or "idle-successors" not in sys.argv
        emit("role", term=state["term"], role="leader")
        if "votes-twice" in sys.argv:
            send(client[0], type="copy", term=state["term"], stamp=[0, 1], value=None)
    elif kind == "copy" and body["stamp"] > state["stamp"]:
        state.update(stamp=body["stamp"], value=body["value"])
        send(client[0], type="copied", term=state["term"], stamp=state["stamp"])
    elif kind == "copied" and state["client"] and body["stamp"] == state["stamp"]:
        answer(*state["client"])
        state["client"] = None
    elif kind in ("read", "write") and state["leads"] and body["key"] == 0:
        state.update(stamp=[state["term"], state["stamp"][1] + 1], client=[client, kind])
        state["value"] = body.get("value", state["value"])
        for peer in peers:
            send(peer, type="copy", term=state["term"], stamp=state["stamp"], value=state["value"])
    elif kind in ("read", "write", "cas"):
        send(client[0], in_reply_to=client[1], type="error", code=11)


while True:
    timer = min(deadlines, key=deadlines.get, default=None)
    if select.select([0], [], [], timer and max(0, deadlines[timer] - time.monotonic()))[0]:
        message = json.loads(os.read(0, 4096))
        body = message["body"]
        client = [message["src"], body.get("msg_id")]
        if body["type"] == "init":
            me, peers = body["node_id"], [it for it in body["node_ids"] if it != body["node_id"]]
            emit("role", term=0, role="follower")
            answer(client, "init")
        globals()[mode](body["type"], client, body)
    else:
        del deadlines[timer]
        globals()[mode](timer, None, {})
    if "prints" in sys.argv:
        print("tribunal-state:", state, sorted(deadlines, key=deadlines.get), file=sys.stderr)
