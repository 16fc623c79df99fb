-------------------------- MODULE MCRecoveryDefects ---------------------------
(* The defects of Recovery. MCDefects describes how they are switched on. *)
EXTENDS Recovery, MCAgreedLogDefects

(* A switch, which a configuration may leave out. *)
NoFirstEntry == FALSE

(* DEFECT NoFirstEntry: a new leader waits for a client's request. *)
ASSUME IsSwitch(NoFirstEntry, "NoFirstEntry")
NoFirstEntry_NeedsEntry == FALSE
=============================================================================
