-------------------------- MODULE MCTransferNightly --------------------------
(* MCTransfer with a second purge, so that a snapshot can be two generations ahead of *)
(* the replica that installs it.                                                      *)
EXTENDS MCTransfer

TwoPurgesOps   == MCOps \cup {PurgeOp(2)}
TwoPurgesAsked == MCReads \cup {RequestOf(n, o) : n \in 1 .. MaxOps, o \in TwoPurgesOps}
=============================================================================
