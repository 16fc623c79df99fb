----------------------------- MODULE MCSpaceGroup -----------------------------
(* Wrong rules for a group on full disks, each of which a configuration puts in
   the place of one operator of SpaceGroup. *)
EXTENDS SpaceGroup

(* The leader refuses appends for which a majority has no room, and waits for
   those that it has taken. *)
Never(p) == FALSE

(* A leader that has given way votes like any replica. *)
WholeLog(p, r) == log[p][r]

(* It defends only the ops that it has committed itself. *)
Nothing(p, r) == 0
==============================================================================
