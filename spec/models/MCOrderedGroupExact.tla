------------------------- MODULE MCOrderedGroupExact ------------------------
(* The properties of MCOrderedExact for the replicas of OrderedGroup. *)
EXTENDS OrderedGroupShows, MCLongLogs

(* Each replica has exactly the contract's state as of its applied op. *)
EachExact == \A r \in Replicas : Serves(rep[r]) => Matches(rep[r], rep[r].segs, ghost_hist[rep[r].applied + 1])

CatchUp(r) ==
    \/ Boot(r, rep[r].boundary) /\ rep'[r].up
    \/ PurgeBegin(r, NextOf(r), PurgeAt(r)) /\ Cleaning(r)'
    \/ /\ \/ Materialize(r, NextOf(r), Arriving(r))
          \/ PurgeComplete(r, NextOf(r), PurgeAt(r))
          \/ PurgeDuplicate(r, NextOf(r), PurgeAt(r))
       /\ rep'[r].applied = NextOf(r)

(* A replica that does not serve the whole log can boot, or apply its next op. *)
EachCatchesUp == \A r \in Replicas : (Serves(rep[r]) /\ rep[r].applied = commit) \/ ENABLED CatchUp(r)
=============================================================================
