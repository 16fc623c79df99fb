-------------------------- MODULE MCPartitionDefects --------------------------
(* The defects of Partition. MCDefects describes how they are switched on. *)
EXTENDS Partition, MCDefects

(* A switch, which a configuration may leave out. *)
AgreedToTheEnd == FALSE

(* DEFECT AgreedToTheEnd: the whole inherited log counts as matching. *)
ASSUME IsSwitch(AgreedToTheEnd, "AgreedToTheEnd")
AgreedToTheEnd_Matching(k, c) == 0 .. End(c)
=============================================================================
