------------------------ MODULE MCTransferGroupDefects ------------------------
(* The defects of TransferGroup. MCDefects describes how they are switched
   on. *)
EXTENDS TransferGroup, MCOrderedGroupDefects

(* The switches. A configuration lists only those that it sets. *)
SessionsNotTransferred   == FALSE
EmptyLeaderOverwrites    == FALSE
ChunkOfAnotherOffer      == FALSE
OlderIncarnationAccepted == FALSE
StalePullKept            == FALSE

(* DEFECT SessionsNotTransferred: the snapshot omits the session table. *)
ASSUME IsSwitch(SessionsNotTransferred, "SessionsNotTransferred")
SessionsNotTransferred_SentSessions(f) == [s \in Sessions |-> NotSeen]

(* DEFECT EmptyLeaderOverwrites: a replica offers whatever state it has. *)
ASSUME IsSwitch(EmptyLeaderOverwrites, "EmptyLeaderOverwrites")
EmptyLeaderOverwrites_Offerable(s, n) == TRUE

(* DEFECT ChunkOfAnotherOffer: only the chunk's number is checked. *)
ASSUME IsSwitch(ChunkOfAnotherOffer, "ChunkOfAnotherOffer")
ChunkOfAnotherOffer_SameSnapshot(x, y) == TRUE

(* DEFECT OlderIncarnationAccepted: op numbers are compared, incarnations are
   not. *)
ASSUME IsSwitch(OlderIncarnationAccepted, "OlderIncarnationAccepted")
OlderIncarnationAccepted_OfThisIncarnation(x) == TRUE

(* DEFECT StalePullKept: the replica keeps waiting for the original sender. *)
ASSUME IsSwitch(StalePullKept, "StalePullKept")
StalePullKept_Abandons(r) == FALSE
=============================================================================
