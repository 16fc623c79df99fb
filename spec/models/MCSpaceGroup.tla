----------------------------- MODULE MCSpaceGroup -----------------------------
(* Bounds and wrong rules for a group on full disks, each of which a configuration puts in
   the place of one operator of SpaceGroup. *)
EXTENDS SpaceGroup

(* A bound for the larger models: the client asks only while no follower can take an op. *)
WhenIdle(p) == p = Asked /\ Committable(p) = {} /\ \A r \in Replicas : ~CanReceive(p, r)

(* A correct variation: the follower skips before the leader needs it. *)
Eagerly(p, r) == IsSafe(p, Match(p, r) + 1)

(* The leader refuses appends for which a majority has no room, and waits for
   those that it has taken. *)
Never(p) == FALSE

(* A follower waits until it has room for the committed appends. *)
NoReplica(p, r) == FALSE

(* It skips whatever committed op it lacks, although that op may not be safe. *)
AnyLag(p, r) == Match(p, r) < Len(committed[p])

(* Every replica defends its whole log. *)
WholeLog(p, r, f, yielded) == log[p][r]

(* The leader that has given way defends nothing, also in an odd group. *)
LastLeader(p, r, yielded) == r = leader[p] /\ r \in yielded

(* A new leader's floor leaves out the ops that it has inherited. *)
Nothing(p, r) == <<>>

(* The removal has to commit even if an append is in doubt. *)
NoMajority == ~IsMajority(Up)
==============================================================================
