-------------------------- MODULE MCTransferMutants --------------------------
(* Wrong versions of operators of Transfer in place. A configuration substitutes one. *)
EXTENDS MCTransfer

(* For CompactTo: the checkpoint of a cleanup lets the journal drop the purge's op
   before the marker is complete. *)
AnyCheckpoint == Using.ckpt.applied
==============================================================================
