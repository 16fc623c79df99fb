----------------------------- MODULE MCCommitHint -----------------------------
(* A bound for the commit hint, situations that must be reachable, and wrong rules, each of
   which a configuration puts in the place of one operator of CommitHint. *)
EXTENDS CommitHint

(* A bound for three terms: members 1 and 2 take turns, and each campaigns only after the other has won. *)
InTurns == \A m \in Members : role[m] = "candidate" => m = 2 - (term[m] % 2) /\ <<term[m] - 1, 3 - m>> \in ghost_leaders

(* Raft as it is: a member ignores every hint. *)
Never(m, n) == FALSE

(* A member commits the op with the hint's number, whatever its term. *)
AnyTerm(m, s, n) == TRUE

(* A member that becomes a follower also forgets its vote. *)
ForgetsVote(m) == role' = [role EXCEPT ![m] = "follower"] /\ vote' = [vote EXCEPT ![m] = None] /\ UNCHANGED term

(* No candidate commits an op while the group has no leader. *)
NeverTakesHint ==
    [][(\A m \in Members : role[m] # "leader") => \A c \in Members : role[c] = "candidate" => commit'[c] = commit[c]]_vars

(* A member acknowledges only ops that it has. *)
NeverAcknowledgesMissingOp ==
    \A l, m \in Members : role[l] = "leader" => \A n \in DOMAIN log[l] : Acknowledges(m, l, n) => log[m][n] = log[l][n]
==============================================================================
