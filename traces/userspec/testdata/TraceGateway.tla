---------------------------- MODULE TraceGateway ----------------------------
(* A trace module as one writes it by hand, for the benchmark. Json.java reads the file. *)
EXTENDS Gateway, Json, Sequences, TLC
VARIABLE line

Trace == ndJsonDeserialize("trace.ndjson")
ToSet(items) == {items[i] : i \in DOMAIN items}

Action(e) ==
    CASE e.action = "Produce" -> Produce
      [] e.action = "Probe" -> Probe(e.args.g, e.args.o)
      [] e.action = "Read" -> Read(e.args.g)
      [] e.action = "Store" -> Store(e.args.g)
      [] e.action = "Refresh" -> Refresh(e.args.g)

Logged(s) ==
    /\ id' = s.id /\ end' = s.end /\ stored' = s.stored /\ call' = s.call /\ late' = ToSet(s.late)
    /\ cache' = s.cache /\ cut' = s.cut /\ asked' = s.asked /\ earliest' = s.earliest

TraceInit == Init /\ line = 1
TraceNext == \/ line <= Len(Trace) /\ Action(Trace[line]) /\ Logged(Trace[line].state) /\ line' = line + 1
             \/ line > Len(Trace) /\ UNCHANGED <<vars, line>>
=============================================================================
