"""Usage: purgelab vectors run DIR -- python3 records.py [SWITCH]...

A log in one file, with a record for each op: its length, its CRC-32 and its JSON text. Without a switch it is correct.
"""
import json
import mmap
import os
import queue
import struct
import sys
import threading
import time
import zlib
from typing import Any, Callable

SWITCHES = {
    # Correct designs.
    "syncs-in-thread": "A thread does the fsync, and the reply waits for it.",
    "prepares-in-thread": "During each op, a thread prepares a spare file.",
    "raises-bookmark": "A deletion raises the bookmark to the last deleted offset. The log survives a failed write.",
    "deletes-in-sevens": "A deletion stops at a multiple of seven.",
    "short-messages": "A record of more than 1000 bytes is refused.",
    "short-lines": "The adapter takes each 64 KiB of a longer line for a request, and fails it.",
    "writes-hint": "Each op rewrites a file that nothing reads or syncs.",
    "hints-before-fsync": "Each op rewrites that file between its write and its fsync.",
    "maps": "The records are stored to a mapping of a sparse file of 64 MiB.",
    "allocates-mapping": "With `maps`, the log allocates that file.",
    "kills-only": "The adapter declares that its log survives no power loss.",
    # Bugs.
    "never-syncs": "The log makes no fsync.",
    "acks-before-fsync": "A thread begins the fsync after the reply.",
    "acks-during-fsync": "A thread begins the fsync before the reply, which does not wait for it.",
    "acks-failed-op": "An op whose write or fsync fails is acknowledged. The error fails every later request.",
    "acks-failed-fsync": "An op whose fsync fails is acknowledged.",
    "memory-only": "The ops stay in memory across `close`. The directory holds only a lock file, which each op syncs.",
    "start-outside": "Deletions are stored in the directory $OUTSIDE, without an fsync.",
    "bookmark-outside": "Bookmarks are stored there, without an fsync.",
    "zero-tail": "Eight zero bytes are a valid record, because the CRC-32 of no bytes is 0.",
    "exits-in-long-append": "The adapter exits when it stores a record of more than 1000 bytes.",
    "exits-at-long-record": "The recovery exits when it reads such a record.",
    "drops-long-record": "The recovery cuts the log off at such a record.",
    "maps-with-dsync": "With `maps`, the log opens its file with O_DSYNC in place of an fsync, which does not cover a mapping.",
    "short-header": "The recovery fails if the file ends within a header.",
    "repair-erases": "If cutting off a torn record fails, the recovery empties the file.",
    "stale-marker": "Each op creates and removes a marker with random contents. The recovery fails if it finds one.",
    "empties-marker": "Each op truncates a marker and removes it, while a thread creates a file. The recovery fails on an empty one.",
    "trusts-cache": "The recovery does not make durable what it has read.",
    "counts-records": "The end of each record is stored in a second file before the record is synced. The recovery compares both.",
    "counts-in-thread": "After the reply, a thread durably stores that end. The recovery fails if it is behind the log.",
    "indexes-at-open": "The recovery durably stores the end of what it has read, and fails if the log is shorter next time.",
}
ON = frozenset(sys.argv[1:])
OUTSIDE_KINDS = {kind for switch, kind in [("start-outside", "deleteRecords"), ("bookmark-outside", "storeBookmark")] if switch in ON}
HEADER = struct.Struct("<II")
Object = dict[str, Any]

jobs: queue.Queue[Callable[[], None]] = queue.Queue()
after_reply: list[Callable[[], None]] = []


def work() -> None:
    while True:
        job = jobs.get()
        try:
            job()
        except OSError as error:
            log.error = error
        jobs.task_done()


def sync_path(path: str, flags: int = os.O_RDONLY) -> None:
    fd = os.open(path, flags)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


