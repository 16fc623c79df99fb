------------------------- MODULE SIMResetRecordGroup -------------------------
(* The behaviours of ResetRecordGroup that can be replayed on three replicas.
   Where the specification leaves a choice, this module makes the
   implementation's:
   - A new leader's first op is empty (here, a store without effect), and it
     learns of no commit before that op commits.
   - The winner of an election gets the vote of a running follower whose log is
     not better. A replica keeps dropped ops until they are overwritten, and
     does not purge before then.
   - A leader hears from the running replicas, and only a leader announces
     commits.
   - After a boot, a replica regains its state from the leader's messages.
   - A replica that misses an election and applies nothing is not elected.

   To keep behaviours interesting, at most two ops are uncommitted, a running
   replica lags by at most three, no two reads are adjacent, and a crash needs
   earlier ops and a running majority. *)
EXTENDS MCResetRecordGroup

VARIABLES
    first,   \* the first op of the leader's term
    stale,   \* replicas whose journal still holds dropped ops
    still    \* per replica: elections since it applied an op

SimInit ==
    /\ Init
    /\ leader = r1
    /\ first = 0
    /\ stale = {}
    /\ still = [r \in Replicas |-> 0]

Empty == [k |-> "store", id |-> 0, era |-> 0, o |-> 1000, ids |-> {}]

(* The first op of a leader. *)
ProposeEmpty ==
    /\ Leads(leader)
    /\ Len(log) < first
    /\ Journaled(Empty)
    /\ last' = [a |-> "Propose", k |-> "other"]
    /\ UNCHANGED <<progress, ghosts>>

Follows == Up \ {leader}

Electable(r) ==
    /\ still[r] = 0
    /\ r \notin stale
    /\ \E q \in Follows \ {r} : rep[q].held <= rep[r].held /\ (q \in stale => rep[r].held >= first)

Drivable ==
    LET a == last'.a IN
    /\ Len(log) < first => a = "Propose" /\ last'.k = "other"
    /\ a \in {"Propose", "StoreProgress"} =>
        \/ Len(log) < first
        \/ Len(log) - commit < 2 /\ \A r \in Up : commit - rep[r].applied < 3
    /\ a = "Commit" => \E q \in Follows \ stale : rep[q].held > commit
    /\ a = "Apply" => rep[leader].up /\ commit >= first
    /\ a = "PurgeLocally" => last'.r \notin stale
    /\ a = "Answer" => last.a # "Answer"
    /\ a \in {"ProcessCrash", "PowerLoss"} => Up = Replicas /\ Len(log) > 2 * ghost_down
    /\ a = "RequestPurge" => Len(log) > 2 * intent
    /\ a = "BecomeLeader" => Electable(last'.r)
    /\ a = "Boot" => last'.r # leader /\ rep[leader].up /\ commit >= first

(* The request for the implementation, and the state that it must show. *)
SimShown == [log |-> log, commit |-> commit, leader |-> leader, intent |-> intent, rep |-> rep, first |-> first, stale |-> stale, bare |-> Bare]

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

(* The weight of a step in random simulation. A model substitutes DrawnLots,
   which favours requests, purges that remove something, and crashes that the
   group survives. *)
Lots == 1

(* A model with transfers replaces this: whether a new leader can send r its
   first op. *)
Reaches(r) == TRUE

GoesOn ==
    IF rep'[leader].up THEN commit >= first \/ \E r \in Follows : rep'[r].up /\ Reaches(r)
    ELSE /\ \A r \in Follows : rep'[r].up
         /\ \E r \in Follows : MayLead(r) /\ Electable(r) /\ \E q \in Follows \ {r} : Reaches(q)

DrawnLots ==
    LET a == last'.a IN
    CASE a \in {"Receive", "Commit", "Apply"} -> 8
      [] a = "StoreProgress" -> 40
      [] a = "Answer" -> IF progress.o = -1 /\ progress'.o # -1 THEN 20 ELSE 2
      [] a = "Propose" -> IF last'.k = "append" THEN 6 ELSE 1
      [] a = "PurgeLocally" -> IF rep[last'.r].bm.o # -1 THEN 4 ELSE IF rep[last'.r].msgs # <<>> THEN 2 ELSE 1
      [] a = "RequestPurge" -> IF \E r \in Up : rep[r].bm.o # -1 THEN 4 ELSE 1
      [] a = "Boot" -> 4
      [] a \in {"ProcessCrash", "PowerLoss"} -> IF GoesOn THEN 1 ELSE 0
      [] a = "BecomeLeader" -> IF \E r \in Up \ {last'.r} : Reaches(r) THEN 1 ELSE 0
      [] OTHER -> 1

(* Updates the leader and the journals after a step. *)
Track ==
    LET a == last'.a IN
    /\ first' = IF a = "BecomeLeader" THEN Len(log') + 1 ELSE first
    /\ stale' =
         CASE a = "Receive" -> stale \ {last'.r}
           [] a = "BecomeLeader" -> stale \cup {q \in Replicas : rep[q].held > Len(log')}
           [] OTHER -> stale
    /\ still' =
         [r \in Replicas |->
             CASE a = "BecomeLeader" -> IF r = leader THEN still[r] ELSE still[r] + 1
               [] rep'[r].applied # rep[r].applied \/ rep'[r].up # rep[r].up -> 0
               [] OTHER -> still[r]]

SimNext ==
    /\ Taken
    /\ Next \/ ProposeEmpty
    /\ Drivable
    /\ \E lot \in 1 .. Lots : Track

SimSpec == SimInit /\ [][SimNext]_<<vars, first, stale, still>>

(* A late store shows in its client's reply, so the leader applies it before the
   others do. *)
Led == last'.a = "Apply" /\ log[rep'[last'.r].applied].k = "store" => last'.r = leader

SimView == <<first, stale, still>>
Followers == Permutations({r2, r3})
=============================================================================
