"""The probe's adapter for log.py, which understands the requests as they are."""
import json
import os
import socket
import sys

host, port = os.environ["PURGELAB_ADDR"].rsplit(":", 1)
broker = None

for line in sys.stdin:
    request = {"topic": os.environ["PURGELAB_TOPIC"]} | json.loads(line)
    try:
        broker = broker or socket.create_connection((host, int(port))).makefile("rw")
        print(json.dumps(request), file=broker, flush=True)
        response = json.loads(broker.readline())
    except (OSError, ValueError) as error:
        broker = None
        response = {"type": "info", "value": {"note": str(error)}}  # the outcome is unknown
    print(json.dumps(response), flush=True)
