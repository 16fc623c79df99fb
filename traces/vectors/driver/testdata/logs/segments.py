"""Usage: purgelab vectors run DIR --waive failed-fsync -- python3 segments.py SEGMENT_SIZE [SWITCH]...

A log of checksummed lines, which begins a new file when the last one is full. Without a switch it is correct.
"""
import contextlib
import errno
import json
import os
import sys
import time
import zlib
from typing import Any

SWITCHES = {
    # Correct designs.
    "counts": "SEGMENT_SIZE counts messages instead of bytes.",
    "rolls-at-open": "Each start begins a new segment.",
    "rolls-at-deletion": "Each deletion begins a new segment.",
    "frees": "A deletion unlinks the segments that hold only deleted messages.",
    "frees-at-checkpoint": "A checkpoint unlinks the segments that end at least four messages before the start.",
    "limits-messages": "A message of more than 8000 bytes is refused.",
    "has-ballast": "A deletion on a full disk first empties a ballast.",
    "writes-at-open": "The recovery writes a new file.",
    "refuses-pages": "A message of more than 1000 bytes is refused.",
    "purges": "The adapter runs the suite purge, with a bookmark.",
    "never-deletes": "A deletion removes nothing, and answers with the start 0.",
    "lazy": "Only a checkpoint syncs a record, so appends are not durable.",
    "kills-only": "Nothing is synced, and the adapter declares that. A long record takes several writes.",
    "has-capacity": "Each append to a segment of 64 KiB is refused.",
    "ends-at-gap": "The recovery unlinks the segments that follow a missing one.",
    "keeps-two-more": "With `frees`, a deletion keeps two of the segments that it could unlink.",
    "keeps-one-more": "With `frees`, a deletion keeps one of the segments that it could unlink.",
    "has-indexes": "Each segment has an empty second file with the same extension.",
    "splits-at-roll": "With `counts`, a segment ends within a batch. Such a batch is not atomic.",
    "writes-diagnostics": "Each start and each op write to a file that nothing reads.",
    "calls-syncfs": "Every fsync is a syncfs.",
    "needs-fifo": "A deletion makes a FIFO, which the driver's disk lacks.",
    "tries-fifo": "Each start tries to make a FIFO, and does without.",
    "needs-new-process": "After a failed start, every later one in the same process fails.",
    "starts-slowly": "The process takes 0.6 seconds to start.",
    "leaks": "Each start leaks 8 MiB, and the process exits once it has leaked 512.",
    "hoards": "The first append allocates 256 MiB, and then hangs.",
    # Bugs.
    "keeps-last-two": "The recovery unlinks all segments but the last two.",
    "rolls-once": "Every roll after the first empties the last segment.",
    "frees-newest-first": "With `ends-at-gap`, a deletion unlinks the newest of its segments first.",
    "ignores-unlink-error": "With `ends-at-gap`, a deletion goes on after a failed unlink.",
    "sorts-as-text": "The recovery reads 10.seg before 9.seg.",
    "reads-a-mebibyte": "The recovery cuts each segment to 1 MiB.",
    "exits-when-large": "The process exits at each write to a segment of 64 KiB.",
    "trips-over-empty-file": "The recovery fails on an empty segment or marker, which it removes.",
    "leaves-two-markers": "With `trips-over-empty-file`, an append holds two markers at once.",
    "keeps-lock": "A deletion holds a lock file, which no recovery removes.",
    "forgets-start-at-tear": "A recovery that finds a torn record returns to the start 0.",
    "repairs-in-place": "The recovery renames a torn segment, and writes its intact records to a new one.",
    "ignores-checkpoint-error": "With `lazy`, a checkpoint succeeds although its fsync has failed.",
    "forgets-old-segments": "With `lazy`, a roll does not sync the old segment.",
    "acks-when-full": "An append that finds no room is acknowledged.",
    "keeps-partial-record": "The log goes on after a failed write, and does not cut off the part that it has written.",
    "erases-when-full": "The recovery writes a file, and unlinks the first segment if that fails.",
    "purges-last-segment": "A purge removes only the messages of the last segment.",
    "purge-in-memory": "A purge stores nothing, and stays in memory across `close`.",
    "empties-at-open": "The recovery discards every record.",
    "frees-too-much": "With `frees`, a deletion also unlinks the segment that holds its offset.",
    "frees-last-message": "With `frees`, a deletion unlinks a segment whose last message it keeps.",
    "frees-at-base": "With `frees`, a deletion unlinks the full segment that begins at its offset.",
    "reuses-names": "A new segment is numbered by the count of the others, and so replaces one after a deletion.",
    "leaves-trash": "With `frees-at-checkpoint`, a segment is renamed before its unlink. The recovery refuses that name.",
    "exits-at-roll": "The adapter exits once it has created a segment for an append.",
    "cuts-long-records": "The recovery cuts the log off at a record of more than 8000 bytes.",
    "unsynced-roll": "The first record of each segment but the first is not synced.",
    "strict-tail": "The recovery cuts off a short or an all-zero tail, and refuses any other damaged one.",
    "splits-batch": "Each message of a batch is a record of its own.",
}
SEGMENT_SIZE = int(sys.argv[1])
ON = frozenset(sys.argv[2:])
Object = dict[str, Any]
Record = list[Any]  # the start, the offset of a batch, its messages, and any new generation and bookmark
leaked: list[bytes] = []
unstored: dict[int, Record] = {}  # by the size of the segment at that time


