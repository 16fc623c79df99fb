"""A small broker with one bug, for docs/brokers.md: python3 log.py PORT DATA

It answers the requests of the probe's adapter protocol on a loopback socket.
Each topic is a directory with the file "start" and one file for each batch.
"""
import json
import os
import socketserver
import sys
import threading
from pathlib import Path


def fsync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Log:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.start_file = directory / "start"
        directory.mkdir(exist_ok=True)
        if not self.start_file.exists():
            self.create(self.start_file, f"{0:020}")
        # A crash can leave changes that are visible, but not yet durable.
        for path in self.start_file, directory, directory.parent:
            fsync(path)
        self.start = int(self.start_file.read_text())
        self.batches: dict[int, list[str]] = {
            int(file.stem): json.loads(file.read_text()) for file in directory.glob("*.batch")
        }

    def create(self, file: Path, text: str) -> None:
        temporary = file.with_suffix(".tmp")
        temporary.write_text(text)
        fsync(temporary)
        temporary.rename(file)
        fsync(self.directory)

    def end(self) -> int:
        return max([self.start] + [base + len(batch) for base, batch in self.batches.items()])

    def append(self, payloads: list[str]) -> int:
        base = self.end()
        self.create(self.directory / f"{base}.batch", json.dumps(payloads))
        self.batches[base] = payloads
        return base

    def read(self, offset: int) -> list[dict[str, object]]:
        return [
            {"at": at, "p": payload}
            for base, batch in sorted(self.batches.items())
            for at, payload in enumerate(batch, base)
            if at >= offset
        ]

    def delete_below(self, offset: int) -> int:
        self.start = max(self.start, offset)
        with self.start_file.open("r+") as file:
            file.write(f"{self.start:020}")
        self.unlink_deleted_batches()
        fsync(self.start_file)  # The bug: this line must come before the previous one.
        return self.start

    def unlink_deleted_batches(self) -> None:
        for base, batch in list(self.batches.items()):
            if base + len(batch) <= self.start:
                (self.directory / f"{base}.batch").unlink()
                del self.batches[base]
        fsync(self.directory)


def answer(log: Log, kind: str, request: dict) -> dict[str, object]:
    if kind == "create":
        features = ["poll-offset", "list-offsets", "delete-records"]
        return {"version": "log.py", "semantics": "continue", "features": features, "many_topics": True}
    if kind == "append":
        return {"position": log.append(request["payloads"])}
    if kind == "list-offsets":
        return {"position": log.start if request["which"] == "earliest" else log.end()}
    if kind == "poll" and log.start <= request["at"] <= log.end():
        return {"records": log.read(request["at"])[: request["max"]]}
    if kind == "delete-records" and request["at"] <= log.end():
        return {"position": log.delete_below(log.end() if request["at"] == -1 else request["at"])}
    return {"code": "offset-out-of-range"}


class Connection(socketserver.StreamRequestHandler):
    lock = threading.Lock()
    logs: dict[str, Log] = {}

    def handle(self) -> None:
        for line in self.rfile:
            request = json.loads(line)
            topic = request["topic"]
            with self.lock:
                try:
                    if topic not in self.logs:
                        self.logs[topic] = Log(Path(sys.argv[2], topic))
                    value = answer(self.logs[topic], request["f"], request["value"])
                except OSError as error:
                    print("stopping:", error, file=sys.stderr, flush=True)
                    os._exit(1)
            self.wfile.write(json.dumps({"type": "ok", "value": value}).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128


Server(("127.0.0.1", int(sys.argv[1])), Connection).serve_forever()
