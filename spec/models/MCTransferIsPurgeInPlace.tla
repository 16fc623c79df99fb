----------------------- MODULE MCTransferIsPurgeInPlace -----------------------
(* Ordered and Transfer, with InPlace, refine PurgeInPlace within the bounds of
   MCTransfer. *)
EXTENDS MCTransfer, OrderedIsPurgeInPlace

(* Ordered may commit an op and apply it in one step, for which PurgeInPlace takes
   two. Here CommitElsewhere is the first of those, so it has no bound but MaxLag. *)
TwoSteps   == log' # log => last'.a = "CommitElsewhere"
AlwaysLags == Apart /\ Len(log) - journal.held < MaxLag

(* Every kind of op, and a second generation. *)
AllOps == MCOps \cup {StoreOp(k1, -1, 0), DeleteOp(k1), AdvanceOp(-1), PurgeOp(2)}

MappedSpec ==
    TransferInit /\ mapped = Mapped /\ [][TransferNext /\ TwoSteps /\ mapped' = Mapped']_<<all, mapped>>
MappedView == <<View, mapped>>
===============================================================================
