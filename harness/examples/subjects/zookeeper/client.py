#!/usr/bin/python3
"""A client of ZooKeeper by kazoo (Debian's python3-kazoo).

usage: client.py HOST:PORT ordered|synced|local     what precedes a read: a write, a sync, or nothing
"""

import sys

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

from tribunal_client import DidNotHappen, serve

SERVER, READS = sys.argv[1:]
NO_RETRY = {"max_tries": 0}


class Session:
    """One session, which is begun again after a mistake."""

    client = None

    def begun(self):
        if self.client and self.client.connected:
            return self.client
        self.end()
        client = KazooClient(SERVER, timeout=4, connection_retry=NO_RETRY, command_retry=NO_RETRY)
        try:
            client.start(timeout=2)
        except KazooTimeoutError as error:
            client.stop()
            raise DidNotHappen("no session") from error
        self.client = client
        return client

    def end(self):
        if self.client:
            self.client.stop()
            self.client.close()
            self.client = None


SESSION = Session()


def write(zookeeper, path, data):
    try:
        zookeeper.set(path, data)
    except NoNodeError:
        try:
            zookeeper.create(path, data)
        except NodeExistsError:
            zookeeper.set(path, data)


def delivered(zookeeper: KazooClient) -> list[int]:
    """Returns the messages that this server has, by the ten digits that ZooKeeper appends to a sequential node's name."""
    names = [name for name in zookeeper.get_children("/") if name.startswith("message_")]
    return [int(name.split("_")[1]) for name in sorted(names, key=lambda name: name[-10:])]


def carry_out(f, key, value):
    zookeeper, path = SESSION.begun(), f"/{key or 'register'}"
    if f == "append":
        zookeeper.create(f"/message_{value}_", sequence=True)
        return None
    if f == "local-read":
        return delivered(zookeeper)

    try:
        if f == "write":
            return write(zookeeper, path, str(value).encode())
        if f == "delete":
            # A node that is created again has version 0 again, which would let a cas swap a value that it never saw.
            return write(zookeeper, path, b"")
        if READS == "ordered":
            write(zookeeper, "/barrier", b"")
        elif READS == "synced":
            zookeeper.sync("/")
        data, state = zookeeper.get(path)
        if f == "read":
            return int(data) if data else None
        old, new = value
        if not data or int(data) != old:
            raise DidNotHappen("another value")
        zookeeper.set(path, str(new).encode(), version=state.version)
    except NoNodeError as error:
        if f == "cas":
            raise DidNotHappen("no value") from error
    except BadVersionError as error:
        raise DidNotHappen("another version") from error


serve(carry_out)
