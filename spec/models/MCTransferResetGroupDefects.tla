--------------------- MODULE MCTransferResetGroupDefects ----------------------
(* The defects of TransferResetGroup. MCDefects describes how they are switched
   on. *)
EXTENDS TransferResetGroup, MCDefects

CONSTANT EmptyLeaderOverwrites

(* DEFECT EmptyLeaderOverwrites: a replica offers whatever state it has. *)
ASSUME IsSwitch(EmptyLeaderOverwrites, "EmptyLeaderOverwrites")
EmptyLeaderOverwrites_Offerable(s, n) == TRUE
=============================================================================
