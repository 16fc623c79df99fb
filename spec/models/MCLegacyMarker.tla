---------------------------- MODULE MCLegacyMarker ----------------------------
(* TransferGroup after an upgrade of r3, whose directory the design reset-record has
   purged. The committed log has a message on each side of the purge. The old program
   purged after whichever op it had reached, and its marker does not say which. *)
EXTENDS MCTransferGroup

Story == <<AppendOp(c1, 1), PurgeOp(1), AppendOp(NoSession, 1)>>

RECURSIVE HistoryOf(_)
HistoryOf(n) == IF n = 0 THEN <<Fresh(Open)>> ELSE Remember(HistoryOf(n - 1), n, Story[n])

(* The directory of a replica that purged after op n, and then applied the rest. *)
LegacyDirectory(n) ==
    LET f == Carried(GenerationStart(n, 1, Newborn.seen), SubSeq(Story, n + 1, Len(Story)))
    IN [f EXCEPT !.boundary = NoBoundary, !.up = FALSE]

LegacyInit ==
    /\ log = Story /\ commit = Len(Story) /\ intent = 1
    /\ \E n \in 0 .. Len(Story) : rep = [r \in Replicas |-> IF r = r3 THEN LegacyDirectory(n) ELSE Newborn]
    /\ last = [a |-> "Init"]
    /\ ghost_hist = HistoryOf(Len(Story))
    /\ ghost_last = [a |-> "Init", s |-> NoSession, q |-> [f |-> "none"], r |-> NoReply]
    /\ ghost_crashes = 0
    /\ dropped = 0
    /\ known = [r \in Replicas |-> IF r = r3 THEN Len(Story) ELSE 0]
    /\ pin = [r \in Replicas |-> NoOffer]
    /\ pull = [r \in Replicas |-> NoPull]
    /\ ghost_exports = 0
    /\ ghost_installs = 0

LegacySpec == LegacyInit /\ [][TransferNext]_all

(* A witness: r3 installs a snapshot with the message that follows the purge, because
   the log no longer has it. *)
NeverReplacesLegacy == [][ ~(last'.a = "CommitInstall" /\ last'.r = r3 /\ dropped = Len(Story)) ]_all

(* For BootPoints and Recovered: the replica boots from a legacy directory, and keeps
   its files as those of the marker's generation. *)
AnyDirectory(r)  == {rep[r].boundary}
KeepsFiles(r, n) == [rep[r] EXCEPT !.up = TRUE]

\* The words in which a counterexample reports these expressions.
\* HARM NeverReplacesLegacy: ~(last'.a = "CommitInstall")  a replica installs a snapshot
\* HARM NeverReplacesLegacy: ~(last'.r = r3)  it is the replica that had the old marker
\* HARM NeverReplacesLegacy: ~(dropped = Len(Story))  the log no longer holds the ops up to {dropped}
===============================================================================
