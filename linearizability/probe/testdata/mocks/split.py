"""A broker that may keep a part of its state outside its data directory: python3 split.py PORT DATA ELSEWHERE PART

PART is messages, start, bookmarks or nothing. That part is never fsynced. Every request is logged in DATA.
"""
import json
import os
import socketserver
import sys
import threading
from pathlib import Path

port, data, elsewhere, outside = sys.argv[1:]
lock = threading.Lock()


def fsync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def path_of(topic, part):
    return Path(elsewhere if part == outside else data, f"{topic}.{part}")


def load(topic, part, default):
    path = path_of(topic, part)
    return json.loads(path.read_text()) if path.exists() else default


def store(topic, part, value):
    path = path_of(topic, part)
    temporary = Path(f"{path}.tmp")
    temporary.write_text(json.dumps(value))
    if part != outside:
        fsync(temporary)
    temporary.rename(path)
    if part != outside:
        fsync(data)


def answer(topic, kind, request):
    log, start, bookmarks = load(topic, "messages", []), load(topic, "start", 0), load(topic, "bookmarks", {})
    if kind == "create":
        features = ["poll-offset", "list-offsets", "delete-records", "bookmarks"]
        return {"version": "split.py", "semantics": "kafka", "features": features, "many_topics": True}
    if kind == "append":
        store(topic, "messages", log + request["payloads"])
        return {"position": len(log)}
    if kind == "list-offsets":
        return {"position": start if request["which"] == "earliest" else len(log)}
    if kind == "store-bookmark":
        store(topic, "bookmarks", bookmarks | {request["key"]: request["at"]})
        return {}
    if kind == "get-bookmark":
        return {"position": bookmarks[request["key"]]} if request["key"] in bookmarks else {"found": False}
    if kind == "poll" and start <= request["at"] <= len(log):
        return {"records": [{"at": at, "p": p} for at, p in enumerate(log) if at >= request["at"]][: request["max"]]}
    if kind == "delete-records" and request["at"] <= len(log):
        start = max(start, len(log) if request["at"] == -1 else request["at"])
        store(topic, "start", start)
        return {"position": start}
    return {"code": "offset-out-of-range"} if kind in ("poll", "delete-records") else {}


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            request = json.loads(line)
            with lock, open(Path(data, "requests.log"), "ab") as requests:
                requests.write(line)
                value = answer(request["topic"], request["f"], request["value"])
            self.wfile.write(json.dumps({"type": "ok", "value": value}).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128


Server(("127.0.0.1", int(port)), Connection).serve_forever()
