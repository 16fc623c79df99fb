---- MODULE Retry ----
(* A request that times out for ever, beside steps that play no part. *)
EXTENDS Integers
VARIABLES lock, noise, sent, ticks
vars == <<lock, noise, sent, ticks>>

Send       == sent = {} /\ sent' = {[base |-> 0, end |-> 2]} /\ UNCHANGED <<lock, noise, ticks>>
Take(p)    == sent # {} /\ lock[p] = -1 /\ lock' = [lock EXCEPT ![p] = 1] /\ UNCHANGED <<noise, sent, ticks>>
TimeOut(p) == lock[p] = 1 /\ lock' = [lock EXCEPT ![p] = -1] /\ UNCHANGED <<noise, sent, ticks>>
Tick       == ticks < 2 /\ lock[0] = -1 /\ ticks' = ticks + 1 /\ UNCHANGED <<lock, noise, sent>>
Noise(n)   == noise' = n /\ UNCHANGED <<lock, sent, ticks>>

Init == lock = [p \in {0} |-> -1] /\ noise = 0 /\ sent = {} /\ ticks = 0
Next == (\E n \in 0 .. 5 : Noise(n)) \/ Tick \/ Send \/ Take(0) \/ TimeOut(0)
Spec == Init /\ [][Next]_vars
Fair == Spec /\ SF_vars(Tick) /\ \A p \in {0} : WF_vars(Take(p) \/ TimeOut(p))

Answered == sent # {} ~> sent = {}
Early    == \A p \in {0} : ticks = 2 => lock[p] # 1

\* STEP Take         the request locks {p (0: the first row)}
\* STEP TimeOut      the request times out in row {p + 1}
\* STEP Tick         words with an {unknown} name
\* STATE lock[p]     lock {p} (-1: free, 1: held)
\* STATE b \in sent  sent: offsets {b.base}..{b.end - 1}
\* STATE ticks       -
\* TERM sent = {}    the request is answered
\* HARM Early: lock[p] # 1  row {p} is locked late
====
