"""Prints the steps of test vectors, as itf-py reads them."""

import json
import sys

from itf_py import trace_from_json

for name in sys.argv[1:]:
    with open(name, encoding="utf-8") as file:
        trace = trace_from_json(json.load(file))
    for state in trace.states:
        print(state.values["mbt::actionTaken"])
        for op in state.values["mbt::nondetPicks"].ops.value:
            print(op.number, op.kind, op.generation, op.offset, ",".join(op.messages))
        for view in state.values["allowed"]:
            print(view.applied, view.generation, view.start, view.end, view.bookmark, ",".join(view.messages))
