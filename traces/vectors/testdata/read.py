"""Prints the steps of test vectors, as itf-py reads them."""

import gzip
import json
import sys

from itf_py import trace_from_json

for name in sys.argv[1:]:
    opener = gzip.open if name.endswith(".gz") else open
    with opener(name, "rt", encoding="utf-8") as file:
        trace = trace_from_json(json.load(file))
    for state in trace.states:
        print(state.values["mbt::actionTaken"])
        for op in state.values["mbt::nondetPicks"].ops.value:
            print(op.number, op.kind, op.generation, op.offset, ",".join(op.messages))
        for view in state.values.get("allowed", []):
            print(view.applied, view.generation, view.start, view.end, view.bookmark, ",".join(view.messages))
        for outcome in [*state.values.get("outcomes", []), *state.values.get("interrupted", [])]:
            offsets = outcome.start, outcome.maxStart, outcome.end, outcome.bookmark
            print(*offsets, ",".join(outcome.messages), len(outcome.needs), len(outcome.redo))
