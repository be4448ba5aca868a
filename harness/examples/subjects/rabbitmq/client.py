"""A client of one quorum queue, with publisher confirms. usage: client.py PORT [declare]"""

import json
import sys
from typing import Any

import pika  # type: ignore[import-not-found]

QUEUE = "test"
PERSISTENT = pika.BasicProperties(delivery_mode=2)


def connect() -> Any:
    channel = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", int(sys.argv[1]), heartbeat=0)).channel()
    channel.confirm_delivery()
    return channel


def dequeue(channel: Any) -> int | None:
    method, _, body = channel.basic_get(QUEUE)
    if not method:
        return None

    channel.basic_ack(method.delivery_tag)
    return int(body)


def perform(channel: Any, operation: dict[str, Any]) -> object:
    if operation["f"] == "enqueue":
        return channel.basic_publish("", QUEUE, str(operation["value"]), PERSISTENT, mandatory=True)
    if operation["f"] == "dequeue":
        return dequeue(channel)
    return list(iter(lambda: dequeue(channel), None))


def serve() -> None:
    channel = None
    for line in sys.stdin:
        result: dict[str, object] = {"type": "fail"}
        try:
            channel = channel or connect()
            result = {"type": "info", "reusable": True}
            result = {"type": "ok", "value": perform(channel, json.loads(line))}
        except (OSError, pika.exceptions.AMQPError) as error:
            channel, result["error"] = None, repr(error)

        print(json.dumps(result), flush=True)


if sys.argv[2:] == ["declare"]:
    connect().queue_declare(QUEUE, durable=True, arguments={"x-queue-type": "quorum", "x-delivery-limit": -1})
serve()