class Log:
    def __init__(self) -> None:
        self.directory = ""
        self.fd = -1
        self.mapping: mmap.mmap | None = None
        self.size = 0
        self.error: OSError | None = None  # stops the log
        self.start = 0
        self.messages: list[str] = []
        self.bookmark = -1

    def open(self, directory: str) -> None:
        self.directory = directory
        if "memory-only" in ON:
            sync_path(directory + "/LOCK", os.O_CREAT)
            return
        if "stale-marker" in ON:
            os.makedirs(directory + "/run", exist_ok=True)
            if os.listdir(directory + "/run"):
                raise OSError("stale marker")
        if "empties-marker" in ON and os.path.exists(directory + "/marker") and os.path.getsize(directory + "/marker") == 0:
            raise OSError("empty marker")
        self.fd = os.open(directory + "/log", os.O_RDWR | os.O_CREAT | (os.O_DSYNC if "maps-with-dsync" in ON else 0))
        data = os.read(self.fd, 1 << 19)  # all that a test stores, but not the whole of a sparse file
        self.replay(data)
        if OUTSIDE_KINDS:
            with open(self.outside_path(), "r" if data else "w+") as outside:
                for stored in outside:
                    self.perform(json.loads(stored))
        if self.size < len(data):
            self.repair()
        if "maps" in ON:
            os.ftruncate(self.fd, 64 << 20)
            if "allocates-mapping" in ON:
                os.posix_fallocate(self.fd, 0, 64 << 20)
            self.mapping = mmap.mmap(self.fd, 0)
        if "counts-records" in ON:
            self.compare_end()
        if "counts-in-thread" in ON and self.size > self.stored_end():
            raise OSError("the log ends too late")
        if "indexes-at-open" in ON:
            self.compare_end()
            self.store_end()
        if not ON & {"never-syncs", "trusts-cache"}:
            os.pwrite(self.fd, data[: self.size], 0)  # a failed fsync may have left it in the page cache only
            os.fsync(self.fd)
            sync_path(directory)

    def outside_path(self) -> str:
        return f"{os.environ['OUTSIDE']}/{os.stat(self.directory).st_dev}"  # each of the driver's jobs has one device

    def replay(self, data: bytes) -> None:
        while self.size + HEADER.size <= len(data):
            length, checksum = HEADER.unpack_from(data, self.size)
            body = data[self.size + HEADER.size :][:length]
            if zlib.crc32(body) != checksum or (length == 0 and "zero-tail" not in ON):
                return
            if length > 1000 and "exits-at-long-record" in ON:
                sys.exit("buffer overflow")
            if length > 1000 and "drops-long-record" in ON:
                return
            self.perform(json.loads(body) if body else {"kind": "append", "messages": [""]})
            self.size += HEADER.size + length
        if self.size < len(data) and "short-header" in ON:
            raise OSError("short header")

    def repair(self) -> None:
        try:
            os.ftruncate(self.fd, self.size)
        except OSError:
            if "repair-erases" in ON:
                os.ftruncate(self.fd, 0)
                os.fsync(self.fd)
            raise

    def write_end(self) -> None:
        fd = os.open(self.directory + "/end", os.O_WRONLY | os.O_CREAT)
        try:
            os.pwrite(fd, HEADER.pack(self.size, 0), 0)
        finally:
            os.close(fd)

    def store_end(self) -> None:
        self.write_end()
        sync_path(self.directory + "/end")

    def stored_end(self) -> int:
        if not os.path.exists(self.directory + "/end"):
            return 0
        with open(self.directory + "/end", "rb") as file:
            return HEADER.unpack(file.read().ljust(HEADER.size, b"\0"))[0]

    def compare_end(self) -> None:
        if self.stored_end() > self.size:
            raise OSError("the log ends too early")

    def close(self) -> None:
        jobs.join()
        if self.mapping is not None:
            self.mapping.close()
        if self.fd >= 0:
            os.close(self.fd)
        self.fd = -1

    def apply(self, op: Object) -> Object:
        if "prepares-in-thread" in ON:
            jobs.put(self.prepare)
        if "writes-hint" in ON:
            self.prepare()
        if "stale-marker" in ON:
            self.mark()
        if "empties-marker" in ON:
            self.empty_marker()
        if op["kind"] in OUTSIDE_KINDS:
            result = self.perform(op)
            with open(self.outside_path(), "a") as outside:
                print(json.dumps(op | {"offset": self.start} if op["kind"] == "deleteRecords" else op), file=outside)
            return result
        try:
            self.store(json.dumps(op).encode())
        except OSError as error:
            if "acks-failed-op" not in ON:
                raise
            self.error = error
        return self.perform(op)

    def prepare(self) -> None:
        with open(self.directory + "/spare", "wb", buffering=0) as spare:
            spare.write(b"spare")

    def mark(self) -> None:
        with open(self.directory + "/run/marker", "wb", buffering=0) as marker:
            marker.write(os.urandom(8))
            os.fsync(marker.fileno())
        os.unlink(self.directory + "/run/marker")
        sync_path(self.directory + "/run")

    def empty_marker(self) -> None:
        with open(self.directory + "/marker.new", "wb", buffering=0) as marker:
            marker.write(b"marker")
            os.fsync(marker.fileno())
            os.rename(self.directory + "/marker.new", self.directory + "/marker")
            sync_path(self.directory)
            jobs.put(lambda: os.close(os.open(f"{self.directory}/spare{self.size}", os.O_CREAT)))
            until = time.monotonic() + 0.02
            while time.monotonic() < until:  # the thread's call begins first, and holds the directory's lock
                os.sched_yield()
            marker.truncate(0)
        os.unlink(self.directory + "/marker")
        jobs.join()
        sync_path(self.directory)

    def store(self, body: bytes) -> None:
        if "memory-only" in ON:
            sync_path(self.directory + "/LOCK")
            return
        if "short-messages" in ON and len(body) > 1000:
            raise OSError("record too long")
        if "exits-in-long-append" in ON and len(body) > 1000:
            sys.exit("buffer overflow")
        record = HEADER.pack(len(body), zlib.crc32(body)) + body
        if self.mapping is None:
            self.size += os.pwrite(self.fd, record, self.size)
        else:
            self.mapping[self.size : self.size + len(record)] = record
            self.size += len(record)
        if "counts-records" in ON:
            self.store_end()
        if "counts-in-thread" in ON:
            after_reply.append(self.store_end)
        if "hints-before-fsync" in ON:
            self.prepare()
        if "acks-before-fsync" in ON:
            after_reply.append(self.sync)
        elif "acks-during-fsync" in ON:
            begun = threading.Event()
            jobs.put(begun.set)
            jobs.put(self.sync)
            begun.wait()
        elif "syncs-in-thread" in ON:
            jobs.put(self.sync)
            jobs.join()
            if self.error:
                raise self.error
        elif not ON & {"never-syncs", "maps-with-dsync"}:
            self.sync()

    def sync(self) -> None:
        try:
            os.fsync(self.fd)
        except OSError as error:
            if "acks-failed-fsync" not in ON:
                self.error = error
                raise

    def perform(self, op: Object) -> Object:
        if op["kind"] == "append":
            self.messages += op["messages"]
        elif op["kind"] == "storeBookmark":
            self.bookmark = op["offset"]
        elif op["kind"] == "deleteRecords":
            offset = len(self.messages) if op["offset"] == -1 else op["offset"]
            if not 0 <= offset <= len(self.messages):
                return {"result": "invalid"}
            if "deletes-in-sevens" in ON:
                offset -= offset % 7
            self.start = max(self.start, offset)
            if "raises-bookmark" in ON and self.bookmark >= 0:
                self.bookmark = max(self.bookmark, self.start - 1)
            return {"start": self.start}
        return {}


