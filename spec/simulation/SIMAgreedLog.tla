---------------------------- MODULE SIMAgreedLog ----------------------------
(* The behaviours of AgreedLog that can be replayed on three replicas. Where the
   specification leaves a choice, this module makes the implementation's:
   - One replica leads and proposes. It starts its term with an empty op, and
     after a boot it accepts requests only once that op has committed.
   - A replica does the fsync that an acknowledgement needs before it continues,
     and a leader sends nothing meanwhile. The only other fsyncs are those of a
     vote, a new term or a boot.
   - An op commits with the leader and the replicas that received it in that
     term.
   - A leader does not vote for another replica; it learns of the election and
     follows.
   - A replica rejoins when nothing else is in flight, through three membership
     ops, after which all replicas hold every op.

   Two cases are left out. What a power loss leaves of a closed journal is
   durable afterwards. And a replica that overwrites a synced op and loses power
   before the next fsync gets the old op back, which AgreedLog does not model;
   it has told nobody that the op was gone.

   To keep behaviours interesting, faults follow ops and leave enough replicas
   to continue, one replica is down at a time, and a power loss that removes
   committed ops often hits two. While a replica can rejoin there are no
   requests or elections. *)
EXTENDS MCAgreedLog

VARIABLES
    last,      \* the last action
    leader,    \* the leader, as a set of at most one replica
    floor,     \* the first op of its term
    pending,   \* replicas that must fsync before their next step
    due,       \* replicas whose fsync in another step still needs its SyncJournal
    deaf,      \* replicas that do not know the current term
    fresh,     \* replicas that have committed no op as leader since their boot
    over,      \* replicas that overwrote synced ops, and have not synced since
    basis      \* the number of ops inherited from earlier incarnations

sim == <<leader, floor, pending, due, deaf, fresh, over, basis>>

SimInit ==
    /\ AgreedInit
    /\ last = [a |-> "Init"]
    /\ leader = {r1}
    /\ floor = 0
    /\ pending = {}
    /\ due = {}
    /\ deaf = {}
    /\ fresh = {}
    /\ over = {}
    /\ basis = 0

(* The empty op needs an fsync only if all other ops do. *)
SimPersisted(o) == o.v = "persisted" \/ "replicated" \notin Values

MustSync(v) == Persisted([v |-> v, t |-> 0])

(* The leader has yet to propose the first op of its term. *)
Owed == Len(log) < floor

(* In counterexamples, the ops that an election carries over arrive with the
   first op of the term. *)
Carried(r) ==
    /\ AckCarried
    /\ r \in Live
    /\ Held(r) + 2 <= Len(log)
    /\ log[Held(r) + 1].t < term
    /\ Journaled(r, Held(r) + 2)

Step ==
    \/ \E r \in Replicas, v \in Values \cup {"empty"} : ProposeAt(r, v) /\ last' = [a |-> "ProposeAt", r |-> r, v |-> v, n |-> Len(log')]
    \/ \E r \in Replicas : Receive(r) /\ last' = [a |-> "Receive", r |-> r, n |-> Len(journal'[r])]
    \/ \E r \in Replicas : Carried(r) /\ last' = [a |-> "Receive", r |-> r, n |-> Len(journal'[r])]
    \/ \E r \in Replicas : SyncJournal(r) /\ last' = [a |-> "SyncJournal", r |-> r]
    \/ \E Q \in Quorums : CommitBy(Q, commit + 1) /\ last' = [a |-> "CommitBy", by |-> Q, n |-> commit']
    \/ \E r \in Replicas, k \in 0 .. MaxForgotten :
          LosePower(r, Len(journal[r]) - k) /\ last' = [a |-> "LosePower", r |-> r, n |-> Len(journal'[r])]
    \/ \E r \in Replicas : ReplaceDisk(r) /\ last' = [a |-> "ReplaceDisk", r |-> r]
    \/ \E r \in Replicas : Stop(r) /\ last' = [a |-> "Stop", r |-> r]
    \/ \E r \in Replicas : Return(r) /\ last' = [a |-> "Return", r |-> r]
    \/ \E r \in Replicas : Rejoin(r) /\ last' = [a |-> "Rejoin", r |-> r]
    \/ \E r \in Replicas, Q \in Quorums : Elect(r, Q) /\ last' = [a |-> "Elect", r |-> r, by |-> Q]
    \/ \E r \in Replicas : NewIncarnation(journal[r]) /\ last' = [a |-> "NewIncarnation"]
    \/ \E j \in old : NewIncarnation(j) /\ last' = [a |-> "NewIncarnation"]

SimMayLose(r) == MCMayLose(r) /\ (ghost_losses < Len(log) \/ last.a = "LosePower")

(* A replica can rejoin once nothing else is in flight. *)
Wanted == Live \in Quorums /\ \E r \in Replicas \ down : IsSuspect(r)

(* One replica has lost a committed op to a power loss, and another can lose it
   too. *)
Twice ==
    /\ last.a = "LosePower"
    /\ last.n < commit
    /\ Volatile
    /\ inc < MaxInc
    /\ \E r \in Live \ over : SimMayLose(r) /\ stable[r] < Len(journal[r])

