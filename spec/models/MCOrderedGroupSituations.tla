---------------------- MODULE MCOrderedGroupSituations ----------------------
(* Steps of a group that a sample must reach. manifest.json says which, and how often. *)
EXTENDS OrderedGroup

(* The replicas that hold messages which the committed log has purged. *)
Outdated == {r \in Replicas : rep[r].segs # <<>> /\ rep[r].gen < Current.gen}

AppendWhileOutdated == last'.a = "Materialize" /\ last'.o.k = "append" /\ Outdated \ {last'.r} # {} /\ last'.r \notin Outdated
CrashDuringCleanup  == \E r \in Replicas : Cleaning(r) /\ rep[r].up /\ ~rep'[r].up
ElectionDropsOps    == last'.a = "BecomeLeader" /\ Len(log') < Len(log)
DeletionOfMessages  == last'.a = "Materialize" /\ rep'[last'.r].start > rep[last'.r].start
=============================================================================
