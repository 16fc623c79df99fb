--------------------------- MODULE SIMOrderedGroup ---------------------------
(* The behaviours of OrderedGroup that can be replayed on three replicas. Where
   the specification leaves a choice, this module makes the implementation's:
   - One replica leads and proposes. Its first op is empty, and it learns of no
     commit before that op commits.
   - Ops are delivered only when a commit or an election needs them, and then to
     all running replicas.
   - The winner of an election holds exactly the ops that stay. It gets the vote
     of a running follower whose log is not better. A replica keeps dropped ops
     until they are overwritten.
   - A leader proposes a purge intent once. It proposes the next after it has
     settled that one or is elected again, and at once if it already knew of it.
   - A leader accepts requests once it has applied everything on its disk.
   - A replica that misses an election and applies nothing is not elected.
   - A boot completes a purge in place before anything else. The driver stops such
     a purge after its first step, so no boot finds its checkpoint.

   To keep behaviours interesting, at most two ops are uncommitted, a running
   replica lags by at most three, and no two reads are adjacent. *)
EXTENDS MCOrderedGroup

VARIABLES
    leader,    \* the leader, as a set of at most one replica
    floor,     \* the first op of its term
    held,      \* per replica: the last op of the log in its journal
    stale,     \* replicas whose journal still holds dropped ops
    told,      \* per replica: the highest intent that it knows
    proposed,  \* the op of the leader's pending purge proposal
    top,       \* per replica: the highest op that it ever applied
    still      \* per replica: elections since it applied an op

sim == <<leader, floor, held, stale, told, proposed, top, still>>

SimInit ==
    /\ Init
    /\ leader = {r1}
    /\ floor = 0
    /\ held = [r \in Replicas |-> 0]
    /\ stale = {}
    /\ told = [r \in Replicas |-> 0]
    /\ proposed = 0
    /\ top = [r \in Replicas |-> 0]
    /\ still = [r \in Replicas |-> 0]

GroupOps    == {AppendOp(NoSession, 1), StoreOp(k1, 0, 0), CommitOp(k1, 1), DeleteOp(k1), AdvanceOp(-1), OtherOp}
AdvanceOnly == {AppendOp(NoSession, 2), StoreOp(k1, -1, 0), CommitOp(k1, 1), AdvanceOp(-1), AdvanceOp(1), OtherOp}
GroupAsked == MCReads
Nobody == <<>>

Running == {r \in Replicas : rep[r].up}

(* A model with transfers replaces these: whether replica r lacks compacted ops
   and so cannot receive later ones, and the actions that do not involve the
   leader, which need not wait for its pending proposal. *)
Lacks(r) == FALSE
Besides  == FALSE

(* A model with membership changes replaces these: which replicas vote, whether
   the leader must or may propose a membership op, and how much of a journal may
   survive a power loss. *)
Votes(r)  == TRUE
Owed      == Len(log) < floor
MayNumber == Owed
Left(r)   == {held[r]}

(* The op that starts an incarnation counts as applied, without any step. *)
Begun == last'.a = "Materialize" /\ last'.o.k = "begin"

Applying == {"Materialize", "PurgeBegin", "PurgeComplete", "PurgeDuplicate"}

(* The leader knows of a purge that it must propose, and has none in flight. *)
Due == \E r \in leader : told[r] > rep[r].settled /\ proposed = 0 /\ ~Cleaning(r)

(* Replica r can be elected with the first n ops. *)
Electable(r, n) ==
    /\ r \notin leader
    /\ Votes(r)
    /\ still[r] = 0
    /\ ~Lacks(r)
    /\ IF leader = {} THEN held[r] = n /\ r \notin stale
       ELSE IF r \in stale THEN n >= floor ELSE held[r] <= n
    /\ \E q \in {x \in Running \ (leader \cup {r}) : Votes(x)} : IF q \in stale THEN n >= floor ELSE held[q] <= n
    /\ told[r] > rep[r].settled =>
        /\ told[r] = intent
        /\ PurgeOp(intent) \notin {log[m] : m \in commit + 1 .. n}

(* The last step booted a replica that is in a cleanup. *)
Finishing == last.a = "Boot" /\ Cleaning(last.r)

(* No other step is owed, so a replica that boots can complete its purge next. *)
MayFinish == leader # {} /\ commit >= floor /\ ~Due

