"""Clients for the servers that speak neither JSON over HTTP nor Redis's protocol.

usage: client.py dqlite|galera|memcached|mongodb|rabbitmq|serf HOST:PORT[,…] [setup]
"""

import importlib
import json
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

KIND, ADDRESSES = sys.argv[1:3]
HOST, PORT = ADDRESSES.split(",")[0].split(":")
IS_SETUP = len(sys.argv) > 3

Operation = Callable[[str, Any], Any]


def dqlite() -> Operation:
    """A register without compare-and-set, which the demo lacks."""
    connection = importlib.import_module("http.client").HTTPConnection(HOST, int(PORT), timeout=2)

    def perform(f: str, value: Any) -> Any:
        if f not in ("read", "write"):
            raise NotImplementedError(f)
        connection.request("GET" if f == "read" else "PUT", "/register", None if f == "read" else str(value))
        text = connection.getresponse().read().decode().strip()
        if text.startswith("Error") and "no rows" not in text:
            raise OSError(text)
        return int(text) if text.isdigit() else None

    return perform


def galera() -> Operation:
    server = importlib.import_module("pymysql").connect(host=HOST, port=int(PORT), user="root", autocommit=True)
    cursor = server.cursor()
    if IS_SETUP:
        cursor.execute("CREATE DATABASE IF NOT EXISTS test")
        cursor.execute("CREATE TABLE test.elements (element INT PRIMARY KEY)")

    def perform(f: str, value: Any) -> Any:
        if f == "add":
            return cursor.execute("INSERT INTO test.elements VALUES (%s)", (value,))
        cursor.execute("SELECT element FROM test.elements")
        return [row[0] for row in cursor.fetchall()]

    return perform


def memcached() -> Operation:
    stream = socket.create_connection((HOST, int(PORT))).makefile("rw", newline="")

    def ask(request: str) -> str:
        print(request, end="\r\n", file=stream, flush=True)
        return stream.readline().strip()

    def perform(f: str, value: Any) -> Any:
        ask("add set 0 0 0\r\n")
        if f == "add":
            reply = ask(f"append set 0 0 {len(str(value)) + 1}\r\n{value} ")
            if reply != "STORED":
                raise OSError(reply)
            return None
        if not ask("get set").startswith("VALUE"):
            raise OSError("no value")
        elements, _end = stream.readline(), stream.readline()
        return [int(element) for element in elements.split()]

    return perform


def mongodb() -> Operation:
    pymongo, hosts = importlib.import_module("pymongo"), ADDRESSES.split(",")
    if IS_SETUP:
        members = [{"_id": index, "host": host} for index, host in enumerate(hosts)]
        configuration = {"_id": "set", "members": members, "settings": {"electionTimeoutMillis": 1500}}
        pymongo.MongoClient(hosts[0], directConnection=True).admin.command("replSetInitiate", configuration)
        pymongo.MongoClient(hosts, replicaSet="set", w=len(hosts)).test.ready.insert_one({})
    options = {"w": "majority", "readConcernLevel": "majority", "retryWrites": False, "timeoutMS": 2000}
    elements = pymongo.MongoClient(hosts, replicaSet="set", **options).test.elements

    def perform(f: str, value: Any) -> Any:
        if f == "add":
            return elements.insert_one({"_id": value}).acknowledged
        return [found["_id"] for found in elements.find()]

    return perform


def rabbitmq() -> Operation:
    pika = importlib.import_module("pika")
    channel = pika.BlockingConnection(pika.ConnectionParameters(HOST, int(PORT))).channel()
    channel.queue_declare("queue", durable=True)
    channel.confirm_delivery()

    def take() -> int | None:
        body = channel.basic_get("queue", auto_ack=True)[2]
        return None if body is None else int(body)

    def perform(f: str, value: Any) -> Any:
        if f == "enqueue":
            return channel.basic_publish("", "queue", str(value), pika.BasicProperties(delivery_mode=2))
        return take() if f == "dequeue" else list(iter(take, None))

    return perform


def serf() -> Operation:
    """A set, in which each element is a tag of the node that has added it. Tags spread by gossip."""

    def ask(command: str, *arguments: str) -> bytes:
        return subprocess.check_output(["serf", command, f"-rpc-addr={HOST}:{PORT}", *arguments])

    def perform(f: str, value: Any) -> Any:
        if f == "add":
            return ask("tags", "-set", f"{value}=").decode()
        members = json.loads(ask("members", "-format=json"))["members"]
        return [int(tag) for member in members for tag in member["tags"]]

    return perform


def main() -> None:
    connect: Callable[[], Operation] = globals()[KIND]
    while IS_SETUP:
        try:
            connect()
            return
        except Exception as error:  # noqa: BLE001 (each library has its own errors)
            print(repr(error), file=sys.stderr, flush=True)
            time.sleep(1)

    perform = None
    for line in sys.stdin:
        operation, may_happen = json.loads(line), False
        try:
            perform = perform or connect()
            may_happen = operation["f"] != "read"
            outcome = {"type": "ok", "value": perform(operation["f"], operation.get("value"))}
        except NotImplementedError:
            outcome = {"type": "fail"}
        except Exception as error:  # noqa: BLE001 (each library has its own errors)
            perform, outcome = None, {"type": "info" if may_happen else "fail", "error": repr(error)}
        print(json.dumps(outcome), flush=True)


main()
