-------------------------- MODULE MCTransferMutants --------------------------
(* Wrong versions of operators of Transfer in place. A configuration substitutes one. *)
EXTENDS MCTransfer

(* For CompactTo: the checkpoint of a cleanup lets the journal drop the purge's op
   before the marker is complete. *)
AnyCheckpoint == Using.ckpt.applied

(* For CompactTo: the journal drops an op that it never held. *)
PastTheJournal == journal.held + 1

(* For ChunksDurable: a snapshot without messages never counts as durable. *)
NeedsAChunk == stage.synced /\ stage.got > 0
==============================================================================
