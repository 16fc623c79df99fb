----------------------- MODULE MCTransferGroupMutants -----------------------
(* Wrong versions of operators of TransferGroup. A configuration substitutes one. *)
EXTENDS MCTransferGroup

(* For SentSegments: the sender reads its current files, not the pinned ones. *)
CurrentSegments(s) == rep[s].segs
=============================================================================
