----------------------- MODULE MCDeleteRecordsMutants -----------------------
(* Wrong versions of operators of DeleteRecords. A configuration substitutes one. *)
EXTENDS MCDeleteRecords

(* For Sweep: a batch is removed as soon as it begins below the start. *)
SweepStraddling(b) ==
    /\ b.base < Earliest(b.p)
    /\ batches' = batches \ {b}
    /\ UNCHANGED <<topic, row, bookmark, locks, cache, doomed, seen, acks>>

(* For Sweep: the clean-up of a deleted topic finds its batches by name and offset,
   without the ID, although a new topic may have that name by now. *)
SweepByName(b) ==
    /\ b.id < topic.id \/ ~topic.exists \/ b.end <= Earliest(b.p)
    /\ batches' = {other \in batches : other.p # b.p \/ other.base # b.base}
    /\ UNCHANGED <<topic, row, bookmark, locks, cache, doomed, seen, acks>>

(* For Write: the write does not depend on the owner. *)
WriteUnfenced(s, p, marks) ==
    /\ Unblocked(s, p)
    /\ row' = [row EXCEPT ![p].marks = marks]
    /\ cache' = [cache EXCEPT ![s][p] = marks]

(* No two servers each hold the lock that the other waits for. *)
NoLockCycle == \A s, t \in Servers, p, q \in Parts :
    lock[p] = s /\ wants[s] = q /\ lock[q] = t => wants[t] # p

\* HARM NoLockCycle: wants[t] # p  server {s} holds partition {p} and waits for {q}, while server {t} holds {q} and waits for {p}
=============================================================================