def fsync(fd: int) -> None:
    if "calls-syncfs" not in ON:
        return os.fsync(fd)
    import ctypes  # it would slow the start of every other log

    if ctypes.CDLL(None, use_errno=True).syncfs(fd) != 0:
        raise OSError(ctypes.get_errno(), "syncfs")


class Log:
    def __init__(self) -> None:
        self.directory = ""
        self.fd = -1
        self.segment = 0
        self.base = 0  # the first offset of that segment
        self.start = 0
        self.end = 0
        self.generation = 0
        self.bookmark = -1
        self.messages: dict[int, str] = {}
        self.ends: dict[int, int] = {}  # by segment

    def open(self, directory: str) -> None:
        self.directory = directory
        if "purge-in-memory" in ON and not os.listdir(directory):
            unstored.clear()
        if "leaves-trash" in ON and os.path.exists(directory + "/trash"):
            raise OSError("unknown file")
        if "leaks" in ON:
            leaked.append(b"x" * (8 << 20))
            if len(leaked) > 64:
                sys.exit("out of memory")
        if "tries-fifo" in ON:
            with contextlib.suppress(OSError):
                os.mkfifo(directory + "/fifo")
        if "keeps-lock" in ON and os.path.exists(directory + "/lock"):
            raise OSError("locked")
        for segment in self.list_segments():
            self.switch_to(segment)
            self.replay()
        if ON & {"writes-at-open", "erases-when-full"}:
            self.write_note()
        if "has-ballast" in ON and self.end == 0:
            with open(directory + "/ballast", "wb") as ballast:
                ballast.write(bytes(8192))
        if "rolls-at-open" in ON:
            self.switch_to(self.segment + 1)
        if "strict-tail" in ON and os.fstat(self.fd).st_size == 0:
            self.store(self.start, [])  # a header, so that the first append begins within a page
        self.sync_directory()
        self.write_diagnostics()

    def list_segments(self) -> list[int]:
        names = os.listdir(self.directory)
        for name in names if "trips-over-empty-file" in ON else []:
            if name != "0.seg" and os.path.getsize(f"{self.directory}/{name}") == 0:
                os.unlink(f"{self.directory}/{name}")
                raise OSError(f"empty file {self.directory}/{name}")
        segments = sorted(int(name.removesuffix(".seg")) for name in names if name.endswith(".seg") and name[0] != "i") or [0]
        while "keeps-last-two" in ON and len(segments) > 2:
            os.unlink(f"{self.directory}/{segments.pop(0)}.seg")
        while "ends-at-gap" in ON and segments[-1] - segments[0] >= len(segments):
            os.unlink(f"{self.directory}/{segments.pop()}.seg")
        return sorted(segments, key=str) if "sorts-as-text" in ON else segments

    def write_diagnostics(self) -> None:
        if "writes-diagnostics" in ON:
            with contextlib.suppress(OSError):
                with open(self.directory + "/LOG.new", "w") as diagnostics:
                    diagnostics.write("working")
                os.rename(self.directory + "/LOG.new", self.directory + "/LOG")

    def hold(self, *names: str) -> None:
        for name in names:
            os.close(os.open(f"{self.directory}/{name}", os.O_CREAT))
        for name in names:
            os.unlink(f"{self.directory}/{name}")
        self.sync_directory()

    def write_note(self) -> None:
        try:
            with open(self.directory + "/note", "ab") as note:
                note.write(bytes(8192))
        except OSError as error:
            if error.errno == errno.ENOSPC and "erases-when-full" in ON:
                os.unlink(f"{self.directory}/{min(self.ends)}.seg")
            raise

    def replay(self) -> None:
        data, intact = os.pread(self.fd, os.fstat(self.fd).st_size, 0), 0
        read = data[: 1 << 20] if "reads-a-mebibyte" in ON else data
        for line in [] if "empties-at-open" in ON else read.split(b"\n")[:-1]:
            if line[:8] != b"%08x" % zlib.crc32(line[8:]) or len(line) > 8000 and "cuts-long-records" in ON:
                break
            self.perform(json.loads(line[8:]))
            intact += len(line) + 1
            if intact in unstored:
                self.perform(unstored[intact])
        tail = data[intact:]
        if tail and "forgets-start-at-tear" in ON:
            self.start = 0
        if "strict-tail" in ON and b"\0" in tail and any(tail):
            raise OSError("damaged record")
        if tail and "repairs-in-place" in ON:
            os.rename(f"{self.directory}/{self.segment}.seg", self.directory + "/repair")
            self.switch_to(self.segment)
            os.write(self.fd, data[:intact])
        elif tail:
            os.ftruncate(self.fd, intact)
        self.sync()

    def sync(self) -> None:
        if "kills-only" not in ON:
            fsync(self.fd)

    def checkpoint(self) -> None:
        try:
            self.sync()
        except OSError:
            if "ignores-checkpoint-error" not in ON:
                raise

    def switch_to(self, segment: int) -> None:
        self.close()
        self.fd = os.open(f"{self.directory}/{segment}.seg", os.O_RDWR | os.O_CREAT | os.O_APPEND)
        if "has-indexes" in ON:
            os.close(os.open(f"{self.directory}/i{segment}.seg", os.O_CREAT))
        self.segment = segment
        self.ends[segment] = self.base = self.end

    def close(self) -> None:
        fd, self.fd = self.fd, -1
        if fd >= 0:
            os.close(fd)

    def sync_directory(self) -> None:
        fd = os.open(self.directory, os.O_RDONLY)
        try:
            fsync(fd)
        finally:
            os.close(fd)

    def store(self, start: int, batch: list[str], *purge_state: int) -> None:
        record = [start, self.end, batch, *purge_state]
        if "purge-in-memory" in ON and not batch and purge_state[0] > self.generation:
            unstored[os.fstat(self.fd).st_size] = record
            return self.perform(record)
        size = self.end - self.base if "counts" in ON else os.fstat(self.fd).st_size
        rolls = size >= SEGMENT_SIZE or start > self.start and "rolls-at-deletion" in ON
        if size >= 1 << 16 and "exits-when-large" in ON:
            sys.exit("the index has overflowed")
        if size >= 1 << 16 and batch and "has-capacity" in ON:
            raise OSError("the index is full")
        if rolls and self.segment > 0 and "rolls-once" in ON:
            os.ftruncate(self.fd, 0)
            self.base = self.end
        elif rolls:
            if "forgets-old-segments" not in ON:
                self.sync()
            self.switch_to(len(self.ends) if "reuses-names" in ON else self.segment + 1)
            if "reuses-names" in ON:
                os.ftruncate(self.fd, 0)
            self.sync_directory()
            if "exits-at-roll" in ON:
                sys.exit("no room in the table of segments")
        text = json.dumps(record).encode()
        line = b"%08x%s\n" % (zlib.crc32(text), text)
        try:
            while line:
                line = line[os.write(self.fd, line[:4096] if "kills-only" in ON else line) :]
        except OSError as error:
            if error.errno != errno.ENOSPC or "acks-when-full" not in ON:
                raise
        if not (rolls and "unsynced-roll" in ON) and "lazy" not in ON:
            self.sync()
        self.perform(record)

    def perform(self, record: Record) -> None:
        self.start, offset, batch, *purge_state = record
        if purge_state:
            if purge_state[0] > self.generation:
                offset = self.base if "purges-last-segment" in ON else 0
            self.generation, self.bookmark = purge_state
        self.messages.update(enumerate(batch, offset))
        self.ends[self.segment] = self.end = offset + len(batch)

    def free(self, below: int) -> None:
        below += "frees-last-message" in ON
        full = list(self.ends.items())[:-1]
        old = [segment for segment, end in full if end <= below or "frees-too-much" in ON]
        if "frees-at-base" in ON and below in self.ends.values():
            old = [segment for segment, _ in full[: len(old) + 1]]
        old = old[:-2] if "keeps-two-more" in ON else old[:-1] if "keeps-one-more" in ON else old
        for segment in reversed(old) if "frees-newest-first" in ON else old:
            path = f"{self.directory}/{segment}.seg"
            if "leaves-trash" in ON:
                os.rename(path, self.directory + "/trash")
                path = self.directory + "/trash"
            try:
                os.unlink(path)
            except OSError:
                if "ignores-unlink-error" not in ON:
                    raise
            if "has-indexes" in ON:
                os.unlink(f"{self.directory}/i{segment}.seg")
            del self.ends[segment]

    def read(self, offset: int) -> list[str]:
        return [self.messages[at] for at in range(max(offset, self.start), self.end) if at in self.messages]

    def apply(self, op: Object) -> Object:
        if op["kind"] == "append":
            if "hoards" in ON:
                leaked.append(b"x" * (256 << 20))
                time.sleep(600)
            if "trips-over-empty-file" in ON:
                self.hold("marker", *ON & {"leaves-two-markers"})
            longest = max(map(len, op["messages"]))
            if longest > 8000 and "limits-messages" in ON or longest > 1000 and "refuses-pages" in ON:
                raise OSError("message too long")
            rest = op["messages"]
            while rest:
                room = SEGMENT_SIZE - (self.end - self.base) % SEGMENT_SIZE if "splits-at-roll" in ON else len(rest)
                count = 1 if "splits-batch" in ON else room
                self.store(self.start, rest[:count])
                rest = rest[count:]
        elif op["kind"] == "purge" and op["generation"] > self.generation:
            self.store(0, [], op["generation"], -1)
            if "frees" in ON:
                self.free(sys.maxsize)
        elif op["kind"] == "storeBookmark" and op["generation"] == self.generation:
            self.store(0, [], self.generation, op["offset"])
        elif op["kind"] == "deleteBookmark":
            self.store(0, [], self.generation, -1)
        elif op["kind"] == "deleteRecords":
            offset = self.end if op["offset"] == -1 else op["offset"]
            if not 0 <= offset <= self.end:
                return {"result": "invalid"}
            if offset > self.start and "never-deletes" not in ON:
                if "has-ballast" in ON and os.statvfs(self.directory).f_bavail < 2:
                    os.truncate(self.directory + "/ballast", 0)
                if "needs-fifo" in ON:
                    os.mkfifo(self.directory + "/fifo")
                self.store(offset, [])
                if "keeps-lock" in ON:
                    self.hold("lock")
                self.write_diagnostics()
                if "frees" in ON:
                    self.free(self.start)
            return {"start": self.start}
        return {}


