#!/usr/bin/env python3
"""An adapter of `purgelab probe exec` for Redis or Valkey Streams. It needs no library.

    purgelab adapter redis >adapter.py
    purgelab probe exec --exhaustive --node-command \\
      'redis-server --bind 127.0.0.1 --port {port} --dir {data} --appendonly yes --appendfsync always' \\
      -- python3 adapter.py

Entry ids are the positions. The probe sends back only ids that XADD has returned.
"""
import json
import os
import socket
import sys

GROUPS = ["consumer-1", "consumer-2", "consumer-3"]

host, _, port = os.environ["PURGELAB_ADDR"].rpartition(":")
server = None


class Refused(Exception):
    """The command was not sent, or the server rejected it."""


def receive():
    line = server.readline()
    if not line.endswith(b"\r\n"):
        raise ConnectionError("the server closed the connection")
    kind, text = line[:1], line[1:-2].decode()
    if kind == b"-":
        raise Refused(text)
    if kind == b"+":
        return text
    n = int(text)
    if kind == b":":
        return n
    if n < 0:
        return None
    if kind == b"*":
        return [receive() for _ in range(n)]
    data = server.read(n + 2)
    if len(data) < n + 2:
        raise ConnectionError("the server closed the connection")
    return data[:n].decode()


def call(*words):
    global server
    try:
        server = server or socket.create_connection((host, int(port))).makefile("rwb")
    except OSError as error:
        raise Refused(error) from error
    encoded = [str(word).encode() for word in words]
    server.write(b"*%d\r\n" % len(encoded) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in encoded))
    server.flush()
    return receive()


def create(stream):
    for group in GROUPS:
        try:
            call("XGROUP", "CREATE", stream, group, 0, "MKSTREAM")
        except Refused as error:
            if not str(error).startswith("BUSYGROUP"):  # an earlier attempt created it
                raise
    info = dict(line.split(":", 1) for line in call("INFO", "server").splitlines() if ":" in line)
    return {
        "version": "Valkey " + info["valkey_version"] if "valkey_version" in info else "Redis " + info["redis_version"],
        "semantics": "redis",
        "features": [
            "poll-first", "poll-last", "poll-offset", "poll-next", "purge", "purge-below", "purge-keep", "recreate-topic",
            "poll-timestamp", "delete-message", "count", "count-pending", "create-topic",
        ],
        "many_topics": True,
        "max_append": 1,
        "fences": True,  # the server replays its whole append-only file before it accepts a write
    }


def poll(stream, request):
    """Returns the entries, oldest first."""
    strategy, count = request["strategy"], request["max"]
    if strategy == "next":
        streams = call("XREADGROUP", "GROUP", request["key"], "probe", "COUNT", count, "STREAMS", stream, ">")
        return streams[0][1] if streams else []
    if strategy == "last":
        return call("XREVRANGE", stream, "+", "-", "COUNT", count)[::-1]
    return call("XRANGE", stream, request.get("at", request.get("timestamp", "-")), "+", "COUNT", count)


def pending(stream, key):
    """Returns a group's position and lag. Redis reports no lag if a deletion has made it unknown."""
    groups = [dict(zip(fields[::2], fields[1::2])) for fields in call("XINFO", "GROUPS", stream)]
    group = next(group for group in groups if group["name"] == key)
    reply = {"position": group["last-delivered-id"], "count": group.get("lag")}
    return {name: value for name, value in reply.items() if value not in (None, "0-0")}


def handle(stream, f, request):
    if f == "create":
        return create(stream)
    if f == "append":
        return {"position": call("XADD", stream, "*", "payload", request["payloads"][0])}
    if f == "poll":
        return {"records": [{"at": id, "p": fields[1], "t": int(id.split("-")[0])} for id, fields in poll(stream, request)]}
    if f == "count":
        return pending(stream, request["key"]) if "key" in request else {"count": call("XLEN", stream)}
    if f == "delete-message":
        return {} if call("XDEL", stream, request["at"]) else {"code": "not-found"}
    if f == "create-topic":
        create(stream)
        return {}
    if f == "purge" and "at" in request:
        return {"count": call("XTRIM", stream, "MINID", request["at"])}
    if f == "purge":
        return {"count": call("XTRIM", stream, "MAXLEN", request.get("keep", 0))}
    if f in ("delete", "recreate-topic"):
        call("DEL", stream)
        if f == "recreate-topic":
            create(stream)
        return {}
    raise NotImplementedError(f)


for line in sys.stdin:
    request = json.loads(line)
    topic = request.get("topic", os.environ["PURGELAB_TOPIC"])
    try:
        response = {"type": "ok", "value": handle(topic, request["f"], request["value"])}
    except Refused as error:
        response = {"type": "fail", "value": {"note": str(error)}}
    except OSError as error:  # the server may have run the command
        response = {"type": "info", "value": {"note": str(error)}}
    print(json.dumps(response), flush=True)