Drivable ==
    LET a == last'.a IN
    /\ Finishing => a = "PurgeComplete" /\ last'.r = last.r
    /\ (a = "Boot" /\ Cleaning(last'.r)) => last'.n < NextOf(last'.r) /\ MayFinish
    /\ Owed => (a = "Propose" /\ last'.o = OtherOp) \/ Besides
    /\ (~Owed /\ Due) => a = "Reconcile" \/ Besides
    /\ a = "Reconcile" => last'.r \in leader /\ proposed = 0 /\ ~Cleaning(last'.r)
    /\ a = "Answer" => last.a # "Answer"
    /\ a = "Propose" =>
        \/ last'.o = OtherOp
        \/ Len(log) - commit < 2 /\ \A r \in Running : commit - rep[r].applied < 3 \/ Lacks(r)
    /\ a = "Propose" =>
        \E r \in leader : IF last'.o = OtherOp THEN MayNumber ELSE rep[r].applied >= top[r]
    /\ a = "Commit" =>
        /\ leader # {}
        /\ \E q \in Running \ leader : Votes(q) /\ ~Lacks(q) /\ (q \notin stale \/ last'.n >= floor)
    /\ a = "BecomeLeader" => Electable(last'.r, Len(log'))
    /\ a \in Applying => leader # {} /\ commit >= floor

(* The journal after receiving the ops up to n, unless it holds dropped ops that
   are not overwritten. *)
Brought(r, n) ==
    IF ~rep[r].up \/ r \in leader \/ Lacks(r) THEN held[r]
    ELSE IF r \in stale THEN IF n >= floor THEN n ELSE held[r]
    ELSE Max(held[r], n)

(* The replicas as behaviour files store them: only an active cleanup appears, as the
   field `begun`. *)
ShownRep ==
    [r \in Replicas |->
        LET f == [field \in DOMAIN rep[r] \ {"cleanup"} |-> rep[r][field]]
            m == rep[r].cleanup
        IN IF m.active THEN f @@ [begun |-> [g |-> m.g, p |-> m.p, seen |-> m.seen]] ELSE f]

(* The request for the implementation, and the state that it must show. *)
SimShown ==
    LET shown == [log |-> log, commit |-> commit, intent |-> intent, rep |-> ShownRep, leader |-> leader, floor |-> floor, due |-> Due]
    IN IF InPlace THEN shown @@ [inPlace |-> TRUE] ELSE shown

(* Updates the leader and the journals after a step. *)
Track ==
    LET a == last'.a IN
    /\ leader' =
         CASE a = "BecomeLeader" -> {last'.r}
           [] a \in {"ProcessCrash", "PowerLoss"} -> leader \ {last'.r}
           [] OTHER -> leader
    /\ floor' = IF a = "BecomeLeader" THEN Len(log') + 1 ELSE floor
    /\ held' \in
         CASE a \in {"Propose", "Reconcile"} -> {[r \in Replicas |-> IF r \in leader THEN Len(log') ELSE held[r]]}
           [] a = "Commit" -> {[r \in Replicas |-> Brought(r, last'.n)]}
           [] a = "BecomeLeader" -> {[held EXCEPT ![last'.r] = Len(log')]}
           [] a \in Applying -> {[held EXCEPT ![last'.r] = Brought(last'.r, last'.n)]}
           [] a = "PowerLoss" -> {[held EXCEPT ![last'.r] = n] : n \in Left(last'.r)}
           [] a = "CommitInstall" -> {[held EXCEPT ![last'.r] = last'.n]}
           [] OTHER -> {held}
    /\ stale' =
         CASE a = "Commit" /\ last'.n >= floor -> {r \in stale : r \notin Running \/ Lacks(r)}
           [] a \in Applying /\ last'.n >= floor -> stale \ {last'.r}
           [] a = "BecomeLeader" -> (stale \cup {r \in Replicas : held[r] > Len(log')}) \ {last'.r}
           [] a = "CommitInstall" -> stale \ {last'.r}
           [] OTHER -> stale
    /\ told' =
         CASE a = "Reconcile" -> [told EXCEPT ![last'.r] = last'.g]
           [] a \in {"ProcessCrash", "PowerLoss"} -> [told EXCEPT ![last'.r] = 0]
           [] OTHER -> told
    /\ proposed' =
         CASE a = "Reconcile" -> Len(log')
           [] a \in {"PurgeComplete", "PurgeDuplicate"} /\ last'.r \in leader /\ last'.n = proposed -> 0
           [] leader' # leader -> 0
           [] OTHER -> proposed
    /\ top' = [r \in Replicas |-> Max(top[r], rep'[r].applied)]
    /\ still' =
         [r \in Replicas |->
             CASE a = "BecomeLeader" -> IF r \in leader THEN still[r] ELSE still[r] + 1
               [] rep'[r] # rep[r] /\ ~Begun -> 0
               [] OTHER -> still[r]]

SimStep ==
    /\ \/ Next
       \/ \E r \in Replicas : BecomeLeader(r, Len(log) - commit)
       \/ \E r \in Replicas : BecomeLeader(r, held[r] - commit)
    /\ Drivable
    /\ Track

(* For MCReplayWeights: a purge would remove something. *)
HasMessages ==
    \E n \in DOMAIN log : log[n].k = "append" /\ \A m \in n .. Len(log) : log[m].k \notin {"purge", "advance"}

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

SimNext == Taken /\ SimStep

SimSpec == SimInit /\ [][SimNext]_<<vars, sim>>
SimView == sim

(* For models with a defect: clients ask the leader after another replica has
   applied more, so that they could know of those ops. *)
LedOps    == {AppendOp(c1, 1), CommitOp(k1, 1), OtherOp}
LedReads  == IF StaleRead THEN MCReads ELSE {}
Led       == last'.a = "Answer" => last'.r \in leader /\ \E q \in Replicas : rep[q].applied > rep[last'.r].applied
Followers == Permutations({r2, r3})
=============================================================================
