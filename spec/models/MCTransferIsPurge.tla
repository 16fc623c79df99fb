-------------------------- MODULE MCTransferIsPurge --------------------------
(* Transfer refines Purge, within the bounds of MCTransfer. *)
EXTENDS MCTransfer, OrderedIsPurge

MappedSpec == TransferInit /\ mapped = Mapped /\ [][TransferNext /\ mapped' = Mapped']_<<all, mapped>>
MappedView == <<View, mapped>>
==============================================================================