def answer(request: Object) -> Object:
    global log, opening
    if request["do"] == "hello":
        features = ["directory", *ON & {"kills-only"}]
        features += ["survives-errors"] if "keeps-partial-record" in ON else []
        features += [] if "lazy" in ON else ["durable-appends"]
        if "purges" in ON:
            return {"suites": ["purge"], "features": [*features, "bookmarks"]}
        return {"suites": ["delete-records"], "features": features}
    if request["do"] == "open":
        log = Log()
        if opening and "needs-new-process" in ON:
            raise OSError("already opening")
        opening = True
        log.open(request["dir"])
        opening = False
    elif request["do"] == "close":
        log.close()
    elif request["do"] == "checkpoint" and "lazy" in ON:
        log.checkpoint()
    elif request["do"] == "checkpoint" and "frees-at-checkpoint" in ON:
        log.free(log.start - 4)
        log.sync_directory()
    elif request["do"] == "apply":
        return log.apply(request["op"])
    elif request["do"] == "view":
        return {"view": {"start": log.start, "end": log.end, "messages": log.read(0), "bookmark": log.bookmark}}
    elif request["do"] == "read":
        return {"messages": log.read(request["from"])}
    return {}


if unknown := ON - SWITCHES.keys():
    sys.exit(f"unknown switch {unknown}")
if "starts-slowly" in ON:
    time.sleep(0.6)
log, opening = Log(), False
for request_line in sys.stdin:
    try:
        reply = {"result": "ok"} | answer(json.loads(request_line))
    except OSError as failure:
        reply = {"result": "error", "why": str(failure)}
    print(json.dumps(reply), flush=True)
