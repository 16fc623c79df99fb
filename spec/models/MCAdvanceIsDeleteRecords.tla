---------------------- MODULE MCAdvanceIsDeleteRecords ----------------------
(* Advance refines DeleteRecords, within the bounds of MCAdvance. *)
EXTENDS MCAdvance, AdvanceIsDeleteRecords

MCAllOffsets == 0 .. 2 * MaxOps

MappedView == <<store, ghost_crashes, shown, written, removed, phase>>
=============================================================================
