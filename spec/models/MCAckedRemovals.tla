--------------------------- MODULE MCAckedRemovals ----------------------------
(* Bounds and wrong rules for AckedRemovals. *)
EXTENDS AckedRemovals, MCOrderedGroup

OnlyAppends         == {AppendOp(NoSession, 1)}
AppendsAndDeletions == {AppendOp(NoSession, 1), AdvanceOp(-1)}

(* The leader acknowledges an op as soon as it has proposed it. *)
AnyProposal(n) == TRUE

RemovalsView == <<View, ghost_removed>>
=============================================================================
