----------------------- MODULE MCResetRecordGroupExact ----------------------
(* What each replica of ResetRecordGroup keeps true by itself, although the
   replicas may disagree about a floor. *)
EXTENDS MCResetRecordGroup

(* The ops of kind k above the floor of state f, through op n. *)
Above(f, k, n) == SelectSeq(SubSeq(log, f.floor + 1, n), LAMBDA e : e.k = k)

(* A replica's journal is a prefix of the log. It has exactly the messages above
   its floor, and starts behind those that the last deletion found. *)
Exact ==
    \A r \in Replicas :
        LET f       == rep[r]
            appends == Above(f, "append", f.applied)
            cuts    == {0} \cup {n \in f.floor + 1 .. f.applied : log[n].k = "advance"}
        IN /\ f.held \in f.applied .. Len(log)
           /\ f.gen = 0 => f.floor = 0
           /\ ghost_terms = 0 => f.floor \in 0 .. f.held
           /\ f.msgs = [j \in DOMAIN appends |-> appends[j].id]
           /\ f.start = Len(Above(f, "append", CHOOSE n \in cuts : \A m \in cuts : m <= n))

(* A replica can boot, receive and apply the next op, and purge. *)
NoStuckReplica ==
    \A r \in Replicas :
        LET f == rep[r]
        IN IF ~f.up THEN ENABLED (Boot(r) /\ rep'[r].up)
           ELSE /\ rep[leader].up /\ f.held < Len(log) => ENABLED (Receive(r) /\ rep'[r].held > f.held)
                /\ f.applied < Fewest(commit, f.held) => ENABLED (Apply(r) /\ rep'[r].applied > f.applied)
                /\ f.gen < intent => ENABLED (PurgeLocally(r, intent) /\ rep'[r].gen = intent)

(* A deletion is the second and last op of its log. *)
DeletionSecond(k) == MCMayPropose(k) /\ IF k = "advance" THEN Len(log) = 1 ELSE Above(Blank, "advance", Len(log)) = <<>>
=============================================================================
