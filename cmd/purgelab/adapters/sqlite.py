#!/usr/bin/env python3
"""An adapter for `purgelab probe exec`. Its broker is a SQLite database.

    purgelab adapter sqlite >adapter.py
    purgelab probe exec --exhaustive -- python3 adapter.py

The probe starts several processes, and sends each one request per line.
Replace the SQL with calls to your broker's client.
"""
import json
import os
import sqlite3
import sys
import tempfile

databases = {}  # one file for each topic


def handle(db, f, request):
    if f == "create":
        db.execute("CREATE TABLE IF NOT EXISTS log (at INTEGER PRIMARY KEY, payload TEXT)")
        db.execute("CREATE TABLE IF NOT EXISTS bounds AS SELECT 0 AS low, 0 AS high")
        return {
            "version": "SQLite " + sqlite3.sqlite_version,
            "semantics": "continue",
            "features": ["poll-offset", "list-offsets", "delete-records"],
            "many_topics": True,
        }
    start, end = db.execute("SELECT low, high FROM bounds").fetchone()
    if f == "append":
        db.executemany("INSERT INTO log VALUES (?, ?)", enumerate(request["payloads"], end))
        db.execute("UPDATE bounds SET high = ?", [end + len(request["payloads"])])
        return {"position": end}
    if f == "list-offsets":
        return {"position": start if request["which"] == "earliest" else end}
    at = request["at"]
    if f == "poll" and start <= at <= end:
        rows = db.execute("SELECT * FROM log WHERE at >= ? ORDER BY at LIMIT ?", [at, request["max"]])
        return {"records": [{"at": at, "p": payload} for at, payload in rows]}
    if f == "delete-records" and at <= end:
        start = end if at == -1 else max(start, at)
        db.execute("DELETE FROM log WHERE at < ?", [start])
        db.execute("UPDATE bounds SET low = ?", [start])
        return {"position": start}
    return {"code": "offset-out-of-range"}


for line in sys.stdin:
    request = json.loads(line)
    response = {"type": "ok"}
    topic = request.get("topic", os.environ["PURGELAB_TOPIC"])
    path = os.path.join(tempfile.gettempdir(), topic + ".db")
    if topic not in databases:
        databases[topic] = sqlite3.connect(path, isolation_level=None, timeout=3)
    db = databases[topic]
    if request["f"] == "delete":
        databases.pop(topic).close()
        os.remove(path)
    else:
        try:
            with db:  # commits, or rolls back after an error
                db.execute("BEGIN IMMEDIATE")
                response["value"] = handle(db, request["f"], request["value"])
        except sqlite3.OperationalError as error:
            # "fail" promises that the request had no effect. If in doubt, answer "info".
            response = {"type": "fail", "value": {"note": str(error)}}
    print(json.dumps(response), flush=True)