def answer(request: Object) -> Object:
    global log
    if request["do"] == "hello":
        more = ["bookmarks", "survives-errors"] if "raises-bookmark" in ON else []
        more += ["bookmarks"] if "bookmark-outside" in ON else []
        more += ON & {"kills-only"}
        return {"suites": ["delete-records"], "features": ["directory", "durable-appends", *more]}
    if request["do"] == "open":
        if "memory-only" not in ON or not os.listdir(request["dir"]):
            log = Log()
        log.open(request["dir"])
    elif request["do"] == "close":
        log.close()
    elif log.error:
        raise log.error
    elif request["do"] == "apply":
        return log.apply(request["op"])
    elif request["do"] == "view":
        messages = log.messages[log.start :]
        return {"view": {"start": log.start, "end": len(log.messages), "messages": messages, "bookmark": log.bookmark}}
    elif request["do"] == "read":
        return {"messages": log.messages[max(request["from"], log.start) :]}
    return {}


if unknown := ON - SWITCHES.keys():
    sys.exit(f"unknown switch {unknown}")
log = Log()
threading.Thread(target=work, daemon=True).start()
for line in iter(lambda: sys.stdin.readline(65536 if "short-lines" in ON else -1), ""):
    if not line.endswith("\n") or not line.startswith("{"):
        print('{"result": "error"}', flush=True)
        continue
    try:
        reply = {"result": "ok"} | answer(json.loads(line))
    except OSError as failure:
        reply = {"result": "stopped" if log.error else "error", "why": str(failure)}
    print(json.dumps(reply), flush=True)
    while after_reply:
        jobs.put(after_reply.pop())
