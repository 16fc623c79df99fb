---------------------------- MODULE AckedRemovals -----------------------------
(* The property AckedRemovalStays for the replicas of OrderedGroup, in the designs
   `ordered` and `advance`. The other properties compare a replica with the log of its
   incarnation. This one remembers what clients were told in earlier incarnations, so
   it also fails if a policy allows the removal to be lost. *)
EXTENDS OrderedGroup

VARIABLE ghost_removed   \* the messages whose removal a client may have been told of

(* The contract's state after op n, which need not be committed. *)
RECURSIVE ContractAfter(_)
ContractAfter(n) == IF n <= commit THEN ghost_hist[n + 1] ELSE Upon(ContractAfter(n - 1), n, log[n]).c

MessagesOf(c) == {c.msgs[j].p : j \in DOMAIN c.msgs}
RemovedBy(n)  == MessagesOf(ContractAfter(n - 1)) \ MessagesOf(ContractAfter(n))

(* Each op is acknowledged as early as it may be, which is the worst case. *)
Acknowledged == UNION {RemovedBy(n) : n \in {m \in DOMAIN log : MayAcknowledge(m)}}

(* A message is named by its op number, which a new incarnation may give to another. *)
Record ==
    ghost_removed' = Acknowledged' \cup {m \in ghost_removed : last'.a = "NewIncarnation" => m <= last'.n}

RemovalsSpec == Init /\ ghost_removed = {} /\ [][Next /\ Record]_<<vars, ghost_removed>>

Answering == {r \in Replicas : rep[r].up /\ ~Cleaning(r) /\ MayAnswer(r)}

(* Once a purge or a deletion is acknowledged, no read returns a message that it
   removed. *)
AckedRemovalStays ==
    \A r \in Answering : \A x \in Readable(rep[r].segs, rep[r].applied, rep[r].start) : x[2] \notin ghost_removed

\* The words in which a counterexample reports these expressions.
\* HARM AckedRemovalStays: x[2] \notin ghost_removed  replica {r} serves message m{x[2]}, whose removal was acknowledged
=============================================================================
