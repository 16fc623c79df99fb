-------------------------- MODULE MCOrderedIsPurge --------------------------
(* Ordered refines Purge, within the bounds of MCOrderedLocal. *)
EXTENDS MCOrderedLocal, OrderedIsPurge

MCAllMessages == 1 .. MaxOps

MappedSpec == Init /\ mapped = Mapped /\ [][Next /\ mapped' = Mapped']_<<vars, mapped>>
MappedView == <<View, mapped>>
=============================================================================