Drivable ==
    LET a == last'.a IN
    /\ due # {} => a = "SyncJournal" /\ last'.r \in due
    /\ due = {} /\ Owed => (a = "ProposeAt" /\ last'.v = "empty") \/ a \in {"LosePower", "ReplaceDisk", "Stop"}
    /\ a = "ProposeAt" =>
        /\ last'.r \in leader \ pending
        /\ IF last'.v = "empty" THEN Owed ELSE ~Wanted /\ (last'.r \in fresh => commit >= floor)
    /\ a = "Receive" =>
        /\ leader # {}
        /\ pending \cap (leader \cup {last'.r}) = {}
        /\ last'.r \in deaf => stable[last'.r] = Len(journal[last'.r])
    /\ a = "SyncJournal" => last'.r \in due \cup pending \/ (last'.r \in deaf \cap Live /\ leader # {} /\ leader \cap pending = {})
    /\ a = "CommitBy" =>
        /\ leader # {}
        /\ leader \subseteq last'.by
        /\ last'.by \cap (deaf \cup IF AckBeforeSync \/ AckCarried THEN leader \cap pending ELSE pending) = {}
    /\ a = "LosePower" => last'.r \notin over /\ (last'.r \in down => last'.n = stable[last'.r])
    /\ a = "ReplaceDisk" => (inc = 1 \/ Live \ {last'.r} # {}) /\ (FewShown \/ Showing \ {last'.r} \in Quorums)
    /\ a \in {"LosePower", "ReplaceDisk"} /\ inc = MaxInc => Trusted \ {last'.r} \in Quorums
    /\ a = "Rejoin" =>
        /\ leader # {}
        /\ commit = Len(log)
        /\ pending = {}
        /\ \A r \in Live : journal[r] = log
    /\ a = "Elect" => leader = {} \/ (leader \cap last'.by = {} /\ ~Wanted /\ (commit >= floor \/ Len(log) > floor))
    /\ a = "Stop" => down = {}
    /\ Twice => a \in {"LosePower", "Elect"}

Track ==
    LET a == last'.a
        unsynced == {r \in Replicas : stable'[r] < Len(journal'[r])}
    IN
    /\ leader' =
         CASE a = "Elect" -> {last'.r}
           [] a \in {"LosePower", "ReplaceDisk", "Stop"} -> leader \ {last'.r}
           [] a = "NewIncarnation" -> {}
           [] OTHER -> leader
    /\ floor' = IF a = "Elect" THEN Len(log') + 1 ELSE IF a = "NewIncarnation" THEN 0 ELSE floor
    /\ pending' =
         CASE a = "ProposeAt" /\ MustSync(last'.v) -> pending \cup {last'.r}
           [] a = "Receive" /\ (\E n \in Held(last'.r) + 1 .. last'.n : MustSync(log[n].v)) -> pending \cup {last'.r}
           [] a \in {"SyncJournal", "LosePower", "ReplaceDisk", "Stop"} -> pending \ {last'.r}
           [] a = "Elect" -> pending \ (last'.by \cup leader)
           [] a = "NewIncarnation" -> {}
           [] OTHER -> pending
    /\ due' =
         CASE a = "Elect" -> (last'.by \cup leader) \cap unsynced
           [] a = "LosePower" -> {last'.r} \cap unsynced \cap Trusted'
           [] a = "Return" -> {last'.r} \cap unsynced \cap Trusted
           [] a = "Rejoin" -> unsynced
           [] a = "SyncJournal" -> due \ {last'.r}
           [] OTHER -> due
    /\ deaf' =
         CASE a = "Elect" -> Replicas \ (last'.by \cup leader)
           [] a = "Receive" \/ (a = "SyncJournal" /\ due = {} /\ last'.r \notin pending) -> deaf \ {last'.r}
           [] a \in {"Rejoin", "NewIncarnation"} -> {}
           [] OTHER -> deaf
    /\ fresh' =
         CASE a \in {"LosePower", "ReplaceDisk", "Return"} -> fresh \cup {last'.r}
           [] a = "NewIncarnation" -> Replicas
           [] a = "CommitBy" /\ last'.n >= floor -> fresh \ leader
           [] OTHER -> fresh
    /\ over' = (over \cup IF a = "Receive" /\ stable'[last'.r] < stable[last'.r] THEN {last'.r} ELSE {}) \cap unsynced
    /\ basis' = IF a = "NewIncarnation" THEN Len(log') ELSE basis

(* Restricts the models with a defect to behaviours that show it: a replica that
   keeps acknowledging has lost an op; power fails after a commit that is not
   durable; and the member that a new incarnation does not wait for holds the
   only copy of an op, and stays down until it reports it. *)
Led ==
    /\ TwoIncarnations => /\ last'.a # "Return"
                          /\ last'.a = "LosePower" => journal[last'.r] = <<>>
                          /\ inc = 1 => Len(log') = 1 \/ old' # {}
    /\ SuspectAcks /\ last'.a = "LosePower" => last'.n < Acked(last'.r)
    /\ AckCarried => /\ last'.a \notin {"ReplaceDisk", "Rejoin", "NewIncarnation"}
                     /\ last'.a = "LosePower" => commit > 0
                     /\ last'.a = "CommitBy" => last'.by \cap {r \in pending : stable[r] < Len(journal[r])} # {}

(* A premature acknowledgement becomes visible when power fails. *)
LedDurable ==
    IF AckCarried THEN last'.a = "LosePower" => \A m \in last'.n + 1 .. Least(commit, Acked(last'.r)) : ~Persisted(log[m])
    ELSE Durable

LedAckDurable == [][LedDurable]_vars

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

SimNext == Taken /\ Step /\ Drivable /\ Track

SimSpec == SimInit /\ [][SimNext]_<<vars, last, sim>>

(* The request for the implementation, and the state that it must show. *)
SimShown ==
    [journal |-> journal, stable |-> stable, log |-> log, commit |-> commit, suspect |-> suspect, down |-> down, inc |-> inc,
     leader |-> leader, floor |-> floor, due |-> due, basis |-> basis, acked |-> [r \in Replicas |-> Acked(r)],
     persisted |-> [messages |-> "replicated" \notin Values, bookmarks |-> "persisted" \in Values]]

(* The view for models with a defect. *)
View    == vars
SimView == sim

Followers == Permutations({r2, r3})
=============================================================================
