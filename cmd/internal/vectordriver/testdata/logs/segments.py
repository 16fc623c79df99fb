"""Usage: purgelab vectors run DIR --waive failed-fsync -- python3 segments.py SEGMENT_BYTES [SWITCH]

A log of checksummed lines, which begins a new file when the last one is full. Without a switch it is correct.
"""
import json
import os
import sys
import zlib
from typing import Any

SWITCHES = {
    "unsynced-roll": "The first record of each segment but the first is not synced.",
    "strict-tail": "The recovery cuts off a short or an all-zero tail, and refuses any other damaged one.",
    "splits-batch": "Each message of a batch is a record of its own.",
}
SEGMENT_BYTES = int(sys.argv[1])
ON = frozenset(sys.argv[2:])
Object = dict[str, Any]
Record = int | list[str]  # a new start, or a batch


class Log:
    def __init__(self) -> None:
        self.directory = ""
        self.fd = -1
        self.segment = 0
        self.start = 0
        self.messages: list[str] = []

    def open(self, directory: str) -> None:
        self.directory = directory
        for segment in range(max(len(os.listdir(directory)), 1)):
            self.switch_to(segment)
            self.replay()
        if "strict-tail" in ON and os.fstat(self.fd).st_size == 0:
            self.store([])  # a header, so that the first append begins within a page
        self.sync_directory()

    def replay(self) -> None:
        data, intact = os.pread(self.fd, os.fstat(self.fd).st_size, 0), 0
        for line in data.split(b"\n")[:-1]:
            if line[:8] != b"%08x" % zlib.crc32(line[8:]):
                break
            self.perform(json.loads(line[8:]))
            intact += len(line) + 1
        tail = data[intact:]
        if "strict-tail" in ON and b"\0" in tail and any(tail):
            raise OSError("damaged record")
        if tail:
            os.ftruncate(self.fd, intact)
        os.fsync(self.fd)

    def switch_to(self, segment: int) -> None:
        self.close()
        self.fd = os.open(f"{self.directory}/{segment}.seg", os.O_RDWR | os.O_CREAT | os.O_APPEND)
        self.segment = segment

    def close(self) -> None:
        fd, self.fd = self.fd, -1
        if fd >= 0:
            os.close(fd)

    def sync_directory(self) -> None:
        fd = os.open(self.directory, os.O_RDONLY)
        try:
            os.fsync(fd)
        finally:
            os.close(fd)

    def store(self, record: Record) -> None:
        rolls = os.fstat(self.fd).st_size >= SEGMENT_BYTES
        if rolls:
            os.fsync(self.fd)
            self.switch_to(self.segment + 1)
            self.sync_directory()
        text = json.dumps(record).encode()
        line = b"%08x%s\n" % (zlib.crc32(text), text)
        if os.write(self.fd, line) < len(line):
            raise OSError("short write")
        if not (rolls and "unsynced-roll" in ON):
            os.fsync(self.fd)
        self.perform(record)

    def perform(self, record: Record) -> None:
        if isinstance(record, int):
            self.start = record
        else:
            self.messages += record

    def apply(self, op: Object) -> Object:
        if op["kind"] == "append":
            for batch in [[m] for m in op["messages"]] if "splits-batch" in ON else [op["messages"]]:
                self.store(batch)
        elif op["kind"] == "deleteRecords":
            offset = len(self.messages) if op["offset"] == -1 else op["offset"]
            if not 0 <= offset <= len(self.messages):
                return {"result": "invalid"}
            if offset > self.start:
                self.store(offset)
            return {"start": self.start}
        return {}


def answer(request: Object) -> Object:
    global log
    if request["do"] == "hello":
        return {"suites": ["delete-records"], "features": ["directory", "durable-appends"]}
    if request["do"] == "open":
        log = Log()
        log.open(request["dir"])
    elif request["do"] == "close":
        log.close()
    elif request["do"] == "apply":
        return log.apply(request["op"])
    elif request["do"] == "view":
        return {"view": {"start": log.start, "end": len(log.messages), "messages": log.messages[log.start :]}}
    elif request["do"] == "read":
        return {"messages": log.messages[max(request["from"], log.start) :]}
    return {}


if unknown := ON - SWITCHES.keys():
    sys.exit(f"unknown switch {unknown}")
log = Log()
for request_line in sys.stdin:
    try:
        reply = {"result": "ok"} | answer(json.loads(request_line))
    except OSError as failure:
        reply = {"result": "error", "why": str(failure)}
    print(json.dumps(reply), flush=True)
